"""A device alone: it creates a cluster of its own, and defines its models."""

import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final

import trio
from attrs import evolve

from gossipfl.cluster.draft import DEFINER, Draft
from gossipfl.cluster.manifest import Manifest, open_agreement
from gossipfl.cluster.offer import by_machine
from gossipfl.common.addresses import Addresses
from gossipfl.common.files import read_present, write_private
from gossipfl.common.listing import first_names
from gossipfl.common.machine_names import ONLY
from gossipfl.common.paths import expand
from gossipfl.config import NodeConfig
from gossipfl.data.cells.counts import DAY_S
from gossipfl.data.cells.words import Names, without_unit
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.schema_inference.outline import Outline
from gossipfl.errors import ConfigError, DataError, OptionError, StateError, TooFewRows
from gossipfl.node.device import Device
from gossipfl.node.joining.joining import default_name
from gossipfl.node.offering import Offering
from gossipfl.node.opened_device import check_alarms
from gossipfl.operator.directory import (
    ALONE,
    CLUSTERS,
    IN_STATE,
    PEER,
    VIEWER,
    Operator,
    cluster_flag,
    suits_usual_place,
)
from gossipfl.operator.first_file import with_models
from gossipfl.operator.growth import NAMED_MAX, Growth, name_columns
from gossipfl.operator.proposing import WIDENS, Proposal, about
from gossipfl.operator.task_list import Task, define, plan, tasks_of
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.identity import encode_public
from gossipfl.runtime.environment import run_in_thread
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import JOINING, stored_admission, take_admission
from gossipfl.runtime.state.protections import check_protections
from gossipfl.sources.live.drivers import open_driver
from gossipfl.tasks.draft_options import (
    OF_TASK,
    UNEQUAL,
    Options,
    corrected,
    specs_of,
    split,
    suited,
)

Companion = Callable[[Device], Awaitable[None]]
PATH_BYTES_MAX: Final = 4096
# More columns that no option has selected are probably those of several machines.
MANY_COLUMNS: Final = 50
# Seconds between two looks at the recording: that of a row, within these limits.
LOOK_MIN_S = 1.0
LOOK_MAX_S = 10.0
FILE_ROW_S: Final = 60.0
# Seconds for which the first definition waits for a history.
HISTORY_S: Final = 300.0
# Rows between two automatic definitions. Each doubles the pause, because each restarts the model.
PAUSE_ROWS: Final = 30
# Seconds of rows after which readings far outside their range are a fault rather than news. A new
# model would learn that fault.
WIDENS_S: Final = 2 * DAY_S
RECORDS: Final = "It records, and begins to learn when it has enough rows."


def open_alone(config: NodeConfig) -> Companion | None:
    """What defines the cluster of a device that has created it, or None for all other devices.

    A device that is in no cluster gets its own, if it has addresses, or files and a task. Call this
    after a join file was taken. Raises ConfigError, DataError or StateError.
    """
    home = Home(config.state)
    asked = config.task_options
    for each in split(asked) if asked else ():
        specs_of(corrected({}, each))
    if not home.admission.exists():
        if config.data is None or not config.may_be_alone:
            return None
        _create(home, config)
    operator = own_operator(home)
    if operator is not None:
        defines = config.may_be_alone or (config.data is not None and _is_growing(operator))
        return Definer(operator, config).run if defines else None
    if asked and not _has_tasks(home, asked):
        raise OptionError(
            f"--{next(iter(asked))} is only for a device in a cluster of its own. Here the "
            "operator chooses the task: leave it out"
        )
    return None


def _create(home: Home, config: NodeConfig) -> None:
    """Continues an attempt that a power cut has interrupted."""
    home.lock()
    try:
        name = default_name(config)
        key = home.device_key().public
        # The owner of the first device is also the operator, who wants to see its predictions.
        usual = {"show_predictions": True, UNEQUAL: True, DEFINER: encode_public(key)}
        options = corrected(usual, config.task_options)
        tasks = _try_out(home, config, Draft.of(name, options))
        path = _noted_path(home)
        if path is None or not (path / "authority.key").exists():
            path = _claim_directory(name) if suits_usual_place(home.path) else home.path / IN_STATE
            write_private(home.own_cluster, bytes(path.absolute()))
        if not (path / "authority.key").exists():
            Operator.create(path, Draft.of(name if path.name == IN_STATE else path.name, options))
        operator = Operator(path)
        if tasks:
            define(operator, [_of_cluster(each, operator.manifest.cluster) for each in tasks])
        take_admission(home, operator.admit(name, key, (PEER,)))
    finally:
        home.unlock()


