"""A node beside the signing key defines the models of its cluster, and extends them."""

import json
import math
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

import trio
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.offer import by_machine
from gossipfl.common.files import write_private
from gossipfl.common.listing import first_names
from gossipfl.common.machine_names import ONLY
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.config import NodeConfig
from gossipfl.data.cells.words import Names
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.schema_inference.outline import Outline
from gossipfl.errors import ConfigError, DataError, StateError, TooFewRows
from gossipfl.node.device import Device
from gossipfl.node.offering import Offering
from gossipfl.operator.definitions.changes import WIDENS
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.growth import NAMED_MAX, Growth, define_by_itself, name_columns
from gossipfl.operator.definitions.named_texts import named_by_owner, without_texts
from gossipfl.operator.definitions.own_texts import hide_in_tasks, hiding_of, targets_in
from gossipfl.operator.definitions.proposing import Proposal, about
from gossipfl.operator.definitions.task_list import (
    Task,
    leaves_out_more,
    plan,
    tasks_of,
    used_columns,
)
from gossipfl.operator.directory import ALONE, VIEWER, Operator
from gossipfl.operator.first_node.extending import NextLook, pause
from gossipfl.operator.first_node.founding import has_example, with_tasks
from gossipfl.operator.first_node.published import can_hide, describe_published
from gossipfl.operator.places import cluster_flag
from gossipfl.runtime.environment import run_in_thread
from gossipfl.runtime.state.decisions import record_decision, recorded_terms

if TYPE_CHECKING:
    from gossipfl.operator.first_node.from_lessons import LessonModels
    from gossipfl.operator.first_node.private.tasks import PrivateTasks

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
AWAITS_LESSONS: Final = "It waits for the first lessons, from its page or the call “learn”."
TASK: Final = "task"  # among the decisions


