"""Whole runs can be repeated to the bit, count all bytes, and learn."""

import json

import attrs
import numpy as np
import pytest

from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.simulation.churn import OnOff, Trace
from gossipfl.lab.simulation.experiment import run
from gossipfl.lab.simulation.network import Conditions
from gossipfl.lab.simulation.population import Population, split_rows
from tests.lab.simulator.task import clouds, experiment, manifest, rows

HARSH = {
    "conditions": Conditions(latency_s=0.2, latency_spread=3, loss=0.2, duplication=0.1),
    "churn": OnOff(share=0.3, away_s=4),
    "speed_spread": 4.0,
}


def test_equal_random_seeds_give_equal_bits():
    first, again = (run(experiment(**HARSH), rows()).plain() for _ in range(2))
    assert first == again
    assert run(experiment(**HARSH, seed=1), rows()).plain() != first


@pytest.mark.parametrize("scheme", ["anchored", "plain"])
@pytest.mark.parametrize("around", [{}, HARSH], ids=["calm", "harsh"])
def test_every_node_learns(scheme, around):
    found = run(experiment(manifest=manifest(scheme=scheme), **around), rows())
    assert found.curve[0].average.test.mean < 0.6
    assert found.curve[-1].average.test.mean > 0.9
    assert found.curve[-1].average.test.worst > 0.85
    assert found.diverged == 0


def test_models_converge():
    found = run(experiment(partition="dirichlet:0.3", rounds=150), rows())
    spread = [point.spread for point in found.curve]
    assert spread[-1] < max(spread) / 2


def test_sent_bytes_equal_the_size_of_the_frames():
    """Whole models: 4 bytes per parameter and a small header, with one request and one reply per
    round.
    """
    found = run(experiment(manifest=manifest(scheme="plain")), rows())
    model_bytes = 4 * manifest().model().parameters
    per_frame = sum(found.sent_bytes) / found.frames
    assert model_bytes + 20 < per_frame < model_bytes + 60
    assert found.frames == pytest.approx(2 * sum(found.rounds), rel=0.02)


def test_evaluations_are_on_time_and_reported():
    seen = []
    found = run(experiment(rounds=25, evaluate_every=10), rows(), seen.append)
    assert [point.time_s for point in found.curve] == [0, 10, 20, 25]
    assert list(found.curve[1:]) == seen
    assert found.curve[-1].rounds == pytest.approx(25, rel=0.2)


def test_node_speeds_have_the_given_spread():
    found = run(experiment(nodes=12, rounds=200, speed_spread=4.0), rows())
    assert max(found.rounds) / min(found.rounds) == pytest.approx(4, rel=0.4)
    assert np.mean(found.rounds) == pytest.approx(200, rel=0.05)


def test_an_offline_node_neither_trains_nor_sends():
    away = Trace([(0.0, 2, False), (20.0, 2, True)])
    found = run(experiment(churn=away, rounds=40), rows())
    assert found.rounds[2] == pytest.approx(20, abs=15)
    assert run(experiment(churn=Trace([(0.0, 2, False)])), rows()).sent_bytes[2] == 0


def test_results_can_be_written_as_json():
    found = run(experiment(**HARSH, rounds=10), rows())
    read = json.loads(json.dumps(found.plain()))
    assert read["experiment"]["conditions"]["loss"] == 0.2
    assert read["curve"][-1]["average"]["test"]["mean"] == found.curve[-1].average.test.mean
    assert len(read["scores"]) == 8


def test_each_training_row_has_one_node_and_validation_rows_have_none():
    data, split = clouds(), rows()
    assert len(split.train) + len(split.validation) + len(split.test) == len(data)
    everything = np.concatenate(
        [split.train.features, split.validation.features, split.test.features]
    )
    assert len(np.unique(everything, axis=0)) == len(np.unique(data.features, axis=0))
    members = Population(manifest(), split, "dirichlet:0.5", 8, seed=1).members()
    assert sum(member.learner.samples for member in members) == len(split.train)


def test_nodes_can_have_different_sensors():
    model = manifest(standardise="none")
    same, skewed = (
        Population(model, rows(), spec, 4, seed=1).members() for spec in ("iid", "feature:1")
    )
    zeros = np.zeros_like(model.initial())
    for ours, theirs in zip(same, skewed, strict=True):
        losses = [member.learner.fit(model.initial(), zeros).loss for member in (ours, theirs)]
        assert losses[0] != losses[1]


def test_a_separate_test_set_is_not_used_for_training():
    data, test = clouds(), clouds(rows=50, seed=9)
    split = split_rows(data, test, None, 0.2, seed=0)
    assert split.test is test
    assert len(split.train) + len(split.validation) == len(data)


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"topology": "toros"}, "topology"),
        ({"algorithm": "magic"}, "algorithm 'magic' is unknown"),
        ({"partition": "odd"}, "a partition is"),
        ({"nodes": 4000}, "cannot be shared out"),
    ],
)
def test_errors_name_the_wrong_value(changes, said):
    with pytest.raises(ConfigError, match=said):
        run(experiment(**changes), rows())


@pytest.mark.parametrize(
    "wrong", [{"nodes": 0}, {"rounds": 1.5}, {"speed_spread": 0.5}, {"resend_s": 0}]
)
def test_settings_are_checked(wrong):
    with pytest.raises(ConfigError, match=next(iter(wrong))):
        experiment(**wrong)


def test_too_few_rows_are_refused():
    few = clouds(rows=4)
    with pytest.raises(DataError, match="too few rows"):
        split_rows(attrs.evolve(few), None, None, 0.01, seed=4)
