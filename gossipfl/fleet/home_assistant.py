"""Messages that make a node and its machines devices of Home Assistant, by MQTT discovery.

https://www.home-assistant.io/integrations/mqtt/#device-discovery-payload
"""

import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

import attrs
from attrs import frozen

from gossipfl.fleet.view import PROBLEMS, DeviceView
from gossipfl.tasks.live.entities import (
    DIAGNOSTIC,
    PERCENT,
    Entities,
    attributes,
    measured,
    percent,
    problem_sensor,
    sensor,
    significant,
    whole,
)
from gossipfl.tasks.live.live_task import LiveTask

ONLINE: Final = "online"
OFFLINE: Final = "offline"
# Home Assistant announces here that it has started, and then needs all messages again.
STATUS_TOPIC: Final = "homeassistant/status"
_OF_NODE: Final = ("neighbours", "problem")


@frozen
class Topics:
    """The topics of one node. Names of clusters and nodes have no characters with a meaning in
    topics.

    id_is_taken: another node has the id that follows from the names, as `kitchen.pi` and
        `kitchen-pi` have the same one.
    machine: for the topics of one of several machines.  task: for those of a further task.
    """

    cluster: str
    node: str
    id_is_taken: bool = False
    machine: str = ""
    task: str = ""

    @property
    def id(self) -> str:
        """Of the device in Home Assistant, where ids consist of letters, digits, - and _."""
        names = [self.cluster, self.node, *filter(None, [self.machine])]
        found = _as_id("_".join(["gossipfl", *names]))
        return f"{found}_{_hash('/'.join(names))}" if self.id_is_taken or self.machine else found

    @property
    def discovery(self) -> str:
        """Where Home Assistant looks for the description of the device."""
        return f"homeassistant/device/{self.id}/config"

    @property
    def prefix(self) -> str:
        """The levels with which the own topics begin."""
        levels = self.cluster, self.node, self.machine, re.sub(r"[^\w.-]", "-", self.task)
        return "/".join(["gossipfl", *filter(None, levels)])

    @property
    def state(self) -> str:
        """The values of all entities, as JSON."""
        return f"{self.prefix}/state"

    @property
    def alive(self) -> str:
        """ONLINE or OFFLINE, for the whole node."""
        return f"gossipfl/{self.cluster}/{self.node}/alive"

    @property
    def normal(self) -> str:
        """PRESSED accepts the latest unusual event as normal."""
        return f"{self.prefix}/normal"

    @property
    def label(self) -> str:
        """Takes a word for the latest event, or JSON with a word and times."""
        return f"{self.prefix}/label"

    @property
    def alarm(self) -> str:
        """Takes the orders to acknowledge, to snooze, and for maintenance."""
        return f"{self.prefix}/alarm"


def _as_id(text: str) -> str:
    return re.sub(r"[^\w-]", "-", text, flags=re.ASCII)


def _hash(text: str) -> str:
    return hashlib.blake2s(text.encode(), digest_size=4).hexdigest()


def describe(
    topics: Topics,
    version: str,
    task: LiveTask | None,
    alarms: Sequence[str] = (),
    former: Mapping[str, str] | None = None,
    more: Entities | None = None,
    *,
    has_commands: bool = True,
) -> str:
    """The device and its entities, for the topic `discovery`.

    task: None for a node with several machines, each of which is a device of its own.
    alarms: the rules of all alarms.  more: further entities.
    former: see `entities_in`. Those that the node no longer has are removed.
    has_commands: whether it has the buttons and other entities that send commands.
    """
    entities = _own_entities(topics.prefix)
    if task is None:
        entities = {key: entities[key] for key in _OF_NODE}
    else:
        entities |= task.entities(topics.prefix) | (more or {})
    entities |= {_alarm_key(rule): _alarm_entity(rule) for rule in alarms}
    if topics.machine:
        del entities["neighbours"]
    if not has_commands:
        entities = {key: each for key, each in entities.items() if "command_topic" not in each}
    entities = {key: each | {"unique_id": f"{topics.id}_{key}"} for key, each in entities.items()}
    # Home Assistant keeps entities that are only left out.
    entities = {key: {"platform": kind} for key, kind in (former or {}).items()} | entities
    device = {
        "identifiers": [topics.id],
        "name": topics.machine or topics.node,
        "manufacturer": "gossipfl",
        "model": f"{'Machine' if topics.machine else 'Node'} of cluster {topics.cluster}",
        "sw_version": version,
    }
    if topics.machine:
        device["via_device"] = attrs.evolve(topics, machine="").id
    description = {
        "device": device,
        "origin": {"name": "gossipfl", "sw_version": version},
        "components": entities,
        "state_topic": topics.state,
        "availability_topic": topics.alive,
    }
    return json.dumps(description, ensure_ascii=False)


