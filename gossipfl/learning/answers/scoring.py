"""Compares answers with their targets."""

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.transforms.targets import deviations_of, from_scale, learnt_values
from gossipfl.learning.answers.table import Answers
from gossipfl.learning.evaluation import evaluate_outputs
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.own.gain import node_gain, without_shared
from gossipfl.learning.quality import Basis
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.verdicts import Gain


def recency_weights(rows: int) -> Float64Array:
    """f64[rows] with a mean of 1. They rise evenly, so the newer half counts three times."""
    return 2 * np.arange(1, rows + 1) / (rows + 1)


@attrs.frozen
class Scorer:
    """For the answers of one model.  unit: of its values, or ""."""

    spec: Sequential
    unit: str = ""

    @property
    def is_share(self) -> bool:
        """Whether an error is a share of wrong answers. Otherwise it is a root mean square."""
        return self.spec.loss not in VALUE_LOSSES

    def error(self, loss: float) -> float:
        """For a mean of `losses`."""
        return float(loss if self.is_share else loss**0.5)

    def in_unit(self, outputs: Float32Array) -> Float32Array:
        """Outputs f32[n, outputs] of the kernels, as `Answers` has them."""
        return from_scale(self.spec.target_scale, outputs)

    def held_answers(
        self,
        held: ModelRows,
        moments: Float64Array,
        together: Float32Array,
        alone: Float32Array | None,
        *,
        is_lone: bool = False,
    ) -> Answers:
        """The table for held-out rows, and the outputs of the kernels for them."""
        targets = self.in_unit(held.targets[:, : self.spec.target_columns])
        alone = np.full_like(together, np.nan) if alone is None else self.in_unit(alone)
        numbers = np.arange(len(held), dtype=np.int64)
        flags = np.full(len(held), is_lone)
        return Answers(numbers, moments, targets, self.in_unit(together), alone, flags)

    def losses(self, answers: Answers, outputs: Float32Array) -> Float64Array:
        """f64[n]: the squared error of each row in its unit, or the share of its wrong answers."""
        losses: Float64Array
        if self.spec.loss == "cross-entropy":
            losses = (outputs.argmax(1) != answers.targets[:, 0]).astype(np.float64)
        elif self.spec.loss == "binary":
            losses = ((outputs > 0) != (answers.targets > 0)).mean(1)
        else:
            losses = self._squares(answers, outputs).mean(1)
        return losses

    def evaluate(self, answers: Answers, weights: Float64Array) -> Evaluation:
        """Of the node's answers. The weights f64[n] apply to accuracy, hits and errors."""
        spec = self.spec
        outputs = self._scaled(answers.together).astype(np.float32)
        found = evaluate_outputs(
            spec.loss, outputs, self._targets(answers), None, spec.target_scale
        )
        if self.is_share:
            right = 1 - self.losses(answers, answers.together)
            classes = range(len(found.hits))
            hits = tuple(_hits(right, weights, answers.targets[:, 0] == code) for code in classes)
            accuracy = float(np.average(right, weights=weights))
            return attrs.evolve(found, accuracy=accuracy, hits=hits)
        squares = np.average(self._squares(answers, answers.together), 0, weights)
        errors = tuple(np.sqrt(squares).tolist())
        return attrs.evolve(found, error=float(squares.mean()) ** 0.5, errors=errors)

    def gain(self, answers: Answers, basis: Basis, weights: Float64Array | None = None) -> Gain:
        """For answers that all have a twin. See `node_gain`."""
        numbers = answers.numbers
        window = (numbers[-1] + 1) / (numbers[-1] + 1 - numbers[0]) if len(answers) else 1
        gain = node_gain(
            self.losses(answers, answers.together),
            self.losses(answers, answers.alone),
            is_share=self.is_share,
            unit=self.unit,
            basis=basis,
            weights=weights,
            window=float(window),
        )
        is_mostly_lone = len(answers) and np.average(answers.is_lone, weights=weights) > 0.5
        return without_shared(gain) if is_mostly_lone else gain

    def _targets(self, answers: Answers) -> Float32Array:
        """At the scale of the kernels. One reading of 3e9 must not decide the error for weeks."""
        scale = self.spec.target_scale
        return learnt_values(scale, answers.targets) if scale and len(answers) else answers.targets

    def _scaled(self, outputs: Float32Array) -> Float64Array:
        means, deviations = np.array(self.spec.target_scale or [(0.0, 1.0)], np.float32).T
        return np.asarray((outputs - means.astype(np.float64)) / deviations)

    def _squares(self, answers: Answers, outputs: Float32Array) -> Float64Array:
        deviations = deviations_of(self.spec.target_scale, self.spec.outputs)
        errors = (self._scaled(outputs) - self._targets(answers)) * deviations
        return np.asarray(np.square(errors))


def _hits(right: Float64Array, weights: Float64Array, is_class: Mask) -> tuple[int, int]:
    """The right answers that the weighted recall of a class amounts to, and its rows."""
    rows = int(is_class.sum())
    recall = float(np.average(right, weights=weights * is_class)) if rows else 0.0
    return round(recall * rows), rows
