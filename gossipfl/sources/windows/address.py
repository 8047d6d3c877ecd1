"""Reads the address of a stream: its port, and the format of its samples."""

import re
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Final, Protocol

from attrs import evolve, frozen

from gossipfl.common.addresses import BROKERS, COMMAND, SOUND_CARD, Address, is_one_topic
from gossipfl.common.suggestion import suggest
from gossipfl.data.format import FileFormat
from gossipfl.data.recordings.wav import CHANNELS_MAX, Encoding, SampleFormat
from gossipfl.data.records.lines.samples import kept_places
from gossipfl.data.windows import RATE_MAX_HZ
from gossipfl.errors import ConfigError, DataError
from gossipfl.sources.live.child import Command, Receive
from gossipfl.sources.live.driver import number_of
from gossipfl.sources.serial.driver import SerialDriver
from gossipfl.sources.serial.port import Settings
from gossipfl.sources.windows.sound_card import RATE_HZ, SoundCard

if TYPE_CHECKING:
    from gossipfl.sources.mqtt.driver import MqttDriver

OPTIONS: Final = ("pcm", "rate", "channels", "names", "machine")
PORT_OPTIONS: Final = ("baud", "bits", "parity", "dtr")
TOPIC_OPTIONS: Final = (
    "password_file",
    "authority",
    "certificate",
    "key",
    "server_name",
    "client_id",
)
RAW_EXAMPLE: Final = "?pcm=s16le&rate=16000&channels=1"
_ENCODINGS: Final[dict[str, Encoding]] = {"s": "signed", "u": "unsigned", "f": "float"}
# Names of arecord. Its S24_LE has four bytes, and the s24le of ffmpeg has three.
_ALSA: Final = {"float": "f32", "float64": "f64", "s24_3": "s24"}


class Program(Protocol):
    """A child process whose output is a stream, such as a command, arecord or ffmpeg."""

    async def run(self, read: Callable[[Receive], Awaitable[None]]) -> None:
        """Runs it once, and gives its output to `read`. Raises PeerError."""


@frozen(kw_only=True)
class StreamAddress:
    """place: for messages.  path, port: of a serial port. Standard input has none.

    topic: its client, if each message of an MQTT topic is a line.
    program: whose output is the stream.

    rate_hz: as the user has stated it, or 0.
    pcm: the format of samples without a header.
    names: of the values in a line, or in a row of raw samples.
    """

    place: str
    path: str = ""
    port: Settings | None = None
    topic: "MqttDriver | None" = None
    program: Program | None = None
    rate_hz: float = 0.0
    pcm: SampleFormat | None = None
    names: tuple[str, ...] = ()

    @property
    def is_input(self) -> bool:
        """Whether it is standard input."""
        return self.port is None and self.topic is None and self.program is None


def parse_stream(address: Address, given: FileFormat, others: Sequence[str] = ()) -> StreamAddress:
    """Opens nothing.  others: options that the caller reads. Raises ConfigError."""
    is_serial = address.scheme == "serial"
    is_topic = address.scheme in BROKERS
    is_input = address.scheme == "stdin"
    is_card = address.scheme == SOUND_CARD
    known = (*OPTIONS, *others, *PORT_OPTIONS * is_serial, *TOPIC_OPTIONS * is_topic)
    known += (*{SOUND_CARD: SoundCard.options, COMMAND: Command.options}.get(address.scheme, ()),)
    for name, _ in address.options:
        if name not in known:
            raise ConfigError(
                f"{address.place}: a fast signal has no option {name[:40]!r}; "
                + suggest(name, known)
            )
    if is_input and (address.host or address.path):
        raise ConfigError(f"write - or stdin://, with options as in 'stdin://{RAW_EXAMPLE}'")
    own = tuple(each for each in address.options if each[0] not in (*OPTIONS, *others))
    if is_card:
        address = evolve(address, options=(("pcm", "s16le"), *address.options))
    rate_hz = number_of(address, "rate", given.rate or RATE_HZ * is_card, 0, RATE_MAX_HZ)
    listed = address.option("names")
    names = tuple(each.strip() for each in listed.split(",")) if listed else ()
    pcm = _pcm(address, rate_hz, names)
    port = SerialDriver(evolve(address, options=own)).settings if is_serial else None
    return StreamAddress(
        place="standard input" if is_input else address.place,
        path=address.path,
        port=port and evolve(port, is_binary=pcm is not None),
        topic=_topic(evolve(address, options=own)) if is_topic else None,
        program=_program(address, pcm),
        rate_hz=rate_hz,
        pcm=pcm,
        names=names,
    )


def _program(address: Address, pcm: SampleFormat | None) -> Program | None:
    if address.scheme != SOUND_CARD:
        return Command(address) if address.scheme == COMMAND else None
    if pcm is None:
        raise ConfigError(f"{address.place}: pcm= is empty; leave it out")
    return SoundCard(address, pcm)


def _topic(address: Address) -> "MqttDriver":
    from gossipfl.sources.mqtt.driver import MqttDriver

    if not is_one_topic(address):
        raise ConfigError(f"{address.place}: name one whole topic, as in mqtt://HOST/pump/motion")
    return MqttDriver(address)


def _pcm(address: Address, rate_hz: float, names: tuple[str, ...]) -> SampleFormat | None:
    text = (address.option("pcm") or "").lower()
    if not text and address.option("channels") is None:
        return None
    if text in ("s24_le", "s24_be"):
        raise ConfigError("pcm: record with -f S24_3LE or -f S32_LE, and name that")
    kind = re.sub(r"_?[lb]e$", "", text)
    order = text[-2:]
    found = re.fullmatch(r"([suf])(8|16|24|32|64)", _ALSA.get(kind, kind))
    channels = number_of(address, "channels", len(names) or 1, 1, CHANNELS_MAX)
    if names and (len(names) != channels or not kept_places(names)):
        raise ConfigError(
            f"{address.place}: name each of the {channels:g} values of a row, as in "
            "names=-,x,y,z, and keep at least one; - skips a value"
        )
    wrong = ConfigError(
        f"{address.place}: state raw samples as in '{address.place}{RAW_EXAMPLE}', in quotes. "
        "pcm is u8, s8, s16le, s24le, s32le, f32le or f64le, or ends in be"
    )
    if found is None or not rate_hz or channels % 1:
        raise wrong
    try:
        return SampleFormat(
            rate_hz=rate_hz,
            channels=int(channels),
            encoding=_ENCODINGS[found[1]],
            sample_bytes=int(found[2]) // 8,
            is_big_endian=order == "be",
        )
    except DataError:
        raise wrong from None