def _try_out(home: Home, config: NodeConfig, draft: Draft) -> list[Task]:
    """Raises for a typing error, which must not leave a cluster behind.

    Returns the tasks with their models, or [] if these need more rows.
    """
    check_protections(config, home, draft)
    if isinstance(config.data, Addresses):
        for address in config.data:
            open_driver(address)
        return []
    for machine in config.machines.values():
        assert isinstance(machine.data, Path)
        with file_errors(machine.data):
            machine.data.stat()
    tasks = []
    if _has_example(config):
        with suppress(TooFewRows):
            tasks = with_models(draft.cluster, [*map(Task, split(draft.options))], config)
    manifests = [each.manifest for each in tasks if each.manifest is not None]
    check_alarms(config, *(manifests or [draft]))
    return tasks


def _of_cluster(task: Task, name: str) -> Task:
    assert task.manifest is not None
    return evolve(task, manifest=evolve(task.manifest, cluster=name))


def _has_example(config: NodeConfig) -> bool:
    """Whether the first machine has a file to itself. --machine can select among its columns."""
    return not isinstance(config.data, Addresses) and not config.machine


def _is_growing(operator: Operator) -> bool:
    """Clusters of releases up to 0.5 leave all changes to their operator once others join."""
    return operator.draft is not None and operator.draft.definer is not None


def _has_tasks(home: Home, asked: Options) -> bool:
    """Whether the device's cluster began with these tasks, so that the options can stay."""
    admission = _admission(home)
    joined = None if admission is None else open_agreement(admission)
    if not isinstance(joined, Draft):
        return False
    tasks = [Task(each) for each in split(joined.options)]
    return _with_tasks(tasks, asked) == tasks


def _admission(home: Home) -> Admission | None:
    joining = home.path / JOINING
    return stored_admission(joining if joining.exists() else home.admission, home.device_key())


def _claim_directory(name: str) -> Path:
    """A new directory, also if other nodes of this user start at the same moment."""
    folder = expand(CLUSTERS)
    for number in count(1):
        path = folder / (name if number == 1 else f"{name}-{number}")
        try:
            path.mkdir(mode=0o700, parents=True)
        except FileExistsError:
            continue
        except OSError as error:
            raise StateError(f"cannot create {path}: {error.strerror}; check its owner") from None
        return path
    raise AssertionError


def _noted_path(home: Home) -> Path | None:
    if (home.path / IN_STATE).exists():  # the state directory may have moved
        return home.path / IN_STATE
    noted = read_present(home.own_cluster, PATH_BYTES_MAX)
    return Path(noted.decode(errors="surrogateescape")) if noted else None


def own_operator(home: Home) -> Operator | None:
    """The cluster that this device has created, if the device is in it and its key is here."""
    path = _noted_path(home)
    if path is None or not (path / "authority.key").exists():
        return None
    admission = _admission(home)
    operator = Operator(path)
    is_member = admission is not None and cluster_id_of(admission.authority) == operator.cluster_id
    return operator if is_member else None


async def run_definer(operator: Operator, device: Device) -> None:
    """Define and extend the cluster until cancelled, if this device is the one to do that."""
    config = device.config
    defines = config.may_be_alone or (config.data is not None and _is_growing(operator))
    if defines and device.offering is not None and own_operator(device.home) is not None:
        await Definer(operator, config).run(device)


