"""The cost of the C library's small feature extractor, on emulated boards."""

import tempfile
from pathlib import Path

import numpy as np

from scripts.bench.common.figures import Figures, need
from tests.equipment.boards import KINDS
from tests.equipment.window_board import run_window

# For the Cortex-M4: millions of instructions, and kB of RAM with the window.
SOUND_INSTRUCTIONS_MAX = 8
SOUND_MEMORY_MAX = 64


def measure_sound(figures: Figures) -> None:
    """Adds what the small extractor costs on emulated boards, for a second of 8 kHz sound."""
    need("make", *(name for kind in KINDS.values() for name in kind.missing()))
    rng = np.random.default_rng(0)
    sound = 8000 * np.sin(0.3 * np.arange(8000)) + rng.normal(0, 2000, 8000)
    window = sound.astype(np.int16)[:, None]
    for name, kind in zip(("m4", "rv32"), KINDS.values(), strict=True):
        with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
            found = run_window(kind, window, Path(folder))
        is_judged = name == "m4"
        for what, value, unit, most in (
            ("instructions", found.instructions / 1e6, "million", SOUND_INSTRUCTIONS_MAX),
            ("memory", found.memory_bytes / 1000, "kB", SOUND_MEMORY_MAX),
            ("flash", found.flash_bytes / 1000, "kB", 0),
        ):
            target = ("<=", most) if is_judged and most else (">=", 0)
            figures.add(f"sound_{name}_{what}", value, unit, *target)
