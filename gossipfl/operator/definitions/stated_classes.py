"""`--categories NAME=A,B` replaces the classes of a target, and `NAME+=C` adds to them."""

import shlex
from collections.abc import Iterator, Sequence

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import escaped, join
from gossipfl.data.cells.words import find_name
from gossipfl.errors import ConfigError
from gossipfl.operator.definitions.task_list import Task, schemas_of


def with_present_classes(stated: Sequence[str], tasks: Sequence[Task]) -> tuple[str, ...]:
    """The values of --categories, with a whole list for each addition. Raises ConfigError."""
    classes = _classes_of(tasks)
    columns = {name for each in schemas_of(tasks) for name in each.row_columns}
    found = []
    for text in stated:
        column, _, added = text.partition("=")
        is_addition = column.endswith("+") and column not in classes  # a target can be "Na+"
        name = find_name(column[:-1], classes) if is_addition else None
        if name is None:
            if is_addition and column[:-1] in columns and column not in columns:
                raise ConfigError(f"+= adds only classes: name all states of {column[:-1]} with =")
            found.append(text)
            continue
        if any("," in each for each in classes[name]):
            raise ConfigError(f"--categories cannot keep the classes of {name}: one has a comma")
        classes[name] += tuple(added.split(","))
        found.append(f"{name}={','.join(sorted(set(classes[name])))}")
    return tuple(found)


def describe_removed(former: Sequence[Task], tasks: Sequence[Task], flag: str) -> Iterator[str]:
    """Names each class that a task loses.  flag: with which a command finds the cluster."""
    before = _classes_of(former)
    for name, classes in _classes_of(tasks).items():
        if lost := [escaped(each) for each in before.get(name, ()) if each not in classes]:
            stated = shlex.quote(f"{name}+={','.join(lost)}")
            yield f"It removes the classes {join(lost)} from {name}."
            yield "To keep them, name them in --categories too. To add them again later, run"
            yield f"      gossipfl cluster define --categories {stated}{flag}"


def _classes_of(tasks: Sequence[Task]) -> dict[str, tuple[str, ...]]:
    manifests = (each.manifest for each in tasks if isinstance(each.manifest, Manifest))
    return {each.task_name: each.schema.classes for each in manifests if each.schema.classes}
