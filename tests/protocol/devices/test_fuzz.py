"""Messages of devices with random changes, by the million in long runs."""

import numpy as np
import pytest

from gossipfl.errors import PeerError, RemoteProtocolError
from gossipfl.protocol.devices import messages
from gossipfl.protocol.devices.framing import Deframer, enframe
from tests.protocol.devices.test_messages import HELLO, Gateway

MESSAGES = tuple(
    messages.encode(message)
    for message in (
        HELLO,
        messages.Key(b"d" * 16),
        messages.Fetch(bytes(8), 0),
        messages.Offer(1, bytes(2), 80, 25, b"\x02\x03\x04\x05\x06"),
        messages.Sleep(9),
        messages.Report(90, 2, 1, 0.25, 3e38, 1, 86_400, -3),
        messages.Orders(1, 16, 5, 10, 0.5, 0.0, 48, 1, bytes(8), 9640, (64, 32, 10)),
        messages.Chunk(8, bytes(40)),
    )
)
RUNS = pytest.mark.parametrize("inputs", [500, pytest.param(1_000_000, marks=pytest.mark.soak)])


def changed(rng: np.random.Generator, content: bytes) -> bytes:
    """The content with a few bytes changed, deleted or inserted."""
    out = bytearray(content)
    for _ in range(rng.integers(4)):
        place = int(rng.integers(len(out) + 1))
        match rng.integers(3):
            case 0:
                out[place : place + 1] = rng.bytes(1)
            case 1:
                del out[place : place + int(rng.integers(1, 9))]
            case _:
                out[place:place] = rng.bytes(int(rng.integers(1, 9)))
    return bytes(out)


@RUNS
def test_a_message_is_read_completely_or_rejected(inputs: int) -> None:
    rng, read = np.random.default_rng(1), 0
    for i in range(inputs):
        content = changed(rng, MESSAGES[i % len(MESSAGES)])
        try:
            assert messages.encode(messages.decode(content)) == content
            read += 1
        except RemoteProtocolError:
            continue
    assert inputs / 4 < read < inputs


@RUNS
def test_a_frame_after_noise_is_received(inputs: int) -> None:
    rng, deframer, found = np.random.default_rng(2), Deframer(2000), 0
    for i in range(inputs):
        list(deframer.feed(changed(rng, enframe(MESSAGES[i % len(MESSAGES)])) + b"\0"))
        found += list(deframer.feed(enframe(MESSAGES[0]))) == [MESSAGES[0]]
    assert found == inputs


@RUNS
def test_an_enrolled_device_cannot_break_its_gateway(inputs: int) -> None:
    rng, gateway, errors = np.random.default_rng(3), Gateway(), 0
    for i in range(inputs):
        try:
            gateway.send_bytes(changed(rng, MESSAGES[i % 6]))
        except PeerError:
            errors += 1
        if i % 1000 == 999:
            assert np.isfinite(gateway.session.replica.parameters).all()
            gateway = Gateway()
    assert inputs / 4 < errors < inputs
