"""Runs the commands of the guides to installation and deployment as they are written."""

import json
import os
import platform
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path
from typing import Final

import pytest

from scripts.release import ROOT, git
from tests.manual.pages import DOCS, INDENTED, blocks

DEBIAN: Final = Path("/var/tmp/debian")
AARCH64: Final = Path("/var/tmp/aarch64")
READINGS: Final = ROOT / "examples/readings.csv"
# `wait_for COMMAND` repeats the command until it succeeds. The limit only ends a failed test.
FUNCTIONS: Final = 'wait_for() { for _ in {1..200}; do "$@" && return; sleep 1; done; return 1; }'

needs_clone = pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no clone")


def needs_system(tree: Path, *programs: str) -> pytest.MarkDecorator:
    is_ready = os.geteuid() == 0 and (tree / "made").exists() and all(map(shutil.which, programs))
    return pytest.mark.skipif(not is_ready, reason="run scripts/ci/devices as root")


def commands_of(section: str) -> list[str]:
    """The blocks of commands in a section of a guide, such as `installation.md#update`."""
    page = DOCS / "guides" / section.partition("#")[0]
    return [
        textwrap.dedent(f"    {block.text}") if block.language == INDENTED else block.text
        for block in blocks(page)
        if block.section == f"guides/{section}"
    ]


def mentioned(page: str, command: str) -> str:
    """Returns a command that a guide has within a sentence."""
    assert f"`{command}`" in (DOCS / "guides" / page).read_text("utf-8")
    return command


def copy_clone(folder: Path) -> Path:
    """The files of Git's index. Its `scripts/wheel` uses the machine code of this checkout."""
    clone = folder / "clone"
    git(ROOT, "checkout-index", "--all", f"--prefix={clone}/")
    script = f'#!/bin/sh\nexec "{ROOT}/scripts/wheel" "{clone}/${{1:-dist}}"\n'
    (clone / "scripts/wheel").write_text(script)
    return clone


def download_packages(clone: Path, folder: Path, *wanted: str) -> None:
    """For a Debian system without a network. The clone has a wheel."""
    (wheel,) = clone.glob("dist/*.whl")
    options = "--quiet", "--constraint", clone / "constraints.txt", "--dest", folder
    for_debian = "--only-binary", ":all:", "--python-version", "3.14"
    command = [sys.executable, "-m", "pip", "download", *options, *for_debian, wheel, *wanted]
    subprocess.run(command, check=True)
    (folder / wheel.name).unlink()


def script_of(*commands: str) -> str:
    """A script that ends at the first failure. `set -e` alone overlooks one before `&&`."""
    lines = "\n".join(commands).splitlines()
    checked = [x if x.endswith(("&&", "\\")) else f"{x}\n[ $? = 0 ] || exit 1" for x in lines]
    return "\n".join([FUNCTIONS, *checked])


def shell(folder: Path, *commands: str, inside: tuple[str | Path, ...] = ()) -> str:
    """Runs the commands in one shell. Returns their output.

    inside: the program that starts the shell.
    """
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    done = subprocess.run(
        [*inside, "bash", "-xc", script_of(*commands)],
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        text=True,
        check=False,
    )
    print(done.stdout)
    assert done.returncode == 0
    return done.stdout


def offer_python(folder: Path, program: str, seen_at: Path | None = None) -> Path:
    """Makes a stand-in for uv's downloads. Returns the file for UV_PYTHON_DOWNLOADS_JSON_URL.

    program: the Python 3.14 that the only download starts.
    seen_at: the path of the folder on the system that runs uv.
    """
    content = folder / "python"
    library = content / "lib/python3.14"
    library.mkdir(parents=True)
    header = "# system configuration generated and used by the sysconfig module"  # uv requires it
    (library / "_sysconfigdata__linux.py").write_text(f"{header}\nbuild_time_vars = {{}}\n")
    launcher = content / "bin/python3.14"
    launcher.parent.mkdir()
    launcher.write_text(f'#!/bin/sh\nexec "{program}" "$@"\n')
    launcher.chmod(0o755)
    shutil.make_archive(str(content), "gztar", folder, content.name)
    major, minor, patch = sys.version_info[:3]
    download = {
        "name": "cpython",
        "arch": {"family": platform.machine(), "variant": None},
        "os": "linux",
        "libc": "gnu",
        "major": major,
        "minor": minor,
        "patch": patch,
        "url": ((seen_at or folder) / "python.tar.gz").as_uri(),
    }
    listing = folder / "downloads.json"
    listing.write_text(json.dumps({"stand-in": download}))
    return listing
