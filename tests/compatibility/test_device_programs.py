"""Programs for microcontrollers that were written for the release are built and run as they are."""

import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from tests.compatibility.nodes import call, unpack
from tests.firmware.micropython.board import MICROPYTHON, NO_MICROPYTHON

HERE = Path(__file__).parent
PROGRAMS = HERE / "programs"
# Where the README tells people to find it.
FIRMWARE = HERE.parents[1] / "gossipfl/microcontrollers/firmware"
COMPILER = shutil.which("cc")
CODE = "aaaqe-ayeau-daoca-jbifq-ydiob-4"
needs_compiler = pytest.mark.skipif(COMPILER is None, reason="no C compiler here (cc)")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return unpack(tmp_path_factory.mktemp("devices"))


def build(folder: Path, name: str, *arguments: object) -> Path:
    flags = ("-std=c99", "-Wall", "-Wextra", "-Werror", "-ffp-contract=off")
    output = folder / "program"
    sources = (PROGRAMS / f"{name}.c", *arguments)
    subprocess.run([COMPILER, *flags, *map(str, sources), "-o", output, "-lm"], check=True)
    return output


def run(*command: object, folder: Path) -> str:
    done = subprocess.run(
        [str(each) for each in command], cwd=folder, stdout=subprocess.PIPE, text=True, check=True
    )
    return done.stdout.strip()


@pytest.mark.long
@needs_compiler
def test_an_application_on_a_board(folder):
    sources = sorted((FIRMWARE / "src").glob("*.c"))
    program = build(folder, "board", "-I", FIRMWARE / "src", *sources)
    # enrolled, has a model, (took a code, phase), steps, refusal
    assert run(program, folder=folder) == "0 0 0 unenrolled 0 0"
    assert run(program, "lamp.flash", folder=folder) == "1 1 0 0"


@needs_compiler
@pytest.mark.parametrize("model", [["plain.model"], ["int8.model", "--int8"]])
def test_a_program_with_an_exported_model(model, folder):
    call(folder, "export", "--to", "c", "steps.h", "--model", *model)
    outputs = run(build(folder, "model", "-I", folder), folder=folder).split()
    assert np.argmax([float(each) for each in outputs]) == 0  # "run", as `predict` says


@pytest.mark.skipif(MICROPYTHON is None, reason=NO_MICROPYTHON)
def test_a_board_that_runs_micropython(folder):
    rows = np.zeros(6, np.dtype([("class", "<u2"), ("features", "<f4", 4)]))
    rows["class"] = np.arange(6) % 3
    (folder / "rows").write_bytes(rows.tobytes())
    printed = run(MICROPYTHON, PROGRAMS / "board.py", FIRMWARE / "micropython", CODE, folder=folder)
    assert printed.splitlines() == [
        "False unenrolled None 0 0",
        "True keying True -1",
        "True True True",
    ]
