"""The byte account never exceeds the daily limit, and nearly all of the limit can be used."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError
from gossipfl.protocol.gossip.allowance import DAY_MIN, MESSAGE_MIN, Allowance, Limits
from gossipfl.protocol.wire.messages import HALF_OVERHEAD_MAX

DAYS = st.integers(DAY_MIN, 10**9)


def spend(allowance, waits_s):
    """(time, bytes) of every message of a node that sends as much as it may."""
    now_s, total, sent = 0.0, 0, []
    for wait_s in waits_s:
        now_s += wait_s
        allowance.note(now_s, total)
        if allowance.affords_message:
            message = math.floor(allowance.payload_bytes()) + HALF_OVERHEAD_MAX
            total += message
            sent.append((now_s, message))
    return sent


@given(DAYS, st.lists(st.floats(0, DAY_S / 2), max_size=200))
def test_no_period_of_24_hours_exceeds_the_limit(day, waits_s):
    sent = spend(Allowance(Limits(bytes_per_day=day)), waits_s)
    for first, _ in sent:
        assert sum(size for at, size in sent if first <= at < first + DAY_S) <= day


@given(DAYS)
def test_a_busy_node_uses_nearly_its_whole_allowance(day):
    sent = spend(Allowance(Limits(bytes_per_day=day)), [60.0] * 1440)
    assert sum(size for _, size in sent) > 0.9 * day


@given(DAYS, st.integers(MESSAGE_MIN, 2000), st.lists(st.floats(0, 10**5), max_size=50))
def test_no_message_exceeds_the_maximum_length(day, most, waits_s):
    for limits in (Limits(day, most), Limits(None, most)):
        assert all(size <= most for _, size in spend(Allowance(limits), waits_s))


def test_without_limits_every_message_is_sent():
    allowance = Allowance(Limits())
    allowance.note(5.0, 10**15)
    assert allowance.affords_message
    assert allowance.payload_bytes() == math.inf


def test_after_too_many_bytes_the_node_waits():
    """Handshakes are sent without asking the account. Their bytes are subtracted later."""
    allowance = Allowance(Limits(bytes_per_day=90_000))
    allowance.note(0.0, 900)
    allowance.note(900.0, 900)
    assert not allowance.affords_message
    allowance.note(1100.0, 900)
    assert allowance.affords_message


@pytest.mark.parametrize("changes", [{"bytes_per_day": 9999}, {"max_message_bytes": 63}])
def test_limits_that_are_too_low_are_refused(changes):
    with pytest.raises(ConfigError, match="at least"):
        Limits(**changes)
