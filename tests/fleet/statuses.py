"""Statuses for tests: what real nodes of the last release have answered, with changes."""

import json
from pathlib import Path
from typing import Any

from gossipfl.common.json_records import from_json
from gossipfl.fleet.status import NodeStatus

FROZEN = Path(__file__).parents[1] / "compatibility" / "frozen" / "statuses.json"
RELEASED: dict[str, Any] = json.loads(FROZEN.read_text())
# A node that has nothing to say about its rows, its answers or its pace.
PLAIN_NODE: dict[str, Any] = RELEASED["0.13 node"] | {
    **{key: [] for key in ("predictions", "machines", "tasks")},
    **{key: None for key in ("validation_rows", "constant_loss", "best_rows", "own_model_bytes")},
    **{key: None for key in ("learning_rate", "pace", "engine")},
    "recognised": {},
    "beats_largest_class": False,
    "description": "",
    "learns": "",
}


def status_of(keys: dict[str, Any]) -> NodeStatus:
    """That of a training node, with these keys of the JSON."""
    return from_json(NodeStatus, PLAIN_NODE | keys)
