"""The state of a device in one word, its problem, and what to do about it."""

import math
from collections.abc import Mapping, Sequence
from typing import Final

from attrs import frozen

from gossipfl.common.listing import count_of, join_names
from gossipfl.common.time_units import DAY_S
from gossipfl.fleet.columns import ColumnProblem
from gossipfl.fleet.gain import describe_growth
from gossipfl.fleet.groups import explain_group
from gossipfl.fleet.notes.sentences import SENTENCES
from gossipfl.fleet.view import Condition, Silence
from gossipfl.fleet.vitals import Activity, Exchanges, Trouble, Vitals
from gossipfl.fleet.words import name_sensors
from gossipfl.learning.verdicts import Growth

UNKNOWN_ADVICE: Final = (
    "If a node has made the cluster, a node with its key adds a class of 5 rows or more by itself. "
    "Otherwise, and under a protection, the operator adds it with `gossipfl cluster define`. "
    "If it is another name for a "
    "known class, start this device with --labels WORD=CLASS, or with --labels WORD= to ignore its "
    "rows. `gossipfl label` teaches a fault without a new class"
)
_PROTECTED_ADVICE: Final = (
    "To show such a name to all members and learn its rows, run `{}` where the cluster's key is. "
    "If it is another name for a known class, start this device with --labels WORD=CLASS"
)
# A certificate that ends within these days is a problem.
RENEW_DAYS: Final = 30


@frozen
class State:
    """problem, advice: a sentence each, or empty."""

    condition: Condition
    problem: str = ""
    advice: str = ""


def _troubled(problem: str, advice: str) -> State:
    return State(Condition.TROUBLED, problem, advice)


