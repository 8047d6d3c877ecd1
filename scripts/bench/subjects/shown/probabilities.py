"""Compares the probabilities that the devices of each fleet claim with their right answers."""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.learning.evaluation import class_losses
from scripts.bench.common.figures import Figures
from scripts.bench.subjects.shown.later_rows import Beliefs

BINS: Final = 10
ERROR_MAX: Final = 8


def add_calibration(figures: Figures, fleets: Mapping[str, Sequence[Beliefs]]) -> None:
    """The control is the same models without a temperature."""
    errors = []
    ratios = []
    for name, devices in fleets.items():
        classes = np.concatenate([each.classes for each in devices])
        scores = {}
        for kind in ("plain", "calibrated", "first"):
            logits = np.concatenate([getattr(each, kind) for each in devices])
            error, loss = scores[kind] = score(logits, classes)
            figures.note(f"{name}_calibration_error_{kind}", [error], "points")
            figures.note(f"{name}_log_loss_{kind}", [loss], "nats")
        errors.append(scores["calibrated"][0])
        ratios.append(scores["calibrated"][1] / scores["plain"][1])
    if errors:
        figures.add("worst_calibration_error", max(errors), "points", "<=", ERROR_MAX)
        figures.add("worst_log_loss_ratio", max(ratios), "x", "<=", 1)


def score(logits: Float32Array, classes: IndexArray) -> tuple[float, float]:
    """The expected calibration error (ECE) in points, and the log loss."""
    losses, sums = class_losses(logits, classes)
    claimed = 1 / sums
    excesses = claimed - (logits.argmax(1) == classes)
    bins = np.minimum(BINS * claimed, BINS - 1).astype(np.int64)
    error = np.abs(np.bincount(bins, excesses)).sum() / len(classes)
    return 100 * float(error), float(losses.mean())
