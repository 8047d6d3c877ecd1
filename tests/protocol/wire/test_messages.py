"""Valid messages are decoded unchanged, and everything else is refused."""

import attrs
import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.errors import LocalProtocolError, RemoteProtocolError
from gossipfl.learning.models.sizes import PARAMETERS_MAX
from gossipfl.protocol.wire import messages
from gossipfl.protocol.wire.definitions import (
    ClassesWanted,
    DefinitionUpdate,
    JobFrame,
    KnownDefinition,
    Offer,
    OfferWanted,
    RangesWanted,
)
from gossipfl.protocol.wire.fragments import PART_BYTES, Assembler, split
from gossipfl.protocol.wire.groups import GroupBegin, GroupJoin, GroupShare, GroupState, GroupSum
from gossipfl.protocol.wire.messages import (
    FRAME_MAX,
    PAYLOAD_MAX,
    PROTOCOL_VERSION,
    TYPES,
    Fragment,
    Hello,
    KnownMoments,
    Members,
    Message,
    Mismatch,
    MomentsUpdate,
    MomentsWanted,
    Ping,
    PingRequest,
    PingResult,
    Pong,
    Refusal,
    Renewal,
    Reply,
    Request,
    Resync,
    Revocations,
    UsualErrors,
    Vitals,
    decode,
    encode,
    frame_max,
)
from gossipfl.protocol.wire.relay import RelayClose, RelayFrame, RelayOpen
from gossipfl.protocol.wire.releases import KnownRelease, PartsWanted, ReleasePart, ReleaseUpdate
from gossipfl.protocol.wire.teaching import KnownWords, WordsUpdate, WordsWanted
from gossipfl.protocol.wire.viewing import LabelAnswer, LabelRequest, Report, ReportWanted

EXAMPLES: tuple[Message, ...] = (
    Hello(bytes(16), "0123456789abcdef", 7411, 3, 1),
    Refusal("another manifest"),
    Request(1, b"ab", 130, None, b"payload"),
    Reply(2**32 - 1, b"ab", 0, 2**31 - 1, b"p"),
    Mismatch(0, bytes(8)),
    Resync(b"s"),
    Ping(),
    Pong(),
    KnownMoments((bytes(8),)),
    MomentsUpdate((b"m",)),
    Revocations(b"r"),
    Fragment(0, 2, b"f"),
    PingRequest(1, bytes(8)),
    PingResult(2**16 - 1, False),
    Members(((bytes(8), 1),), True, (bytes(8),), ((b"r", 0),), (b"o",)),
    KnownRelease(0, False, 0, (bytes(8),)),
    ReleaseUpdate(1, b"", (b"r",)),
    PartsWanted(1, (0, 63)),
    ReleasePart(1, 63, b"p"),
    RelayOpen(1, bytes(8)),
    RelayFrame(2**16 - 1, True, b"f"),
    RelayClose(1, False, "gone"),
    Vitals(b"v"),
    Renewal(b"c"),
    MomentsWanted((bytes(8),)),
    UsualErrors(b"usual"),
    KnownDefinition(2**32 - 1, True),
    DefinitionUpdate(b"d"),
    OfferWanted(),
    RangesWanted((bytes(16),), (("air", "°C"),)),
    ClassesWanted(b"signed"),
    JobFrame(b"abcd", b"frame"),
    Offer(b"o"),
    KnownWords(((bytes(8), 2**62),)),
    WordsWanted((bytes(8),)),
    WordsUpdate(b"w"),
    ReportWanted(),
    Report(b"r"),
    LabelRequest(1, "label", "room1", 0, "iced", 1.7e9, None),
    LabelAnswer(1, True, "done", (b"l",)),
    GroupState(bytes(8), True, b"\0\1\0"),
    GroupJoin(bytes(16), 2**32 - 1, b"totals"),
    GroupBegin((bytes(16),) * 3, 0, b"totals", b"model"),
    GroupShare(b"ab", b"cd", b"masked"),
    GroupSum(b"ab", b"total", b"news"),
)


def head(kind: type[Message]) -> bytes:
    return messages.head(TYPES.index(kind))


def test_every_message_type_has_an_example() -> None:
    assert {type(message) for message in EXAMPLES} == set(TYPES)


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda m: type(m).__name__)
def test_messages_are_decoded_unchanged(message: Message) -> None:
    assert decode(encode(message)) == message


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda m: type(m).__name__)
def test_truncated_frames_are_refused(message: Message) -> None:
    frame = encode(message)
    for length in range(len(frame)):
        with pytest.raises(RemoteProtocolError):
            decode(frame[:length])


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda m: type(m).__name__)
def test_trailing_bytes_are_refused(message: Message) -> None:
    with pytest.raises(RemoteProtocolError):
        decode(encode(message) + b"\0")


