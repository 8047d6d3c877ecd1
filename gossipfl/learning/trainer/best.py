"""Keeps the best model so far, by a node's validation rows.

Losses on other rows, or with another input scale, are not comparable. After such a change the
search starts again.
"""

from attrs import frozen

from gossipfl.common.arrays import Vector
from gossipfl.learning.learner import Evaluation


@frozen(kw_only=True, eq=False)
class BestModel:
    """A stored model.

    parameters: f32[d], the whole model.
    loss: on the validation rows.
    round: number of the round after which it was evaluated.
    inputs: version of the rows that it was evaluated on.
    """

    parameters: Vector
    loss: float
    round: int
    inputs: bytes


class BestWatch:
    """Keeps the best evaluated model, and counts the evaluations since then.

    kept: None before the first evaluation.
    stale: number of evaluations without improvement.
    rows: number of validation rows, or None before the first evaluation of this run.

    Losses are comparable only on the same inputs. With another version of these, the search
    restarts.
    """

    def __init__(self, kept: BestModel | None) -> None:
        self.kept = kept
        self.stale = 0
        self.rows: int | None = None

    def note(self, found: Evaluation, parameters: Vector, round_: int, inputs: bytes) -> None:
        """Add the evaluation of `parameters` f32[d].

        The caller must not change these afterwards.
        """
        if not found.samples:
            return
        self.rows = found.samples
        kept = self.kept
        self.stale = self.stale + 1
        if kept is None or kept.inputs != inputs or found.loss < kept.loss:
            self.stale = 0
            self.kept = BestModel(
                parameters=parameters, loss=found.loss, round=round_, inputs=inputs
            )
