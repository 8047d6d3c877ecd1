"""Counts the instructions of a training step in the wheel's AArch64 code.

Run it as scripts/bench/speed aarch64 [--quick] [--loops].

The code runs on an emulated processor, which shows no speed. Its parameters are compared with those
that this processor computes. The first run compiles for about three minutes.
"""

import json
import os
import platform
import subprocess
import sys
from collections.abc import Sequence
from importlib.util import find_spec
from typing import Any, Final

import numpy as np

from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import Figures, Unavailable, make_parser, progress
from scripts.bench.common.versions import Variables, variables_of
from scripts.bench.subjects.speed.training.models import MODELS
from scripts.bench.subjects.speed.training.steps import make_kernels

NAMES: Final = (
    *("mlp_136_32_2", "mlp_784_60_10"),
    *("gru_128", "fastgrnn_128", "cnn_28", "transformer_32"),
)
# Processors add in different orders.
DIFFERENCE_MAX: Final = 1e-6


def main() -> None:
    parser = make_parser(__doc__, "only the default perceptron")
    parser.add_argument("--loops", action="store_true", help="also print the busiest inner loops")
    arguments = parser.parse_args()
    names = NAMES[:1] if arguments.quick else NAMES
    steps = count_steps(variables_of(ROOT), names)
    figures = Figures()
    for name, step in zip(names, steps, strict=True):
        total = step["instructions"]
        figures.note(f"{name}-instructions", [total], "instructions")
        for kind, count in step["kinds"].items():
            figures.note(f"{name}-{kind}", [100 * count / total], "%")
        difference = np.abs(np.array(step["parameters"]) - make_kernels(MODELS[name])(2)).max()
        figures.add(f"{name}-difference", float(difference), "", "<=", DIFFERENCE_MAX)
        if arguments.loops:
            print(*step["loops"], sep="\n")
    figures.finish()


def count_steps(variables: Variables, names: Sequence[str]) -> list[dict[str, Any]]:
    """What training/instructions.py prints for each model. Raises Unavailable."""
    if not (find_spec("unicorn") and find_spec("capstone") and platform.system() == "Linux"):
        raise Unavailable("Linux, and the packages unicorn and capstone")
    progress("emulating the kernels")
    command = [sys.executable, "-m", f"{__package__}.training.instructions", *names]
    output = subprocess.check_output(command, env=os.environ | variables)
    return [json.loads(line) for line in output.splitlines()]
