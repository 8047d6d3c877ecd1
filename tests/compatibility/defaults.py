"""Every key of the settings files of the gossipfl that is importable, with its default."""

from pathlib import Path
from typing import Any

import attrs

from gossipfl.config import PRESETS, load_config
from gossipfl.learning.models.declaration import KINDS as LAYERS
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.settings import TrainingSettings
from gossipfl.microcontrollers.gateway.settings import AGENT_KEYS
from gossipfl.microcontrollers.gateway.settings import load_settings as load_gateway
from gossipfl.node.seeding import NODE_KEYS
from gossipfl.node.seeding import load_settings as load_seed
from gossipfl.transports.fault_scripts.script import KINDS as FAULTS

REQUIRED = "(required)"


def defaults() -> dict[str, dict[str, Any]]:
    """Subject ("node", "training", "layer Dense") -> key -> default."""
    node, seed, gateway = load_config(None, {}), load_seed(None, {}), load_gateway(None, {})
    return {
        "node": plain(node),
        **{f"node {name}": changed(name) for name in PRESETS},
        "seed": {key: plain(seed[0])[key] for key in NODE_KEYS} | plain(seed[1]),
        "gateway": {key: plain(gateway[0])[key] for key in AGENT_KEYS} | plain(gateway[1]),
        "training": plain(TrainingSettings()),
        "personal": plain(Personalisation()),
        **{f"layer {name}": unset(kind) for name, kind in LAYERS.items()},
        **{f"fault {name}": unset(kind) for name, kind in FAULTS.items()},
    }


def changed(preset: str) -> dict[str, Any]:
    """The settings that a preset changes."""
    usual, there = plain(load_config(None, {})), plain(load_config(None, {"preset": preset}))
    return {key: value for key, value in there.items() if value != usual[key]}


def unset(kind: Any) -> dict[str, Any]:
    """The defaults of a class, some of whose fields have none."""
    return {
        field.name: REQUIRED if field.default is attrs.NOTHING else as_json(field.default)
        for field in attrs.fields(kind)
    }


def plain(settings: Any) -> dict[str, Any]:
    """The fields of an attrs object as JSON has them."""
    values = {
        each.name: as_json(getattr(settings, each.name)) for each in attrs.fields(type(settings))
    }
    if hasattr(settings, "usual_interval_s"):  # since 0.6, the default pace varies around it
        values["interval_s"] = settings.usual_interval_s
        values["rounds"] = settings.rounds or 0  # both mean no end, except for a Flower project
    return values


def as_json(value: Any) -> Any:
    """Paths as text below the home directory, tuples as lists."""
    if isinstance(value, Path):
        return str(value).replace(str(Path.home()), "~")
    return [as_json(each) for each in value] if isinstance(value, tuple) else value
