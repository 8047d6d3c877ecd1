"""The first models of a cluster from a file: that of its first device, or that of `--like`."""

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.cursors.files import data_files
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key, meant_labels
from gossipfl.data.schema_inference.columns import spelling
from gossipfl.data.schema_inference.hints import dropped_columns, restarting_totals
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.errors import DataError, TooFewRows
from gossipfl.operator.definitions.deriving import derive_from_file
from gossipfl.operator.definitions.named_texts import read_example
from gossipfl.operator.definitions.task_list import Task
from gossipfl.tasks.draft_options import Options
from gossipfl.tasks.manifests import Show

ONE_CLASS: Final = (
    "{target} has only the class {label!r} so far. Learning begins when this device or an invited "
    "one has another class"
)
ONE_VALUE: Final = "{target} is always {label} so far. Learning begins when it has another value"


def with_models(
    name: str,
    tasks: Sequence[Task],
    config: NodeConfig,
    classes: Collection[str] = (),
    say: Callable[[str], None] = lambda _: None,
) -> list[Task]:
    """The tasks, with a manifest for each that needs a new one. It blocks.

    name: of the cluster.  classes: those of other machines and devices.
    say: gets a sentence for each total among the inputs, and one on the dropped columns.
    Raises TooFewRows if waiting helps, and otherwise ConfigError or DataError.
    """
    machine = next(iter(config.machines.values()))
    return _with_manifests(
        tasks, lambda options: _make_manifest(name, options, machine, classes, say)
    )


def make_manifests(name: str, tasks: Sequence[Options], like: Path, show: Show) -> list[Manifest]:
    """The manifests of the tasks from `split`, for one file. Raises ConfigError and DataError."""
    made = _with_manifests(
        [*map(Task, tasks)], partial(derive_from_file, name, like=like, show=show)
    )
    return [each.manifest for each in made if isinstance(each.manifest, Manifest)]


def _with_manifests(tasks: Sequence[Task], make: Callable[[Options], Manifest]) -> list[Task]:
    made: list[Task] = []
    labels: list[str] = []
    for task in reversed(tasks):
        if task.manifest is None or task.is_corrected:
            # Most rows lack a label, so it is no input of another task.
            options = {**task.options, "without": (*task.options.get("without", ()), *labels)}
            task = Task(task.options, make(options))
        if isinstance(task.manifest, Manifest) and task.manifest.schema.classes:
            labels += task.manifest.schema.target
        made.insert(0, task)
    return made


def _make_manifest(
    name: str,
    options: Options,
    machine: NodeConfig,
    classes: Collection[str],
    say: Callable[[str], None],
) -> Manifest:
    path = machine.data
    assert isinstance(path, Path)
    target = options.get("target", ("",))[0]
    # A forecast needs weeks of rows without a gap.
    given = machine.format if "ahead" in options else evolve(machine.format, sample="rare")
    label = _only_label(path, given, target) if target and "ahead" not in options else None
    others: tuple[str, ...] = ()
    if label is not None:
        others = tuple(each for each in classes if label_key(each) != label_key(label))
        if not others:
            reason = ONE_VALUE if options.get("predict") == "value" else ONE_CLASS
            raise TooFewRows(reason.format(target=target, label=label[:60]))
    show = partial(_say_columns, say)
    return derive_from_file(name, options, path, show=show, given=given, classes=others)


def _say_columns(say: Callable[[str], None], found: object) -> None:
    if isinstance(found, Proposal):
        table = found.examples.timeline.table
        for hint in restarting_totals(table, found.kinds, found.findings, found.schema):
            say(f"{hint}. These are options of `gossipfl cluster define`")
        for hint in dropped_columns(found.findings, found.schema):
            say(hint)


def _only_label(path: Path, given: FileFormat, target: str) -> str | None:
    """The label of a table whose rows all have the same one."""
    if _begins_with_several_labels(path, given, target):
        return None
    with suppress(DataError):  # it is no table, or the proposal names the problem
        table = read_example(path, given, target)
        column = table.column(spelling(target, table, ""))
        labels = meant_labels(column, dict(given.labels))
        if len(labels) == 1 and not column.missing.any():
            return labels.pop()
    return None


def _begins_with_several_labels(path: Path, given: FileFormat, target: str) -> bool:
    """Whether the first rows of its oldest file have several, which spares reading all others."""
    with suppress(DataError):
        oldest, _ = data_files(path)[0]
        table = read_example(oldest, evolve(given, sample="start"), target)
        column = table.column(spelling(target, table, ""))
        return len(meant_labels(column, dict(given.labels))) > 1
    return False
