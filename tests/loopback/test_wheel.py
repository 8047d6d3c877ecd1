"""An installation from the wheel of `scripts/wheel` works without Numba.

scripts/test-wheel installs it, and runs these tests.
"""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from gossipfl.kernels.toolchain import cache
from tests.loopback.agreement import agree_to_the_bit

DEVICE = Path(os.environ.get("GOSSIPFL_DEVICE", ""))
READINGS = Path(__file__).parents[2] / "examples/readings.csv"

pytestmark = pytest.mark.skipif(not DEVICE.name, reason="scripts/test-wheel installs a wheel")


def run(program: str, *arguments: object, folder: Path) -> str:
    """The standard output of a program of the installation, for a new user."""
    done = subprocess.run(
        [DEVICE / program, *map(str, arguments)],
        env={"PATH": os.defpath, "HOME": str(folder)},
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_it_has_no_compiler_and_does_not_look_for_one(tmp_path: Path) -> None:
    code = "import importlib.util as u; print(u.find_spec('numba'), u.find_spec('llvmlite'))"
    assert run("python", "-c", code, folder=tmp_path) == "None None\n"
    found = run("gossipfl", "doctor", "--no-mdns", "--listen", "127.0.0.1:0", folder=tmp_path)
    assert "which the package has" in found


@pytest.mark.skipif(shutil.which("objdump") is None, reason="needs binutils")
@pytest.mark.parametrize(("level", "wider"), [("x86-64-v2", "%ymm"), ("x86-64-v3", "%zmm")])
def test_no_level_uses_registers_of_a_higher_one(tmp_path: Path, level: str, wider: str) -> None:
    """Tests on a newer processor would not notice."""
    (packaged,) = DEVICE.parent.glob("lib/python*/site-packages/gossipfl/kernels/packaged")
    paths = list((packaged / level).glob("*"))
    if not paths:
        pytest.skip("scripts/test-wheel builds it without this level")
    for path in paths:
        (tmp_path / path.stem).write_bytes(cache.unseal(path) or b"")
    found = subprocess.check_output(["objdump", "-d", *tmp_path.iterdir()], text=True)
    assert found.count("%xmm") > 1000
    assert wider not in found


def test_it_trains_and_predicts(tmp_path: Path) -> None:
    (tmp_path / "new.csv").write_text(READINGS.read_text())
    options = "--data", READINGS, "--target", "activity", "--output", "my.model"
    run("gossipfl", "train", *options, folder=tmp_path)
    rows = run("gossipfl", "predict", "new.csv", "--model", "my.model", folder=tmp_path)
    assert len(rows.splitlines()) > 700


def test_it_answers_a_plain_row_with_its_kernel(tmp_path: Path) -> None:
    code = f"""
import gossipfl
from gossipfl.kernels.entry_points.answers import ROWS_KERNEL
model = gossipfl.train({str(READINGS)!r}, target="activity", epochs=1)
answer = model.ask(dict.fromkeys(model.inputs, 0.5))
print(answer["class"] in model.classes, "call" in vars(ROWS_KERNEL))
"""
    assert run("python", "-c", code, folder=tmp_path) == "True True\n"


async def test_its_node_and_one_of_this_checkout_agree_to_the_bit(tmp_path: Path) -> None:
    await agree_to_the_bit(tmp_path, [str(DEVICE / "gossipfl")])


async def test_its_node_without_machine_code_agrees_as_well(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As on 32-bit systems, where NumPy computes."""
    program = ["/usr/bin/env", "NUMBA_CPU_NAME=other", str(DEVICE / "gossipfl")]
    await agree_to_the_bit(tmp_path, program)
