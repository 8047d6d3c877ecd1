"""The tasks of a cluster: how a command changes them, and which of them need a new model."""

import json
import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from attrs import Factory, asdict, evolve, frozen

from gossipfl.cluster.additions import Additions
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import CONTINUAL, TASKS_MAX, Definition, Draft, Step
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import write_private
from gossipfl.common.listing import join_names
from gossipfl.common.options import flag_of, options_of
from gossipfl.data.cells.words import find_name
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError, OptionError
from gossipfl.learning.settings import TrainingSettings
from gossipfl.operator.definitions.changes import changes, fill_changes, is_alike
from gossipfl.operator.definitions.common_columns import Compared, Offers, lacking_units, with_units
from gossipfl.operator.definitions.deriving import Former, derive, recovered_options
from gossipfl.operator.definitions.merge import OF_SCHEMA, Needs
from gossipfl.operator.definitions.proposing import Proposal, about, propose_task
from gossipfl.operator.definitions.released_settings import released_settings
from gossipfl.operator.definitions.restrictions import Lacking, find_lacking, noted, with_notes
from gossipfl.operator.directory import CHOICES, Operator
from gossipfl.tasks.conflicts import check, features_of, refuse
from gossipfl.tasks.draft_options import (
    ANOMALIES,
    FROM_FILES,
    NAMED_COLUMNS,
    OF_TASK,
    UNOFFERED,
    Options,
    corrected,
    name_of,
    specs_of,
    split,
    suited,
    without_files,
)
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import ClusterSpec

# These only matter to a task if its columns change.
_OF_COLUMNS: Final = frozenset({"column", "without", "states"})
# All tasks of a cluster have these in common.
OF_CLUSTER: Final = frozenset({*options_of(ClusterSpec), "show_predictions", CONTINUAL})
# A further task has its own examples.
_OF_ROWS: Final = ("front_end", "every", "class_weights")
_OF_ANOMALIES: Final = frozenset({"judge", "rare"})
_PROTECTIONS: Final = frozenset({"privacy", "secure_aggregation"})


@frozen
class Task:
    """manifest: None while the task waits for its first definition.

    is_fixed: whether the manifest has to stay as it is.
    named: the options that have changed since the manifest was made.
    released: see `released_settings`.
    """

    options: Options
    manifest: Agreement | None = None
    is_fixed: bool = False
    named: frozenset[str] = frozenset()
    released: Options = Factory(dict)

    @property
    def is_corrected(self) -> bool:
        """Whether the options ask for another model than the manifest has."""
        return bool(self.named - _OF_COLUMNS)

    @property
    def former(self) -> Former | None:
        """What its next manifest continues."""
        if not isinstance(self.manifest, Manifest):
            return None
        return Former(self.manifest, self.named, self.released)

    @property
    def name(self) -> str:
        """What people call it."""
        return name_of(self.options) if self.manifest is None else self.manifest.task_name

    @property
    def training(self) -> TrainingSettings:
        """The settings in force: those of its manifest, as a release has changed them."""
        assert isinstance(self.manifest, Manifest)
        return evolve(self.manifest.training, **self.released)

    def asks_for(self, new: Manifest) -> bool:
        """Whether the options need this manifest. A value that is in force already does not."""
        old = self.manifest
        if not self.is_corrected or not isinstance(old, Manifest) or self.named & OF_SCHEMA:
            return self.is_corrected
        in_force = evolve(old, training=self.training)
        return not is_alike(in_force, new)

    def is_named(self, name: str) -> bool:
        """Also by the column as the operator has spelt it."""
        return find_name(name, [self.name, name_of(self.options)]) is not None


@frozen
class Plan:
    """tasks: with the manifests of the next definition.  renewed: those among them that are new.

    news: what changes, see `changes`.  proposal: columns, waits and problem of all tasks together.
    """

    tasks: tuple[Task, ...]
    renewed: tuple[Manifest, ...]
    news: tuple[str, ...]
    proposal: Proposal


