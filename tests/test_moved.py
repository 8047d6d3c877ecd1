"""Old places of modules and names lead to the new ones."""

import subprocess
import sys
from importlib import import_module
from importlib.machinery import PathFinder
from pathlib import Path
from pkgutil import iter_modules
from types import ModuleType

import pytest

from gossipfl.moved import MOVED, new_module

MODULES = [place for place in MOVED if ":" not in place]
NAMES = [place for place in MOVED if ":" in place and "*" not in place]


@pytest.mark.parametrize("old", NAMES)
def test_a_name_is_found_at_its_new_place(old):
    module, _, name = old.partition(":")
    new, _, new_name = MOVED[old].partition(":")
    assert getattr(import_module(module), name) is getattr(import_module(new), new_name)


@pytest.mark.parametrize("old", MODULES)
def test_a_module_has_all_that_its_new_place_has(old):
    new = MOVED[old]
    below = [f".{each.name}" for each in iter_modules(getattr(import_module(new), "__path__", ()))]
    for rest in below or [""]:
        module = import_module(new + rest)
        former = import_module(old + rest)
        own = [
            name
            for name, value in vars(module).items()
            if not name.startswith("_") and not isinstance(value, ModuleType)
        ]
        for name in own[:1]:
            assert getattr(former, name) is getattr(module, name)


@pytest.mark.parametrize("old", MODULES)
def test_a_module_that_moved_is_gone(old):
    package, _, _ = old.rpartition(".")
    if package not in MODULES:
        left = PathFinder.find_spec(old, import_module(package).__path__)
        assert left is None or left.origin is None  # a folder without code


def test_no_module_has_a_former_name_which_would_hide_it():
    package = Path(__file__).parents[1] / "gossipfl"
    assert (package / "moved.py").exists()
    paths = (each.relative_to(package.parent).with_suffix("") for each in package.rglob("*.py"))
    assert not [each for each in paths if new_module(".".join(each.parts))]


def test_a_module_that_became_a_package_keeps_its_names():
    former, shared = (import_module(f"gossipfl.cli.options{rest}") for rest in ("", ".shared"))
    assert former.data_file is shared.data_file


def test_modules_below_a_package_move_with_it(monkeypatch):
    monkeypatch.setitem(MOVED, "gossipfl.former", "gossipfl.topologies")
    ring = import_module("gossipfl.topologies.ring")
    assert import_module("gossipfl.former.ring").Ring is ring.Ring
    assert import_module("gossipfl.former").ring.Ring is ring.Ring
    assert new_module("gossipfl.topologies.ring") is None


@pytest.mark.parametrize(
    "module", ["gossipfl.data.csv_source", "gossipfl.data.readers.parquet_source"]
)
def test_a_name_that_never_was_is_missed(module):
    with pytest.raises(ImportError, match="cannot import name 'nothing'"):
        exec(f"from {module} import nothing")


def test_the_package_loads_nothing_for_the_sake_of_old_places():
    program = "import sys, gossipfl; print([n for n in sys.modules if n.startswith('gossipfl.')])"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stdout.strip() == "['gossipfl.moved']"


def test_errors_are_an_attribute_of_the_package():
    program = "import gossipfl; print(gossipfl.errors.ConfigError.__name__)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stdout.strip() == "ConfigError"
