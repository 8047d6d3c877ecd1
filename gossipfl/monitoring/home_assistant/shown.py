"""What Home Assistant gets to know about a node and its machines, and what it may ask of them."""

import json
import math
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from datetime import datetime
from functools import partial
from http import HTTPStatus
from typing import Any, Final

import attrs
from attrs import evolve

from gossipfl import __version__
from gossipfl.common.local_time import timestamp
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.fleet.delivery.entities import delivery_entities, delivery_values
from gossipfl.fleet.delivery.orders import parse_payload
from gossipfl.fleet.home_assistant import (
    Topics,
    describe,
    entities_in,
    further_entities,
    state_topic_in,
    write_further_state,
    write_node_state,
    write_state,
)
from gossipfl.fleet.label_entities import label_entities, label_values
from gossipfl.fleet.view import DeviceView, Silent
from gossipfl.fleet.words import in_zone, present_zone
from gossipfl.jobs.calls.limits import GUEST_PREDICT, Refusal, is_id
from gossipfl.jobs.calls.requests import decode, split_batch
from gossipfl.monitoring.home_assistant.call_rights import (
    NEEDS_LOGIN,
    closed_calls,
    takes_calls,
    takes_commands,
)
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.own_fleet import MonitoredNode, OwnFleet
from gossipfl.protocol.devices.mqtt import Published
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.live.entities import Entities
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import latest_episode
from gossipfl.tasks.teaching.labels import NORMAL

# Name under which the store keeps the topics of machines and further tasks.
TOPICS: Final = "mqtt topics"
COMMAND_BYTES_MAX: Final = 1024
_FORM: Final = 'send a word, or {"word": WORD, "since": TIME, "until": TIME}'


class OwnId:
    """Gives a node an id in Home Assistant that no other node has.

    Ids have fewer characters than names, so `kitchen.pi` and `kitchen-pi` have the same one.

    The first of them keeps it, because its entities have a history. The other one adds a hash of
    its names. The descriptions that the broker stores show which node was first.
    """

    def __init__(self, cluster: str, node: str) -> None:
        self.topics = Topics(cluster, node)
        self._with_hash: Final = attrs.evolve(self.topics, id_is_taken=True)
        self.descriptions: Final = (self.topics.discovery, self._with_hash.discovery)

    def note(self, message: Published) -> bool:
        """Take a message about one of `descriptions`.

        Returns whether the node has to describe itself again.
        """
        if self.topics == self._with_hash or not message.payload:
            return False
        own = self.topics.state
        author = state_topic_in(message.payload)
        if message.topic == self._with_hash.discovery:
            self.topics = self._with_hash  # as in an earlier session
        elif message.topic != self.topics.discovery or author in (own, None):
            return False
        elif message.retained or str(author) < own:  # of two that start together, one keeps the id
            self.topics = self._with_hash
        return True


class _Undefined(LiveTask):
    """Before the first definition, nothing says what the model will predict."""

    def entities(self, topics: str) -> Entities:
        return {}


