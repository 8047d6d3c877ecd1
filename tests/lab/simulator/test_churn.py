"""Nodes are offline for the configured share of time, or exactly as in a trace."""

import numpy as np
import pytest

from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.churn import OnOff, Presence, Trace
from gossipfl.lab.simulation.engine import Engine
from gossipfl.lab.simulation.experiment import run
from tests.lab.simulator.task import experiment, rows


def test_on_off_churn_reaches_its_share():
    engine, presence = Engine(), Presence(50)
    OnOff(share=0.3, away_s=5).start(engine, presence, np.random.default_rng(0))
    seen = []
    for time_s in range(400):
        engine.run_until(time_s)
        seen.append(1 - sum(presence.online) / 50)
    assert np.mean(seen) == pytest.approx(0.3, abs=0.02)
    assert min(seen) > 0


def test_a_share_of_zero_schedules_no_events():
    engine = Engine()
    OnOff(share=0).start(engine, Presence(3), np.random.default_rng(0))
    engine.run_until(1e6)
    assert engine.events == 0


def test_nodes_follow_a_trace():
    engine, presence = Engine(), Presence(2)
    trace = Trace([(5.0, 1, True), (2.0, 1, False)])
    trace.start(engine, presence, np.random.default_rng(0))
    seen = []
    for time_s in (1, 2, 4, 5):
        engine.run_until(time_s)
        seen.append(presence.is_online(1))
    assert seen == [True, False, False, True]
    assert presence.is_online(2)  # a coordinator


@pytest.mark.parametrize("switch", [(1.0, 2, True), (-1.0, 0, True)])
def test_traces_of_unknown_nodes_are_refused(switch):
    with pytest.raises(ConfigError, match="does not exist"):
        Trace([switch]).start(Engine(), Presence(2), np.random.default_rng(0))


@pytest.mark.parametrize("algorithm", ["gossip", "fedavg", "double-squeeze", "seed", "dpsgd"])
def test_a_node_that_is_never_online_keeps_the_score_of_the_first_model(algorithm):
    absent = Trace([(0.0, 0, False)])
    result = run(experiment(algorithm=algorithm, churn=absent, rounds=20), rows())
    first, *others = result.scores
    assert first == pytest.approx(result.curve[0].average.test.mean, abs=0.1)
    assert min(others) > first + 0.3
    assert result.rounds[0] == 0


@pytest.mark.parametrize("algorithm", ["sparse-loco", "deepsqueeze"])
def test_a_node_that_returns_within_a_round_waits_for_the_next(algorithm):
    late = Trace([(0.0, 0, False), (0.005, 0, True)])
    result = run(experiment(algorithm=algorithm, churn=late, rounds=3), rows())
    assert result.rounds[:2] == (2, 3)


def test_a_node_of_fedavg_keeps_the_last_model_that_it_was_sent():
    gone = Trace([(1.5, 0, False)])
    result = run(experiment(algorithm="fedavg", churn=gone, rounds=20, evaluate_every=1), rows())
    assert result.scores[0] == result.curve[1].average.test.mean < result.scores[1]
