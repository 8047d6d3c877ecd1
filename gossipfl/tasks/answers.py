"""What a model answers in Python, as arrays. `gossipfl.Model` documents the methods."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.assessing.in_kernel import outputs_of_table
from gossipfl.answers.trained import UsableModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import count_of
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.preprocessing.inputs import PLACES, Inputs
from gossipfl.errors import ConfigError
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.report import label_probabilities, probabilities

SURE: Final = "sure is a percentage, such as 90, for models that predict classes"


@frozen(eq=False)
class Answers:
    """The defaults are those of regression.

    read, find: turn what a program passes into the model's inputs, or into a file or arrays.
    """

    model: UsableModel
    given: FileFormat
    read: Callable[[Any], Inputs]
    find: Callable[[Any], Path | Arrays]

    @property
    def scored(self) -> tuple[str, ...]:
        """The columns that get an anomaly score."""
        return ()

    def outputs(self, readings: Any) -> NDArray[np.float32]:
        """f32[n, outputs] of the network. They are NaN for a row without any reading."""
        inputs = self.read(readings)
        if not len(inputs.values):
            return np.empty((0, self.model.manifest.model().outputs), np.float32)
        outputs = outputs_of_table(self.model, inputs.values)
        if inputs.empty is None:
            return outputs
        return np.where(inputs.empty[:, None], np.float32(np.nan), outputs)

    def predict(self, readings: Any) -> NDArray[Any]:
        """One prediction for each of `rows`."""
        return self.from_outputs(self.model.manifest, self.outputs(readings))

    @staticmethod
    def from_outputs(manifest: Manifest, outputs: NDArray[np.float32]) -> NDArray[Any]:
        """The predictions for `outputs`."""
        if manifest.loss == "binary":
            outputs = label_probabilities(outputs).astype(np.float32)
        return outputs.reshape(len(outputs)) if outputs.shape[1] == 1 else outputs

    def predict_sure(self, readings: Any, percent: float) -> NDArray[Any]:
        """The same with None where the confidence is below this threshold."""
        raise ConfigError(SURE)

    def wholes(self, path: Path) -> dict[str, Any]:
        """The prediction for each recording."""
        from gossipfl.data.recordings.examples import reading_all
        from gossipfl.tasks.recordings import whole_outputs

        schema = self.model.manifest.schema
        if schema.anomalies:
            raise ConfigError("this model judges the rows of a table; call judge")
        reading = reading_all(path, schema, self.given)
        found = dict[str, Any]()
        for name, outputs, _ in whole_outputs(self.model, reading):
            if schema.classes:
                found[name] = schema.classes[probabilities(outputs[None]).argmax()]
            else:
                found[name] = outputs if len(outputs) > 1 else float(outputs[0])
        warn_caller(reading.notes())
        return found

    def rows(self, readings: Any) -> NDArray[np.int64]:
        """The row to which each prediction belongs."""
        return self.rows_of(self.read(readings))

    @staticmethod
    def rows_of(inputs: Inputs) -> NDArray[np.int64]:
        return inputs.lines if inputs.table.names == PLACES else inputs.rows

    def judge(self, readings: Any) -> Any:
        """The anomaly scores."""
        raise ConfigError("this model predicts a target; train one with anomalies=True")

    def forecast(self, readings: Any, level: float) -> Any:
        """The forecast, with a prediction interval of this level in percent."""
        raise ConfigError("this model forecasts no hours; train one with ahead=48")

    def act(self, observation: Any, mask: Any) -> Any:
        """The best action."""
        raise ConfigError("this model chooses no actions; simulate with environment=...")

    def describe(self, validation: Evaluation | None) -> str:
        """The model's `repr` after the word Model."""
        schema = self.model.manifest.schema
        error = validation.error if validation else None
        text = f"for {self._aim()} from {schema.describe_inputs()}"
        if validation is not None and validation.accuracy is not None:
            return f"{text}: {validation.accuracy:.0%} right on validation rows"
        return text if error is None else f"{text}: error {error:.3g} on validation rows"

    def _aim(self) -> str:
        values = self.model.manifest.schema.values
        return count_of(values, "value")