class ShownNode:
    """With one machine, the node is one device of Home Assistant. Otherwise each machine is, too.

    commands: the machine of each topic to which programs can publish.
    calls: the names of those that get a reply.
    """

    def __init__(
        self, agent: MonitoredNode, fleet: OwnFleet, config: NodeConfig, answers: dict[str, str]
    ) -> None:
        """answers: to the newest command for each machine, by its name. They outlive the agent."""
        context = agent.context
        self.calls = ("predict", "learn") if takes_calls(config) else ()
        self._closed = closed_calls(config, context.agreement.protection)
        self._takes_commands = takes_commands(config)
        self.id = OwnId(context.agreement.cluster, context.name)
        self._agent, self._fleet, self._machines = agent, fleet, [*agent.machines.values()]
        self.commands = {self._topics(x).normal: x for x in self._machines if x.can_accept}
        self.commands |= {self._topics(x).label: x for x in self._machines if _takes_labels(x)}
        self.commands |= {self._topics(x).alarm: x for x in self._machines if x.alarms}
        self._answers = answers
        # For each topic of a description, the entities that it has no longer.
        self._former: dict[str, dict[str, str]] = {}
        self._stored: set[str] = {*(context.saved.kept.get(TOPICS) or ())}

    def _topics(self, machine: Machine) -> Topics:
        return evolve(self.id.topics, machine=machine.name if len(self._machines) > 1 else "")

    @property
    def descriptions(self) -> tuple[str, ...]:
        """The topics on which the broker can have stored a description of the node."""
        return tuple(dict.fromkeys([*self.id.descriptions, *self.describe()]))

    async def call(self, name: str, body: bytes) -> object:
        """`Calls.call`, if the broker's clients may make it."""
        if name in self._closed:
            request = None
            with suppress(Refusal):
                request = decode(body)
            return Refusal("", self._closed[name], HTTPStatus.FORBIDDEN).reply(request)
        if "learn" in self._closed:
            name = GUEST_PREDICT
        if self._takes_commands:
            return await self._agent.call(name, body)
        return await _call_without_ids(partial(self._agent.call, name), body)

    async def obey(self, message: Published) -> str:
        """Carry out a command. Returns the answer."""
        if not self._takes_commands:
            return f"Refused: {NEEDS_LOGIN}"
        machine = self.commands.get(message.topic)
        if machine is None:
            return "Refused: the cluster's new model does not take this command"
        try:
            return await self._carry_out(machine, message)
        except GossipFLError as error:
            return f"Refused: {error}"

    async def _carry_out(self, machine: Machine, message: Published) -> str:
        if message.topic.endswith("/alarm"):
            return await machine.obey(parse_payload(machine.title, message.payload))
        is_label = message.topic.endswith("/label")
        label = parse_command(message.payload) if is_label else (NORMAL, None, None)
        teaching = self._agent.teaching
        zone = teaching.zone_of_result(machine.name, label[0])
        if zone is None:
            return await teaching.label(machine.name, *label)
        if "learn" in self._closed:
            raise ConfigError(self._closed["learn"])
        with in_zone(zone):
            return await teaching.label(machine.name, *parse_command(message.payload))

    def note_entities(self, message: Published) -> bool:
        """Whether this is a stored description, with entities that the node has no longer."""
        present = self.describe().get(message.topic, "").encode() if message.retained else b""
        if not present or state_topic_in(message.payload) != state_topic_in(present):
            return False
        kept = entities_in(present)
        stored = entities_in(message.payload)
        if former := {key: kind for key, kind in stored.items() if key not in kept}:
            self._former[message.topic] = former
        return bool(former)

    def removals(self) -> list[tuple[str, str]]:
        """Once: descriptions that remove former entities. The usual ones have to follow."""
        former = self._former
        self._former = {}
        return [each for each in self.describe(former).items() if each[0] in former]

    def replace_topics(self, topics: Collection[str]) -> list[str]:
        """Note all topics that the node writes. Returns those of former machines and tasks."""
        own = self.id.topics
        present = {*topics}
        former = self._stored - present
        if self._agent.context.has_cluster:  # otherwise the admission changes all topics
            present -= {own.alive, own.state, *self.id.descriptions}
        if present != self._stored:
            self._stored = present
            self._agent.context.journal.put(Kept(TOPICS, sorted(present) or None))
        return sorted(former, reverse=True)  # descriptions first

    def describe(self, former: dict[str, dict[str, str]] | None = None) -> dict[str, str]:
        """The description of each device by its topic, that of the node first."""
        own = self.id.topics
        former = former or {}
        found = {own.discovery: describe(own, __version__, None, (), former.get(own.discovery))}
        for machine in self._machines:
            topics = self._topics(machine)
            more = (
                label_entities(topics, self._agent.teaching.words) if _takes_labels(machine) else {}
            )
            more |= delivery_entities(topics) if machine.alarms else {}
            for job in self._agent.jobs[1:]:
                further = evolve(topics, task=job.context.task)
                more |= further_entities(further, job.context.job.task)
            has_model = machine.context.manifests or machine.predictions[0].task.targets
            is_undefined = machine.context.is_drafted and not has_model
            task = _Undefined() if is_undefined else machine.predictions[0].task
            rules = machine.alarms.rules if machine.alarms else ()
            removed = former.get(topics.discovery)
            found[topics.discovery] = describe(
                topics, __version__, task, rules, removed, more, has_commands=self._takes_commands
            )
        return found

    async def states(self) -> dict[str, str]:
        """The present content of each topic that changes."""
        views = {each.name: each for each in self._fleet.view().devices}
        found = {self.id.topics.state: write_node_state([*views.values()])}
        for machine in self._machines:
            found |= await self._states_of(machine, views[machine.title])
        return found

    async def _states_of(self, machine: Machine, view: DeviceView) -> dict[str, str]:
        found: dict[str, str] = {}
        is_silent = any(each.source is Silent.ROWS for each in view.silences)
        for job in self._agent.jobs:
            topics = evolve(self._topics(machine), task=job.context.task)
            newest = await job.machines[machine.name].newest()
            has_model = job.context.job.has_model
            task = job.context.job.task if has_model else job.machines[machine.name].task
            predictions, row_s = (
                ((), None) if newest is None else (newest.predictions, newest.row_s)
            )
            found |= {
                f"{topics.prefix}/{k}": text for k, text in task.messages(predictions).items()
            }
            is_past = task.predicts_rows and is_silent
            shown = evolve(view, predictions=() if is_past else predictions)
            if topics.task:
                progress = job.context.progress
                shown = evolve(shown, accuracy=progress.accuracy, error=progress.error)
                found[topics.state] = write_further_state(shown, task, row_s)
            else:
                more = await self._labels_of(machine)
                more |= delivery_values(machine.alarms.desk.delivery) if machine.alarms else {}
                found[topics.state] = write_state(shown, task, row_s, more)
        return found

    async def _labels_of(self, machine: Machine) -> dict[str, Any]:
        if not _takes_labels(machine):
            return {}
        teaching = self._agent.teaching
        word = None
        if event := latest_episode(machine.episodes()) or machine.fault:
            since_s = event.since_s
            labels = await teaching.labels(machine.name)
            word = next((each.word for each in reversed(labels) if each.until_s >= since_s), None)
        return label_values(machine.fault, word, teaching.words, self._answers.get(machine.name))


