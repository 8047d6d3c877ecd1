"""Vitals arrive as they were sent, in few bytes."""

import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.errors import RemoteProtocolError
from gossipfl.fleet.vitals import (
    BODY_MAX,
    Activity,
    Exchanges,
    Trouble,
    Vitals,
    decode,
    encode,
    from_codes,
    to_codes,
)
from gossipfl.learning.verdicts import Gain

FULL = Vitals(
    version="0.1.0",
    interval_s=90,
    activity=Activity.TRAINING,
    exchanging=Exchanges.GOSSIP,
    troubles=Trouble.DRIFT | Trouble.DISK,
    rounds=1200,
    exchanges=4000,
    sent_bytes=5 * 1024 * 1024,
    received_bytes=6 * 1024 * 1024,
    reading_s=1_797_966_000.0,
    accuracy=0.875,
    error=1.5,
    loss=0.25,
    drift=0.31,
    drift_feature="temperature",
    release=3,
    release_phase="adopted",
    battery=0.5,
    disk_free_bytes=12_000 * 1024 * 1024,
    neighbours=(b"abcd", b"efgh"),
    rests_until="the device has external power",
    validation_rows=1400,
    faulty_rows=120,
    weakest_share=0.15,
    naive_error=0.75,
    group="waiting",
    waits_for=(("attic", "paused"), ("pump-3.b", "no_rows")),
)


def sent(vitals: Vitals, before: Vitals | None = None) -> tuple[bytes, Vitals]:
    """The message, and what the receiver then knows."""
    known = {} if before is None else to_codes(before)
    body = encode(to_codes(vitals), known)
    return body, from_codes(decode(body, known))


def test_all_values_arrive() -> None:
    assert sent(FULL)[1] == FULL


def test_values_that_became_unknown_are_unknown_to_the_receiver() -> None:
    assert sent(Vitals(rounds=7), FULL)[1] == Vitals(rounds=7)


def test_only_changes_are_sent() -> None:
    later = evolve(FULL, rounds=1212, exchanges=4020, accuracy=0.88)
    body, found = sent(later, FULL)
    assert found == later
    assert len(body) <= 8
    assert len(sent(FULL, FULL)[0]) == 1


def test_free_disk_space_changes_rarely() -> None:
    less = evolve(FULL, disk_free_bytes=12_090 * 1024 * 1024)
    assert len(sent(less, FULL)[0]) == 1


def test_private_clusters_send_nothing_that_depends_on_rows() -> None:
    found = FULL.without_rows()
    for name in (
        "reading_s",
        "accuracy",
        "error",
        "loss",
        "drift",
        "drift_feature",
        "validation_rows",
        "faulty_rows",
    ):
        assert getattr(found, name) is None
    assert found.troubles == Trouble.DISK


def test_only_the_number_of_learnt_ranges_is_sent_and_none_under_a_protection() -> None:
    counted = Gain(verdict="too few rows", ranges_from_others_count=1)
    named = evolve(FULL, gain=evolve(counted, ranges_from_others=("wind above 5",)))
    assert sent(named) == sent(evolve(FULL, gain=counted))
    assert sent(named)[1].gain == counted
    assert sent(named.without_rows()) == sent(FULL.without_rows())


def test_values_of_newer_nodes_are_skipped() -> None:
    # places 0, 31 and 40
    body = bytes([0x81, 0x80, 0x80, 0x80, 0x88, 0x80 | 0x20, 0x00, 8, 2, 1, 2, 1, 9])
    assert from_codes(decode(body, {})) == Vitals(rounds=7)


@given(st.binary(min_size=1, max_size=BODY_MAX))
def test_any_bytes_are_read_or_refused(body: bytes) -> None:
    try:
        found = from_codes(decode(body, {}))
    except RemoteProtocolError:
        return
    for text in (found.version, found.drift_feature, found.release_phase):
        assert text is None or text.isprintable()
    assert found.accuracy is None or 0 <= found.accuracy <= 1


@pytest.mark.parametrize("body", [b"\x01", b"\x80", b"\xff" * 12, b"\x80\x80\x04\x09abc"])
def test_damaged_vitals_are_refused(body: bytes) -> None:
    with pytest.raises(RemoteProtocolError):
        decode(body, {})
