"""Hides the texts that a definition takes from rows on the computer with the signing key.

Texts from offers and requests need none of this, because their devices have decided on them.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from attrs import evolve

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.hiding import Hiding
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.offer import hidden_columns
from gossipfl.data.cells.words import find_name
from gossipfl.data.schema_inference.outline import Outline
from gossipfl.operator.definitions.named_texts import is_protected, without_texts
from gossipfl.operator.definitions.proposing import spell_column
from gossipfl.operator.definitions.task_list import Task, schemas_of, tasks_of
from gossipfl.operator.directory import Operator
from gossipfl.tasks.draft_options import Declared, Options


def hiding_of(operator: Operator, named: Collection[str]) -> Hiding:
    """Raises StateError."""
    return Hiding(operator.text_key, schemas_of(tasks_of(operator)), named)


def targets_in(offers: Mapping[str, Outline], tasks: Sequence[Task]) -> list[str]:
    """The targets of these tasks, as the offers spell them."""
    columns = [(each.name, each.unit) for offer in offers.values() for each in offer.columns]
    targets = (name for task in tasks for name in task.options.get("target", ()))
    return [spell_column(name, columns, offers) for name in targets]


def hidden_targets(offers: Mapping[str, Outline], tasks: Sequence[Task]) -> list[str]:
    """The targets whose classes a device has offered under opaque names, as for an input."""
    hidden = {name for offer in offers.values() for name in hidden_columns(offer)}
    targets = targets_in(offers, tasks)
    return sorted(name for name in hidden if find_name(name, targets))


def hide_in_example(
    operator: Operator, offers: Mapping[str, Outline], tasks: Sequence[Task], given: Options
) -> tuple[Hiding, dict[str, Outline]]:
    """The hiding for `cluster define --like`, and the outline of that file as members may see it.

    given: the options of the command. An earlier --use-column has named no text of this file.
    """
    stated = (name for task in tasks for name in Declared.of(task.options).states)
    named = [*targets_in(offers, tasks), *given["column"], *stated]
    if any(map(is_protected, (task.options for task in tasks))):
        offers = {name: without_texts(offer, named) for name, offer in offers.items()}
    hiding = hiding_of(operator, named)
    return hiding, {name: hiding.outline(offer) for name, offer in offers.items()}


def hide_in_manifest[A: Agreement | None](hiding: Hiding, manifest: A) -> A:
    if not isinstance(manifest, Manifest):
        return manifest
    return evolve(manifest, schema=hiding.schema(manifest.schema))


def hide_in_tasks(hiding: Hiding, tasks: Iterable[Task]) -> list[Task]:
    return [evolve(task, manifest=hide_in_manifest(hiding, task.manifest)) for task in tasks]
