"""Settings files of the release are read today; defaults are the released ones.

The files need each key of today, so that freezing a new one cannot fail a release.
"""

import json
import tomllib
from pathlib import Path
from typing import Any

import attrs
import pytest

from gossipfl.cluster.releases.settings import change_settings
from gossipfl.config import load_config
from gossipfl.learning.model_file import read_model
from gossipfl.learning.models.declaration import describe
from gossipfl.learning.settings import TrainingSettings
from gossipfl.microcontrollers.gateway.settings import load_settings as load_gateway
from gossipfl.node.seeding import load_settings as load_seed
from gossipfl.operator.releases.publishing import read_changes
from gossipfl.transports.fault_scripts.script import read_script
from tests.compatibility.defaults import as_json, defaults, plain

pytestmark = pytest.mark.smoke
HERE = Path(__file__).parent
FILES = HERE / "settings"
RELEASED = json.loads((HERE / "frozen" / "defaults.json").read_text())
# Defaults that take in all that the released one did.
WIDENED = {"0.0.0.0:7411": ":7411", "0.0.0.0:0": ":0"}
# What one node's file cannot have beside `data`.
OTHER_SOURCES = ("flower", "numpy_client", "sklearn", "torch", "environment")


@pytest.fixture(scope="module")
def today() -> dict[str, dict[str, Any]]:
    return defaults()


@pytest.mark.parametrize("subject", RELEASED)
def test_keys_and_defaults_are_the_released_ones(subject, today):
    released = {
        key: WIDENED.get(value, value) if isinstance(value, str) else value
        for key, value in RELEASED[subject].items()
    }
    assert {key: today[subject].get(key, "(gone)") for key in released} == released


def read(name: str) -> tuple[Path, dict[str, Any]]:
    path = FILES / f"{name}.toml"
    return path, tomllib.loads(path.read_text())


def as_pairs(value: Any) -> Any:
    """A table of a settings file as the settings have it."""
    return [list(pair) for pair in value.items()] if isinstance(value, dict) else value


@pytest.mark.parametrize(
    ("name", "load"), [("node", load_config), ("seed", load_seed), ("gateway", load_gateway)]
)
def test_every_key_of_a_service_is_taken(name, load, today):
    path, written = read(name)
    keys = set(today[name]) - (set(OTHER_SOURCES) if name == "node" else set())
    assert keys - set(written) == set(), f"add these keys to {path}"
    loaded = load(path, {})
    parts = loaded if isinstance(loaded, tuple) else (loaded,)
    taken = {key: value for part in parts for key, value in plain(part).items()}
    if "alarm_url" in written:  # it has become repeatable
        written["alarm_url"] = [written["alarm_url"]]
    assert {key: taken[key] for key in written} == {k: as_pairs(v) for k, v in written.items()}


@pytest.mark.parametrize("source", OTHER_SOURCES)
def test_a_node_learns_from_an_app(source, tmp_path):
    path = tmp_path / "node.toml"
    path.write_text(f'{source} = "package.module:name"\n')
    assert getattr(load_config(path, {}), source) == "package.module:name"


def test_every_key_of_a_model_file_is_taken(today):
    path, written = read("model")
    model = read_model(path)
    assert set(written["training"]) == set(today["training"])
    assert as_json(tuple(model.shape)) == written["shape"]
    assert plain(TrainingSettings(**model.training)) == written["training"]
    beside = {key: written[key] for key in ("standardise", "basis", "quantise")}
    assert model.settings == beside | {"loss_function": written["loss"]} | written["personal"]


def test_every_layer_is_taken(today):
    path, written = read("model")
    layers = {f"layer {layer['layer']}": set(layer) - {"layer"} for layer in written["layers"]}
    known = {name: set(keys) for name, keys in today.items() if name.startswith("layer ")}
    assert layers == known
    assert [describe(layer) for layer in read_model(path).layers or ()] == written["layers"]


def test_every_setting_of_a_release_is_taken():
    path, written = read("release")
    agreed = TrainingSettings(momentum=0.9)
    settings = change_settings(agreed, read_changes(path))
    assert {key: getattr(settings, key) for key in written["training"]} == written["training"]


def test_every_fault_is_taken(today):
    path, written = read("faults")
    names = {f"fault {event['do']}" for event in written["events"]}
    assert names == {name for name in today if name.startswith("fault ")}
    events = read_script(path).events
    assert [type(event).__name__.lower() for event in events] == [
        e["do"] for e in written["events"]
    ]
    kill, *_, clock, cut, mute, slow, loss, _ = map(attrs.asdict, events)
    assert kill == {"at_s": 1.0, "nodes": (0, 4, 5, 6)}
    assert clock["jump_s"] == -3600
    assert cut["groups"] == ((0, 1, 2, 3), (4, 5, 6, 7))
    assert mute["nodes"] == (2,)
    assert slow["links"] == ((0, 1),)
    assert [slow[key] for key in ("delay_s", "jitter_s", "bytes_per_s")] == [0.1, 0.05, 2000]
    assert loss["share"] == 0.2
