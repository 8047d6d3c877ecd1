"""Compiles exported headers, to compare them."""

import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.exports.formats.c_program import fill, listed

COMPILER: Final = "cc"
PATIENCE_S: Final = 120
PROGRAM: Final = """
#include <stdio.h>
#include "model.h"

int main(void)
{
    static float features[@UPPER@_FEATURES], outputs[@UPPER@_OUTPUTS];
    while (fread(features, sizeof features, 1, stdin) == 1) {
        @CALL@
        fwrite(outputs, sizeof outputs, 1, stdout);
    }
    return 0;
}
"""
CALL: Final = "@NAME@_run(features, outputs);"
CALL_AT: Final = """static @NAME@_history history;
        static const uint32_t times_ms[] = @TIMES@, *time_ms = times_ms;
        @NAME@_run_at(&history, *time_ms++, features, outputs);"""


def run_c(
    header: bytes, name: str, features: Float32Array, seconds: Float64Array | None = None
) -> Float32Array | None:
    """The outputs for f32[n, inputs], or None if there is no working C compiler.

    name: prefix of the header's identifiers.  seconds: the times of the rows, for `run_at`.
    """
    try:
        return compile_and_run(header, name, features, seconds=seconds)
    except subprocess.SubprocessError, OSError:
        return None


def compile_and_run(
    header: bytes,
    name: str,
    features: Float32Array,
    flags: Iterable[str] = (),
    seconds: Float64Array | None = None,
) -> Float32Array:
    """The same. Raises CalledProcessError if the compiler refuses the header."""
    call = CALL
    if seconds is not None:
        call = fill(CALL_AT, {"TIMES": listed(round(1000 * each) % 2**32 for each in seconds)})
    with tempfile.TemporaryDirectory() as directory:
        folder = Path(directory)
        (folder / "model.h").write_bytes(header)
        program = fill(fill(PROGRAM, {"CALL": call}), {"NAME": name, "UPPER": name.upper()})
        (folder / "main.c").write_text(program)
        command = [COMPILER, "-std=c99", "-O2", *flags, "main.c", "-o", "model", "-lm"]
        subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=PATIENCE_S)
        done = subprocess.run(
            [folder / "model"],
            input=np.ascontiguousarray(features, np.float32).tobytes(),
            capture_output=True,
            check=True,
            timeout=PATIENCE_S,
        )
    return np.frombuffer(done.stdout, np.float32).reshape(len(features), -1)
