"""No mask is used twice, whatever a host sends, and a group continues after any loss."""

from contextlib import suppress

import attrs
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.errors import LocalProtocolError, RemoteProtocolError
from gossipfl.protocol.groups.census import Totals
from gossipfl.protocol.groups.host import Host
from gossipfl.protocol.groups.masks import Masks, hashed
from gossipfl.protocol.wire.groups import NONCE_BYTES, GroupBegin, GroupJoin, GroupShare, GroupSum
from tests.protocol.groups.group import STATISTICS, Group, make_terms, summary

PLACES = st.integers(0, 2)
ACTIONS = st.sampled_from(["step", "step", "call", "replay", "late", "restart", "host", "rows"])


@settings(max_examples=20)
@given(st.lists(st.tuples(ACTIONS, PLACES, st.integers(0, 99)), min_size=10, max_size=40))
def test_no_mask_is_used_twice_and_the_group_recovers(actions):
    uses, streams = [], Masks.streams

    def record(masks, use, length):
        uses.append((masks._pairs[0], use))
        return streams(masks, use, length)

    group, calls, answers = Group((20, 30, 40), make_terms(corrects=True)), [GroupBegin()], []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Masks, "streams", record)
        for action, place, number in actions:
            if action in ("step", "call"):
                calls.append(group.call())
            if action == "step":
                group.step()
            elif action in ("call", "replay"):
                call = calls[-1 if action == "call" else number % len(calls)]
                if answer := group.answer(place, call):
                    answers.append((place, answer))
            elif action == "late" and answers:
                group.host.take(*answers[number % len(answers)])
            elif action == "restart":
                group.restart(place)
            elif action == "host":
                group.host = Host(group.terms, group.id, 3)
            elif action == "rows":
                group.rows = [summary(each.samples + 5 * place) for each in group.rows]
        group.train(3)
    assert len(set(uses)) == len(uses) > 0
    assert np.isfinite(group.replica.parameters).all()


def test_a_repeated_call_gets_the_same_share_although_the_update_has_changed():
    group = Group().train()
    call = group.call()
    first = group.answer(1, call)
    group.updates *= 2
    assert group.answer(1, call) == first
    with pytest.raises(LocalProtocolError):
        group.seats[1].share_update(group.updates[1], STATISTICS, 30)


def test_an_earlier_call_gets_no_share_also_after_a_restart():
    group, calls = Group(), []
    for _ in range(10):
        calls.append(group.call())
        group.step()
    assert not any(isinstance(group.answer(1, call), GroupShare) for call in calls[:-1])
    assert group.step()
    group.restart(1)
    assert all(isinstance(group.answer(1, call), GroupJoin) for call in calls)


def test_a_host_waits_for_each_seat_and_counts_a_share_once():
    group = Group().train()
    call = group.call()
    for place in (0, 1, 2, 2):
        group.host.take(place, group.answer(place, call))
    assert group.host.missing == [3]
    assert not group.host.finish(group.replica, 0.0)
    assert group.call() is call
    assert group.step()
    assert not group.host.finish(group.replica, 0.0)


def test_all_seats_forget_what_is_unsent_if_one_restarts():
    group = Group().train(3)
    group.restart(2)
    group.updates[:] = 0
    before = group.replica.parameters.copy()
    assert np.array_equal(group.train(3).replica.parameters, before)


def test_an_idle_group_goes_on_although_its_calls_repeat(monkeypatch):
    """Four tags instead of 65,536."""

    def digest(data, key=b""):
        found = hashed(data, key)
        return bytes([0, found[1] % 4]) + found[2:]

    monkeypatch.setattr("gossipfl.protocol.groups.session.hashed", digest)
    group, calls = Group(), []
    group.updates[:] = 0
    for _ in range(60):
        calls.append(group.call())
        for place in group.host.missing:
            group.host.take(place, group.answer(place, calls[-1]))
        group.host.finish(group.replica, 0.0)
    assert any(isinstance(x, GroupSum) and x in calls[at - 2 : at] for at, x in enumerate(calls))
    assert group.train(3).seats[0].sums > 20


def reached(steps: int) -> Group:
    """Its next call is for statistics (1), for the first update (2) or for a later one (3)."""
    group = Group()
    for _ in range(steps):
        group.step()
    return group


@pytest.mark.parametrize(
    ("steps", "changes"),
    [
        (2, {"totals": b""}),
        (2, {"totals": b"\xc1"}),
        (2, {"totals": Totals(1, 100, b"").encode()}),
        (2, {"model": b"short"}),
        (2, {"model": np.float32("nan").tobytes() + bytes(320)}),
        (2, {"model": np.float32(3e38).tobytes() + bytes(320)}),
        (3, {"total": b"short"}),
        (3, {"news": b"\xff" * 9}),
    ],
)
def test_a_malformed_call_is_refused_and_changes_nothing(steps, changes):
    group = reached(steps)
    with pytest.raises(RemoteProtocolError):
        group.answer(1, attrs.evolve(group.call(), **changes))
    assert group.step()


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_a_malformed_answer_is_refused_and_changes_nothing(steps):
    group = reached(steps)
    share = group.answer(1, group.call())
    join = GroupJoin(bytes(NONCE_BYTES), 0, Totals(9, 100, b"no moments").encode())
    for wrong in attrs.evolve(share, body=share.body + b"x"), join:
        with pytest.raises(RemoteProtocolError):
            group.host.take(1, wrong)
    assert group.step() == (steps > 1)


def test_totals_have_no_moments_if_the_cluster_shares_none():
    host = Host(make_terms(inputs=0), bytes(8), 3)
    with pytest.raises(RemoteProtocolError):
        host.take(1, GroupJoin(bytes(NONCE_BYTES), 0, Totals(1, 100, b"x").encode()))


@settings(max_examples=25)
@given(st.integers(1, 3), st.booleans(), st.data())
def test_a_damaged_message_raises_nothing_but_a_protocol_error(steps, is_call, data):
    group = reached(steps)
    message = group.call() if is_call else group.answer(1, group.call())
    names = [name for name, x in attrs.asdict(message).items() if isinstance(x, bytes) and x]
    if names:
        name = data.draw(st.sampled_from(names))
        content = bytearray(getattr(message, name))
        content[data.draw(st.integers(0, len(content) - 1))] ^= data.draw(st.integers(1, 255))
        message = attrs.evolve(message, **{name: bytes(content)})
    with suppress(RemoteProtocolError):
        group.answer(1, message) if is_call else group.host.take(1, message)
        group.train(2)
    assert np.isfinite(group.replica.parameters).all()


@pytest.mark.parametrize("value", [3e38, -np.inf, np.nan])
def test_a_host_with_a_ruined_model_still_begins_a_session_that_all_can_read(value):
    group = Group()
    group.replica.parameters[:5] = value
    assert np.isfinite(group.train().seats[1].session.model).all()
