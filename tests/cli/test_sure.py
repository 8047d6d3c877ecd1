"""Classes that are not probable enough, and readings unlike all others, on the command line."""

import json
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError
from gossipfl.exports.model_files import write_model_file

# With a flow of 3, the class is "ok" with 95 %; with 1, with 73 %.
ROWS = "flow\n3\n1\n-3\n40\n"


@pytest.fixture(autouse=True)
def files(tmp_path: Path) -> None:
    schema = Schema(columns=("flow",), target="state", classes=("ok", "unknown"))
    scale = Scale(mean=np.zeros(1, "f4"), inverse_deviation=np.full(1, 0.5, "f4"))
    pumps = Manifest(cluster="pumps", schema=schema, layers=())
    weights = np.array([2, 0, 0, 0], "f4")
    write_model_file(tmp_path / "pumps", TrainedModel(pumps, weights, scale))
    values = Manifest(cluster="rooms", schema=Schema(columns=("flow",), target="heat"), layers=())
    write_model_file(tmp_path / "rooms", TrainedModel(values, weights[:2], scale))
    (tmp_path / "rows.csv").write_text(ROWS)
    (tmp_path / "usual.csv").write_text(ROWS.removesuffix("40\n"))


def test_a_class_below_the_given_probability_is_an_empty_cell(ok):
    found = ok("predict", "usual.csv", "--model", "pumps", "--sure", "90").splitlines()
    assert found[1:] == ["2,ok,0.952574", "3,,0.731059", "4,unknown,0.952574"]


def test_json_has_null_for_it_and_names_unusual_columns(ok):
    lines = ok("predict", "rows.csv", "--model", "pumps", "--sure", "90", "--json").splitlines()
    found = [json.loads(line) for line in lines]
    assert [row["class"] for row in found] == ["ok", None, "unknown", "ok"]
    assert [row.get("unusual") for row in found] == [None, None, None, "flow"]


def test_a_note_counts_unusual_rows(run):
    status, out, errors = run("predict", "rows.csv", "--model", "pumps")
    assert (status, len(out.splitlines())) == (0, 5)
    assert errors == (
        "note: readings in 1 row are unlike all from which the model has learnt (flow in 1); "
        "--json says which\n"
    )


def test_only_single_classes_can_be_unsure(refused):
    assert "does not predict classes" in refused(
        "predict", "rows.csv", "--model", "rooms", "--sure", "90"
    )
    assert "use one of them" in refused(
        *("predict", "rows.csv", "--model", "pumps", "--sure", "90", "--top", "2")
    )


@pytest.mark.parametrize("model", ["rooms", "pumps"])
def test_top_warns_unless_the_model_has_classes(run, model):
    status, _, errors = run("predict", "usual.csv", "--model", model, "--top", "3")
    assert status == 0
    assert ("--top has no effect" in errors) == (model == "rooms")


def test_a_share_is_no_percentage(refused):
    assert "sure" in refused("node", "--sure", "0.9")


def test_python_gets_the_same(tmp_path):
    model = gossipfl.load(tmp_path / "pumps")
    assert model.predict([[3], [1]], sure=90).tolist() == ["ok", None]
    assert model.predict([[3], [1]]).tolist() == ["ok", "ok"]
    assert model.unusual([[3], [40]]).tolist() == ["", "flow"]
    for wrong in (0, 0.9, 101, float("nan")):
        with pytest.raises(ConfigError, match="a percentage"):
            model.predict([[3]], sure=wrong)
    with pytest.raises(ConfigError, match="models that predict classes"):
        gossipfl.load(tmp_path / "rooms").predict([[3]], sure=90)


NO_READING = "note: sound: no row has a reading, so the predictions can be wrong\n"


@pytest.mark.parametrize(
    ("cell", "note"),
    [("", NO_READING), ("unavailable", NO_READING), ("1", "")],
)
def test_a_note_names_an_input_without_any_reading(run, tmp_path, cell, note):
    schema = Schema(columns=("flow", "sound"), target="heat")
    scale = Scale(mean=np.zeros(2, "f4"), inverse_deviation=np.ones(2, "f4"))
    manifest = Manifest(cluster="rooms", schema=schema, layers=())
    write_model_file(tmp_path / "two", TrainedModel(manifest, np.ones(3, "f4"), scale))
    (tmp_path / "gaps.csv").write_text(f"flow,sound,heat\n1,{cell},3\n2,,4\n")
    replaced = "note: missing readings were replaced (sound in 1 row); --json says where\n"
    for command, expected in ("predict", note or replaced), ("evaluate", note):
        status, _, errors = run(command, "gaps.csv", "--model", "two")
        assert (status, errors) == (0, expected)
    if note:
        with pytest.warns(UserWarning, match="sound: no row has a reading"):
            gossipfl.load(tmp_path / "two").predict(tmp_path / "gaps.csv")