class Definer:
    """Defines the cluster, extends it for its members, and adopts what its operator signs here."""

    def __init__(self, operator: Operator, config: NodeConfig) -> None:
        self._operator = operator
        self._config = config
        self._command = f"gossipfl cluster define{cluster_flag(operator.path)}"
        self._asked = config.task_options  # until a definition has them
        self._pause_s = 0.0
        self._next_s = -math.inf
        self._told = ""
        self._is_empty = False  # the last look found no rows
        self._has_advised = False

    async def run(self, device: Device) -> None:
        """Run until cancelled."""
        offering = device.offering
        definitions = device.definitions
        recorders = device.recorders.values()
        recorder = next(iter(recorders), None)  # all have the same step
        assert offering is not None
        definitions.waiting = RECORDS
        self._pause_s = PAUSE_ROWS * (recorder.row_s if recorder else FILE_ROW_S)
        with suppress(StateError):
            write_private(self._operator.path / ALONE, b"")
        if self._operator.definition:  # after a start, slow sensors have not reported yet
            self._next_s = trio.current_time() + self._pause_s
        if len(self._operator.devices) == 1:
            invite = f"gossipfl cluster invite{cluster_flag(self._operator.path)}"
            advice = f"to add other devices, run `{invite}` on this one"
            device.observer.emit("cluster.own", directory=str(self._operator.path), advice=advice)
        growth = Growth(self._operator, device, run_in_thread)
        while True:
            requested = definitions.requested
            feeds = [feed for each in recorders for feed in each.listener.feeds]
            is_first = [x.driver.has_history and not (x.connections or x.problem) for x in feeds]
            is_reading = any(is_first) or any(x.awaits_history(HISTORY_S) for x in feeds)
            if is_reading and not self._operator.definition:
                definitions.waiting = "It reads the history of its sensors."
                await trio.sleep(LOOK_MIN_S)
                continue
            try:
                await self._look(device, offering, growth)
            except (ConfigError, DataError, StateError) as error:
                self._tell(device, str(error))
            # A history brings many rows at once.
            row_s = FILE_ROW_S if recorder is None else 0.0 if self._is_empty else recorder.row_s
            with trio.move_on_after(min(max(row_s, LOOK_MIN_S), LOOK_MAX_S)):
                await trio.sleep(LOOK_MIN_S)
                await requested.wait()

    async def _look(self, device: Device, offering: Offering, growth: Growth) -> None:
        operator = self._operator
        definitions = device.definitions
        newest = operator.definition
        if newest is not None:
            await definitions.adopt(newest.signed)
        former = tasks_of(operator)
        tasks = _with_tasks(former, self._asked)
        devices = [each.name for each in operator.members if VIEWER not in each.roles]
        definitions.is_alone = len(devices) == 1
        self._is_empty = False
        is_growing = _is_growing(operator)
        if not (definitions.is_alone or (is_growing and newest is None)):
            definitions.waiting = ""
            if tasks != former:
                self._tell(device, f"others have joined, so `{self._command}` changes the task")
            await growth.extend()
            return
        if tasks == former:
            self._asked = {}
        if not (is_growing and _has_example(self._config)):
            await self._define_from_outline(device, offering, tasks, growth.classes())
        elif newest is None or tasks != former:
            await self._define_from_file(device, tasks, growth.classes())
        else:
            await growth.extend()

    async def _define_from_outline(
        self, device: Device, offering: Offering, tasks: Sequence[Task], classes: Sequence[str]
    ) -> None:
        operator = self._operator
        definitions = device.definitions
        run = run_in_thread
        newest = operator.definition
        former = tasks_of(operator)
        if tasks == former and (trio.current_time() < self._next_s or _awaits_owner(device, tasks)):
            return
        outline = await offering.outline(run)
        old = operator.manifest
        offers = by_machine({operator.members[0].name: outline})
        if newest is None:
            offers = {name: _with_classes(own, tasks, classes) for name, own in offers.items()}
        ignores = WIDENS if outline.span_s > WIDENS_S else ""
        planned = await run(partial(plan, ignores=ignores), old.cluster, offers, tasks)
        found = planned.proposal
        self._is_empty = not outline.rows
        # Readings can have arrived whose row has not ended yet.
        recorders = device.recorders.values() if self._is_empty else ()
        tracks = (track for each in recorders for track in each.listener.table)
        has_readings = any(each.in_rows and each.at_s is not None for each in tracks)
        definitions.waiting = RECORDS if has_readings else describe_wait(found)
        definitions.waiting += self._advise_selection(device, found)
        # A late sensor only costs another definition, so the first one does not wait for it.
        if any(newest is not None or not each.is_advice for each in found.waits):
            return
        if found.manifest is None or found.problem:
            self._tell(device, found.problem)
        if found.manifest is None or not (planned.renewed or len(tasks) != len(former)):
            return
        newest = await run(define, operator, planned.tasks)
        self._next_s = trio.current_time() + self._pause_s
        self._told = ""
        self._pause_s = min(2 * self._pause_s, DAY_S)
        used = [without_unit(each.column.name) for each in found.columns if not each.reason]
        device.observer.emit(
            "definition.made",
            number=newest.number,
            columns=first_names(used, NAMED_MAX),
            changes="; ".join(planned.news[:NAMED_MAX]) or None,
        )
        lacking = [each for each in found.columns if each.is_lacking]
        if left_out := [f"{each.column.name} ({each.reason})" for each in lacking]:
            warning = (
                f"the model leaves out {first_names(left_out, NAMED_MAX)}; --columns "
                "MACHINE:NAME=SENSOR names a sensor that a machine has under another name"
            )
            device.observer.emit("data.warning", warning=warning)
        await definitions.adopt(newest.signed)

    async def _define_from_file(
        self, device: Device, tasks: Sequence[Task], classes: Sequence[str]
    ) -> None:
        name = self._operator.manifest.cluster
        try:
            tasks = await run_in_thread(with_models, name, tasks, self._config, classes)
        except TooFewRows as error:
            device.definitions.waiting = f"It waits: {error}."
            raise
        newest = await run_in_thread(define, self._operator, tasks)
        device.observer.emit(
            "definition.made", number=newest.number, columns=name_columns(tasks), changes=None
        )
        await device.definitions.adopt(newest.signed)

    def _advise_selection(self, device: Device, found: Proposal) -> str:
        """A sentence to append if a model would get all sensors of a house. The log has it once."""
        count = sum(not each.reason for each in found.columns)
        recorder = device.recorders.get(ONLY)
        if recorder is None or recorder.listener.machine or count <= MANY_COLUMNS:
            return ""
        if all(feed.selection.only for feed in recorder.listener.feeds):
            return ""
        advice = (
            f"{count} columns go into one model, which suits only a single machine; select the "
            "sensors of one with --machine NAME or ?only=NAMES"
        )
        if not self._has_advised:
            self._has_advised = True
            device.observer.emit("source.warning", source="this device", warning=advice)
        return f" {advice}."

    def _tell(self, device: Device, reason: str) -> None:
        if reason != self._told:
            self._told = reason
            device.observer.emit("definition.impossible", reason=reason)