class Definer:
    """Defines the cluster, extends it for its members, and adopts what its operator signs here."""

    def __init__(self, operator: Operator, config: NodeConfig) -> None:
        self._operator = operator
        self._config = config
        self._command = f"gossipfl cluster define{cluster_flag(operator.path)}"
        self._asked = config.task_options  # until a definition has them
        self._started_s = 0.0
        self._pause_s = 0.0
        self._next_s = -math.inf
        self._told = ""
        self._is_empty = False  # the last look found no rows
        self._has_advised = False
        self._lessons: LessonModels | None = None
        self._private: PrivateTasks | None = None

    async def run(self, device: Device, next_look: NextLook = lambda: None) -> None:
        """Run until cancelled."""
        offering = device.offering
        definitions = device.definitions
        recorders = device.recorders.values()
        recorder = next(iter(recorders), None)  # all have the same step
        assert offering is not None
        definitions.waiting = RECORDS
        self._started_s = trio.current_time()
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
            looked = next_look()
            feeds = [feed for each in recorders for feed in each.listener.feeds]
            is_first = [x.driver.has_history and not (x.connections or x.problem) for x in feeds]
            is_reading = any(is_first) or any(x.awaits_history(HISTORY_S) for x in feeds)
            if is_reading and not self._operator.definition:
                definitions.waiting = "It reads the history of its sensors."
                await trio.sleep(LOOK_MIN_S)
                continue
            is_calm = False
            try:
                is_calm = await self._look(device, offering, growth)
            except (ConfigError, DataError, StateError) as error:
                self._tell(device, str(error))
            # A history brings many rows at once.
            row_s = FILE_ROW_S if recorder is None else 0.0 if self._is_empty else recorder.row_s
            pause_s = min(max(row_s, LOOK_MIN_S), LOOK_MAX_S, growth.wait_s)
            await pause(pause_s, LOOK_MIN_S, requested, looked if is_calm else None)

    async def _look(self, device: Device, offering: Offering, growth: Growth) -> bool:
        """Returns whether only a request or a change of the directory calls for another look."""
        operator = self._operator
        definitions = device.definitions
        newest = operator.definition
        if newest is not None:
            await definitions.adopt(newest.signed)
        former = tasks_of(operator)
        tasks = self._wanted_tasks(device, former)
        devices = [each.name for each in operator.members if VIEWER not in each.roles]
        definitions.is_alone = len(devices) == 1
        definitions.is_left_out_here = not any(leaves_out_more(x.options) for x in former)
        self._is_empty = False
        protection = operator.manifest.protection
        is_private = bool(protection.privacy) and protection.is_continual
        if not is_private and await self._define_from_lessons(device, offering, tasks, growth):
            return newest is not None and not definitions.requests
        # Clusters of releases up to 0.5 leave all changes to their operator once others join.
        has_definer = definitions.definer is not None
        if not (definitions.is_alone or (has_definer and newest is None)):
            definitions.waiting = ""
            if tasks != former:
                self._tell(device, f"others have joined, so `{self._command}` changes the task")
            await growth.extend()
            return not definitions.requests
        if tasks == former and newest is not None and newest.header.grows is False:
            return True
        if is_private:
            return await self._define_privately(device, tasks)
        if tasks == former and await growth.add_history():
            return False
        has_results = newest is None and await run_in_thread(offering.has_results)
        if has_results or not (has_definer and has_example(self._config)):
            await self._define_from_outline(device, offering, tasks, growth.classes())
        elif newest is None or tasks != former:
            await self._define_from_file(device, tasks, growth.classes())
        else:
            await growth.extend()
            return not definitions.requests
        return False

    def _wanted_tasks(self, device: Device, former: Sequence[Task]) -> list[Task]:
        """Options that the cluster has followed once do not undo a later `cluster define`."""
        if not self._asked:
            return list(former)
        tasks = with_tasks(former, self._asked)
        terms = f"{self._operator.cluster_id.hex()} {json.dumps(self._asked, sort_keys=True)}"
        if tasks != former:
            if recorded_terms(device.home, TASK) != terms:
                return tasks
            flag = f"--{next(iter(self._asked))}"
            self._tell(device, f"{flag} is not used again, since `{self._command}` has changed it")
        record_decision(device.home, TASK, terms)
        self._asked = {}
        return list(former)

    async def _define_privately(self, device: Device, tasks: Sequence[Task]) -> bool:
        """Later rows never change a model, since its moment would show them. See `_look`."""
        if all(task.manifest is not None and not task.is_corrected for task in tasks):
            return not device.definitions.requests
        from gossipfl.operator.first_node.private.tasks import PrivateTasks

        self._private = self._private or PrivateTasks(device, has_example(self._config))
        former = tasks_of(self._operator)
        running_s = trio.current_time() - self._started_s
        device.definitions.lacks_rows = False
        try:
            made, notes = await run_in_thread(self._private.make, tasks, running_s)
        except TooFewRows as error:
            device.definitions.waiting = f"The shared model waits: {error}."
            device.definitions.lacks_rows = True
            raise
        if tasks_of(self._operator) == former:
            for note in notes:
                device.observer.emit("data.warning", warning=note)
            await self._sign(device, made)
        return False

    async def _define_from_lessons(
        self, device: Device, offering: Offering, tasks: Sequence[Task], growth: Growth
    ) -> bool:
        """Returns False if other rows give the cluster its models."""
        definitions = device.definitions
        has_other_rows = len(tasks) > 1 or has_example(self._config)
        if has_other_rows or not await run_in_thread(offering.has_lessons):
            if self._config.has_only_calls and definitions.newest is None:
                definitions.waiting = AWAITS_LESSONS
            definitions.lessons_due = 1 if definitions.newest is None else None
            return self._config.has_only_calls and definitions.newest is None
        from gossipfl.operator.first_node.from_lessons import LessonModels

        self._lessons = self._lessons or LessonModels(device)
        (task,) = tasks
        if task.is_corrected or not await self._lessons.are_wanted(task, offering):
            definitions.lessons_due = None
            return False
        try:
            proposed = await run_in_thread(self._lessons.propose, task, growth.classes())
        except TooFewRows as error:
            definitions.waiting = f"It waits: {error}."
            return True
        if proposed == task or tasks_of(self._operator) != tasks:
            await growth.extend()
        else:
            await self._sign(device, self._hidden([proposed], self._config.machines.values()))
        return True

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
        outline = await offering.with_lessons(run)
        if newest is None and offering.gives_values():
            tasks = [*map(_predicting_values, tasks)]
        old = operator.manifest
        offers = by_machine({operator.members[0].name: outline})
        if not old.protection.is_plain("texts"):
            named = [name for name, own in self._config.columns if own]
            named += [name for each in tasks for name in each.options.get("target", ())]
            offers = {name: without_texts(own, named) for name, own in offers.items()}
        hiding = hiding_of(operator, targets_in(offers, tasks))
        offers = {name: hiding.outline(own) for name, own in offers.items()}
        if newest is None:
            offers = {name: _with_classes(own, tasks, classes) for name, own in offers.items()}
        has_hidden_scales = isinstance(old, Manifest) and can_hide(old)
        ignores = WIDENS if outline.span_s > WIDENS_S or has_hidden_scales else ""
        planned = await run(partial(plan, ignores=ignores), old.cluster, offers, tasks)
        found = planned.proposal
        self._is_empty = not outline.rows
        # Readings can have arrived whose row has not ended yet.
        recorders = device.recorders.values() if self._is_empty else ()
        tracks = (track for each in recorders for track in each.listener.table)
        has_readings = any(each.in_rows and each.at_s is not None for each in tracks)
        definitions.waiting = RECORDS if has_readings else describe_wait(found)
        if device.agent is not None and device.agent.predictions.lone_manifest is not None:
            definitions.waiting = _describe_shared_wait(found)
        definitions.waiting += self._advise_selection(device, found)
        # A late sensor only costs another definition, so the first one does not wait for it.
        if any(newest is not None or not each.is_advice for each in found.waits):
            return
        if found.manifest is None or found.problem:
            self._tell(device, found.problem)
        if found.manifest is None or not (planned.renewed or len(tasks) != len(former)):
            return
        try:
            tasks = await run(self._hide_scales, device, planned.tasks, outline)
        except TooFewRows as error:
            definitions.waiting = f"It waits: {error}."
            raise
        newest = await define_by_itself(operator, device, tasks, run)
        _warn_of_published(device, tasks)
        self._next_s = trio.current_time() + self._pause_s
        self._told = ""
        self._pause_s = min(2 * self._pause_s, DAY_S)
        used = [without_unit(each.column.name) for each in found.columns if not each.reason]
        device.observer.emit(
            "definition.made",
            number=newest.ordinal,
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
        remarks: list[str] = []
        try:
            tasks = await run_in_thread(
                with_models, name, tasks, self._config, classes, remarks.append
            )
            tasks = await run_in_thread(self._hide_scales, device, tasks, None)
        except TooFewRows as error:
            device.definitions.waiting = f"It waits: {error}."
            raise
        for remark in remarks:
            device.observer.emit("data.warning", warning=remark)
        first = next(iter(self._config.machines.values()))
        await self._sign(device, self._hidden(tasks, [first]))

    def _hidden(self, tasks: Sequence[Task], machines: Iterable[NodeConfig]) -> list[Task]:
        """machines: those whose rows can have given the models."""
        return hide_in_tasks(hiding_of(self._operator, named_by_owner(machines)), tasks)

    def _hide_scales(
        self, device: Device, tasks: Sequence[Task], outline: Outline | None
    ) -> Sequence[Task]:
        """See `hide_scales`.  outline: the source of the models, unless that is a file."""
        if not self._operator.manifest.protection.is_continual:
            return tasks
        from gossipfl.operator.first_node import hidden_scales

        former = tasks_of(self._operator)
        if outline is None:
            return hidden_scales.hide_scales(
                tasks, former, partial(hidden_scales.rows_of_file, self._config)
            )
        assert device.offering is not None
        tables = [*map(device.offering.read_table, self._config.machines)]
        read_rows = partial(hidden_scales.rows_of_tables, tables)
        return hidden_scales.hide_scales(tasks, former, read_rows, outline.span_s)

    async def _sign(self, device: Device, tasks: Sequence[Task]) -> None:
        newest = await define_by_itself(self._operator, device, tasks, run_in_thread)
        _warn_of_published(device, tasks)
        device.observer.emit(
            "definition.made", number=newest.ordinal, columns=name_columns(tasks), changes=None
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


def _predicting_values(task: Task) -> Task:
    """Unless the owner has chosen."""
    has_target = "target" in task.options
    return evolve(task, options={"predict": "value", **task.options}) if has_target else task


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
    used = used_columns(tasks)
    for recorder in device.recorders.values() if used else ():
        renamed = dict(recorder.renamed)
        own = Names(renamed.get(name, name) for name in used)
        if recorder.replacements.is_unsettled(own.find):
            return True
    return False


def _warn_of_published(device: Device, tasks: Sequence[Task]) -> None:
    for sentence in describe_published(tasks):
        device.observer.emit("data.warning", warning=sentence)


def _describe_shared_wait(found: Proposal) -> str:
    """For a device that answers with its local model already."""
    reasons = (each.reason for each in found.waits if not each.is_advice)
    reason = next(reasons, found.problem)
    return f"The shared model waits: {reason}." if reason else "It defines the shared model."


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