@given(st.binary(max_size=200))
def test_random_bytes_are_refused_or_valid(frame: bytes) -> None:
    try:
        message = decode(frame)
    except RemoteProtocolError:
        return
    assert decode(encode(message)) == message


@pytest.mark.long
@pytest.mark.parametrize("message", EXAMPLES, ids=lambda m: type(m).__name__)
@given(data=st.data())
def test_frames_with_flipped_bits_are_refused_or_valid(
    message: Message, data: st.DataObject
) -> None:
    frame = bytearray(encode(message))
    frame[data.draw(st.integers(0, len(frame) - 1))] ^= 1 << data.draw(st.integers(0, 7))
    try:
        changed = decode(bytes(frame))
    except RemoteProtocolError:
        return
    assert decode(encode(changed)) == changed != message


ILLEGAL: tuple[tuple[type[Message], object], ...] = (
    (Request, [0, b"ab", 1, None, b"x"]),
    (Request, [True, b"ab", 1, None, b"x"]),
    (Request, [2**32, b"ab", 1, None, b"x"]),
    (Request, [1, b"abc", 1, None, b"x"]),
    (Request, [1, b"ab", 256, None, b"x"]),
    (Request, [1, b"ab", 1, 0, b"x"]),
    (Request, [1, b"ab", 1, 2**31, b"x"]),
    (Request, [1, b"ab", 1, 5, b""]),
    (Request, [1, b"ab", 1, 5, "text"]),
    (Request, [1.0, b"ab", 1, 5, b"x"]),
    (Request, [1, b"ab", 1, 5]),
    (Request, {"sequence": 1}),
    (Hello, [bytes(16), "0123456789ABCDEF", 1, 0, 1]),
    (Hello, [bytes(15), "0123456789abcdef", 1, 0, 1]),
    (Hello, [bytes(16), "0123456789abcdef", 65536, 0, 1]),
    (Refusal, ["line\nbreak"]),
    (Refusal, ["x" * 201]),
    (Hello, [bytes(16), "0123456789abcdef", 1, 0, 3]),
    (Hello, [bytes(16), "0123456789abcdef", 1, 0]),
    (Hello, [bytes(16), "0123456789abcdef", 1, 0, 1, 0]),
    (Hello, [bytes(16), "0123456789abcdef", 1, 0, 1, "2"]),
    (PingRequest, [0, bytes(8)]),
    (PingRequest, [1, bytes(7)]),
    (PingResult, [1, 1]),
    (PingResult, [2**16, True]),
    (Members, [[[bytes(8), 1]] * 65, False, [], [], []]),
    (Members, [[[bytes(8)]], False, [], [], []]),
    (Members, [[[bytes(8), -1]], False, [], [], []]),
    (Members, [[], 0, [], [], []]),
    (Members, [[], False, [bytes(9)], [], []]),
    (Members, [[], False, [], [[bytes(1025), 0]], []]),
    (Members, [[], False, [], [[b"r", 2**24]], []]),
    (Members, [[], False, [], [[b"r", 0]] * 17, []]),
    (Members, [[], False, [], [], [bytes(129)]]),
    (KnownMoments, [[bytes(7)]]),
    (MomentsWanted, [[bytes(8)] * 65]),
    (KnownRelease, [2**32, False, 0, []]),
    (KnownRelease, [1, 0, 0, []]),
    (KnownRelease, [1, True, -1, []]),
    (KnownRelease, [1, True, 0, [bytes(8)] * 1025]),
    (ReleaseUpdate, [0, b"", []]),
    (ReleaseUpdate, [1, bytes(2049), []]),
    (ReleaseUpdate, [1, b"", [b"r"] * 65]),
    (ReleaseUpdate, [1, b"", [bytes(1025)]]),
    (PartsWanted, [1, [64]]),
    (PartsWanted, [1, [0] * 9]),
    (ReleasePart, [1, 0, bytes(65_537)]),
    (ReleasePart, [1, 0, b""]),
    (RelayOpen, [0, bytes(8)]),
    (RelayOpen, [1, bytes(7)]),
    (RelayFrame, [1, 1, b"f"]),
    (RelayFrame, [1, True, bytes(65_536)]),
    (RelayClose, [1, True, "\n"]),
    (Fragment, [1068, 1068, b"x"]),
    (Fragment, [0, 1, b"x"]),
)


