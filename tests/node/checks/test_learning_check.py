"""The doctor and predictions warn about a model that has learned nothing."""

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.exports.model_files import write_model_file
from gossipfl.node.checks.learning_check import judge_status, judge_stored
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.saved import ModelCheckpoint
from gossipfl.runtime.state.store import Store
from tests.fleet.statuses import status_of

MANIFEST = Manifest(
    cluster="home", schema=Schema(columns=("a", "b"), target="power"), standardise="none"
)
FINE = {"rounds": 300, "uptime_s": 400, "validation_loss": 0.1, "constant_loss": 1.0}


@pytest.mark.parametrize(
    ("changes", "text", "remedy"),
    [
        ({}, "300 rounds", ""),
        ({"rounds": 0, "uptime_s": 3}, "just started", ""),
        ({"rounds": 0}, "no round in 400 s", "log"),
        (
            {"rounds": 0, "trouble": "a, so b"},
            "0 rounds; the latest one could not train",
            "a, so b",
        ),
        ({"validation_loss": 1.1}, "no better than a fixed answer", "gossipfl data show"),
        ({"validation_loss": 1.1, "rounds": 9}, "9 rounds", ""),
        ({"state": "following", "validation_loss": None}, "it learns from the others", ""),
        (
            {"state": "following", "untaught": True},
            "no device seems to have labels",
            "start a node",
        ),
        ({"slowed": True, "learning_rate": 0.0251}, "at learning rate 0.025 since", ""),
    ],
)
def test_the_status_of_a_running_node_is_judged(changes, text, remedy):
    found = judge_status(status_of(FINE | changes))
    assert text in found[0]
    assert remedy in found[1]
    assert bool(found[1]) == bool(remedy)


def stored(home: Home, parameters: np.ndarray) -> None:
    store = Store(home.database, MANIFEST.id)
    vectors = np.stack([parameters, parameters * 0, parameters])
    store.write([ModelCheckpoint(1, vectors, 12, 0.25, 1.0, b"", b"trainer", ())])
    store.close()


def test_the_stored_model_of_a_node_is_judged(tmp_path):
    home = Home(tmp_path / "state")
    assert judge_stored(home, MANIFEST) is None
    stored(home, MANIFEST.initial())
    text, remedy = judge_stored(home, MANIFEST)
    assert (text, "start the node" in remedy) == ("the stored model is untrained", True)
    stored(home, MANIFEST.initial() + np.float32(0.1))
    assert judge_stored(home, MANIFEST) == ("12 rounds are stored", "")


@pytest.mark.parametrize("quantise", ["none", "int8"])
def test_predictions_of_an_untrained_model_give_a_warning(run, tmp_path, quantise):
    manifest = Manifest(
        cluster="home", schema=MANIFEST.schema, standardise="none", quantise=quantise
    )
    (tmp_path / "rows.csv").write_text("a,b\n1,2\n3,4\n")
    flags = ["--int8"] if quantise == "int8" else []
    for learned in (0, 0.1):
        parameters = manifest.initial_model() + np.float32(learned)
        write_model_file(tmp_path / "m", TrainedModel(manifest, parameters, None))
        status, out, errors = run("predict", "rows.csv", "--model", "m", *flags)
        assert status == 0
        assert out.startswith("line,power\n2,")
        assert len(out.splitlines()) == 3
        assert errors.startswith("warning: the model is untrained") == (not learned)