def _with_classes(outline: Outline, tasks: Sequence[Task], classes: Sequence[str]) -> Outline:
    """With the classes of other devices in the column of labels."""
    targets = Names(name for each in tasks for name in each.options.get("target", ()))
    columns = []
    for column in outline.columns:
        if column.words and targets.find(column.name):
            words = tuple(dict.fromkeys((*column.words, *classes)))
            column = evolve(column, words=words[:CATEGORIES_MAX])
        columns.append(column)
    return evolve(outline, columns=tuple(columns))


def _awaits_owner(device: Device, tasks: Sequence[Task]) -> bool:
    """Whether a column of a model may get another sensor. A yes lets that model continue."""
    schemas = [each.manifest.schema for each in tasks if isinstance(each.manifest, Manifest)]
    used = [name for each in schemas for name in (*each.row_columns, *each.target)]
    for recorder in device.recorders.values() if used else ():
        renamed = dict(recorder.renamed)
        own = Names(renamed.get(name, name) for name in used)
        if recorder.replacements.is_unsettled(own.find):
            return True
    return False


def _with_tasks(former: Sequence[Task], asked: Options) -> list[Task]:
    """The tasks that the owner has asked for, unless the cluster has them all.

    So details remain, such as --judge, and so do tasks that the operator has added.
    """

    def find(wanted: Options) -> Task | None:
        keys = "anomalies", "target", "ahead"
        return next(
            (e for e in former if all(e.options.get(k) == wanted.get(k) for k in keys)), None
        )

    wanted = split(asked) if asked else []
    if all(map(find, wanted)):
        return list(former)
    usual = {key: each for key, each in former[0].options.items() if key not in OF_TASK}
    tasks = [find(each) or Task(corrected(suited(usual, each), each)) for each in wanted]
    if find(wanted[0]) is None:  # the log says what changes
        tasks[0] = evolve(tasks[0], manifest=former[0].manifest, is_corrected=True)
    return tasks


def describe_wait(found: Proposal) -> str:
    """When a device alone begins to predict, or what prevents that."""
    waits = [each for each in found.waits if not each.is_advice]
    if not waits:
        return f"It cannot begin to learn: {found.problem}." if found.problem else RECORDS
    longest = max(waits, key=lambda each: each.seconds)
    if math.isinf(longest.seconds):
        return f"It waits, because {longest.reason}."
    problem = f" So far, {found.problem}." if found.problem else ""
    return f"It records. The first prediction comes in about {about(longest.seconds)}.{problem}"
