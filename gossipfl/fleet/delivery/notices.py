"""What the policy needs to know of each kind of change."""

from gossipfl.fleet.alarm_rules.board import Change, Step
from gossipfl.fleet.alarm_rules.lapse import MODEL, Lapse, Turn
from gossipfl.fleet.alarm_rules.message import SILENT, SilenceChange

Notice = SilenceChange | Change | Lapse
# Machine, subject, and what tells two silences of one machine apart.
Key = tuple[str, str, str]


def rule_of(notice: Notice) -> str:
    """The rule whose options apply."""
    return SILENT if isinstance(notice, SilenceChange) else notice.rule


def subject_of(notice: Notice) -> str:
    """The name by which people acknowledge and snooze it."""
    is_own = isinstance(notice, Lapse) and notice.turn is not Turn.ASKED
    return f"{rule_of(notice)} (not watched)" if is_own else rule_of(notice)


def key_of(notice: Notice) -> Key:
    """It is the same from the beginning of an alarm to its end."""
    if isinstance(notice, SilenceChange):
        return notice.device, SILENT, f"{notice.silence.source} {notice.silence.column}"
    if isinstance(notice, Lapse):  # the readings and the model of a rule can be lost separately
        part = notice.turn.value if notice.step is Step.NAMED else MODEL * (notice.column == MODEL)
        return notice.device, subject_of(notice), part
    return notice.device, subject_of(notice), ""


def since_of(notice: Notice) -> float:
    """Unix time at which it began."""
    return notice.silence.since_s if isinstance(notice, SilenceChange) else notice.since_s


def is_first(notice: Notice) -> bool:
    """Whether an alarm begins with it, and not only a further event of one."""
    return notice.step is Step.BEGAN and not (isinstance(notice, Change) and notice.is_further)
