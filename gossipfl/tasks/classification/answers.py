"""What a classifier answers in Python."""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.assessing.assessment import assess
from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.learning.report import probabilities
from gossipfl.tasks.answers import SURE, Answers


class ClassAnswers(Answers):
    """Predictions are the names of classes, or "" for a row without any reading."""

    @staticmethod
    def from_outputs(manifest: Manifest, outputs: NDArray[np.float32]) -> NDArray[Any]:
        shares = probabilities(outputs)
        names: NDArray[Any] = np.array(manifest.schema.classes)[shares.argmax(1)]
        names[np.isnan(shares.max(1))] = ""
        return names

    def predict_sure(self, readings: Any, percent: float) -> NDArray[Any]:
        if not 1 < percent <= 100:
            raise ConfigError(SURE)
        inputs = self.read(readings)
        if not len(inputs.values):
            return np.empty(0, object)
        assessment = assess(self.model, inputs.values, gaps=inputs.gaps)
        assert assessment.confidence is not None
        names = self.from_outputs(self.model.manifest, assessment.outputs).astype(object)
        names[~(assessment.confidence >= percent / 100)] = None
        if inputs.empty is not None:
            names[inputs.empty] = None
        return names

    def _aim(self) -> str:
        return f"{len(self.model.manifest.schema.classes)} classes"
