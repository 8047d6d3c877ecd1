"""--plugin selects an installed task, which the schema then names."""

import json
from pathlib import Path

import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.tasks.draft_options import split
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.registry import maker_of
from gossipfl.tasks.registry import task_name, task_of
from gossipfl.tasks.task import Task
from tests.plugins.test_checks import DIRECTION
from tests.tasks.test_all_tasks import write_house

LOGARITHM = """
import numpy as np
from gossipfl.plugins import EncodedRegression
class Plugin(EncodedRegression):
    def encode(self, values): return np.log(values)
    def decode(self, outputs): return np.exp(outputs)
"""
OWN_PROPOSER = """
import attrs
from gossipfl.plugins import Regression
class Plugin(Regression):
    class proposer(Regression.proposer):
        def rule(self, finding):
            is_marked = finding.kind == "number" and finding.column.name == "visits"
            return attrs.evolve(super().rule(finding), marked=is_marked)
        def schema(self, timeline, findings, grid):
            return attrs.evolve(super().schema(timeline, findings, grid), step_s=7.0)
        def hints(self, timeline, found):
            yield f"look at {self.targets[0]}"
"""
SHORT = {"epochs": 5, "models": 1}


@pytest.fixture
def house(offer, tmp_path) -> str:
    offer("acme", "gossipfl.tasks", "log", LOGARITHM)
    return write_house(tmp_path / "house.csv", 0)


def test_a_task_has_at_most_twenty_public_members():
    assert sum(name[0] != "_" for name in dir(Task)) <= 20


def test_only_a_manifest_with_a_plugin_has_the_field():
    schema = Schema(columns=2, target="y")
    assert b"plugin" not in Manifest(cluster="masts", schema=schema).body
    named = Manifest(cluster="masts", schema=attrs.evolve(schema, plugin="acme/log"))
    assert decode_manifest(named.body).schema.plugin == "acme/log"
    with pytest.raises(ConfigError, match="PACKAGE/NAME"):
        attrs.evolve(schema, plugin="forecasting")
    with pytest.raises(ConfigError, match="cannot be the name"):
        task_of(attrs.evolve(schema, plugin="os/path:join"))


def test_rows_that_cannot_be_encoded_are_left_out_and_counted(house, run):
    zeros = int((np.loadtxt(house, str, delimiter=",", skiprows=1)[:, 3] == "0").sum())
    options = "--target", "visits", "--predict", "value", "--plugin", "log"
    status, out, errors = run("data", "show", house, *options)
    assert status == 0, errors
    assert f"acme/log cannot learn the target of {zeros} rows" in " ".join((out + errors).split())


def test_train_reports_errors_in_the_unit_of_the_column(house, run):
    options = "--target", "power", "--plugin", "log", "--epochs", "5", "--models", "1"
    found = json.loads(run("train", house, *options, "--test", house, "--json")[1])
    for each in ("validation", "test"):
        assert 5 < found[each]["targets"]["power"]["rmse"] < 40  # the noise is 15 W


def test_a_plugin_changes_the_rules_the_schema_and_the_hints_of_a_proposal(offer, house):
    offer("marks", "gossipfl.tasks", "marks", OWN_PROPOSER)
    shown = []
    options = {"target": ("power",), "plugin": "marks"}
    (manifest,) = make_manifests("houses", [options], Path(house), shown.append)
    marked = [name for name, rule in manifest.schema.named_rules.items() if rule.marked]
    assert marked == ["visits"]
    assert manifest.schema.step_s == 7.0
    assert shown[0].hints == ("look at power",)


def test_a_simulation_learns_the_encoded_values(house):
    assert gossipfl.simulate(house, 3, target="power", plugin="log", rounds=30).score > 0.8


def test_a_subclass_of_a_built_in_task_keeps_its_parts(offer, tmp_path):
    offer("acme", "gossipfl.tasks", "own", "from gossipfl.plugins import Classification as Plugin")
    house = write_house(tmp_path / "house.csv", 0)
    model = gossipfl.train(house, target="heating", plugin="own", **SHORT)
    assert model.trained.manifest.schema.plugin == "acme/own"
    assert set(model.predict(house)) == {"on", "off"}


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (("train", "--target", "power", "--plugin", "lag"), "did you mean 'log'?"),
        (("train", "--target", "power", "--plugin", "regression"), "is built in"),
        (("train", "--target", "heating", "--plugin", "log"), "add --predict value"),
        (("train", "--anomalies", "--plugin", "log"), "a model has one task"),
        (("train", "--target", "power", "--ahead", "6", "--plugin", "log"), "has one task"),
    ],
)
def test_wrong_uses_are_refused(words, reason, house, refused):
    assert reason in refused(words[0], house, *words[1:])


@pytest.mark.parametrize("more", [("--target", "power"), ("--features", "3")])
def test_a_cluster_with_a_plugin_needs_a_file(more, house, refused):
    assert "name one with --like" in refused("cluster", "create", "masts", "--plugin", "log", *more)


def test_arrays_and_exports_would_skip_the_encoding_and_are_refused(house, tmp_path):
    arrays = np.ones((50, 2)), np.linspace(1, 2, 50)
    with pytest.raises(ConfigError, match="reads tables"):
        gossipfl.train(arrays, plugin="log")
    model = gossipfl.train(house, target="power", plugin="log", **SHORT)
    with pytest.raises(DataError, match="reads tables"):
        model.evaluate((np.ones((50, model.trained.manifest.schema.inputs)), arrays[1]))
    for name in ("m.h", "m.py", "m.npz"):
        with pytest.raises(ConfigError, match="cannot be exported"):
            model.export(tmp_path / name)


def test_a_prediction_has_the_words_of_its_task_or_plain_ones(offer):
    says = Prediction(task="acme/direction", target="wind", value=3.0)
    assert maker_of(says) is LiveTask
    offer("acme", "gossipfl.tasks", "direction", DIRECTION)
    assert not maker_of(says).has_units


def test_the_part_in_the_reference_changes_the_training(offer, tmp_path):
    page = (Path(__file__).parents[2] / "docs/reference/plugins.md").read_text()
    code = page.partition("```python\n")[2].partition("```")[0]
    offer("acme", "gossipfl.tasks", "slow", f"{code}\nPlugin = Slow")
    model = gossipfl.train(
        write_house(tmp_path / "a.csv", 0), target="power", plugin="slow", **SHORT
    )
    assert model.trained.manifest.training.batch_size == 64


def test_beside_anomaly_detection_it_is_the_task_of_the_target(house):
    tasks = split({"anomalies": True, "target": ("power",), "plugin": "log"})
    found = make_manifests("homes", tasks, Path(house), lambda _: None)
    assert [task_name(each.schema) for each in found] == ["anomaly_detection", "acme/log"]
