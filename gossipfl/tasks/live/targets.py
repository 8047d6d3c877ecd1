"""What the models of a cluster predict, and the meaning of their outputs."""

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING

from attrs import frozen

from gossipfl.tasks.live.predictions import Prediction

if TYPE_CHECKING:  # commands that only show or ask start without NumPy
    import numpy as np
    from numpy.typing import NDArray

    from gossipfl.common.arrays import Float64Array


@frozen
class Targets:
    """names: of all targets.  classes: of each of them. Empty if they have values.

    units: of the values, or "".
    has_labels: each target is 0 or 1, independently of the others.
    measured: targets whose coming readings are forecast, so that `within` can use the forecast.
    increases: targets of which the increase from row to row is predicted.
    notable: a class that marks a step of the day even if only one row has it, or "".
    task: see `Prediction`.
    """

    names: tuple[str, ...]
    classes: tuple[str, ...] = ()
    units: tuple[str, ...] = ()
    has_labels: bool = False
    measured: tuple[str, ...] = ()
    increases: tuple[str, ...] = ()
    notable: str = ""
    task: str = ""

    def read(self, outputs: "NDArray[np.float32]") -> "tuple[Float64Array, Float64Array]":
        """(codes, shares) f64[n, targets] in a model's outputs f32[n, k].

        A code is the number of a class, or a value. Shares are the probabilities of these classes.
        """
        import numpy as np

        from gossipfl.learning.report import label_probabilities, probabilities

        if not self.classes:
            return outputs.astype(np.float64), np.ones(outputs.shape)
        if self.has_labels:
            ones = label_probabilities(outputs)
            return (ones >= 0.5).astype(np.float64), np.maximum(ones, 1 - ones)
        found = probabilities(outputs)
        return found.argmax(1, keepdims=True).astype(np.float64), found.max(1, keepdims=True)

    def label(self, code: float) -> str | float | None:
        """The class with this number, or the value. None if it is not known."""
        if not math.isfinite(code):
            return None
        if self.classes:
            return self.classes[int(code)] if 0 <= code < len(self.classes) else None
        import numpy as np

        return float(str(np.float32(code)))  # the shortest text

    def describe(
        self, place: int, code: float, share: float, since_s: float | None, day: Iterable[float]
    ) -> Prediction:
        """The prediction for the target at this place.  day: codes."""
        found = self.label(code)
        steps = tuple(map(self.label, day))
        if self.classes:
            return Prediction(
                target=self.names[place],
                task=self.task,
                label=None if found is None else str(found),
                share=share,
                since_s=since_s,
                day=steps,
            )
        return Prediction(
            target=self.names[place],
            task=self.task,
            value=None if found is None else float(found),
            unit=self.units[place],
            day=steps,
            is_increase=self.names[place] in self.increases,
        )

    def pack_details(self, prediction: Prediction) -> bytes:
        """What viewers get of the first prediction beside its class or value, in few bytes."""
        return b""

    def with_details(self, prediction: Prediction, packed: bytes) -> Prediction:
        """The reverse of `pack_details`. Malformed bytes count as unknown."""
        return prediction
