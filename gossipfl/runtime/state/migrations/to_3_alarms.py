"""Format 3 stores the states of alarms by themselves, with all their fields.

Before, they were the first part of a pair. Releases up to 0.3 had the messages that waited for
their only address in the second part, and later ones left it empty.
"""

from typing import Any, Final

from gossipfl.cluster.manifest import Manifest
from gossipfl.runtime.state.saved import Saved

# The key of no address. Each address without messages of its own takes over those of such a key.
_REMOVED_ADDRESS: Final = -1
# Seconds before the newest row in which a late row can still raise an alarm.
_JUDGED_S: Final = 7 * 86_400.0


def migrate(saved: Saved, manifest: Manifest | None) -> dict[str, Any]:
    changes: dict[str, Any] = {}
    for name, value in saved.kept.items():
        is_of_alarms = name.rpartition("/")[2] == "alarms"  # each machine has its own prefix
        if is_of_alarms and _is_pair(value):
            states, messages = value
            changes[name] = tuple((device, rule, _complete(x)) for device, rule, x in states)
            if messages:
                others = saved.kept.get("alarm messages") or ()
                changes["alarm messages"] = ((_REMOVED_ADDRESS, messages), *others)
    return changes


def _is_pair(value: Any) -> bool:
    """False for two states of format 3, because a state begins with the name of its device."""
    match value:
        case (tuple(states), tuple()):
            return all(isinstance(state, tuple) for state in states)
    return False


def _complete(fields: dict[str, Any]) -> dict[str, Any]:
    """Releases that stored none of these fields had judged all rows up to the newest one."""
    row_s = fields["row_s"]
    spans = ((row_s - _JUDGED_S, row_s),) if row_s else ()
    return {"is_primed": True, "own_s": row_s, "spans": spans} | fields