def tasks_of(operator: Operator) -> list[Task]:
    """Those of the newest definition, then those that wait for one. Raises StateError."""
    choices = operator.choices
    manifests = operator.manifests
    if isinstance(manifests[0], Draft):
        return [Task(each) for each in choices.values()]
    found = [
        Task(choices.get(each.task_name) or recovered_options(each), each, _is_fixed(each))
        for each in manifests
    ]
    found[0] = evolve(found[0], released=released_settings(operator))
    names = {each.name for each in found}
    return [*found, *(Task(options) for name, options in choices.items() if name not in names)]


def _is_fixed(manifest: Agreement) -> bool:
    """Whether its form is in the user's code, or in weights that only the join files have."""
    if not isinstance(manifest, Manifest):
        return True
    return bool(manifest.trains) or bool(manifest.schema.environment)


def remember(operator: Operator, tasks: Sequence[Task]) -> None:
    """Store the options from which the agreement in the join files was made."""
    write_private(operator.path / CHOICES, json.dumps(_choices(tasks)).encode())


def _choices(tasks: Sequence[Task]) -> dict[str, Options]:
    return {each.name: each.options for each in tasks if each.options.keys() & OF_TASK}


def define(
    operator: Operator,
    tasks: Sequence[Task],
    step: Step = Step.DECIDED,
    *,
    grows: bool | None = None,
) -> Definition:
    """Sign the manifests and options of these tasks. Raises ConfigError.

    grows: None keeps the owner's last choice.
    """
    if step != Step.AUTOMATIC:
        former = tasks_of(operator)
        tasks = [_with_decisions(each, former, stops_growth=grows is False) for each in tasks]
    used = used_columns(tasks)
    states = dict.fromkeys(text for each in tasks for text in each.options.get("states", ()))
    public: dict[str, Any] = {
        "leaves_out": any(leaves_out(each.options) for each in tasks),
        "states": tuple(x for x in states if find_name(x.partition("=")[0], used)),
    }
    if grows is not None:
        public["grows"] = grows
    manifests = [each.manifest for each in tasks if each.manifest is not None]
    return operator.define(manifests, _choices(tasks), step, **public)


def schemas_of(tasks: Sequence[Task]) -> list[Schema]:
    return [each.manifest.schema for each in tasks if isinstance(each.manifest, Manifest)]


def used_columns(tasks: Sequence[Task]) -> tuple[str, ...]:
    """The inputs and targets of all models."""
    names = (name for each in schemas_of(tasks) for name in (*each.row_columns, *each.target))
    return tuple(dict.fromkeys(names))


def leaves_out(options: Options) -> bool:
    """Whether they keep a column out that a device could add."""
    has_diagnostic = any(each.endswith("diagnostic") for each in options.get("kind", ()))
    return bool(options.get("without") or options.get(NAMED_COLUMNS) or has_diagnostic)


def leaves_out_more(options: Options) -> bool:
    """The same for other columns than those that the first device leaves out by itself."""
    decided = {*options.get("without", ())} - {*options.get(UNOFFERED, ())}
    return leaves_out({**options, "without": tuple(decided)})


def restricts(former: Sequence[Task], tasks: Sequence[Task]) -> bool:
    """Whether the options of these tasks let less leave the devices."""
    return any(_with_decisions(each, former) != each for each in tasks)


def _with_decisions(task: Task, former: Sequence[Task], *, stops_growth: bool = False) -> Task:
    old = next((each for each in former if each.name == task.name), former[0])
    return evolve(task, options=noted(old.options, task.options, stops_growth=stops_growth))


def keep_restrictions(operator: Operator) -> bool:
    """Sign those of a definition that has lost, unless the winner knew them. Returns whether so.

    Raises ConfigError, DataError or StateError.
    """
    archive = operator.archive(operator.ledger)
    newest = operator.definition
    if not (archive.lost and archive.newest and newest) or newest.edition != archive.newest.edition:
        return False
    lost = operator.open_choices(archive.lost.choices)
    first = next(iter(lost.values()), {})  # it stands for the tasks that only the winner has
    former = tasks_of(operator)
    lacking = [find_lacking(each.options, lost.get(each.name, first)) for each in former]
    tasks = [_restricted(*pair, len(former)) for pair in zip(former, lacking, strict=True)]
    if tasks != former:
        grows = False if any(each.stops_growth for each in lacking) else None
        define(operator, tasks, Step.AUTOMATIC, grows=grows)
    return tasks != former


