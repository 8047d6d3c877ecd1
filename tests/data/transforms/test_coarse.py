"""Rounded means and variances: short, near enough, and the same for all nodes."""

import zlib

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.extra import numpy as arrays

from gossipfl.data.transforms.coarse import pack, round_moments, unpack
from gossipfl.data.transforms.statistics import Moments, MomentSet
from gossipfl.errors import RemoteProtocolError

INPUTS = 12
FINITE = st.floats(allow_nan=False, allow_infinity=False, width=32)
POSITIVE = FINITE.map(abs)


def f4(*numbers: float) -> np.ndarray:
    return np.array(numbers, np.float32)


@given(
    arrays.arrays(np.float32, INPUTS, elements=FINITE),
    arrays.arrays(np.float32, INPUTS, elements=POSITIVE),
)
def test_rounded_numbers_are_finite_and_are_packed_without_loss(mean, variance):
    rounded = round_moments(mean, variance)
    assert np.isfinite(rounded).all()
    others = round_moments(mean[::-1], variance[::-1])
    for reference in (None, rounded, others):
        packed = pack(*rounded, reference)
        assert packed is not None
        for before, after in zip(rounded, unpack(packed, INPUTS, reference), strict=True):
            assert before.tobytes() == after.tobytes()


def test_rounded_numbers_are_near_the_exact_ones():
    rng = np.random.default_rng(0)
    deviation = 10 ** rng.uniform(-3, 3, 600)
    mean = rng.normal(size=600) * 100 * deviation
    found, variance = round_moments(mean.astype("f4"), (deviation**2).astype("f4"))
    assert (np.abs(found - mean) <= 0.4 * deviation).all()
    np.testing.assert_allclose(np.sqrt(variance), deviation, rtol=0.3)


def test_means_of_constant_inputs_keep_their_bits():
    mean, variance = round_moments(f4(101325.3, -0.1, 1e9), f4(0, 1e-30, 1))
    np.testing.assert_array_equal(mean, f4(101325.3, -0.1, 1e9))
    np.testing.assert_array_equal(variance, 0)


def test_an_input_at_successive_times_takes_hardly_any_bytes():
    """Windows of 100 readings of 6 sensors, on a node with 90 windows."""
    rng = np.random.default_rng(0)
    rows = np.tile([0, 5, -20, 3, 800, 1], 100) + rng.normal(size=(90, 600))
    mean, variance = rows.mean(0).astype("f4"), rows.var(0).astype("f4")
    packed = pack(*round_moments(mean, variance))
    assert packed is not None
    assert len(packed) < 300 < 4800 == mean.nbytes + variance.nbytes


def test_unrelated_inputs_take_half_the_bytes_if_the_reader_has_a_similar_entry():
    rng = np.random.default_rng(0)
    rows = rng.normal(size=(2, 90, 600)) * rng.uniform(1, 20, 600) + rng.uniform(-50, 50, 600)
    known, entry = (round_moments(*np.float32((each.mean(0), each.var(0)))) for each in rows)
    assert len(pack(*entry, known) or b"") < 0.55 * len(pack(*entry) or b"")


def test_exact_numbers_are_sent_as_they_are():
    mean, variance = f4(0.1, 1 / 3), f4(2, 1 / 3)
    assert pack(mean, variance) is None
    exact = Moments(owner=b"01234567", count=10, mean=mean, variance=variance)
    assert exact.pack() == exact.encode()


def test_packed_entries_equal_those_that_older_nodes_read():
    exact = Moments(owner=b"01234567", count=10, mean=f4(0.1, 7), variance=f4(2, 0.3))
    entry, pool = exact.rounded(), MomentSet(2)
    assert entry.pack() != entry.encode()
    packed, plain = pool.decode(entry.pack()), pool.decode(entry.encode())
    assert packed.digest() == plain.digest() == entry.digest()


BOMB = zlib.compress(bytes(10**7))
GOOD = pack(*round_moments(f4(1, 2), f4(3, 4))) or b""
NOT_FINITE = zlib.compress(b"\0" * 8 + b"\xff" * 4)


@pytest.mark.parametrize("content", [b"", b"x", GOOD[:-1], GOOD + b"x", BOMB, NOT_FINITE])
def test_damaged_packed_numbers_are_refused(content):
    with pytest.raises(RemoteProtocolError, match="statistics"):
        unpack(content, 2)


@given(st.binary(min_size=12, max_size=12))
def test_any_packed_bytes_are_refused_or_give_a_valid_entry(planes):
    try:
        mean, variance = unpack(zlib.compress(planes), 2)
    except RemoteProtocolError:
        return
    assert np.isfinite(variance).all()
    assert (variance >= 0).all()
    assert mean.shape == variance.shape == (2,)
