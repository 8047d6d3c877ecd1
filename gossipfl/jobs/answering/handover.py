"""Decides when the model from before a restart or a definition gives way to its successor.

1. A successor that is clearly better on the device's rows, or on the newest of them, takes over.
2. Any other has to be ready. The device's rows cannot show what it lacks from other devices.
3. Then it has to be about as good. This tolerance grows, so that no former model stays for ever.
"""

from collections.abc import Sequence
from typing import Final, Self

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset, moments_of_rows
from gossipfl.learning.own.training import FIRST_ROUND

# The rounds that a shared model gets when it begins anew, unless the former one had fewer.
LEARNING_ROUNDS: Final = 200
# The most rounds to wait for a neighbour or an own model. In as many, the tolerance grows by 1.
PATIENCE_ROUNDS: Final = 500
# Factors of the former model's error.
BETTER: Final = 0.7
AS_GOOD: Final = 1.1
# The numbers of newest rows that can show a change, and the most rows that stand for all others.
NEWEST_ROWS: Final = 16, 64, 256
OLDER_ROWS: Final = 768
# Both models get this number of wrong classes, or this share, so that a few real ones decide
# nothing.
WRONG_MIN: Final = 4
WRONG_SHARE_MIN: Final = 0.05


@frozen(kw_only=True)
class Handover:
    """What a successor has to wait for.

    ready_round: before it, the shared model has learnt less than the former one.
    needs_company: whether the successor has to learn from another node first.
    adds_classes: whether it has classes that the former model cannot name.
    """

    ready_round: int
    needs_company: bool = False
    adds_classes: bool = False

    def followed_by(self, old: Manifest, new: Manifest, rounds: int, *, had_company: bool) -> Self:
        """The terms after a new definition.  rounds: those of the shared model of `old`."""
        from gossipfl.cluster.carrying import continues  # most nodes never switch

        adds_classes = self.adds_classes or bool({*new.schema.classes} - {*old.schema.classes})
        if continues(old, new) or new.start is not None:
            lacking = max(0, self.ready_round - rounds)
        else:
            lacking = max(self.ready_round, rounds)
        return type(self)(
            ready_round=min(lacking, FIRST_ROUND if adds_classes else LEARNING_ROUNDS),
            needs_company=self.needs_company or had_company,
            adds_classes=adds_classes,
        )

    def is_due(
        self, ratios: Sequence[float], rounds: float, *, has_company: bool, awaits_own: bool
    ) -> bool:
        """Whether the successor takes over.

        ratios: see `compare`.  awaits_own: whether it still lacks an own model.
        """
        if min(ratios) < BETTER:
            return True
        age = rounds - self.ready_round
        is_alone = self.needs_company and not has_company
        if is_alone or (awaits_own and not self.adds_classes):
            age -= PATIENCE_ROUNDS
        if age < 0:
            return False
        # A class of another device can only cost accuracy on these rows.
        if self.adds_classes and not awaits_own:
            return True
        return ratios[-1] <= AS_GOOD + age / PATIENCE_ROUNDS


def sample_rows(rows: Dataset) -> Dataset:
    """A copy of the newest rows, and of evenly spread older ones."""
    order = np.argsort(moments_of_rows(rows), kind="stable")
    older, newest = np.split(order, [-NEWEST_ROWS[-1]])
    return rows.take(np.concatenate([older[:: 1 + len(older) // OLDER_ROWS], newest]))


def compare(successor: TrainedModel, former: TrainedModel, parts: Sequence[Dataset]) -> list[float]:
    """The ratios of their errors on more and more of the newest rows, and last on all.

    Too few rows show no difference.
    """
    count = sum(map(len, parts))
    if count < NEWEST_ROWS[0]:
        return [1.0]
    order = np.argsort(np.concatenate([*map(moments_of_rows, parts)]), kind="stable")
    new = np.concatenate([_errors(successor, rows) for rows in parts])[order]
    old = np.concatenate([_errors(former, rows) for rows in parts])[order]
    ratios = []
    for newest in np.minimum((*NEWEST_ROWS, count), count):
        least = 1e-30
        if former.manifest.claims_probabilities:
            least = max(WRONG_MIN, WRONG_SHARE_MIN * newest)
        of_targets = (new[-newest:].sum(0) + least) / (old[-newest:].sum(0) + least)
        ratios.append(float(np.exp(np.log(of_targets).mean())))
    return ratios


def _errors(model: TrainedModel, rows: Dataset) -> Float64Array:
    """f64[n, targets]: 1 for a wrong class, or the distance. One outlier would decide squares."""
    outputs = model.outputs(rows.features).astype(np.float64)
    targets = rows.targets.reshape(len(rows), -1)
    match model.manifest.model().loss:
        case "cross-entropy":
            errors = outputs.argmax(1, keepdims=True) != targets
        case "binary":
            errors = (outputs > 0) != (targets > 0)
        case _:
            errors = np.abs(outputs - targets)
    return np.asarray(errors, np.float64)