def further_entities(topics: Topics, task: LiveTask) -> Entities:
    """Those of a further task of a machine. They read a `state` of their own."""
    found = task.entities(topics.prefix)
    for entity in found.values():
        if "command_topic" in entity:
            entity["command_topic"] = attrs.evolve(topics, task="").normal
        else:
            entity["state_topic"] = topics.state
    return {f"{key}_{_hash(topics.task)}": entity for key, entity in found.items()}


def state_topic_in(description: bytes) -> str | None:
    """The topic `state` of the node that has written a description. None if it has no valid one."""
    try:
        found = json.loads(description)["state_topic"]
    except ValueError, KeyError, TypeError, RecursionError:
        return None
    return found if isinstance(found, str) else None


def entities_in(description: bytes) -> dict[str, str]:
    """The platform of each entity in a description, by its key. Empty if it is not valid."""
    try:
        entities = json.loads(description)["components"].items()
        found = {key: entity["platform"] for key, entity in entities if "unique_id" in entity}
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        return {}
    return {key: kind for key, kind in found.items() if isinstance(kind, str)}


def _own_entities(topics: str) -> Entities:
    return {
        "drift": sensor("Drift", "drift", PERCENT | DIAGNOSTIC),
        "neighbours": sensor("Neighbours", "neighbours", measured("") | DIAGNOSTIC),
        "silence": problem_sensor("Silence", "'ON' if value_json.silences else 'OFF'")
        | attributes(topics, "{'silences': value_json.silences}"),
        "problem": problem_sensor("Problem", "'ON' if value_json.problem else 'OFF'")
        | attributes(topics, "{'problem': value_json.problem, 'advice': value_json.advice}"),
    }


def _alarm_entity(rule: str) -> dict[str, Any]:
    present = f"value_json.alarms | selectattr('key', 'eq', '{_alarm_key(rule)}') | list"
    return problem_sensor(f"Alarm: {rule}", f"'ON' if {present} else 'OFF'")


def _alarm_key(rule: str) -> str:
    """It depends on the text only, so that the entity keeps its history when others are added."""
    return f"alarm_{_hash(rule)}"


def write_state(
    device: DeviceView,
    task: LiveTask,
    row_s: float | None = None,
    more: Mapping[str, Any] | None = None,
) -> str:
    """The values of all entities, for the topic `state`. Unknown values are null.

    row_s: Unix time of the newest row.  more: the values of further entities.
    """
    state = {
        **_node_values(device),
        "drift": percent(device.drift),
        "alarms": [
            {
                "key": _alarm_key(alarm.rule),
                "rule": alarm.rule,
                "since_s": alarm.since_s,
                "quiet_since_s": alarm.quiet_since_s,
            }
            for alarm in device.alarms
        ],
        "silences": [attrs.asdict(silence) for silence in device.silences],
        **_task_values(device, task, row_s),
        **(more or {}),
    }
    return json.dumps(state, ensure_ascii=False)


def write_further_state(device: DeviceView, task: LiveTask, row_s: float | None) -> str:
    """For the topic `state` of a further task.  device: with its predictions and quality."""
    return json.dumps(_task_values(device, task, row_s), ensure_ascii=False)


def write_node_state(machines: Sequence[DeviceView]) -> str:
    """For the topic `state` of a node with several machines. It has the problem of the first."""
    shown = next((each for each in machines if each.condition in PROBLEMS), machines[0])
    state = _node_values(shown) | {"machines": sorted(each.name for each in machines)}
    return json.dumps(state, ensure_ascii=False)


def _node_values(device: DeviceView) -> dict[str, Any]:
    problem = device.problem or device.condition.value if device.condition in PROBLEMS else ""
    return {
        "condition": device.condition.value,
        "problem": problem,
        "advice": device.advice if problem else "",
        "neighbours": len(device.neighbours),
    }


def _task_values(device: DeviceView, task: LiveTask, row_s: float | None) -> dict[str, Any]:
    return {
        "accuracy": percent(device.accuracy),
        "error": significant(device.error),
        **task.entity_values(device.predictions),
        "predictions": [task.for_programs(each) for each in device.predictions],
        "row_s": whole(row_s),
    }
