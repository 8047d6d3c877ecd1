"""The rival of a cluster: the best of three models on a device's own rows.

These are `gossipfl train`, ridge regression (logistic for classes) and extra trees. The rows that
validate `train` choose, by the squared error of values or of probabilities.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.dataset import Dataset
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.learning.report import probabilities
from gossipfl.tasks.holdout import Holdout
from gossipfl.tasks.registry import fitter_of
from scripts.bench.subjects.fleets.sklearn_runs import answers_of

CANDIDATES: Final = Path(__file__).with_name("candidates.py")


@frozen
class Outputs:
    """f64[n, outputs] of a candidate, for the validation rows and for the test rows."""

    held: Float64Array
    asked: Float64Array


def rival_errors(
    python: Path, fleet: Fleet, trained: Mapping[Holdout, TrainedModel]
) -> dict[Holdout, tuple[float, ...]]:
    """The errors of the chosen model, of ridge regression and of the trees, for each device.

    python: see `cloud_python`.  trained: the models of `gossipfl train`.
    """
    splits = {holdout: _split(fleet, holdout.earlier) for holdout in trained}
    errors = {}
    for holdout, others in zip(trained, _fit_others(python, splits), strict=True):
        kept, places = splits[holdout]
        held = holdout.earlier.take(places)
        own = Outputs(*(_outputs(trained[holdout], rows) for rows in (held, holdout.later)))
        can_choose = len(kept) < holdout.rows
        chosen = choose([own, *others], held) if can_choose else own
        errors[holdout] = tuple(_error(each.asked, holdout.later) for each in (chosen, *others))
    return errors


def choose(candidates: Sequence[Outputs], held: Dataset) -> Outputs:
    """Few rows would often tie in their wrong classes, so probabilities decide."""
    width = candidates[0].held.shape[1]
    truth = np.eye(width)[held.targets.astype(int)] if held.classification else held.targets
    return min(candidates, key=lambda candidate: np.square(candidate.held - truth).sum())


def _split(fleet: Fleet, rows: Dataset) -> tuple[IndexArray, IndexArray]:
    """The places of `train`'s training and validation rows. Both are all, if it holds none back."""
    rng = np.random.default_rng(fleet.manifest.seed)
    kept, held = fitter_of(fleet.manifest.schema).split(rows, fleet.spec.validation, rng, None)
    everything = np.arange(len(rows))
    return (kept, held) if kept.size and held.size else (everything, everything)


def _fit_others(
    python: Path, splits: Mapping[Holdout, tuple[IndexArray, IndexArray]]
) -> list[list[Outputs]]:
    problems = [
        {
            "known": holdout.earlier.features.astype(np.float64),
            "targets": holdout.earlier.targets.ravel(),
            "asked": holdout.later.features.astype(np.float64),
            "kept": kept,
            "held": held,
            "classes": np.array(len(holdout.schema.classes)),
        }
        for holdout, (kept, held) in splits.items()
    ]
    devices = answers_of(python, CANDIDATES, problems)
    return [
        [Outputs(np.array(reply["held"]), np.array(reply["asked"])) for reply in replies]
        for replies in devices
    ]


def _outputs(model: TrainedModel, rows: Dataset) -> Float64Array:
    outputs = model.outputs(rows.features)
    return np.asarray(probabilities(outputs) if rows.classification else outputs, np.float64)


def _error(outputs: Float64Array, rows: Dataset) -> float:
    if rows.classification:
        return float(np.mean(outputs.argmax(1) != rows.targets))
    return float(np.sqrt(np.square(outputs - rows.targets).mean()))
