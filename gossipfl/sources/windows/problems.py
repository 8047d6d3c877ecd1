"""What is wrong with a fast signal at present."""

import threading
from collections.abc import Callable
from typing import Final, Literal

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.recordings.windows import FADED

Kind = Literal["input", "silent", "clipped", "rate", "torn", "slow"]
# Rates that differ by less than this share count as equal.
RATE_TOLERANCE: Final = 0.05
# Resampling a constant leaves ripples of less than this share of it.
RIPPLE: Final = 1e-5
SILENT_ADVICE: Final = "Check the cable, the chosen input, and that it is not muted."
CLIPPED: Final = "is clipped: many samples are at the end of the range"
CLIPPED_ADVICE: Final = "Lower the gain, or choose a larger range for the sensor."


@frozen
class Problem:
    """text: follows the name of the source.  advice: a sentence.  since_s: Unix time.

    lacks: follows "no readings of SOURCE" if windows still arrive, but bad ones.
    """

    text: str
    advice: str
    since_s: float
    lacks: str = ""


class Problems:
    """One of each kind. It keeps its first wording. Several threads can use it."""

    def __init__(self, tell: Callable[[Problem], None] = lambda _: None) -> None:
        """tell: is called when one begins."""
        self._present: dict[Kind, Problem] = {}
        self._lock = threading.Lock()
        self._tell = tell

    @property
    def present(self) -> tuple[Problem, ...]:
        """Without an input, the others are out of date."""
        with self._lock:
            lack = self._present.get("input")
            return (lack,) if lack else tuple(self._present.values())

    def set(self, kind: Kind, problem: Problem | None, *, replaces: bool = False) -> None:
        """None ends it.  replaces: another wording is another problem."""
        with self._lock:
            known = self._present.get(kind)
            if problem is None:
                self._present.pop(kind, None)
            elif known is None or (replaces and known.text != problem.text):
                self._present[kind] = problem
                self._tell(problem)

    def set_levels(self, fault: str, now_s: float) -> None:
        """fault: see `Levels`."""
        lacks = "other than silence" if fault == "silent" else "in all channels"
        silent = Problem(f"is {fault}", SILENT_ADVICE, now_s, lacks)
        self.set("silent", silent if fault.startswith("silent") else None, replaces=True)
        clipped = Problem(CLIPPED, CLIPPED_ADVICE, now_s, "without clipping")
        self.set("clipped", clipped if fault == "clipped" else None)


def rate_problem(rate_hz: float, model_hz: float, now_s: float) -> Problem | None:
    """Resampling removes what the model has never seen, but cannot add what it needs."""
    if not 0 < rate_hz < (1 - 2 * RATE_TOLERANCE) * model_hz:
        return None
    return Problem(
        f"has {rate_hz:,g} Hz, but the model was made for {model_hz:,g} Hz, so it misses all above "
        f"{rate_hz / 2:,g} Hz",
        f"Record at {model_hz:g} Hz or more.",
        now_s,
        f"at {model_hz:,g} Hz",
    )


def find_cut_off(windows: Float32Array, channels: int) -> Mask:
    """In which windows f32[n, readings] a lively signal stops at once, as when a cable comes off.

    A sound that fades, and a coarse sensor that comes to rest, are not cut off.
    """
    rows = windows.reshape(len(windows), -1, channels)
    found = np.zeros(len(rows), np.bool_)
    tenth = max(8, rows.shape[1] // 10)
    ripples = RIPPLE * np.abs(windows).max(1)
    for at in np.flatnonzero(np.ptp(rows[:, -tenth:], axis=1).max(1) <= ripples):
        moves = np.abs(np.diff(rows[at], axis=0)).max(1) > ripples[at]
        end = np.flatnonzero(moves).max(initial=0) + 1
        last = slice(max(0, end - tenth), end)
        apart = np.abs(rows[at, :end] - rows[at, -1])
        is_faded = apart[last].mean() < FADED * apart.mean()
        found[at] = moves[last].mean() > 0.5 and not is_faded
    return found


def measure_windows(windows: Float32Array, channels: int) -> tuple[Mask, Float32Array]:
    """Which windows f32[n, readings] are not silent, and each channel's deviation f32[n, c]."""
    rows = windows.reshape(len(windows), -1, channels).transpose(0, 2, 1).copy()
    low = rows.min(2)
    high = rows.max(2)
    is_heard: Mask = np.asarray((high - low > RIPPLE * np.maximum(-low, high)).any(1))
    return is_heard, rows.std(2)