NEVER_SEEN: Final = State(
    Condition.WAITING,
    "This device was admitted, but has not been seen yet.",
    "If it has just joined, that can take a minute. Otherwise check its power and its network, and "
    "that `gossipfl node` runs there. With a join file, its first start is "
    "`gossipfl node --join NAME.join --data FILE`.",
)
AWAITED: Final = State(Condition.WAITING, "This computer is still trying to reach it.")
UNREACHED: Final = State(
    Condition.WAITING,
    "It does not answer this computer, but another device still reports a link to it.",
    "It may have failed just now. If this lasts, check the network between it and this computer.",
)
SILENT: Final = State(
    Condition.SILENT, "This device does not answer.", SENTENCES["member.died"].advice
)
# No other device can show this, because none has a link to a revoked one.
REVOKED: Final = State(
    Condition.ALONE,
    SENTENCES["node.revoked"].text,
    SENTENCES["node.revoked"].advice,
)
_ALONE: Final = State(
    Condition.ALONE,
    "This device has no neighbours, so it trains alone.",
    "Run `gossipfl doctor` on it. It finds out why the others cannot be reached.",
)
_LEFT: Final = State(
    Condition.ALONE,
    "This device has no neighbours, and its rows have no labels to learn from.",
    _ALONE.advice,
)
_CUT_OFF: Final = State(
    Condition.ALONE, "This device has no neighbours, so it learns nothing.", _ALONE.advice
)
NO_ROWS: Final = _troubled(
    "No new rows have arrived for much longer than usual.",
    "Check the program that writes them. If such pauses are usual, start the node with `--silence "
    "'2 h'` or `--silence off`.",
)
NO_READINGS: Final = _troubled(
    "A sensor has had no readings for much longer than usual.",
    "`gossipfl status` there names it. Check its battery and its cable.",
)
RECORDING: Final = State(
    Condition.WAITING,
    advice="It records, and has no shared model yet. The cluster's first device defines one by "
    "itself, or else the operator with `gossipfl cluster define`.",
)
UNFIT: Final = _troubled(
    "It cannot use the cluster's model and columns, so it does not learn.",
    "`gossipfl status` there says what is missing.",
)
UNFIT_ADVICE: Final = SENTENCES["definition.unusable"].advice
SOURCE: Final = _troubled(
    "It has a problem with its sensors or their recording.",
    "`gossipfl status` there says what to do.",
)
GROUP: Final = _troubled(
    "Its group for secure aggregation does not train.", "`gossipfl status` there says why."
)
QUESTION: Final = _troubled(
    "It has a question about its columns, labels or units. Others do not learn from it meanwhile.",
    "`gossipfl status` there has the command that answers it.",
)
ERROR_GROWN: Final = _troubled(
    "Its error on new rows has clearly grown.", SENTENCES["error.grown"].advice
)
# The most important first, because only one is shown.
_TROUBLES: Final = {
    Trouble.TWIN: _troubled("Another device uses its key.", SENTENCES["member.copied"].advice),
    Trouble.CHIP: _troubled(
        "Its gateway gets no messages from this microcontroller.",
        "Check its power and its connection, and that it has samples to learn from. "
        "`gossipfl gateway status` says when it was last seen.",
    ),
    Trouble.SOURCE: SOURCE,
    Trouble.NO_ROWS: NO_ROWS,
    Trouble.NO_READINGS: NO_READINGS,
    Trouble.FIRMWARE: _troubled(
        "Its firmware is for another model, so it does not learn.",
        "Write a new library with `gossipfl device library arduino gossipfl.zip`, or that of its "
        "build system. Then build and flash it. It keeps its key.",
    ),
    Trouble.QUESTION: QUESTION,
    Trouble.DEFINITION: UNFIT,
    Trouble.DATA_LOST: _troubled("Its data cannot be read.", SENTENCES["data.lost"].advice),
    Trouble.TRAINING: _troubled(
        "Its training fails.",
        "`gossipfl journal` there has the error.",
    ),
    Trouble.DISK: _troubled("Its disk accepts no data.", SENTENCES["state.refused"].advice),
    Trouble.GROUP: GROUP,
    Trouble.CLOCK: _troubled("Its clock is wrong.", "Set it there: `timedatectl set-ntp true`."),
    Trouble.NONSENSE: _troubled(
        "Its labels do not follow from its readings, so others do not learn from it.",
        "Check the meter or program that writes them.",
    ),
    Trouble.DOUBT: _troubled("Its predictions may be wrong.", "`gossipfl status` there says why."),
    Trouble.FILE_REFUSED: _troubled(
        "A file cannot be used.",
        "`gossipfl journal` there names the file. Delete it, or correct it to have it read.",
    ),
    # The name of the class stays on the device, because every member can watch.
    Trouble.UNKNOWN_CLASS: _troubled(
        "Some of its rows have a class that the cluster does not know. No other device learns it.",
        "`gossipfl status` there names it, and what to do.",
    ),
    Trouble.COLUMN: _troubled(
        "One of its columns has a problem.",
        "`gossipfl status` there names it, and what to do.",
    ),
    Trouble.ERROR_GROWN: ERROR_GROWN,
    Trouble.DRIFT: _troubled(
        "New rows differ from the first ones.", SENTENCES["data.drifted"].advice
    ),
    Trouble.USELESS: _troubled(
        "Its model predicts no better than a fixed answer.",
        "Check whether its rows and labels are right: `gossipfl doctor` there.",
    ),
    Trouble.UNTAUGHT: _troubled(
        "No device seems to have labels, so none learns.",
        "Start a node, on any computer, with a file that has values in the target's column.",
    ),
}
_ACTIVITIES: Final = {
    Activity.STARTING: State(Condition.WAITING),
    Activity.TRAINING: State(Condition.LEARNING),
    Activity.RECORDING: RECORDING,
    Activity.RESTING: State(Condition.RESTING),
    Activity.COORDINATING: State(Condition.SERVING),
    Activity.FOLLOWING: State(
        Condition.LEARNING, advice="It learns from the others: it has no labels to train on."
    ),
}


def problems_of(troubles: Trouble) -> list[State]:
    """All of these problems, the most important first."""
    return [state for trouble, state in _TROUBLES.items() if trouble in troubles]


def doubled(name: str) -> State:
    """The problem of a neighbour whose key two devices use."""
    sentence = SENTENCES["member.doubled"]
    return _troubled(sentence.text.format(peer=name), sentence.advice)


