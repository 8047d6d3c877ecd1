"""What the grammar finds in a stream, and where it reports that."""

from collections.abc import Sequence
from typing import Literal, Protocol

from attrs import field, frozen

from gossipfl.data.kinds import ColumnKind

# A number, a switch, the word of a state such as "cooling", or None for a failed sensor.
Value = float | bool | str | None
Summary = Literal["", "mean", "max", "energy"]


@frozen(cache_hash=True)
class Sensor:
    """One column.

    name: the same in each run, with dots between its parts, such as `room1_air.temperature`.
    kind: if the protocol says it. Diagnostics are in no row, but alarms can refer to them.
    holds: whether the protocol reports each change and each failure, so that no value expires.
    places: other names of its machine, such as an area in Home Assistant.
    valid_s: seconds after which a reading expires, if the device says so.
    sense: of a switch; see `gossipfl.data.cells.senses`.
    cycle: of a total, any text that changes when it restarts.
    memo: what its driver needs in the next run to tell that the value has ended, or has moved.
    is_retained: a broker has kept this value, so it is not new.
    stated_s: the Unix time that the message of such a value states, if any.
    measured_s: the Unix time that a message states, if that is not the present.
    is_sample: whether the message calls that the time of a sample.
    is_invalid: whether that message says that its result is cancelled.
    topics: other names of it on a broker, as TOPIC or TOPIC.KEY.
    summary: what a row has of all its numbers since the previous row, in place of the last one:
        their mean, their maximum, or for decibels the level of their mean energy.
    hardware: an address of its device that no renaming changes, such as Zigbee's IEEE address.
    """

    name: str
    unit: str = ""
    kind: ColumnKind | None = None
    holds: bool = False
    places: tuple[str, ...] = ()
    valid_s: float | None = None
    sense: str = ""
    cycle: str = ""
    memo: tuple[tuple[str, ...], ...] = field(default=(), eq=False)
    topics: tuple[str, ...] = ()
    is_retained: bool = field(default=False, eq=False)
    stated_s: float | None = field(default=None, eq=False)
    summary: Summary = ""
    hardware: str = field(default="", eq=False)
    measured_s: float | None = field(default=None, eq=False)
    is_sample: bool = field(default=False, eq=False)
    is_invalid: bool = field(default=False, eq=False)


@frozen
class Details:
    """A table of a driver's own, which `gossipfl data show` prints below the sensors."""

    title: str
    header: Sequence[str]
    rows: Sequence[Sequence[str]]
    note: str = ""


class Readings(Protocol):
    """Takes the values of lines and documents. A driver's `Sink` is one, and so is a file's row."""

    def put(self, sensor: Sensor, value: Value) -> None:
        """A reading that has just arrived. NaN, infinity and None end the previous one."""

    def leave_out(self, name: str, reason: str, sample: str = "") -> None:
        """Something is no reading.  reason: a few words, such as "a command"."""

    def warn(self, sentence: str) -> None:
        """A fault that does not end the connection, with its remedy. Repeats are dropped."""

    def withdraw(self, sentence: str) -> None:
        """The fault of this warning has ended."""
