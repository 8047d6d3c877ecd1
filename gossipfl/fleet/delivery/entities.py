"""Home Assistant's entities for acknowledging, snoozing and maintenance."""

import json
from typing import Any

from gossipfl.common.json_records import to_json
from gossipfl.fleet.delivery.orders import Action
from gossipfl.fleet.home_assistant import Topics
from gossipfl.fleet.view import Delivery
from gossipfl.tasks.live.entities import Entities, attributes, problem_sensor


def delivery_entities(topics: Topics) -> Entities:
    """They concern all alarms of the machine. Automations can name a rule and a duration."""
    waiting = "value_json.delivery.alarms | rejectattr('is_acknowledged') | list"
    snooze = _switch(topics, "Snooze alarms", Action.SNOOZE, "value_json.delivery.snoozes")
    maintain = _switch(
        topics, "Maintenance", Action.MAINTENANCE, "value_json.delivery.is_maintained"
    )
    return {
        "unacknowledged": problem_sensor("Unacknowledged alarm", f"'ON' if {waiting} else 'OFF'"),
        "acknowledge": {
            "platform": "button",
            "name": "Acknowledge alarms",
            "icon": "mdi:bell-check",
            "command_topic": topics.alarm,
            "payload_press": Action.ACKNOWLEDGE.value,
        },
        "snooze": snooze
        | {"icon": "mdi:bell-sleep"}
        | attributes(topics.prefix, "{'snoozes': value_json.delivery.snoozes}"),
        "maintenance": maintain
        | {"icon": "mdi:wrench"}
        | attributes(topics.prefix, "{'windows': value_json.delivery.maintenance}"),
    }


def _switch(topics: Topics, name: str, action: Action, is_on: str) -> dict[str, Any]:
    """It turns itself off after the usual time of its action.  is_on: a Jinja expression."""
    return {
        "platform": "switch",
        "name": name,
        "command_topic": topics.alarm,
        "payload_on": action.value,
        "payload_off": json.dumps({"action": action.value, "for": "off"}),
        "value_template": f"{{{{ 'ON' if {is_on} else 'OFF' }}}}",
        "state_on": "ON",
        "state_off": "OFF",
    }


def delivery_values(delivery: Delivery) -> dict[str, Any]:
    """For the topic `state`."""
    return {"delivery": to_json(delivery)}