@pytest.mark.parametrize(("kind", "body"), ILLEGAL)
def test_fields_out_of_range_are_refused(kind: type[Message], body: object) -> None:
    with pytest.raises(RemoteProtocolError, match=f"invalid {kind.__name__}"):
        decode(head(kind) + msgpack.packb(body))


def test_errors_name_other_versions_and_types() -> None:
    with pytest.raises(RemoteProtocolError, match="protocol version 2 instead of 1"):
        decode(bytes([2 << 4]) + b"\x90")
    with pytest.raises(RemoteProtocolError, match="unknown type 115"):
        decode(bytes([PROTOCOL_VERSION << 4 | 15, 100]) + b"\x90")


def test_deep_nesting_is_refused() -> None:
    with pytest.raises(RemoteProtocolError):
        decode(head(Ping) + b"\x91" * 5000 + b"\x90")


def test_oversized_messages_are_neither_sent_nor_accepted() -> None:
    with pytest.raises(ValueError, match="payload must have 1 to"):
        Resync(bytes(PAYLOAD_MAX + 1))
    with pytest.raises(LocalProtocolError, match="too long"):
        encode(MomentsUpdate((bytes(400_000), bytes(400_000))))
    with pytest.raises(RemoteProtocolError):
        decode(head(Resync) + bytes(FRAME_MAX))
    statistics = msgpack.packb([[bytes(400_000), bytes(400_000)]])
    with pytest.raises(RemoteProtocolError, match="a MomentsUpdate of"):
        decode(head(MomentsUpdate) + statistics)


def gather(frames: list[bytes], parameters: int = 1) -> list[Message]:
    assembler = Assembler(frame_max(parameters))
    return [m for m in map(assembler.add, frames) if m is not None]


@given(st.integers(1, 4 * PARAMETERS_MAX))
def test_long_messages_are_sent_in_fragments(length: int) -> None:
    message = Resync(bytes(length))
    frames = split(message)
    assert all(len(frame) <= PART_BYTES + 64 for frame in frames)
    assert gather(frames, PARAMETERS_MAX) == [message]


def test_a_link_accepts_no_longer_messages_than_its_model_needs() -> None:
    whole_model = Resync(bytes(4 * 300_000))
    assert gather(split(whole_model), 300_000) == [whole_model]
    for parameters in (1, 299_000):
        with pytest.raises(RemoteProtocolError, match="longer than any valid message"):
            gather(split(whole_model), parameters)


def test_messages_between_fragments_arrive() -> None:
    first, *rest = split(Resync(bytes(100_000)))
    assert gather([first, encode(Ping()), *rest]) == [Ping(), Resync(bytes(100_000))]


def test_a_missing_fragment_loses_only_its_message() -> None:
    first, second, third, *_ = split(Resync(bytes(150_000)))
    whole = split(Resync(bytes(70_000)))
    assert gather([first, third, second, *whole]) == [Resync(bytes(70_000))]


def test_nested_and_too_many_fragments_are_refused() -> None:
    inner = encode(Fragment(0, 2, b"x" * 4))
    with pytest.raises(RemoteProtocolError, match="contains another"):
        gather([encode(Fragment(0, 2, inner[:3])), encode(Fragment(1, 2, inner[3:]))])
    with pytest.raises(RemoteProtocolError, match="longer"):
        gather([encode(Fragment(i, 64, bytes(65_000))) for i in range(64)])


def test_messages_are_immutable() -> None:
    with pytest.raises(attrs.exceptions.FrozenInstanceError):
        EXAMPLES[0].port = 1  # type: ignore[union-attr,misc]


def test_the_hello_of_a_later_release_is_read_up_to_its_protocol_number() -> None:
    fields = bytes(16), "0123456789abcdef", 7411, 3, 1
    later = Hello(*fields, protocol=2)
    assert decode(encode(later)) == later
    assert decode(encode(later)[:1] + msgpack.packb([*fields, 2, "unknown"])) == later


def test_a_hello_without_a_protocol_number_is_refused_with_the_remedy() -> None:
    fields = bytes(16), "0123456789abcdef", 7411, 3, 1
    frame = encode(Hello(*fields))
    assert frame[1:] == msgpack.packb([*fields, 1])
    with pytest.raises(RemoteProtocolError, match="an earlier one, so upgrade it"):
        decode(frame[:1] + msgpack.packb(fields))
