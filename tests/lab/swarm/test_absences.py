"""Churn suspends the processes of a swarm."""

from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.churn import OnOff, Presence
from gossipfl.lab.simulation.engine import Engine
from gossipfl.lab.swarm.absences import Absences, plan_churn
from gossipfl.lab.swarm.member import Member
from gossipfl.transports.fault_scripts.script import Condition


@pytest.fixture
def signals(monkeypatch) -> list[tuple[int, bool]]:
    sent = []
    monkeypatch.setattr(
        "gossipfl.lab.swarm.member.set_paused", lambda pid, is_paused: sent.append((pid, is_paused))
    )
    return sent


def running(count: int) -> list[Member]:
    processes = (Mock(poll=lambda: None, pid=number) for number in range(count))
    return [Member(f"node-{x.pid}", Path(), [], x, Condition.UP, answers=True) for x in processes]


def poll(absences: Absences, members: list[Member], time_s: float) -> list[float]:
    """The time of each node's newest view."""
    statuses = (SimpleNamespace(name=member.name) for member in members if member.can_answer)
    views = absences.with_absent([SimpleNamespace(status=x, time_s=time_s) for x in statuses])
    absences.follow(time_s)
    return [view.time_s for view in views]


def test_a_swarm_has_the_absences_of_a_simulation_with_the_same_random_seed(signals):
    members = running(5)
    absences = Absences(members, plan_churn(0.3, 5, interval_s=0.25, seed=4))
    engine = Engine()
    presence = Presence(5)
    OnOff(share=0.3).start(engine, presence, stream(4, "churn"))
    for rounds in range(200):
        poll(absences, members, rounds * 0.25)
        engine.run_until(rounds)
        assert [member.can_answer for member in members] == presence.online
    assert len(signals) > 20


def test_an_offline_node_counts_with_its_last_view(signals, tmp_path):
    trace = tmp_path / "online.csv"
    trace.write_text("node,from_s,to_s\n0,0,2\n0,4,6\n1,0,7\n")
    members = running(2)
    absences = Absences(members, plan_churn(trace, 2, interval_s=0.5, seed=0))
    seen = [poll(absences, members, time_s)[0] for time_s in range(7)]
    assert seen == [0, 1, 2, 2, 2, 5, 6]
    assert not absences.are_all_gone
    poll(absences, members, 7)
    assert absences.are_all_gone
    absences.end()
    assert signals == [(0, True), (0, False), (0, True), (1, True), (0, False), (1, False)]


def test_a_node_continues_when_neither_churn_nor_a_fault_holds_it(signals):
    (member,) = running(1)
    member.set_away(True)
    member.pause()
    member.set_away(False)
    assert signals == [(0, True)]
    member.resume()
    assert signals == [(0, True), (0, False)]