def _restricted(task: Task, lacking: Lacking, count: int) -> Task:
    """count: of the cluster's tasks."""
    if task.is_fixed or not task.options.keys() & OF_TASK:
        return task
    for given in lacking.corrections:
        if "privacy" in given and not all(each.input_scale for each in schemas_of([task])):
            continue  # only `cluster define` gets the ranges for that
        # If it conflicts with the winner, the dispute stays for the owner to settle.
        with suppress(ConfigError, DataError):
            wanted = _corrected(task, given)
            _check_options(wanted, count, has_file=False)
            task = evolve(_derived(wanted, Needs()), named=frozenset())
    return evolve(task, options=with_notes(task.options, lacking.notes))


def revised(
    tasks: Sequence[Task],
    given: Options,
    *,
    add: bool = False,
    drop: Sequence[str] = (),
    has_file: bool = False,
) -> list[Task]:
    """The tasks after `cluster define` with these options. Raises ConfigError."""
    found = list(tasks)
    given = {key: each for key, each in given.items() if each not in (None, ())}
    for name in drop:
        found.remove(_to_drop(found, name))
    asked = [each for each in split(given) if each.keys() & OF_TASK]
    if add and not (asked and all(map(name_of, asked))):
        raise OptionError("--add needs a task: --anomalies, or --target COLUMN")
    common = {key: each for key, each in given.items() if key in OF_CLUSTER}
    if add and common:
        flag = flag_of(min(common))
        raise OptionError(f"{flag} concerns all tasks: change it without --add")
    if any(map(common.get, _PROTECTIONS)):
        common[CONTINUAL] = True
    if add or (drop and not given):
        found = [evolve(each, is_fixed=True) for each in found]
    else:
        places = [_place(found, each, len(asked)) for each in asked]
        own = dict(zip(places, asked, strict=True))
        shared = {key: each for key, each in given.items() if key not in OF_TASK}
        asked = [each for place, each in zip(places, asked, strict=True) if place is None]
        for place, task in enumerate(found):
            suiting = suited(shared, task.options) if len(found) > 1 else shared
            found[place] = _corrected(task, {**own.get(place, suiting), **common})
    usual = usual_options(found[0])
    for each in asked:
        _check_new(found, name_of(each))
        # A label is often left out until it becomes a target.
        without = [x for x in usual.get("without", ()) if not find_name(x, each.get("target", ()))]
        found.append(Task(corrected(suited({**usual, "without": without}, each), each)))
    for task in (each for each in found if not each.is_fixed):
        _check_options(task, len(found), has_file=has_file)
    return found


def _check_options(task: Task, count: int, *, has_file: bool) -> None:
    """Raises ConfigError.  count: of the cluster's tasks."""
    options = task.options if task.former is None else without_files(task.options, task.named)
    _, cluster = specs_of(options, has_rows=has_file or task.manifest is not None)
    if count > 1:
        check({"several tasks", *features_of(cluster)})


def usual_options(first: Task) -> dict[str, Any]:
    """Those that a further task takes over."""
    if first.options.get(NAMED_COLUMNS) is True:
        return {key: each for key, each in first.options.items() if key in OF_CLUSTER}
    return {key: each for key, each in first.options.items() if key not in {*OF_TASK, *_OF_ROWS}}


def _to_drop(tasks: Sequence[Task], name: str) -> Task:
    task = next((each for each in tasks if each.is_named(name)), None)
    if task is None:
        raise OptionError(f"--drop: no task is named {name[:60]!r}; there are {_listed(tasks)}")
    if task is tasks[0] and (task.manifest is not None or len(tasks) == 1):
        raise OptionError(
            f"{task.name} is the cluster's first task, which stays: drop another one, or create "
            "a new cluster with --devices-of"
        )
    return task


