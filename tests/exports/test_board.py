"""Exported headers run on an emulated Cortex-M3, which has no floating-point unit."""

import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossipfl.answers.trained import UsableModel
from gossipfl.exports.c_source import c_header
from gossipfl.exports.formats.parts import sample_rows
from tests.exports.formats.models import INTEGERS, WHOLE, trained

COMPILER, EMULATOR = "arm-none-eabi-gcc", "qemu-system-arm"
LIBRARY = "rdimon.specs"  # newlib with semihosting
PROGRAM = """
#include <stdio.h>
#include "net.h"

extern void _start(void);
__attribute__((section(".vectors"), used))
static void *const vectors[] = {(void *)0x300000, _start};
static const float rows[][NET_FEATURES] = {ROWS};

int main(void)
{
    float outputs[NET_OUTPUTS];
    for (unsigned row = 0; row < sizeof rows / sizeof rows[0]; row++) {
        net_run(rows[row], outputs);
        for (int i = 0; i < NET_OUTPUTS; i++)
            printf("%.9g ", (double)outputs[i]);
        printf("\\n");
    }
    return 0;
}
"""


def has_library() -> bool:
    """Whether the compiler finds newlib."""
    if not (shutil.which(COMPILER) and shutil.which(EMULATOR)):
        return False
    command = [COMPILER, "-mcpu=cortex-m3", "-mthumb", f"-print-file-name={LIBRARY}"]
    return subprocess.run(command, capture_output=True, text=True).stdout.strip() != LIBRARY


pytestmark = pytest.mark.skipif(
    not has_library(), reason="needs scripts/firmware and the package libnewlib-arm-none-eabi"
)


def run_on_board(model: UsableModel, features: np.ndarray, folder: Path) -> np.ndarray:
    rows = ("{" + ", ".join(f"{value.hex()}f" for value in row) + "}" for row in features.tolist())
    (folder / "net.h").write_text(c_header(model, "net").text)
    (folder / "main.c").write_text(PROGRAM.replace("ROWS", ", ".join(rows)))
    flags = ["-mcpu=cortex-m3", "-mthumb", "-O2", "-std=c99", "-Wall", "-Wextra", "-Werror"]
    link = [f"--specs={LIBRARY}", "-Wl,--section-start=.vectors=0", "-lm"]
    subprocess.run([COMPILER, *flags, "main.c", "-o", "net.elf", *link], check=True, cwd=folder)
    board = [EMULATOR, "-M", "mps2-an385", "-nographic", "-semihosting", "-kernel", "net.elf"]
    done = subprocess.run(
        board, check=True, cwd=folder, capture_output=True, text=True, timeout=120
    )
    return np.array([line.split() for line in done.stdout.splitlines()], np.float32)


@pytest.mark.parametrize("name", WHOLE)
def test_floats_agree(name: str, tmp_path: Path) -> None:
    model, rows = WHOLE[name], sample_rows(WHOLE[name])[:5]
    found, expected = run_on_board(model, rows, tmp_path), model.outputs(rows)
    np.testing.assert_allclose(found, expected, atol=1e-5 * np.abs(expected).max())


def test_integers_are_equal_to_the_bit(tmp_path: Path) -> None:
    model = trained(*INTEGERS[2], quantise="int8").integers()
    rows = sample_rows(model)[:20]
    np.testing.assert_array_equal(run_on_board(model, rows, tmp_path), model.outputs(rows))