def _takes_labels(machine: Machine) -> bool:
    job = machine.context.job
    return job.source is not None or job.recorder is not None


def parse_command(payload: bytes) -> tuple[str, float | None, float | None]:
    """The word of a command, and its Unix times. Raises ConfigError."""
    try:
        if len(payload) > COMMAND_BYTES_MAX:
            raise ValueError
        text = payload.decode().strip()
        found = json.loads(text) if text[:1] in '{["' else {"word": text}
    except ValueError, RecursionError:
        raise ConfigError(f"the command is not valid: {_FORM}") from None
    # With a misspelt "since", the word would go to the latest event.
    is_known = isinstance(found, dict) and found.keys() <= {"word", "since", "until"}
    if not is_known or not isinstance(found.get("word"), str):
        raise ConfigError(f"the command has other keys, or no word: {_FORM}")
    return found["word"], _time(found, "since"), _time(found, "until")


def _time(command: dict[str, Any], key: str) -> float | None:
    if key not in command:
        return None
    text = str(command[key])
    try:
        if "-" in text[1:]:
            then = datetime.fromisoformat(text)
            time_s = timestamp(then, present_zone())
        else:
            time_s = float(text)
    except ValueError, OverflowError, OSError:
        time_s = math.nan
    if not math.isfinite(time_s):
        raise ConfigError(
            f"“{key}” is no time: write 2027-01-12T21:17+01:00, or seconds since 1970"
        )
    return time_s / 1000 if 1e12 <= time_s < 1e13 else time_s  # 13 digits are milliseconds


async def _call_without_ids(call: Callable[[bytes], Awaitable[object]], body: bytes) -> object:
    """The reply of `call`, which sees no id. The reply has them, so that clients can match it.

    A node keeps the readings of a question under its id, and a later result for that id teaches
    them. So a client that reuses or displaces the owner's ids would change the model.
    """
    document = None
    try:
        document = decode(body)
        ids = [_take_id(request) for request in split_batch(document)]
    except Refusal as refusal:
        return refusal.reply(document)
    if not any(ids):
        return await call(body)
    try:
        text = json.dumps(document, ensure_ascii=False, separators=(",", ":"))
    except RecursionError:
        return Refusal("", "the request is nested too deeply").reply()
    reply = await call(text.encode(errors="surrogatepass"))
    if isinstance(reply, list):
        return [name | each for name, each in zip(ids, reply, strict=True)]
    if isinstance(document, dict) and isinstance(reply, dict):
        return ids[0] | reply
    return reply  # the refusal of a whole batch


def _take_id(request: object) -> dict[str, object]:
    """Removes a valid id from the request. An invalid one stays, so that the node refuses it."""
    if isinstance(request, dict) and is_id(request.get("id")):
        return {"id": request.pop("id")}
    return {}
