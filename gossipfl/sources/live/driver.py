"""The interface between a protocol and the rest of a node.

A driver connects once, and reports readings to a `Sink`. It never changes a device. Retries,
expiry, names of machines, rows and the recording are the same for all drivers, and not its job.
"""

import math
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Final, Protocol

from attrs import frozen

from gossipfl.common.addresses import Address
from gossipfl.common.encodings import as_utf8
from gossipfl.common.files import read_bytes
from gossipfl.common.paths import expand
from gossipfl.common.suggestion import suggest
from gossipfl.data.records.readings import Details as Details
from gossipfl.data.records.readings import Readings
from gossipfl.data.records.readings import Sensor as Sensor
from gossipfl.data.records.readings import Value as Value
from gossipfl.errors import ConfigError, StateError, Unreachable

if TYPE_CHECKING:
    from gossipfl.sources.live.viewfinder import Viewfinder

# The readings of one sensor as (Unix time, value), in ascending order.
History = Sequence[tuple[float, Value]]

SECRET_BYTES_MAX: Final = 8192
# Options of all addresses. The sink applies them.
COMMON_OPTIONS: Final = {
    "only": "Names to read, separated by commas. * stands for any text.",
    "without": "Names to leave out, in the same form.",
    "prefix": "Text before each name, which tells the sensors of two addresses apart.",
    "machine": "Machines to which all sensors belong, separated by commas, or * for all.",
    "scale": "Factors of sensors, as in air:0.1,level:5/1023.",
    "offset": "Numbers to add after scaling, as in air:-40.",
    "units": "Units of sensors, as in air:°C,level:m.",
}


class Backlog(str):
    """A warning that readings are late or lost. The owner of a limit gets it as a message."""


class TopicName(str):
    """A topic among the places for `Sink.wants`. Only names with a slash can match it."""


@frozen
class Inherited:
    """A sensor of the previous run.  memo: see `Sensor`.  value: its last one, however old.

    end: takes a reason, and makes the value missing, unless the sensor has reported since.
    """

    name: str
    memo: tuple[tuple[str, ...], ...]
    value: Value
    end: Callable[[str], None]


class Sink(Readings, Protocol):
    """Takes what one driver receives. It bounds and cleans names, units and words."""

    def connected(self) -> None:
        """The device has accepted the connection."""

    def wants(self, name: str, places: Sequence[str] = ()) -> bool:
        """False if no sensor whose name begins like this is used, so it can be skipped."""

    def uses(self, sensor: Sensor) -> bool:
        """Whether a sensor that was reported is a column of the rows, so its history is needed."""

    def has(self, name: str) -> bool:
        """Whether a sensor of this name was reported, and is kept. A driver can forget others."""

    def reveal(self, sensor: Sensor, stale: Value = None) -> None:
        """A sensor exists, but has no reading yet.  stale: a value of unknown age, to show only."""

    def miss(self, sensor: Sensor, why: str) -> None:
        """Its value is missing from now on.  why: a few words, such as "its quality is bad"."""

    def retire(self, name: str) -> None:
        """The values of this sensor have other names from now on, so its column ends."""

    def heal(self, sentence: str) -> None:
        """Withdraws a warning, and says that its fault has ended."""

    @property
    def missing_since_s(self) -> float | None:
        """Unix time from which the rows lack this source's readings. None: no history is needed."""

    async def backfill(self, past: Mapping[Sensor, History], from_s: float, until_s: float) -> None:
        """What the device has stored for a span of at most a day. Spans come in ascending order.

        A history begins with the reading that is valid at `from_s`, if there is one. A sensor
        whose unit has changed has a history for each unit.
        """


