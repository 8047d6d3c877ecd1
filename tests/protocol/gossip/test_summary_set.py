"""Which signed summaries a node accepts, and which of too many it keeps."""

import numpy as np
import pytest

from gossipfl.errors import Untrusted
from gossipfl.protocol.gossip.spreading import Contact, Spreading
from gossipfl.protocol.gossip.summaries import (
    BYTES_MAX,
    CONTENT_MAX,
    ENTRIES_MAX,
    KIND,
    Statement,
    SummarySet,
)
from gossipfl.protocol.membership.records import sign_statement
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.revocations import RevocationList
from gossipfl.protocol.wire.messages import MOMENTS_MAX
from gossipfl.runtime.credentials import DeviceCredentials

AUTHORITY = Authority.from_seed(bytes(32))
JOB = b"task"
NOW_S = 1e9


def key_of(device: int) -> DeviceKey:
    return DeviceKey(np.random.default_rng(device).bytes(32))


def sign(device, content=b"x", topics=(0,), version=1, **other) -> bytes:
    """The certificate has expired long ago."""
    key = key_of(device)
    roles = [other.get("role", "peer")]
    serial = other.get("serial", device)
    certificate = other.get("by", AUTHORITY).admit("pi", key.public, roles, serial, 0, 1)
    statement = Statement(other.get("job", JOB), version, topics, content)
    return sign_statement(KIND, key.secret, certificate, statement)


def set_of(*signed: bytes, revoked=()) -> SummarySet:
    key = key_of(9999)
    admission = Admission(
        authority=AUTHORITY.public,
        cluster_key=bytes(32),
        certificate=AUTHORITY.admit("own", key.public, ["peer"], 9999, NOW_S, 1),
        manifest=AUTHORITY.sign("manifest", b"none"),
        revocations=AUTHORITY.revoke(RevocationList(), *revoked),
    )
    credentials = DeviceCredentials(
        key, admission, wall_clock=lambda: NOW_S, stored_revocations=None, keep_revocations=None
    )
    summaries = SummarySet(JOB, credentials)
    for blob in signed:
        summaries.add(summaries.decode(blob))
    return summaries


def contents(summaries: SummarySet) -> list[bytes]:
    return [entry.content for entry in summaries.held.values()]


@pytest.mark.parametrize(
    "signed",
    [
        sign(1, b"storm").replace(b"storm", b"stork"),
        sign(1, by=Authority.from_seed(b"1" * 32)),
        sign(1, role="viewer"),
        sign(1, job=b"else"),
        sign(1)[:-1],
    ],
    ids=["changed", "foreign", "viewer", "other task", "cut"],
)
def test_an_entry_needs_a_member_s_signature_for_this_task(signed):
    with pytest.raises(Untrusted):
        set_of(signed)


def test_a_revoked_key_replaces_nothing_until_it_is_admitted_again():
    versions = sign(1, b"old"), sign(1, b"", version=2), sign(1, b"new", version=3)
    assert contents(set_of(*versions)) == contents(set_of(*versions[::-1])) == [b"new"]
    assert contents(set_of(*versions, revoked=[1])) == [b"old"]
    assert contents(set_of(versions[2], sign(1, b"back", serial=2), revoked=[1])) == [b"back"]


def test_of_a_thousand_members_the_same_stay_in_any_order_with_all_rare_topics():
    rare = range(100, 1001, 100)
    signed = [sign(x, topics=(0, x) if x in rare else (0, 1 + x % 3)) for x in range(1, 1001)]
    entries = list(map(set_of().decode, signed))
    kept = set()
    for seed in range(3):
        summaries = set_of()
        for place in np.random.default_rng(seed).permutation(len(entries)):
            summaries.add(entries[place])
        kept.add(frozenset(entry.serial for entry in summaries.held.values()))
    assert kept == {frozenset({*rare, *range(1, 1 + ENTRIES_MAX - len(rare))})}


def test_long_entries_and_withdrawals_are_bounded():
    withdrawals = [sign(x, b"") for x in range(100, 200)]
    long = set_of(*withdrawals, *(sign(x, bytes(CONTENT_MAX)) for x in range(1, 20)))
    assert 0.8 * BYTES_MAX < sum(len(entry.signed) for entry in long.held.values()) <= BYTES_MAX
    assert len(set_of(*withdrawals, *map(sign, range(1, 50))).digests()) < MOMENTS_MAX


def test_a_version_without_a_place_is_passed_on_to_displace_the_one_before():
    corrected = sign(50, bytes(CONTENT_MAX), version=2)
    full = [sign(x, bytes(CONTENT_MAX)) for x in range(1, 8)]
    summaries = set_of(*full, sign(50, b"wrong", (7,)), corrected)
    assert key_of(50).public not in summaries.held
    assert corrected in [entry.signed for entry in summaries.entries()]


def test_a_dropped_entry_is_not_requested_again():
    summaries = set_of(*map(sign, range(1, 1 + ENTRIES_MAX)))
    spreading = Spreading(summaries)
    extra = summaries.decode(sign(50))
    assert spreading.note_announced(Contact(), (extra.digest(),))
    assert not spreading.add(Contact(), [extra.signed])
    assert not spreading.note_announced(Contact(), (extra.digest(),))
