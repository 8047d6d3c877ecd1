"""Prints what the operator is asked to confirm: a definition, and what follows from it."""

from collections.abc import Iterator, Sequence
from typing import Final

import click
from attrs import asdict

from gossipfl.cluster.carrying import continues
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.protection import MEASURES
from gossipfl.common.listing import first_names, join
from gossipfl.common.options import flag_of
from gossipfl.microcontrollers.gateway.suitability import obstacle_for_chips
from gossipfl.operator.definitions.chips import outdated_chips
from gossipfl.operator.definitions.released_settings import describe_kept, describe_losses
from gossipfl.operator.definitions.stated_classes import describe_removed
from gossipfl.operator.definitions.task_list import Plan, Task
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import cluster_flag
from gossipfl.tasks.registry import reporter_of

NAMED_MAX: Final = 12


def print_plan(operator: Operator, former: Sequence[Task], plan: Plan) -> None:
    """The chips come first, because they need the most work."""
    old = former[0].manifest
    new = plan.tasks[0].manifest
    lines = [*_describe_chips(operator, former, plan)]
    lines += [reporter_of(each.schema).describe() for each in plan.renewed]
    if plan.news:
        lines.append(f"The new definition {first_names(plan.news, NAMED_MAX)}.")
    lines += describe_removed(former, plan.tasks, cluster_flag(operator.path))
    lines += _describe_training(former, plan.renewed)
    lines += _describe_models(former, plan.tasks)
    lines += describe_kept(operator, new)
    lines += describe_losses(operator, new)
    if isinstance(old, Manifest) and isinstance(new, Manifest) and old != new:
        lines += _describe_protection(old, new)
    for line in lines:
        click.echo(line)


def print_first_releases(operator: Operator, names: Sequence[str]) -> None:
    """names: the releases without which no device trains."""
    if names:
        both = ", with both commands" if len(names) > 1 else ""
        click.echo(f"Then, when all devices are admitted, start the training{both}")
    for name in names:
        click.echo(f"      gossipfl release {name}{cluster_flag(operator.path)}")


def _describe_chips(operator: Operator, former: Sequence[Task], plan: Plan) -> Iterator[str]:
    new = plan.tasks[0].manifest
    chips = first_names(outdated_chips(operator, former[0].manifest, new), NAMED_MAX)
    if not chips or new is None:
        return
    if obstacle := obstacle_for_chips(new):
        yield f"These microcontrollers will stop learning: {chips}. The reason: {obstacle}."
    else:
        yield (
            f"These microcontrollers need new firmware, and stop learning until then: {chips}. "
            "Afterwards, run `gossipfl device header`, and flash them."
        )


def _describe_training(former: Sequence[Task], renewed: Sequence[Manifest]) -> Iterator[str]:
    settings = {each.task_name: asdict(each.training) for each in renewed}
    for task in former:
        if not isinstance(task.manifest, Manifest):
            continue
        before = asdict(task.training)
        changed = [
            f"{flag_of(name)} {value} instead of {before[name]}"
            for name, value in settings.get(task.name, {}).items()
            if value != before[name]
        ]
        if changed:
            yield f"The model of {task.name} trains with {join(changed)}."


def _describe_models(former: Sequence[Task], tasks: Sequence[Task]) -> Iterator[str]:
    before = {each.name: each.manifest for each in former if each.manifest is not None}
    after = {each.name: each.manifest for each in tasks if each.manifest is not None}

    def goes_on(name: str) -> bool:
        old = before.get(name)
        new = after[name]
        if isinstance(old, Manifest) and isinstance(new, Manifest) and old != new:
            return continues(old, new)
        return old == new

    if before and len(former) == len(tasks) == 1:
        if goes_on(tasks[0].name):
            yield "The devices keep what the model has learnt."
        elif all(each.promises_privacy for each in (*before.values(), *after.values())):
            yield "The devices begin a new model. Rows whose budget is spent cannot teach it."
        else:
            yield "The devices begin a new model, and train it on their recordings."
        return
    groups = {
        "keep the model of": [name for name in after if goes_on(name)],
        "begin a new model for": [name for name in after if not goes_on(name)],
        "forget the model of": [name for name in before if name not in after],
    }
    for words, names in groups.items():
        if before and names:
            yield f"The devices {words} {join(names)}."


def _describe_protection(old: Manifest, new: Manifest) -> Iterator[str]:
    before = old.protection
    if added := [MEASURES[name] for name in sorted(new.protection.measures - before.measures)]:
        left = "the present model"
        if not before.measures:
            shown = ", its predictions" if old.show_predictions else ""
            left = f"each device's updates, the statistics and ranges of its columns{shown}"
        yield (
            f"{join(added).capitalize()} protects only what leaves a device from now on. Members "
            f"may already have {left}, and the definition's scales follow from earlier rows."
        )
    if before.lost_in(new.protection):
        yield (
            "This protects rows less. Each device stops learning until its owner starts it once "
            "with `gossipfl node --allow-downgrade`."
        )
