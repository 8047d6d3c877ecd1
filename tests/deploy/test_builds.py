"""Builds repeat and are quiet: the locked versions, the package's data, and the workflows."""

import compileall
import shutil
import subprocess
import sys
import tomllib
from itertools import chain
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]
SETTINGS = tomllib.loads((ROOT / "pyproject.toml").read_text())
PROJECT = SETTINGS["project"]
PYTHONS = [line.split()[-1] for line in PROJECT["classifiers"] if "Python :: 3." in line]
LINES = (ROOT / "constraints.txt").read_text().splitlines()


@pytest.mark.smoke
@pytest.mark.parametrize("machine", ["x86_64", "aarch64", "armv7l"])
@pytest.mark.parametrize("python", PYTHONS)
def test_each_dependency_has_one_locked_version_that_fits(python, machine):
    system = {
        "python_version": python,
        "python_full_version": f"{python}.0",
        "platform_machine": machine,
    }

    def applying(lines):
        requirements = [Requirement(line) for line in lines if not line.startswith("#")]
        return [each for each in requirements if not each.marker or each.marker.evaluate(system)]

    declared = chain(
        SETTINGS["build-system"]["requires"],
        PROJECT["dependencies"],
        *PROJECT["optional-dependencies"].values(),
        *SETTINGS["dependency-groups"].values(),
    )
    locked = applying(LINES)
    for wanted in applying(declared):
        if wanted.name not in ("gossipfl", "torch"):
            pins = [pin for each in locked if each.name == wanted.name for pin in each.specifier]
            fits = [pin.version in wanted.specifier for pin in pins]
            assert fits == [True], f"{wanted}: run scripts/lock"


def test_the_lock_names_no_index():
    assert [line for line in LINES if "://" in line or line.startswith("-")] == []


def test_bytecode_among_the_data_is_not_packaged_and_causes_no_warning(tmp_path):
    pytest.importorskip("setuptools", "77")
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, tmp_path)
    shutil.copytree(ROOT / "gossipfl/data/datasets", tmp_path / "gossipfl/data/datasets")
    compileall.compile_dir(tmp_path, quiet=1)
    command = [sys.executable, "-c", "import setuptools; setuptools.setup()", "-q", "build_py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert "Warning" not in done.stderr
    endings = {path.suffix for path in (tmp_path / "build").rglob("*")}
    assert ".npz" in endings
    assert ".pyc" not in endings


@pytest.mark.parametrize("name", ["ci", "newest"])
def test_a_workflow_begins_with_the_test_command_of_the_readme(name):
    jobs = yaml.safe_load((ROOT / f".github/workflows/{name}.yml").read_text())["jobs"]
    assert jobs["newcomer"]["steps"][-1]["run"] in (ROOT / "README.md").read_text().splitlines()
    assert jobs["test"]["needs"] == "newcomer"


@pytest.mark.skipif(not shutil.which("actionlint"), reason="actionlint is not installed")
@pytest.mark.parametrize("name", ["ci", "newest"])
def test_a_workflow_is_valid_and_runs_all_checks(name):
    path = ROOT / f".github/workflows/{name}.yml"
    subprocess.run(["actionlint", path], check=True)
    assert "run: .ci/run --all" in path.read_text()
