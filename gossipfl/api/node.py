"""Runs this device's node inside a program."""

import contextvars
import logging
import os
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from functools import cache, partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self, Unpack
from uuid import UUID

import attrs
import trio
from numpy.typing import NDArray

from gossipfl.api.keywords import NodeOptions
from gossipfl.api.model import Model, with_numbered_names
from gossipfl.api.node_failure import NodeFailure
from gossipfl.api.node_thread import NodeThread
from gossipfl.api.readings import Readings, as_named
from gossipfl.common.addresses import Addresses
from gossipfl.common.conditions.language import FINISHED
from gossipfl.common.json_records import to_json
from gossipfl.common.machine_names import ONLY
from gossipfl.common.options import keywords_in_errors, with_keywords
from gossipfl.common.systems.forks import refuse_folder_of_parent
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import PLAIN
from gossipfl.data.readers.device_formats import beside_node
from gossipfl.errors import ConfigError, GossipFLError, StateError, Unreachable
from gossipfl.fleet.join_wait import JoinWait
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.node.joining.joiner import FIRST_S, Joiner
from gossipfl.node.joining.joining import ADMITTED
from gossipfl.node.listeners import RETRY_S, Listeners
from gossipfl.node.model_loading import (
    Switching,
    answered_model,
    answered_warnings,
    find_model,
    for_machine,
    former_model,
    with_known_format,
)
from gossipfl.node.saved_settings.device_files import machines_of
from gossipfl.node.saved_settings.restrictions import with_saved_restrictions
from gossipfl.node.settings import given_config, replaced_lists
from gossipfl.node.unused_security import find_unused
from gossipfl.operator.custody import Custody
from gossipfl.runtime.blocking_client import ask_blocking
from gossipfl.runtime.gate import WAIT_S
from gossipfl.runtime.observer import Sink
from gossipfl.runtime.starting import keep_kernels_in
from gossipfl.runtime.state.definition import find_task
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.linked_files import with_linked_files
from gossipfl.runtime.status_socket import answer_with
from gossipfl.sources.lessons.calls.places import with_calls
from gossipfl.sources.program.inbox import MergeWatch
from gossipfl.tasks.teaching.labels import Label

if TYPE_CHECKING:
    from gossipfl.api.calling import OwnNode

LOOK_S: Final = 0.05
# Seconds for which `start(wait=False)` only asks for the admission.
FIRST_UNWAITED_S: Final = 1.0
UNTRAINED_MODEL: Final = "the model has learnt nothing yet: call `wait(1)` first"

Time = datetime | float | str | None


def _check_blocking() -> None:
    # Each run of trio sets these hooks. Outside one, `in_trio_run` would add 6 % to an answer.
    if sys.get_asyncgen_hooks().firstiter and trio.lowlevel.in_trio_run():
        raise StateError("this call blocks: in trio, make it with `trio.to_thread.run_sync`")


@cache
def _modules_for_calls() -> tuple[Any, Any]:
    """Other nodes do not load them. An import in each call would add 5 % to an answer."""
    from gossipfl.api import batches, calling

    return batches, calling


def _log_joining(sentence: str) -> None:
    level = logging.INFO if sentence.startswith(ADMITTED) else logging.WARNING
    logging.getLogger("gossipfl").log(level, sentence)


def _run_aside[T](function: Callable[[], T]) -> T:
    """For one that runs trio. In the main thread, that would take the program's signals."""
    from concurrent.futures import ThreadPoolExecutor

    _check_blocking()
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(contextvars.copy_context().run, function).result()


