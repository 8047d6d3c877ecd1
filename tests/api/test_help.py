"""The examples in `help()` run, and give what they show."""

import doctest
import inspect
import re
import typing
from pathlib import Path

import pytest

import gossipfl
from gossipfl.api import keywords
from gossipfl.api.signatures import further_options
from gossipfl.common.options import flag_of, options_of
from gossipfl.config import KEYS
from gossipfl.lab.spec import SimulationSpec
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.tasks.sensitivity import Sensitivity
from tests.lab.gains.device_files import home, write_table

OPTIONS = {
    "train": options_of(TrainSpec),
    "load": KEYS,
    "simulate": options_of(SimulationSpec),
    "Node": KEYS,
    "compare_devices": options_of(TrainSpec),
    "replay": {**options_of(TrainSpec), **options_of(Sensitivity)},
}
CLASSES = [
    name
    for name in gossipfl.__all__
    if name[0].isupper() and getattr(gossipfl, name).__module__.startswith("gossipfl.api.")
]


@pytest.mark.parametrize("name", OPTIONS)
def test_the_usual_options_exist(name):
    listed = re.findall(r"(?m)^ {4,8}(\w+)=\S.*?  +\w", getattr(gossipfl, name).__doc__)
    assert listed
    assert not {*listed} - {*OPTIONS[name]}


@pytest.mark.parametrize("name", OPTIONS)
def test_signature_help_and_types_have_all_options(name):
    public = getattr(gossipfl, name)
    *named, rest = inspect.signature(public).parameters.values()
    options = further_options(name, public)
    assert {"separator", *options} <= {parameter.name for parameter in named}
    assert all(f" {key}: " in public.__doc__ for key in options)
    typed = getattr(keywords, rest.annotation.removeprefix("Unpack[").removesuffix("]"))
    assert typed.__optional_keys__ == options.keys(), "run scripts/reference"


@pytest.mark.parametrize("name", sorted({*gossipfl.__all__} - {"__version__"}))
def test_the_type_hints_of_a_public_name_and_its_methods_can_be_evaluated(name):
    public = getattr(gossipfl, name)
    typing.get_type_hints(public)
    for key, method in inspect.getmembers(public, inspect.isfunction):
        if key == "__init__" or not key.startswith("_"):
            typing.get_type_hints(method)


@pytest.mark.parametrize("name", OPTIONS)
def test_the_reference_has_all_options(name):
    page = (Path(__file__).parents[2] / "docs/reference/settings.md").read_text("utf-8")
    options = further_options(name, getattr(gossipfl, name))
    assert not [key for key in options if f"| `{flag_of(key)}`" not in page]


def test_errors_have_public_names(tmp_path):
    with pytest.raises(gossipfl.ConfigError, match="did you mean epochs"):
        gossipfl.train("rooms.csv", epoch=1)
    with pytest.raises(gossipfl.StateError):
        gossipfl.load(state=tmp_path)
    assert issubclass(gossipfl.DataError, gossipfl.GossipFLError)


@pytest.mark.long
@pytest.mark.parametrize("name", sorted({*OPTIONS, *CLASSES}))
def test_the_example_runs(name, rooms, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    header, *lines = rooms.read_text().splitlines(keepends=True)
    (tmp_path / "rooms").mkdir()
    for place, room in enumerate(("north", "south")):
        (tmp_path / f"rooms/{room}.csv").write_text("".join([header, *lines[place::2]]))
    write_table(tmp_path / "pump.csv", home(0, 8))
    text = getattr(gossipfl, name).__doc__
    test = doctest.DocTestParser().get_doctest(text, {"gossipfl": gossipfl}, name, None, 0)
    failed, attempted = doctest.DocTestRunner().run(test)
    assert attempted
    assert not failed
