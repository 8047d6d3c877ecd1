"""Durations in words."""

import math

import pytest

from gossipfl.common.durations import describe_duration, describe_exactly


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(-1, "0 s"), (119, "119 s"), (7000, "117 min"), (7200, "2 h"), (math.inf, "inf d")],
)
def test_a_unit_is_used_once_it_fits_twice(seconds, text):
    assert describe_duration(seconds) == text


@pytest.mark.parametrize(
    ("seconds", "text"), [(0.5, "0.5 s"), (9000, "150 minutes"), (172_800, "2 days")]
)
def test_an_exact_duration_is_never_rounded(seconds, text):
    assert describe_exactly(seconds) == text
