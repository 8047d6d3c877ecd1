"""`scripts/setup` on computers that lack Python 3.14.

The clone has the real scripts, and a project without dependencies. Folders stand in for PyPI and
for uv's downloads, whose only Python starts the one of these tests.
"""

import hashlib
import os
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest

from scripts.release import ROOT
from tests.deploy.guides import offer_python

pytestmark = [pytest.mark.long, pytest.mark.skipif(sys.platform != "linux", reason="for Linux")]
FILES = ".python-version", "constraints.txt"
SCRIPTS = "setup", "install", "find-python", "get_uv.py"
TOOLS = "cat", "dirname", "touch"
PROJECT = '[project]\nname = "trial"\nversion = "1"\n[tool.setuptools]\npackages = []\n'


def find_python(version: str) -> str:
    """The interpreter itself, not a shim. Skips the test without one."""
    for folder in os.get_exec_path():
        if program := shutil.which(f"python{version}", path=folder):
            command = program, "-c", "import sys; print(sys.executable)"
            done = subprocess.run(command, cwd="/", capture_output=True, text=True, check=False)
            if done.returncode == 0:
                return done.stdout.strip()
    pytest.skip(f"no Python {version} here")


@pytest.fixture(scope="module")
def packages(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("packages")
    options = "--quiet", "--constraint", ROOT / "constraints.txt", "--dest", folder
    command = [sys.executable, "-m", "pip", "download", *options, "pip", "setuptools", "uv"]
    subprocess.run(command, check=True)
    return folder


class Computer:
    """A clone, a home folder, and a path that has no Python yet."""

    def __init__(self, folder: Path, packages: Path) -> None:
        self.clone = folder / "my clone"
        self.path = folder / "bin"
        self.downloads = folder / "downloads"
        for each in self.clone / "scripts", self.path:
            each.mkdir(parents=True)
        for name in *FILES, *(f"scripts/{name}" for name in SCRIPTS):
            shutil.copy(ROOT / name, self.clone / name)
        (self.clone / "pyproject.toml").write_text(PROJECT)
        for name in TOOLS:
            (self.path / name).symlink_to(shutil.which(name))
        self.variables = {
            "HOME": str(folder),
            "PATH": str(self.path),
            "PIP_CONFIG_FILE": os.devnull,
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(packages),
            "PIP_INDEX_URL": (folder / "no-index").as_uri(),
            "UV_PYTHON_DOWNLOADS_JSON_URL": str(offer_python(self.downloads, sys._base_executable)),
        }

    def add(self, name: str, script: str) -> None:
        (self.path / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.path / name).chmod(0o755)

    def run(self, *command: str | Path) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            command, cwd=self.clone, env=self.variables, capture_output=True, text=True, check=False
        )

    def set_up(self) -> str:
        """Checks that the environment has the project and Python 3.14. Returns the messages."""
        done = self.run("scripts/setup")
        assert done.returncode == 0, done.stderr
        assert self.run(".venv/bin/python", "--version").stdout.startswith("Python 3.14.")
        assert list(self.clone.glob(".venv/lib/python3.14/site-packages/trial-1.dist-info"))
        return done.stderr

    def failure(self) -> str:
        done = self.run("scripts/setup")
        assert done.returncode == 1
        assert "Traceback" not in done.stderr
        assert "Install that Python, or set PYTHON" in done.stderr
        return done.stderr


@pytest.fixture
def computer(tmp_path, packages) -> Computer:
    return Computer(tmp_path, packages)


@pytest.mark.parametrize("version", ["3.15", "3.11"])
def test_uv_gets_the_python_once_and_replaces_an_environment_of_another(version, computer):
    (computer.path / "python3").symlink_to(find_python(version))
    computer.run("python3", "-m", "venv", "--without-pip", ".venv").check_returncode()
    assert "Getting Python 3.14 with uv" in computer.set_up()
    assert computer.set_up() == ""
    shutil.rmtree(computer.clone / ".venv")
    (computer.downloads / "python.tar.gz").unlink()
    assert "Getting" not in computer.set_up()


def test_shims_of_pyenv_that_fail_in_the_clone_are_no_obstacle(computer):
    computer.add("python3.14", "exit 127")
    computer.add("python3", f'[ ! -e .python-version ] && exec {sys.executable} "$@"')
    assert "Getting Python 3.14 with uv" in computer.set_up()


@pytest.fixture
def index(packages, tmp_path) -> Iterator[str]:
    """The address of a package index that has uv."""
    (wheel,) = packages.glob("uv-*.whl")
    page = tmp_path / "index/uv/index.html"
    page.parent.mkdir(parents=True)
    page.with_name(wheel.name).symlink_to(wheel)
    checksum = hashlib.sha256(wheel.read_bytes()).hexdigest()
    page.write_text(f'<a href="{wheel.name}#sha256={checksum}">{wheel.name}</a>')
    handler = partial(SimpleHTTPRequestHandler, directory=tmp_path / "index")
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_a_python_without_pip_gets_uv_and_refuses_a_damaged_one(computer, index, tmp_path):
    computer.add("python3", f'exec {sys.executable} -S "$@"')
    computer.variables["PIP_INDEX_URL"] = index
    page = tmp_path / "index/uv/index.html"
    links = page.read_text()
    page.write_text(links.replace("sha256=", "sha256=0"))
    assert "the download of uv is damaged" in computer.failure()
    page.write_text(links)
    computer.set_up()


def test_an_environment_whose_python_is_gone_is_made_anew_without_uv(computer):
    (computer.path / "python3.14").symlink_to(sys._base_executable)
    computer.set_up()
    for program in computer.clone.glob(".venv/bin/python*"):
        program.unlink()
        program.symlink_to("removed")
    assert "Replacing .venv" in computer.set_up()
    assert not (computer.clone / "build/uv").exists()


def test_without_a_download_the_message_says_what_to_do(computer):
    assert "neither uv nor another Python" in computer.failure()
    computer.add("python3", f'exec {sys.executable} "$@"')
    with_packages = computer.variables.pop("PIP_FIND_LINKS")
    assert "uv, which gets it, could not be downloaded" in computer.failure()
    computer.variables["PIP_FIND_LINKS"] = with_packages
    (computer.downloads / "python.tar.gz").unlink()
    assert "uv could not download it" in computer.failure()
    assert not (computer.clone / ".venv").exists()
