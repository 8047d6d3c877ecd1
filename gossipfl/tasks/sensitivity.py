"""What the owner of a device decides about its anomaly detection, apart from the agreement."""

from typing import Final

import attrs

from gossipfl.common.options import Pairs
from gossipfl.common.toml import setting

# False events a week that are acceptable, unless the owner names another number.
FALSE_EVENTS: Final = 0.5
# A cause explains other columns and is not blamed. A symptom shows the condition of the machine.
CAUSE, SYMPTOM = "cause", "symptom"


@attrs.frozen(kw_only=True)
class Sensitivity:
    """These are settings of a node, and options of `train`."""

    false_events: float | None = setting(
        None,
        "Acceptable number of false events a week, for each machine with anomaly detection. A "
        f"higher number finds smaller faults.  [default: {FALSE_EVENTS}]",
    )
    role: Pairs = setting(
        (),
        "Role of a column in anomaly detection, such as load=cause or outdoor=symptom; repeatable. "
        "A cause explains other columns and is not blamed.  [default: weather, set points, "
        "demand, directions and counters are causes]",
    )
