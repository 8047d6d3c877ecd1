"""Messages between viewers and nodes beside the vitals. Nodes send them only on request."""

from typing import Final

from attrs import field, frozen
from attrs.validators import in_, instance_of, optional

from gossipfl.protocol.wire.fields import integer, octets, text, tuple_of

REPORT_MAX: Final = 64 * 1024
LABELS_MAX: Final = 500
SENTENCE_MAX: Final = 1000
# The methods of `Labelling`.
ACTIONS: Final = ("labels", "label", "correct", "withdraw")
NUMBER_MAX: Final = 2**53
TIME_MAX_S: Final = 2**33
_NAME: Final = text(r"(?s).{0,200}")


@frozen
class ReportWanted:
    """A viewer requests `Report`s, until the link ends."""


@frozen
class Report:
    """The machines of the sender, encoded by `gossipfl.fleet.report`."""

    body: bytes = field(validator=octets(1, REPORT_MAX))


def _check_time(_: object, __: object, value: float | None) -> None:
    if value is not None and not (type(value) is float and 0 <= value <= TIME_MAX_S):
        raise ValueError("a time must be a Unix time")


@frozen
class LabelRequest:
    """A call of `Labelling`.  ticket: returns in the answer.  number: of a label, or 0."""

    ticket: int = field(validator=integer(0, NUMBER_MAX))
    action: str = field(validator=in_(ACTIONS))
    machine: str = field(validator=_NAME)
    number: int = field(default=0, validator=integer(0, NUMBER_MAX))
    word: str | None = field(default=None, validator=optional(_NAME))
    since_s: float | None = field(default=None, validator=_check_time)
    until_s: float | None = field(default=None, validator=_check_time)


@frozen
class LabelAnswer:
    """sentence: what was done, or why not.  labels: encoded by `gossipfl.fleet.report`."""

    ticket: int = field(validator=integer(0, NUMBER_MAX))
    is_done: bool = field(validator=instance_of(bool))
    sentence: str = field(validator=text(rf"(?s).{{0,{SENTENCE_MAX}}}"))
    labels: tuple[bytes, ...] = field(default=(), validator=tuple_of(octets(1, 960), LABELS_MAX))
