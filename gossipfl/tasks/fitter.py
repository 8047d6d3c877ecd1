"""The part of a task that chooses the defaults of a new model, and trains it on one machine."""

from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import IndexArray
from gossipfl.data.dataset import Dataset, draw_validation
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.schema import Schema
from gossipfl.learning.training_fields import UNITS
from gossipfl.tasks.naive import Guess, best_guess
from gossipfl.tasks.reports import Assessment
from gossipfl.tasks.sensitivity import Sensitivity


class Fitter:
    """The defaults are those of supervised learning of values. `Task.fitter` names the class."""

    # Training settings that suit the task better than those of `TrainingSettings`.
    tuned_training: ClassVar[Mapping[str, Any]] = MappingProxyType({})
    # Factor of the first layer's random weights.
    first_scale: ClassVar[float] = 1.0

    def __init__(self, schema: Schema) -> None:
        self.schema = schema

    @property
    def default_units(self) -> int:
        """Units of the hidden layer if the user has chosen no layers."""
        return UNITS

    def measured(self, like: Path, given: FileFormat) -> Schema:
        """The schema with all that new devices should know from the operator's example file."""
        return self.schema

    # Training on one machine, in the order of the calls.

    def reference(self, examples: Examples, given: FileFormat) -> NDArray[np.float64] | None:
        """f64[n, k]: a guess for each example that needs the rows of its file, or None."""
        return None

    def usable_rows(self, readings: Dataset) -> Dataset:
        """The examples that may be learnt."""
        return readings

    def split(
        self, readings: Dataset, share: float, rng: np.random.Generator, groups: NDArray[Any] | None
    ) -> tuple[IndexArray, IndexArray]:
        """The examples for training and for validation; see `draw_validation`."""
        return draw_validation(readings, share, rng, groups)

    def naive_guess(
        self, train: Dataset, held: Dataset, reference: NDArray[np.float64] | None
    ) -> Guess | None:
        """The best result without a model.  reference: for the examples that are held back."""
        return best_guess(train, held, self.schema, reference)

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> tuple[TrainedModel, Assessment | None]:
        """The model with its state, and `Outcome.assessment`.  readings: all examples of `data`."""
        return model, None
