"""What the policy needs to know of each kind of change."""

from gossipfl.fleet.alarm_rules.board import Change, Step
from gossipfl.fleet.alarm_rules.message import SILENT, SilenceChange

Notice = SilenceChange | Change
# Machine, subject, and what tells two silences of one machine apart.
Key = tuple[str, str, str]


def rule_of(notice: Notice) -> str:
    """The rule whose options apply."""
    return SILENT if isinstance(notice, SilenceChange) else notice.rule


def subject_of(notice: Notice) -> str:
    """The name by which people acknowledge and snooze it."""
    return rule_of(notice)


def key_of(notice: Notice) -> Key:
    """It is the same from the beginning of an alarm to its end."""
    if isinstance(notice, SilenceChange):
        return notice.device, SILENT, f"{notice.silence.source} {notice.silence.column}"
    return notice.device, subject_of(notice), ""


def since_of(notice: Notice) -> float:
    """Unix time at which it began."""
    return notice.silence.since_s if isinstance(notice, SilenceChange) else notice.since_s


def is_first(notice: Notice) -> bool:
    """Whether an alarm begins with it, and not only a further event of one."""
    return notice.step is Step.BEGAN and not (isinstance(notice, Change) and notice.is_further)
