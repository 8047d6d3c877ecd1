"""The recorded results of a run."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.lab.swarm.evaluation import ACCURACY, Evaluator, OwnAccuracies, View
from gossipfl.lab.swarm.record import Recorder
from gossipfl.transports.fault_scripts.events import Kill
from tests.fleet.statuses import RELEASED, status_of


class ByFirstEntry:
    """An evaluator whose score is the first entry of the model."""

    measure = ACCURACY

    def score_view(self, view: View) -> float:
        return float(view.parameters[0])


def view(
    number: int,
    score: float,
    sent_bytes: int,
    *near: int,
    rounds: int = 5,
    accuracy: float | None = None,
    loss: float | None = None,
    rows: int = 0,
) -> View:
    status = {
        "name": f"node-{number}",
        "rounds": rounds,
        "exchanges": rounds,
        "sent_bytes": sent_bytes,
        "accuracy": accuracy,
        "validation_loss": loss,
        "validation_rows": rows,
        "neighbours": [
            RELEASED["0.13 node"]["neighbours"][0] | {"name": f"node-{other}"} for other in near
        ],
    }
    parameters = np.array([score, 0], np.float32)
    return View(status_of(status), parameters, parameters, None)


def test_means_are_over_the_nodes_that_respond() -> None:
    recorder = Recorder("test", 100, ByFirstEntry())
    first = recorder.note(1.0, [view(0, 0.5, 10), view(1, 1.0, 20, rounds=3)])
    assert (first.mean, first.worst, first.rounds, first.sent_bytes) == (0.75, 0.5, 3, 30)
    assert first.consensus_distance == 0.25
    second = recorder.note(2.0, [view(1, 1.0, 25)])
    assert (second.mean, second.worst, second.sent_bytes) == (1.0, 1.0, 25)


def test_sent_bytes_include_those_before_restarts() -> None:
    recorder = Recorder("test", 100, ByFirstEntry())
    for sent in (10, 40, 5, 7, 3):
        point = recorder.note(1.0, [view(0, 0.5, sent)])
    assert point.sent_bytes == 40 + 7 + 3


def test_links_must_be_reported_by_both_ends() -> None:
    recorder = Recorder("test", 100, ByFirstEntry())
    views = [view(0, 0.5, 1, 1, 2), view(1, 0.5, 1, 0, 2), view(2, 0.5, 1, 1)]
    recorder.happened(0.5, Kill(at_s=0.4, nodes=(3,)))
    recorder.note(1.0, views)
    result = recorder.finish(views)
    assert result.links == (("node-0", "node-1"), ("node-1", "node-2"))
    assert [(each.time_s, each.what) for each in result.faults] == [(0.5, "kill 3")]


def test_nodes_without_an_accuracy_have_no_score() -> None:
    recorder = Recorder("test", 100, OwnAccuracies())
    silent = [view(0, 0, 1, loss=0.5), view(1, 0, 1, loss=1.5)]
    point = recorder.note(1.0, silent)
    assert (point.mean, point.worst) == (None, None)
    told = recorder.finish(silent).quality("own checks")
    assert told == ("own checks: no accuracy is measured; mean loss 1, worst node 1.5, best 0.5")
    mixed = [view(0, 0, 1), view(1, 0, 1, accuracy=0.0), view(2, 0, 1, accuracy=0.5)]
    point = recorder.note(2.0, mixed)
    assert (point.mean, point.worst) == (0.25, 0.0)
    result = recorder.finish(mixed)
    assert result.scores == (None, 0.0, 0.5)
    assert result.quality("own checks") == "own checks: mean 25.0%, worst node 0.0%, best 50.0%"


def test_own_scores_are_weighted_by_their_rows() -> None:
    recorder = Recorder("test", 100, OwnAccuracies())
    views = [view(n, 0, 1, accuracy=n, loss=1, rows=rows) for n, rows in enumerate((10, 30))]
    assert recorder.note(1.0, views).mean == 0.75
    assert recorder.finish(views).quality("own").startswith("own: weighted mean 75.0%, worst")


def test_a_run_without_evaluations_is_reported_as_such() -> None:
    recorder = Recorder("test", 100, OwnAccuracies())
    recorder.note(1.0, [view(0, 0, 1)])
    assert "no node has evaluated" in recorder.finish([view(0, 0, 1)]).quality("own checks")


def test_errors_of_values_have_the_unit_of_the_value() -> None:
    """Two nodes always predict 1500 and 1700 W. The true values are 1400 and 1600 W."""
    schema = Schema(columns=1, target="power", target_scale=((1500, 100),))
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    truth = np.array([[1400], [1600]], np.float32)
    test = Dataset(features=np.zeros((2, 1), "f4"), targets=truth, columns=("x",), source="test")
    views = [view(0, 0, 1), view(1, 0, 1)]
    views = [evolve(each, average=np.array([0, 2 * i], "f4")) for i, each in enumerate(views)]
    recorder = Recorder("test", 100, Evaluator(manifest, test))
    recorder.note(1.0, views)
    result = recorder.finish(views)
    assert result.errors == {"power": (100.0, pytest.approx(50000**0.5))}
    assert result.scores == (0.0, pytest.approx(-4.0))
    assert result.quality("unseen readings") == (
        "unseen readings: root mean squared error 161.8 in power (worst node 223.6); "
        "R squared -2.000, worst node -4.000"
    )
