"""What people read about a device's group, in clusters with secure aggregation."""

from collections.abc import Iterable
from typing import Final

from attrs import Factory, frozen

from gossipfl.common.limits import COUNT_MIN
from gossipfl.common.listing import join
from gossipfl.protocol.wire.groups import SIZE_MIN

# In these states the device's rows are not used, until a person acts or a device returns.
STALLED: Final = frozenset({"none", "refused", "waiting"})

_REGROUP: Final = "`gossipfl release groups --regroup`"
_WITHOUT: Final = "`gossipfl release groups --without {names} --regroup`"
_LEAVE_OUT: Final = (
    f"Or, once the cluster has {SIZE_MIN} other devices that learn, form groups without such "
    f"devices: {_WITHOUT}."
)
_ENOUGH: Final = f"If fewer than {SIZE_MIN} devices remain, admit another one first."
_FOR_TABLES: Final = ", and a table needs about 25 in a cluster that began without --like"
# What is the case, and what to do.
_STATES: Final = {
    "none": (
        "It has no group for secure aggregation yet, so it does not train the shared model.",
        f"A group needs {SIZE_MIN} devices with labelled rows. The node beside the signing key "
        "waits ten minutes for more while an invitation is open or a device is off, and else one. "
        "To form groups now, the operator runs `gossipfl release groups`. If that has been "
        "done, `gossipfl doctor` on this device finds out why they do not arrive.",
    ),
    "other": (
        "It is in no group, so it learns from the others, and its rows are not used.",
        f"To use them, it needs labelled rows, and the operator runs {_REGROUP}.",
    ),
    "refused": (
        "It refuses its group, which therefore does not train.",
        f"If it has trained in another group, the operator has to consent with {_REGROUP}.",
    ),
    "finished": ("Its app has finished its rounds.", ""),
    "forming": ("Its group is getting ready.", ""),
    "waiting": (
        "Its group completes no round of secure aggregation, though all members answer.",
        "If this lasts, read `gossipfl journal` on each member.",
    ),
}
_SILENT: Final = "does not answer calls", "Read `gossipfl journal` on {}."
# Why a group waits for a device, and what to do there.
_REASONS: Final = {
    "unreachable": (
        "cannot be reached",
        "Check the power and the network of {}, and run `gossipfl doctor` there. If a device is "
        f"gone for good, revoke it and run {_REGROUP}. {_ENOUGH}",
    ),
    "other_group": ("does not run this group", "`gossipfl status` on {} says why."),
    "no_rows": (
        "has too few labelled rows",
        f"Give {{}} more labelled rows: a device trains on at least {COUNT_MIN}{_FOR_TABLES}. "
        f"{_LEAVE_OUT}",
    ),
    "no_budget": (
        "has used up the privacy budget of its rows",
        f"Give {{}} new rows and run `gossipfl release course`. {_LEAVE_OUT}",
    ),
    "paused": (
        "pauses training",
        "`gossipfl status` on {} says until when. Members of a group need the same --train-when.",
    ),
    "no_boards": (
        "is a gateway whose devices all sleep or are silent",
        "`gossipfl gateway status` on {} lists them.",
    ),
    "finished": ("has made all rounds of its app", f"Give {{}} more with --rounds. {_LEAVE_OUT}"),
    "fails": ("cannot train", "`gossipfl journal` on {} has the error."),
    "silent": _SILENT,
    "disk": ("cannot write to its disk", "Make room on the disk of {}, or replace it."),
    "revoked": ("is revoked", f"The operator forms groups without {{}}: {_REGROUP}. {_ENOUGH}"),
}
# The same if devices add their noise alone.
_REASONS_ALONE: Final = _REASONS | {
    "no_budget": (
        _REASONS["no_budget"][0],
        "The group continues by itself when each member has enough new rows. `gossipfl status` on "
        f"{{}} says whether it will learn any. {_LEAVE_OUT}",
    )
}


def explain_group(
    state: str, waits_for: Iterable[tuple[str, str]] = (), *, adds_noise_alone: bool = False
) -> tuple[str, str]:
    """What is the case, and what to do. Both are empty for a group that trains.

    waits_for: (device, reason). A reason of a later release counts as silence.
    adds_noise_alone: whether the cluster is private without courses.
    """
    reasons = _REASONS_ALONE if adds_noise_alone else _REASONS
    names: dict[tuple[str, str], list[str]] = {}
    for name, reason in waits_for if state == "waiting" else ():
        names.setdefault(reasons.get(reason, _SILENT), []).append(name)
    if not names:
        return _STATES.get(state, ("", ""))
    causes = "; ".join(f"{name} {cause}" for (cause, _), each in names.items() for name in each)
    remedies = (how.format(join(each), names=",".join(each)) for (_, how), each in names.items())
    return f"Its group waits: {causes}.", " ".join(remedies)


@frozen(kw_only=True)
class GroupStatus:
    """A device's group, as the device itself knows it.

    state: "training", or a key of `_STATES`.  problem: why the device refuses the group.
    waits_for: device -> a key of `_REASONS`.  is_only: whether the cluster has no other group.
    adds_noise_alone: see `explain_group`.
    idle: the members whose rows are not in the sums.
    unlabelled: those with too few labelled rows, of this device and its neighbours in other groups.
    """

    number: int
    state: str
    problem: str | None
    members: list[str]
    host: str | None
    waits_for: dict[str, str]
    sums: int
    is_only: bool
    adds_noise_alone: bool = False
    is_app: bool = False
    idle: list[str] = Factory(list)
    unlabelled: list[str] = Factory(list)


def explain_idle(group: GroupStatus) -> str:
    return (
        f"The group trains without {join(group.idle)}, which had too few labelled rows. "
        f"With {COUNT_MIN if group.is_app else 'about 25'}, "
        "a device takes part once each other member has a tenth more rows, or after "
        f"{_REGROUP}, which could expose it."
    )


def explain_status(group: GroupStatus) -> tuple[str, str]:
    """The same on the device itself, which also knows why it refuses a group."""
    if group.problem:
        return f"It refuses its group: {group.problem}.", ""
    text, advice = explain_group(
        group.state, group.waits_for.items(), adds_noise_alone=group.adds_noise_alone
    )
    return text, advice.replace(_FOR_TABLES, "") if group.is_app else advice


def group_problem(group: GroupStatus | None) -> str | None:
    """Both sentences if the group needs attention.  group: None without secure aggregation."""
    is_stalled = group is not None and group.state in STALLED
    return " ".join(explain_status(group)).strip() if group and is_stalled else None