def _place(tasks: Sequence[Task], asked: Options, count: int) -> int | None:
    """Which task these options correct, or None for a new one.  count: of tasks in the command."""
    name = name_of(asked) or (ANOMALIES if asked.keys() & _OF_ANOMALIES else "")
    named = [place for place, each in enumerate(tasks) if name and each.is_named(name)]
    if named or count > 1:
        return named[0] if named else None
    others = [place for place, each in enumerate(tasks) if ANOMALIES not in each.options]
    # Another name for a task without a model corrects a typing error.
    others = [place for place in others if not name or tasks[place].manifest is None]
    if len(tasks) == 1 or (len(others) == 1 and name != ANOMALIES):
        return others[0] if others else 0
    raise OptionError(
        f"the cluster has the tasks {_listed(tasks)}: name one of them with --target, or add "
        "another one with --add"
    )


def _corrected(task: Task, given: Options) -> Task:
    if not given:
        return task
    if task.is_fixed:
        raise OptionError(
            f"the task {task.name} has its model from your own code or from --train, so it cannot "
            "change: create another cluster, and take the devices along with --devices-of"
        )
    if any(map(given.get, _PROTECTIONS)):  # no protection lets predictions leave a device
        given = {"show_predictions": False, **given}
    options = corrected(task.options, given)
    if ANOMALIES not in options and (unused := given.keys() & _OF_ANOMALIES):
        raise OptionError(
            f"{flag_of(min(unused))} is for anomaly detection: leave it out, or add that task with "
            "--add --anomalies"
        )
    differ = {key for key in (*options, *task.options) if options.get(key) != task.options.get(key)}
    differ |= given.keys() & FROM_FILES  # the file can have changed
    if isinstance(task.manifest, Manifest):  # after a release, the stored options are outdated
        training = asdict(task.training)
        del training["class_weights"]  # the option can be a word
        differ |= {key for key in given.keys() & training if given[key] != training[key]}
    return evolve(task, options=options, named=frozenset(differ))


def _check_new(tasks: Sequence[Task], name: str) -> None:
    first = tasks[0].manifest
    if first is not None and not isinstance(first, Manifest):
        refuse("several tasks", "app")
    if first is not None:
        check({"several tasks", *task_of(first.schema).features, *first.protection.features})
    if any(each.is_named(name) for each in tasks):
        raise OptionError(f"the cluster already has the task {name}: leave out --add to change it")
    if len(tasks) >= TASKS_MAX:
        raise OptionError(f"a cluster has at most {TASKS_MAX} tasks: drop one with --drop NAME")


def _listed(tasks: Sequence[Task]) -> str:
    return join_names([each.name for each in tasks])


def plan(
    name: str, offers: Offers, tasks: Sequence[Task], *, ignores: str = "", like: Path | None = None
) -> Plan:
    """The next definition of the cluster with this name. Raises ConfigError for wrong options.

    A task keeps its manifest, and so its model, unless something changes for this task.
    ignores: the start of news that are no reason for a new model.
    like: the file that the offers describe, if they are not from devices.
    """
    units = lacking_units(offers, schemas_of(tasks)) if like else {}
    offers = {key: with_units(each, units) for key, each in offers.items()}
    labels = [_labels(name, offers, each, like) for each in tasks] if len(tasks) > 1 else []
    planned = []
    renewed = []
    news = []
    proposals = []
    for place, task in enumerate(tasks):
        others = [label for at, own in enumerate(labels) if at != place for label in own]
        found = _propose(name, offers, _reading_in(units, task), others, like)
        old = task.manifest
        new = found.manifest
        own = list[str]()
        if new is not None and isinstance(old, Manifest):
            own = [each for each in changes(old, new) if not (ignores and each.startswith(ignores))]
        if new is not None and (old is None or (old.id != new.id and (own or task.asks_for(new)))):
            if isinstance(old, Manifest):
                own += fill_changes(old.schema, new.schema)
            news += [f"{each} ({task.name})" if len(tasks) > 1 else each for each in own]
            task = Task(task.options, new)
            renewed.append(new)
        planned.append(task)
        proposals.append(found)
    joined = _joined(planned, proposals)
    notes = [f"{x} has no unit in the file, and is read as {unit}" for x, unit in units.items()]
    joined = evolve(joined, remarks=(*joined.remarks, *notes))
    return Plan(tuple(planned), tuple(renewed), tuple(news), joined)


