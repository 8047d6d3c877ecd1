"""Signed releases are read unchanged, and everything else is refused."""

import attrs
import msgpack
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.cluster.releases.content import Content, encode_content, split_content
from gossipfl.cluster.releases.publishing import Plan, compose
from gossipfl.cluster.releases.release import (
    CONTENT_MAX,
    KIND,
    PARTS_MAX,
    PLACES,
    STAGES_MAX,
    Release,
    Stage,
    open_release,
)
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.wire.messages import decode, encode
from gossipfl.protocol.wire.releases import RELEASE_MAX, ReleasePart
from tests.cluster.releases.members import PARAMETERS, Cluster

CLUSTER = Cluster(10)
RELEASE, SIGNED, CONTENT = CLUSTER.release()
AUTHORITY = CLUSTER.authority.public


def test_a_signed_release_is_read_unchanged() -> None:
    assert open_release(SIGNED, AUTHORITY) == RELEASE
    withdrawal, signed = CLUSTER.withdrawal(2, 1)
    assert open_release(signed, AUTHORITY) == withdrawal


def test_the_longest_release_fits_into_its_message() -> None:
    stages = tuple(Stage(PLACES - 8 + i, 1, 1, 1) for i in range(1, STAGES_MAX + 1))
    longest = attrs.evolve(RELEASE, size=CONTENT_MAX, parts=(bytes(16),) * PARTS_MAX, stages=stages)
    assert len(CLUSTER.authority.sign(KIND, longest.body)) <= RELEASE_MAX


def test_releases_of_other_authorities_are_refused() -> None:
    forged = Authority.create().sign(KIND, RELEASE.body)
    for blob in (forged, CLUSTER.authority.sign("manifest", RELEASE.body), b"", SIGNED[:-1]):
        with pytest.raises(Untrusted):
            open_release(blob, AUTHORITY)


@given(st.integers(0, len(SIGNED) - 1), st.integers(0, 7))
def test_a_release_with_a_changed_bit_is_refused(place: int, bit: int) -> None:
    blob = bytearray(SIGNED)
    blob[place] ^= 1 << bit
    with pytest.raises(Untrusted):
        open_release(bytes(blob), AUTHORITY)


FIELDS = [*msgpack.unpackb(RELEASE.body)]
ILLEGAL: dict[str, tuple[int, object]] = {
    "number 0": (0, 0),
    "a bool for a number": (0, True),
    "a short manifest id": (1, b"x"),
    "withdraws itself": (2, 1),
    "brings a model and withdraws": (2, 0.5),
    "a long salt": (3, bytes(9)),
    "no size": (4, 0),
    "too large": (4, 2**20),
    "too few parts": (5, FIELDS[5][:-1]),
    "parts that are no bytes": (5, ["x"] * len(FIELDS[5])),
    "no stages": (6, []),
    "stages that are numbers": (6, [1, 2]),
    "stages that do not ascend": (6, FIELDS[6][::-1]),
    "stages that do not reach all": (6, FIELDS[6][:-1]),
    "an alarm above the quorum": (6, [[PLACES, PLACES, 1, 2]]),
    "text for seconds": (7, "10"),
    "tolerance above 1": (8, 1001),
}


@pytest.mark.parametrize("case", ILLEGAL)
def test_signed_releases_with_invalid_fields_are_refused(case: str) -> None:
    fields = [*FIELDS]
    place, value = ILLEGAL[case]
    fields[place] = value
    with pytest.raises(Untrusted):
        open_release(CLUSTER.authority.sign(KIND, msgpack.packb(fields)), AUTHORITY)


@given(st.binary(max_size=60))
def test_signed_random_bytes_are_refused(body: bytes) -> None:
    with pytest.raises(Untrusted):
        open_release(CLUSTER.authority.sign(KIND, body), AUTHORITY)


def test_parts_are_accepted_in_any_order_if_their_hash_matches() -> None:
    parts = split_content(CONTENT)
    content = Content(RELEASE)
    assert len(parts) == 3
    assert not content.add(0, parts[0][:-1] + b"\x01")
    assert not content.add(3, parts[0])
    assert content.add(2, parts[2])
    assert content.wanted() == (0, 1)
    assert content.model(PARAMETERS) is None
    assert content.add(1, parts[1])
    assert content.add(0, parts[0])
    assert content.add(0, parts[0])
    assert content.encode() == CONTENT
    model = content.model(PARAMETERS)
    assert model is not None
    np.testing.assert_array_equal(model, np.ones(PARAMETERS, np.float32))


@pytest.mark.parametrize(
    ("parameters", "length"), [(51_200, 8192), (51_201, 65_536), (1_000_000, 65_536)]
)
def test_large_models_have_longer_parts(parameters: int, length: int) -> None:
    members = [each.id for each in CLUSTER.reporters]
    model = np.arange(parameters, dtype=np.float32)
    release, content = compose(1, bytes(16), model, members, bytes(8), Plan())
    parts = split_content(content)
    assert {len(part) for part in parts[:-1]} == {length}
    received = Content(release)
    for index, part in enumerate(parts):
        message = ReleasePart(1, index, part)
        assert decode(encode(message)) == message
        assert received.add(index, part)
    np.testing.assert_array_equal(received.model(parameters), model)


def test_invalid_models_are_refused() -> None:
    with pytest.raises(ConfigError, match="not finite"):
        encode_content(np.array([np.inf], np.float32))
    assert Content(RELEASE, CONTENT).model(PARAMETERS - 1) is None
    assert Content(RELEASE, CONTENT[:-4]).wanted() == (2,)


def test_a_release_file_is_read_completely_or_refused() -> None:
    with pytest.raises(ConfigError):
        Release(number=2, manifest_id=bytes(16), salt=bytes(8))