def detailed(
    state: State,
    unknown: Mapping[str, int],
    columns: Sequence[ColumnProblem] = (),
    silences: Sequence[Silence] = (),
    sources: Sequence[State] = (),
    growth: Growth | None = None,
    *,
    class_command: str = "",
) -> State:
    """The state with what only the device itself may show.

    unknown: number of its rows with each class that the cluster does not know.
    columns, sources: problems of its columns, and of its addresses.
    class_command: adds these classes to a protected cluster.
    """
    if state is ERROR_GROWN and growth is not None:
        return State(state.condition, describe_growth(growth), state.advice)
    if state is SOURCE and sources:
        # Each advice follows its problem. One that several problems share follows the last.
        last_with = {each.advice: each for each in sources}
        sentences = list[str]()
        for each in sources[:-1]:
            sentences += [each.problem, each.advice if last_with[each.advice] is each else ""]
        problem = " ".join(filter(None, [*sentences, sources[-1].problem]))
        return State(state.condition, problem, sources[-1].advice)
    whys = " and ".join(dict.fromkeys(each.why for each in silences if each.why))
    if state is NO_ROWS and whys:
        return State(state.condition, f"No sensor has readings: {whys}.", "Check the sensors.")
    if state is NO_ROWS and (names := [each.column for each in silences if each.column]):
        return State(state.condition, f"{names[0]} sends no readings.", "Check the device there.")
    if state is NO_READINGS and (names := [name_sensors(x.column) for x in silences if x.column]):
        verb = "has" if len(names) == 1 else "have"
        problem = f"{join_names(names)} {verb} had no readings for much longer than usual"
        problem += f": {whys}." if whys else "."
        return State(state.condition, problem, "Check the sensor, its battery and its cable.")
    if columns := [each for each in columns if state is _TROUBLES[each.trouble]]:
        advice = " ".join(dict.fromkeys(each.advice for each in columns))
        return State(state.condition, " ".join(each.problem for each in columns), advice)
    if state is not _TROUBLES[Trouble.UNKNOWN_CLASS] or not unknown:
        return state
    classes = " and ".join(f"{name!r} ({count_of(rows, 'row')})" for name, rows in unknown.items())
    known = "class" if len(unknown) == 1 else "classes"
    problem = f"The cluster does not know the {known} {classes}."
    problem += " The shared model does not learn these rows."
    advice = _PROTECTED_ADVICE.format(class_command) if class_command else UNKNOWN_ADVICE
    return State(state.condition, problem, f"{advice}.")


def judge(
    vitals: Vitals, *, is_seed: bool, has_others: bool, adds_noise_alone: bool = False
) -> State:
    """The state of a device that answers.

    has_others: whether the cluster has other devices that have been seen, also silent ones.
    adds_noise_alone: see `explain_group`.
    """
    text, advice = explain_group(
        vitals.group or "", vitals.waits_for, adds_noise_alone=adds_noise_alone
    )
    if problems := problems_of(vitals.troubles):
        return _troubled(text, advice) if problems[0] is GROUP and text else problems[0]
    # Nodes also say so with fewer neighbours than they want, but exchange models with these.
    is_alone = vitals.exchanging is Exchanges.ALONE and not vitals.neighbours
    if is_alone and has_others and not is_seed:
        follows = vitals.activity is Activity.FOLLOWING
        return _CUT_OFF if vitals.group else _LEFT if follows else _ALONE
    if text:
        condition = Condition.WAITING if vitals.group == "forming" else Condition.LEARNING
        return State(condition, advice=f"{text} {advice}".strip())
    if vitals.activity is None:  # its vitals are missing, or lack this field
        return State(Condition.SERVING if is_seed else Condition.LEARNING)
    if vitals.activity is Activity.RESTING and vitals.rests_until:
        return State(Condition.RESTING, advice=f"It rests until {vitals.rests_until}.")
    return _ACTIVITIES[vitals.activity]


def judge_certificate(until_s: float, now_s: float) -> State | None:
    """A problem with a certificate that ends soon, or None."""
    days = math.floor((until_s - now_s) / DAY_S)
    if days >= RENEW_DAYS:
        return None
    when = "tomorrow" if days == 1 else f"in {days} days"
    ends = "has expired" if until_s <= now_s else f"ends {when}"
    clock = "Check the date first: a clock that is ahead causes this too. " if days < 0 else ""
    return _troubled(
        f"Its certificate {ends}.",
        f"{clock}A node or `gossipfl watch` on the computer with the signing key renews the "
        "certificate, unless --valid-days has shortened it. Otherwise admit the device again "
        "under the same name.",
    )
