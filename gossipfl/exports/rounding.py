"""Compares a model in 8-bit integers with the same model in floats."""

from typing import Any

import attrs

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.data.dataset import Dataset


@attrs.frozen(kw_only=True)
class Rounding:
    """Scores of three models: trained without rounding; trained with rounding, in float32; the
    latter in int8.

    scores: in this order. float_bytes, int8_bytes: size of the parameters.
    samples: number of rows used for the evaluation.
    """

    scores: tuple[float, float, float]
    float_bytes: int
    int8_bytes: int
    samples: int

    @property
    def cost(self) -> float:
        """Difference between float32 and int8 in hundredths of a score.

        Negative if int8 is better.
        """
        return 100 * (self.scores[0] - self.scores[2])

    def plain(self) -> dict[str, Any]:
        """The result as JSON values."""
        return {
            "samples": self.samples,
            "score": dict(zip(("float32", "rounded", "int8"), self.scores, strict=True)),
            "cost_points": self.cost,
            "bytes": {"float32": self.float_bytes, "int8": self.int8_bytes},
        }


def compare(plain: TrainedModel, rounded: TrainedModel, readings: Dataset) -> Rounding:
    """Evaluate all three models on the same readings. Raises DataError."""
    integers = rounded.integers()
    models: tuple[UsableModel, ...] = (plain, rounded, integers)
    first, second, third = (model.judge(readings).score for model in models)
    return Rounding(
        scores=(first, second, third),
        float_bytes=plain.size,
        int8_bytes=integers.size,
        samples=len(readings),
    )