class Driver(ABC):
    """Reads one address.

    options: name -> help text, beside `COMMON_OPTIONS`.
    remedies: reason to leave something out -> how to read it nevertheless.
    silence_remedy: what to check if all readings expire although it is connected. "": not reported.
    secret_variable: the environment variable that can hold the password or token.
    required_program: the name of a program that it starts, which a service has to find.
    explores: set by `gossipfl data show` before `run`. The driver may read more than the sensors.
    has_history: whether each connection begins with `Sink.backfill`.
    polls: whether it reads all its sensors after connecting, so that no older value stays valid.
    inherited: set before `run`. What has happened since the previous run can end these values.
    viewfinder: only a camera has one. It shows its pictures on the device's page.
    """

    explores = has_history = False
    inherited: Sequence[Inherited] = ()
    viewfinder: "Viewfinder | None" = None
    polls: ClassVar[bool] = False
    options: ClassVar[Mapping[str, str]] = {}
    remedies: ClassVar[Mapping[str, str]] = {}
    silence_remedy: ClassVar[str] = ""
    secret_variable = required_program = ""

    def __init__(self, address: Address) -> None:
        """Connects to nothing. Raises ConfigError if the address can never work."""
        self.address = address
        known = [*self.options, *COMMON_OPTIONS]
        for name, _ in address.options:
            if name not in known:
                raise ConfigError(
                    f"{address.place}: no option {name[:40]!r}; {suggest(name, known)}"
                )

    @abstractmethod
    async def run(self, sink: Sink) -> None:
        """Connect once, and report readings until cancelled. Returns only if the input has ended.

        Raises PeerError for each failure. Its message is one sentence with the remedy, without the
        address, and the same at each attempt.
        """

    def check(self) -> None:  # noqa: B027
        """Raises ConfigError if the address is complete only for a driver that `explores`."""

    def details(self) -> Details | None:
        """What it has found while it `explores`."""
        return None

    def secret(self, option: str = "password_file") -> str | None:
        """The password or token, read anew, so that a corrected file takes effect.

        Raises Unreachable.
        """
        return read_secret(self.address, option, self.secret_variable)


def read_secret(address: Address, option: str, variable: str) -> str | None:
    """Reads the file of the option, or else the address or the variable. Raises Unreachable."""
    file = address.option(option)
    if file is None:
        return address.password or os.environ.get(variable) or None
    try:
        return as_utf8(read_bytes(expand(Path(file)), SECRET_BYTES_MAX)).decode().rstrip("\r\n")
    except (ConfigError, StateError) as error:
        raise Unreachable(str(error)) from None
    except UnicodeDecodeError:
        raise Unreachable(f"{file} is no text file; save it as UTF-8") from None


def number_of(address: Address, name: str, default: float, least: float, most: float) -> float:
    """Raises ConfigError."""
    text = address.option(name)
    try:
        value = default if text is None else float(text)
    except ValueError:
        value = math.nan
    if not least <= value <= most:
        raise ConfigError(f"{address.place}: {name} must be a number from {least} to {most}")
    return value


def choice_of(address: Address, name: str, choices: Sequence[str]) -> str | None:
    """One of the choices, in their spelling. None without the option. Raises ConfigError."""
    text = address.option(name)
    found = next((each for each in choices if each.lower() == (text or "").lower()), None)
    if text is not None and found is None:
        raise ConfigError(f"{address.place}: {name} must be one of {', '.join(choices)}")
    return found


def _to_all(method: str, **fixed: object) -> Callable[..., None]:
    def forward(self: Fanout, *arguments: object, **named: object) -> None:
        for feed in self._feeds:
            getattr(feed, method)(*arguments, **named, **fixed)

    return forward


class Fanout:
    """Passes what one connection receives to the feeds of several machines.

    A `Sink`. Each feed selects its own sensors.
    """

    connected: ClassVar = _to_all("connected")
    reveal: ClassVar = _to_all("reveal")
    miss: ClassVar = _to_all("miss")
    retire: ClassVar = _to_all("retire")
    leave_out: ClassVar = _to_all("leave_out")
    withdraw: ClassVar = _to_all("withdraw")
    # Of a common sentence, only the first feed gives notice.
    warn: ClassVar = _to_all("warn", is_common=True)
    heal: ClassVar = _to_all("heal", is_common=True)

    def __init__(self, feeds: Sequence[Sink]) -> None:
        self._feeds = feeds

    def wants(self, name: str, places: Sequence[str] = ()) -> bool:
        answers = [feed.wants(name, places) for feed in self._feeds]  # each notes what it refuses
        return any(answers)

    def uses(self, sensor: Sensor) -> bool:
        return any(feed.uses(sensor) for feed in self._feeds)

    def has(self, name: str) -> bool:
        return any(feed.has(name) for feed in self._feeds)

    def put(self, sensor: Sensor, value: Value) -> None:
        for feed in self._feeds:
            feed.put(sensor, value)

    @property
    def missing_since_s(self) -> float | None:
        times = (feed.missing_since_s for feed in self._feeds)
        return min((each for each in times if each is not None), default=None)

    async def backfill(self, past: Mapping[Sensor, History], from_s: float, until_s: float) -> None:
        """A new machine needs more history than the others."""
        for feed in self._feeds:
            if feed.missing_since_s is not None and feed.missing_since_s < until_s:
                await feed.backfill(past, from_s, until_s)
