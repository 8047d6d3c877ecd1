"""What the owner of a device decides about its anomaly detection, apart from the agreement."""

from typing import Final

from attrs import frozen

from gossipfl.common.options import Field, Pairs, Within
from gossipfl.common.toml import setting
from gossipfl.errors import OptionError

# False events a week that are acceptable, unless the owner names another number.
FALSE_EVENTS: Final = 1.0
# A cause explains other columns and is not blamed. A symptom shows the condition of the machine.
CAUSE = "cause"
SYMPTOM = "symptom"


def _check_roles(_: object, __: Field, roles: Pairs) -> None:
    for column, role in roles:
        if role not in (CAUSE, SYMPTOM):
            raise OptionError(f"role {column[:40]}={role[:20]}: a role is {CAUSE} or {SYMPTOM}")
        if dict(roles)[column] != role:
            raise OptionError(f"role: {column[:40]} is either a {CAUSE} or a {SYMPTOM}, not both")


# Without slots, because `NodeConfig` has another base class with slots.
@frozen(kw_only=True, slots=False)
class Sensitivity:
    """These are settings of a node, and options of `train`."""

    false_events: float | None = setting(
        None,
        "Acceptable number of falsely reported anomalies per week and machine. "
        f"A higher number finds smaller faults.  [default: {FALSE_EVENTS}]",
        Within(0.01, 100),
    )
    role: Pairs = setting(
        (),
        "Role of a column in anomaly detection, such as load=cause or outdoor=symptom; "
        "repeatable. A cause helps to explain other columns, and is not reported as the source of "
        "an anomaly.  [default: weather, set points, demand, directions and counters are causes]",
        _check_roles,
        metavar="COLUMN=ROLE",
    )