def _reading_in(units: Mapping[str, str], task: Task) -> Task:
    """With --unit for these columns, since some models are derived from the file's rows."""
    if not units:
        return task
    stated = (f"{column}={unit}" for column, unit in units.items())
    return evolve(task, options={**task.options, "unit": (*task.options.get("unit", ()), *stated)})


def extended(tasks: Sequence[Task], additions: Additions, usual: Mapping[str, float]) -> list[Task]:
    """The tasks with those additions that their options allow. Raises ConfigError or DataError.

    usual: a usual reading of each present input.
    """
    labels = [name for each in schemas_of(tasks) if each.classes for name in each.target]
    columns = tuple(each for each in additions.columns if not find_name(each.name, labels))
    needs = Needs(additions=evolve(additions, columns=columns), usual=usual)
    is_protected = any(each.manifest and each.manifest.protection.measures for each in tasks)
    return [task if is_protected else _derived(task, needs) for task in tasks]


def with_history(task: Task, half_life_s: float) -> Task:
    """With running means, unless its manifest has to stay. Raises ConfigError."""
    return _derived(task, Needs(history_s=half_life_s))


def _derived(task: Task, needs: Needs) -> Task:
    former = task.former
    if task.is_fixed or former is None:
        return task
    return evolve(task, manifest=derive(former.manifest.cluster, needs, task.options, former))


def _labels(name: str, offers: Offers, task: Task, like: Path | None) -> Sequence[str]:
    """The columns with the classes of a task, also if it has seen only one class so far."""
    manifest = task.manifest
    if not task.is_fixed and not task.options.keys() & {ANOMALIES, "ahead"}:
        found = _propose(name, offers, task, (), like)
        manifest = found.manifest or manifest
        if manifest is None and not found.problem:
            return tuple(task.options["target"])
    return (
        manifest.schema.target if isinstance(manifest, Manifest) and manifest.schema.classes else ()
    )


def _propose(
    name: str, offers: Offers, task: Task, labels: Sequence[str], like: Path | None
) -> Proposal:
    """labels: those of other tasks. Most rows lack them, and they would give the answer away."""
    former = task.former
    inputs = () if former is None else former.manifest.schema.row_columns
    read = [each for each in labels if find_name(each, inputs)]
    if task.is_fixed and not read:
        return Proposal()
    known = {each.name for offer in offers.values() for each in offer.columns}
    without = [*task.options.get("without", ()), *(e for e in labels if find_name(e, known))]
    options = {**task.options, "without": tuple(without)}
    if former is not None and read:
        former = evolve(former, named=former.named | {"without"})
    return propose_task(name, offers, options, former, like)


def _joined(tasks: Sequence[Task], proposals: Sequence[Proposal]) -> Proposal:
    """Only the first proposal is waited for, so that a forecast does not hold up other tasks."""
    pairs = [pair for pair in zip(tasks, proposals, strict=True) if pair[1] != Proposal()]
    if len(tasks) == 1 or not pairs:
        return proposals[0]
    columns: dict[str, Compared] = {}
    for each in (each for _, found in pairs for each in found.columns):
        if not each.reason or each.column.name not in columns:
            columns[each.column.name] = each
    problems = (f"{task.name}: {found.problem}" for task, found in pairs if found.problem)
    first = pairs[0][1]
    remarks = (*(each for _, found in pairs for each in found.remarks), *_later(pairs[1:], first))
    return evolve(
        first,
        columns=tuple(columns.values()),
        remarks=tuple(dict.fromkeys(remarks)),
        problem=next(problems, ""),
    )


def _later(pairs: Sequence[tuple[Task, Proposal]], first: Proposal) -> Iterator[str]:
    for task, found in pairs:
        waits = [each for each in found.waits if not each.is_advice and each not in first.waits]
        if waits and task.manifest is None:
            yield f"The task {task.name} needs another definition later: {waits[-1].reason}"
        elif waits:
            left_s = min(each.seconds for each in waits)
            when = f"in {about(left_s)}" if math.isfinite(left_s) else "later"
            yield f"The task {task.name} begins {when}, by itself: {waits[0].reason}"
