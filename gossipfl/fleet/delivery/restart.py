"""How the state of the policy continues after a restart."""

import json
from collections.abc import Collection, Sequence
from contextlib import suppress

from attrs import evolve, frozen

from gossipfl.common.json_records import from_json, to_json
from gossipfl.fleet.delivery.notices import Notice, key_of
from gossipfl.fleet.delivery.routes import Policy
from gossipfl.fleet.delivery.state import Lasting, Now, State


@frozen
class _Stored:
    state: State
    wall_s: float
    steady_s: float


def encode(state: State, now: Now) -> str | None:
    """JSON text, or None if there is nothing to remember."""
    stored = to_json(_Stored(state, now.wall_s, now.steady_s))
    # Readings can be numbers of NumPy.
    return None if state == State() else json.dumps(stored, default=lambda each: each.item())


def decode(text: str | None, wall_s: float) -> tuple[State, float]:
    """The state, and the time with which the steady clock continues at this Unix time.

    The time without a running node counts, unless the date has gone back.
    """
    with suppress(ValueError, TypeError):  # nothing, or the form of a later release
        stored = from_json(_Stored, json.loads(text or ""))
        return stored.state, stored.steady_s + max(0.0, wall_s - stored.wall_s)
    return State(), 0.0


def reconcile(
    policy: Policy, state: State, now: Now, machines: Collection[str], present: Sequence[Notice]
) -> State:
    """The state with exactly the alarms that are present.

    They differ if a machine has another name, or if a release without a policy has run meanwhile.
    That has sent each beginning at once.
    """
    known = {key_of(each.notice): each for each in state.lasting}
    lasting = {}
    for notice in present:
        routes = (each for each in policy.routes_of(notice) if each.applies(now.wall_s))
        sent: dict[str, float | None] = {x: now.steady_s for each in routes for x in each.receivers}
        new = Lasting(notice=notice, receivers=sent, has_applied=bool(sent))
        lasting[key_of(notice)] = known.get(key_of(notice), new)
    snoozes = tuple(each for each in state.snoozes if each.machine in machines)
    return evolve(state, lasting=(*lasting.values(),), snoozes=snoozes)