class Node:
    """This device's node, as `gossipfl node` runs it.

    Trio programs call `await node.run()`. For other programs, `start` runs the node in a thread
    until `stop`, and `with` calls both. The other methods can be called from any thread.
    If this object runs no node, they reach the one that runs in `state`, such as the service.

    >>> offline = {"listen": "127.0.0.1:0", "mdns": False}
    >>> with gossipfl.Node(data="rooms.csv", target="window", **offline) as node:
    ...     _ = node.wait(3, timeout_s=300)
    ...     node.model().classes
    ('closed', 'open')

    state: directory with the device's key, model and links. Default: ~/.gossipfl/node.
    join: an invitation, a file with one, or a join file. Needed only at the first start.
    config: TOML file with settings.
    on_event: called with each event in the node's thread.  docs/reference/events.md lists them.
    settings: options of `gossipfl node`, with underscores. The usual ones:
        data="readings.csv"   a file, a folder, or addresses such as "mqtt://pi" and "python://".
                              Without it, the node has the rows that `learn` brings.
        target="state"        on the first device, the column to predict
        without=["door"]      columns that stay on this device
        alarm=["air > 8"]     conditions to be told about
        page="7480"           port of the device's web page
        peer=["pi:7411"]      other devices, if multicast DNS does not find them
    Raises ConfigError for wrong settings.
    """

    @keywords_in_errors()
    def __init__(
        self,
        state: str | PathLike[str] | None = None,
        *,
        join: str | PathLike[str] | None = None,
        config: str | PathLike[str] | None = None,
        on_event: Callable[[dict[str, Any]], object] | None = None,
        **settings: "Unpack[NodeOptions]",
    ) -> None:
        path = None if config is None else Path(config)
        given = {"state": None if state is None else Path(state), **settings}
        self._config = given_config(path, given, "gossipfl.Node")
        warn_caller(f"{key}= {sentence}" for key, sentence in replaced_lists(path, given).items())
        warn_caller(map(with_keywords, find_unused(self._config)))
        self._inbox = None
        self._merges = MergeWatch()
        if isinstance(self._config.data, Addresses):
            from gossipfl.sources.program.inbox import with_inbox

            data, self._inbox = with_inbox(self._config.data)
            self._config = attrs.evolve(self._config, data=data)
        self._join = None if join is None else Path(join)
        self._on_event = on_event
        self._failure = NodeFailure()
        self._device: Device | None = None
        self._pid = 0  # of the process that runs the device
        self._rounds = 0  # when it ended
        self._alone_s = 0.0  # when it was first seen to have a model without an admission
        self._token: trio.lowlevel.TrioToken | None = None
        self._thread: NodeThread | None = None

    async def run(self, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled, or until the number of rounds in the setting `rounds`.

        `nursery.start(node.run)` returns the node's address when peers can connect.
        Raises ConfigError, DataError or StateError.
        """
        await self._run(self._make_joiner(goes_on=False), task_status=task_status)

    def _make_joiner(self, *, goes_on: bool) -> Joiner | None:
        if self._join is None:
            return None
        return Joiner(self._config, self._join, _log_joining, goes_on=goes_on)

    async def _run(self, joiner: Joiner | None, *, task_status: trio.TaskStatus[str]) -> None:
        is_ready = False

        def start(address: str = "") -> None:
            nonlocal is_ready
            if not is_ready:  # each definition repeats `node.ready`
                is_ready = True
                task_status.started(address)

        def report(event: dict[str, Any]) -> None:
            if event["event"] == "node.ready":
                start(event["address"])
            if self._on_event is not None:
                self._notify(self._on_event, event)

        if self._is_forked_copy:
            refuse_folder_of_parent(self._config.state)
        if self._device is not None:
            raise StateError("this node runs already: stop it first")
        self._config = with_saved_restrictions(self._config)
        keep_kernels_in(self._config.state)
        self._token = trio.lowlevel.current_trio_token()
        self._pid = os.getpid()
        self._failure.begin()
        waits = joiner is None or not joiner.goes_on
        try:
            if joiner is None or await joiner.try_first(FIRST_S if waits else FIRST_UNWAITED_S):
                await self._run_member(report)
            else:
                await self._run_applicant(joiner, report, (lambda: None) if waits else start)
        except BaseException as error:
            if is_ready:  # otherwise `start` raises it
                self._failure.note(error)
            raise
        finally:
            self._rounds = self._made()
            self._device = None

    def _notify(self, on_event: Callable[[dict[str, Any]], object], event: dict[str, Any]) -> None:
        """Its error ends the node, and `stop` raises it. That can be much later."""
        try:
            on_event(event)
        except BaseException as error:
            self._failure.note_callback(error, event["event"])
            raise

    async def _run_member(self, report: Sink) -> None:
        device = await trio.to_thread.run_sync(self._open, report)
        try:
            device.agent = None if device.is_pending else device.make_agent()
        except BaseException:
            device.close()
            raise
        self._device = device
        await device.serve(device.agent)

    async def _run_applicant(
        self, joiner: Joiner, report: Sink, on_working: Callable[[], None]
    ) -> None:
        from gossipfl.node.applicant import Applicant  # few starts need it

        def open_device(joining: JoinWait | None) -> Device:
            self._device = self._open(report, listeners, joining)
            return self._device

        listeners = Listeners(self._config)
        refusal = None
        async with listeners.open():
            try:
                member = await Applicant(joiner, open_device, on_working).run()
                await member.serve(None)
            except GossipFLError as error:  # raised below, so that it is in no group
                refusal = error
        if refusal is not None:
            raise refusal

    @property
    def _own_device(self) -> Device | None:
        """A forked child has a copy of the device, but not the thread that runs it."""
        return self._device if self._pid == os.getpid() else None

    @property
    def _is_forked_copy(self) -> bool:
        return self._device is not None and self._own_device is None

    @property
    def _agent(self) -> Agent | None:
        device = self._own_device
        return None if device is None else device.agent

    def _open(
        self, report: Sink, listeners: Listeners | None = None, joining: JoinWait | None = None
    ) -> Device:
        config = with_calls(with_linked_files(self._config), is_invited=joining is not None)
        if joining is None and (config.may_be_alone or config.model_options):
            from gossipfl.operator.first_node.founding import (
                open_alone,  # other members do not need it
            )

            open_alone(config, warn=lambda sentence: warn_caller([sentence]))
        return Device(config, report, open_custody=Custody, listeners=listeners, joining=joining)

    def start(self, *, wait: bool = True) -> Self:
        """Run in a thread. Returns when peers can connect, and raises the same errors as `run`.

        The end of the program also stops the node.
        After an early `stop`, it raises Unreachable if `join` had no answer.
        wait: False returns also without the admission of `join`. The node then works by itself,
            and keeps asking. `status` shows what it waits for, and a refusal as a problem.
        """
        if self._thread is not None and self._thread.is_alive():
            raise StateError("this node runs already: stop it first")
        joiner = self._make_joiner(goes_on=not wait)
        thread = self._thread = NodeThread(partial(self._run, joiner))
        try:
            is_ready = thread.start_and_wait()
        except BaseException:
            self.stop()
            raise
        if not is_ready and joiner is not None and not joiner.is_answered:
            raise Unreachable(f"this node was stopped while it was {joiner.describe_wait()}")
        return self

    def stop(self) -> None:
        """Store the model and end the thread. Raises the error that ended the node, if any.

        It has no effect in a forked child.
        """
        thread = self._thread
        self._thread = None
        if thread is not None and thread.pid == os.getpid():
            thread.stop()

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def wait(self, rounds: int | None = None, timeout_s: float | None = None) -> None:
        """Wait until the node has made this many rounds, finished its Flower project, or ended.

        Rounds of earlier starts count. Before the admission, each interval with a model does.
        Only for nodes in a thread.
        Raises TimeoutError, and StateError if the node ends before.
        """
        end_s = None if timeout_s is None else time.monotonic() + timeout_s
        while self._thread is not None and self._thread.is_alive():
            has_finished = self._agent and self._agent.context.progress.pause is FINISHED
            if rounds is not None and (has_finished or self._made() >= rounds):
                return
            if end_s is not None and time.monotonic() >= end_s:
                raise TimeoutError(f"the node has taken longer than {timeout_s:g} s")
            self._thread.join(LOOK_S)
        if rounds is not None and self._made() < rounds:
            reason = self._failure.reason or "it does not run"
            raise StateError(f"the node has ended before round {rounds}: {reason}")

    def _made(self) -> int:
        """Number of rounds, with those of earlier starts."""
        agent = self._agent
        if agent is None:
            return self._rounds
        if agent.context.has_cluster or agent.predictions.lone_manifest is None:
            return agent.jobs[0].rounds_made
        self._alone_s = self._alone_s or time.monotonic()
        return 1 + int((time.monotonic() - self._alone_s) / self._config.usual_interval_s)

    def put(self, readings: Mapping[str, Any], *, units: Mapping[str, str] | None = None) -> None:
        """Hand readings to a node with `data="python://"`, as in `put({"air": 3.1})`.

        A value is a number, a switch, a word, or None for a failed sensor. It returns at once.
        Readings wait until the node runs.
        Raises ConfigError and DataError.
        Raises StateError if an error has ended the node, and in a forked child.
        """
        if self._inbox is None:
            raise ConfigError(
                'this node takes no readings: create it with data="python://", or use learn'
            )
        if self._is_forked_copy:
            raise StateError(
                "the readings of a forked child do not reach the node: call `put` in the process "
                "that has started it, or use `learn`"
            )
        if self._thread is not None:  # after `stop`, readings wait for the next start
            self._failure.check()
        taken = self._inbox.put(readings, units or {})
        device = self._device
        recorder = None if device is None else next(iter(device.recorders.values()), None)
        row_s = None if recorder is None else recorder.row_s
        warn_caller(self._merges.note(taken, time.time(), row_s, self._own_targets))

    def _own_targets(self) -> list[str]:
        """The program's names of the columns that lessons can teach."""
        device = self._device
        if device is None:
            targets = self._config.task_options.get("target") or ()
        else:
            targets = [name for task in device.definitions.targets() for name in task]
        return [dict(self._config.columns).get(name) or name for name in targets]

    def status(self) -> dict[str, Any]:
        """The values of `gossipfl status --json`. Raises StateError unless the node runs."""
        with self._failure.explaining():
            status = self._ask("status")
        if status.keys() == {"error"}:
            raise StateError(status["error"])
        if self._inbox is not None:
            status["merged_puts"] = self._merges.merged
        return status

    def model(
        self, task: str | None = None, *, machine: str | None = None, shared: bool = False
    ) -> Model:
        """A copy of the model with which the node answers in this task, or in the first one.

        machine: whose answers, thresholds and intervals it has, if the node has several.
        shared: the cluster's shared model, and not the node's own.
        Raises StateError unless the node runs, and ConfigError if the cluster has no such task.
        """
        end_s = time.monotonic() + WAIT_S
        while True:
            try:
                with self._failure.explaining():
                    return self._present_model(task, machine, shared)
            except Switching:
                if trio.lowlevel.in_trio_run() or time.monotonic() >= end_s:
                    raise
            time.sleep(RETRY_S)

    def _present_model(self, task: str | None, machine: str | None, shared: bool) -> Model:
        given = beside_node(PLAIN, machines_of(self._config), machine)
        if self._is_client:
            _check_blocking()
            state = self._config.state
            return Model(find_model(None, state, task=task, machine=machine, shared=shared), given)
        agent = self._running()[0]
        definitions = agent.context.definitions
        assert definitions is not None
        name, agreement = find_task(definitions.joined, definitions.newest, task)
        answer = self._ask("model", task=name, machine=machine or "")
        home = Home(self._config.state)
        former = None if shared else former_model(answer, home, agreement, machine)
        if former is None and (shared or not answer.get("is_local")):
            # During a switch, the agent still runs the definition before the newest.
            running = {job.context.agreement.id.hex(): job.context.agreement for job in agent.jobs}
            agreement = running.get(answer.get("manifest", ""), agreement)
        model = for_machine(former or answered_model(answer, agreement, shared=shared), machine)
        warn_caller(() if shared else answered_warnings(answer))
        if not shared and answer.get("own") is None and former is None and model.is_initial:
            warn_caller([UNTRAINED_MODEL])
        folder = home.of_job(agreement.id) if name else home.path
        return Model(with_known_format(model, home, folder, answer.get("machine", ONLY)), given)

    def predict(
        self,
        readings: Readings,
        *,
        sure: float | None = None,
        task: str | None = None,
        machine: str | None = None,
    ) -> NDArray[Any]:
        """Predict with the present `model`, see `Model.predict`."""
        rows = as_named(readings)
        may_call = sure is None and not trio.lowlevel.in_trio_run()
        if rows and may_call and (own := self._find_own()) is not None:
            from gossipfl.api.asking import predict_named
            from gossipfl.api.calling import find_published

            if (published := find_published(own, task, machine)) is not None:
                if published.warnings:
                    warn_caller(published.warnings)
                found = predict_named(published.answerer, rows)
                return with_numbered_names(found, published.answerer.classes)
        return self.model(task, machine=machine).predict(readings, sure=sure)

    def ask(
        self,
        readings: Mapping[str, Any] | Sequence[Any],
        *,
        id: "str | int | UUID | Sequence[str | int | UUID] | None" = None,
        explain: bool = False,
        range: float = 90,
        time: Time | Sequence[Time] = None,
        task: str | None = None,
        machine: str | None = None,
    ) -> Any:
        """The answer of the present model, as a dict; see `Model.ask`.

        Until a node without data has a model, "value" and "class" are None, and
        "lessons_missing" and "note" say why. "provisional" then has a value or a class, from the
        first lesson on.
        A class is a text, also if True or False was taught: test `answer["class"] == "true"`.
        readings: by name. A list or a data frame of any length gets a list of answers.
        id: lets `learn` find these readings later. A batch takes a list of them.
        time: of the readings. For the time of day, the default is now. Running means need it:
            a question without a time has no history, and changes none.
        Raises DataError for a wrong request, and StateError if the node cannot answer now.
        """
        batches, calling = _modules_for_calls()
        rows = readings if type(readings) is dict else batches.as_rows(readings)
        names = None if id is None else batches.as_ids(id, rows)
        if (own := self._find_own()) is not None:
            reply = calling.ask_here(own, rows, (range, explain, time, names, task, machine))
            if reply is not None:
                return reply
        options = {"explain": explain, "range": range, "task": task, "machine": machine}
        given = names if isinstance(rows, list) else id
        document = batches.make_requests("readings", rows, id=given, time=time, **options)
        return self._call("predict", document)

    def learn(
        self,
        value: Any,
        *,
        readings: Mapping[str, Any] | Sequence[Any] | None = None,
        id: "str | int | UUID | Sequence[str | int | UUID] | None" = None,
        time: Time | Sequence[Time] = None,
        since: Time = None,
        until: Time = None,
        task: str | None = None,
        machine: str | None = None,
    ) -> Any:
        """Give the true value or class for readings, for an id of `ask`, a time or a stretch.

        Returns when it is on the disk. The dict has "rows", the number of rows that got it.
        value: a list is a batch, with a list of readings, ids or times. A refused one has "error".
            It can also be whole rows with the target: a dict, a list of dicts or a data frame.
        readings: by name. A batch takes a list or a data frame. "ignored" names lost ones.
        time, since, until: datetime, Unix time, or ISO 8601.
        Raises DataError if no readings match, and StateError unless the node runs.
        """
        from gossipfl.api.batches import describe_refusals, make_lessons

        when = {"id": id, "time": time, "since": since, "until": until}
        document = make_lessons(value, readings, **when, task=task, machine=machine)
        replies = self._call("learn", document)
        if isinstance(document, list):
            warn_caller(describe_refusals(document, replies))
        return replies

    def invite(self, devices: int = 1) -> str:
        """A secret text, with which this many devices can join within an hour: `Node(join=...)`.

        Raises StateError unless the node runs, on the device that has the cluster's key.
        """
        from gossipfl.api.inviting import invite

        with self._failure.explaining():
            return _run_aside(partial(invite, self._config.state, devices))

    def _call(self, name: str, document: object) -> Any:
        from gossipfl.api.calling import call

        own = self._find_own()
        with self._failure.explaining():
            return call(self._config.state, own, name, document)

    def _find_own(self) -> "OwnNode | None":
        """The way to the node, if it runs in this process. Raises StateError in trio."""
        _check_blocking()
        device = self._own_device
        token = self._token
        return (device.listeners, token) if device and device.agent and token else None

    @property
    def _is_client(self) -> bool:
        """Whether another program or object runs the node, or the own one is still loading."""
        return self._agent is None and is_locked(self._config.state)

    def _running(self) -> tuple[Agent, trio.lowlevel.TrioToken]:
        agent = self._agent
        token = self._token
        if agent is None or token is None:
            raise StateError("this node does not run: start it first")
        return agent, token

    def label(
        self, word: str, since: Time = None, until: Time = None, *, machine: str | None = None
    ) -> str:
        """Name a stretch, as `gossipfl label` does. Returns a sentence about what was understood.

        since, until: datetime, Unix time, or a text such as "yesterday 20:00". No start: the
            latest unusual event. No end: until now.
        The methods for labels also work while the node is stopped. They raise ConfigError.
        """
        from gossipfl.fleet.words import in_zone
        from gossipfl.monitoring.teaching.asking import zone_of_result

        zone = _run_aside(partial(zone_of_result, self._config.state, str(word), machine))
        texts = {"word": word, "machine": machine or "", "zone": zone}
        with in_zone(zone):
            return self._change("label", since, until, (0, 0), **texts)

    def labels(self, machine: str | None = None) -> list[Label]:
        """The labels of this device, or of one of its machines, the newest last."""
        return [Label(**each) for each in self._ask_labels("labels", machine=machine)["labels"]]

    def correct(
        self, number: int, word: str | None = None, since: Time = None, until: Time = None
    ) -> str:
        """Change what is given of a label. Returns a sentence."""
        was = next(((x.since_s, x.until_s) for x in self.labels() if x.number == number), (0, 0))
        return self._change("correct", since, until, was, number=int(number), word=word)

    def withdraw(
        self,
        number: int | None = None,
        *,
        id: "str | int | UUID | None" = None,
        time: Time = None,
        since: Time = None,
        until: Time = None,
        task: str | None = None,
        machine: str | None = None,
    ) -> str:
        """Remove a label by its number, or results as they were given to `learn`.

        Returns a sentence. Raises DataError if there is no such result.
        """
        if number is not None:
            return str(self._ask_labels("withdraw", number=int(number), machine=machine)["done"])
        from gossipfl.api.batches import make_requests

        when = {"id": id, "time": time, "since": since, "until": until}
        request = make_requests("withdraw", True, **when, task=task, machine=machine)
        reply = self._call("learn", request)
        return f"Withdrawn results: {reply['withdrawn']:,}"

    def _change(
        self, what: str, since: Time, until: Time, was: tuple[float, float], **more: Any
    ) -> str:
        from gossipfl.monitoring.teaching.times import parse_correction

        first, last = (None if each is None else str(each) for each in (since, until))
        since_s, until_s = parse_correction(first, last, time.time(), was)
        return str(self._ask_labels(what, since_s=since_s, until_s=until_s, **more)["done"])

    def _ask_labels(self, what: str, **more: float | str | None) -> dict[str, Any]:
        from gossipfl.monitoring.teaching.asking import ask_labels

        renamed = [pair for own in self._config.machines.values() for pair in own.format.columns]
        return _run_aside(partial(ask_labels, self._config.state, what, renamed, **more))

    def _ask(self, what: str, **more: str) -> dict[str, Any]:
        if self._is_client:
            _check_blocking()
            return ask_blocking(Home(self._config.state).status_socket, what, **more)
        agent, token = self._running()
        if trio.lowlevel.in_trio_run() and trio.lowlevel.current_trio_token() is token:
            return (
                agent.report_model(**more)
                if what == "model"
                else dict(to_json(agent.report_status()))
            )
        try:
            query = partial(agent.answers()[what], **more)
            return trio.from_thread.run(answer_with, query, trio_token=token)
        except trio.RunFinishedError, trio.Cancelled:
            raise StateError("this node has just stopped: start it again") from None
