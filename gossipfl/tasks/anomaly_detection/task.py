"""The task of anomaly detection."""

from collections.abc import Iterator, Sequence
from itertools import chain, compress
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Final, get_args

import attrs
import numpy as np

from gossipfl.cluster.trained import TaskState, TrainedModel, UsableModel
from gossipfl.data.cells.words import name_key
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Anomalies, Schema
from gossipfl.errors import ConfigError
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.anomaly_detection.columns import scored_sentence
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import decode_profile
from gossipfl.tasks.anomaly_detection.features import changing
from gossipfl.tasks.anomaly_detection.fitting import (
    without_faults,
)
from gossipfl.tasks.anomaly_detection.readings import scored_names
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.task import UNITS, Task, table_file

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
    from gossipfl.data.schema_inference.proposal import Proposer
    from gossipfl.tasks.answers import Answers
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.outcome import Outcome
    from gossipfl.tasks.output import Output
    from gossipfl.tasks.predictions import Stream
    from gossipfl.tasks.reports import Assessment, Line, Note
    from gossipfl.tasks.trial import Trial

UNITS_MIN: Final = 8
# About the largest number of parameters of the default model.
PARAMETERS: Final = 5000


class AnomalyDetection(Task):
    """Scores how anomalous each row is. The model forecasts a row from the rows before it."""

    name = "anomaly_detection"
    is_supervised = False
    # With these settings, forecasts find more events (scripts/bench/anomaly-detection).
    tuned_training = MappingProxyType(
        {"learning_rate": 0.01, "momentum": 0.9, "batch_size": 32, "local_steps": 10}
    )

    def __init__(self, schema: Schema) -> None:
        super().__init__(schema)
        if schema.anomalies not in get_args(Anomalies):
            raise ConfigError(f"anomalies are of levels or changes, not {schema.anomalies!r}")
        windowing = schema.windowing
        if windowing.length < 2 or (windowing.stride, windowing.horizon) != (1, 1):
            raise ConfigError("anomalies need windows of 2 rows or more, stride 1 and horizon 1")
        numbers = {name for name, rule in schema.named_rules.items() if rule.kind == "number"}
        if schema.classes or not {*schema.target} <= numbers:
            raise ConfigError("anomalies are scored in columns of numbers that are inputs, too")
        if not {*schema.steady} <= {*schema.target}:
            raise ConfigError("steady columns are among those that are scored")
        if schema.rare not in ("", "normal", "faults"):
            raise ConfigError(f"rare readings are normal or faults, not {schema.rare!r}")

    @staticmethod
    def proposer() -> "type[Proposer]":
        from gossipfl.tasks.anomaly_detection.proposal import AnomalyProposer

        return AnomalyProposer

    @staticmethod
    def for_windows(schema: Schema) -> Schema:
        from gossipfl.tasks.anomaly_detection.proposal import window_schema

        return window_schema(schema)

    @staticmethod
    def outline_proposer() -> "type[OutlineProposer]":
        from gossipfl.tasks.anomaly_detection.outline_proposal import AnomalyOutlineProposer

        return AnomalyOutlineProposer

    @property
    def builder(self) -> NextRowBuilder:
        return NextRowBuilder(self.schema)

    @property
    def default_units(self) -> int:
        """Models for wide rows are smaller."""
        most = PARAMETERS // (self.schema.inputs + 1 + self.schema.outputs)
        return max(UNITS_MIN, min(UNITS, most))

    @property
    def purpose(self) -> str:
        return f"scores {' and '.join(self.schema.target)}"

    def describe(self) -> str:
        from gossipfl.tasks.anomaly_detection.roles import find_roles

        schema, names = self.schema, scored_names(self.schema)
        # Without rows, only names tell roles. Counters are found later, by their readings.
        causes, _ = find_roles(schema, np.empty((0, len(names)), np.float32), {})
        symptoms = ", ".join(name for place, name in enumerate(names) if place not in causes)
        what = "Scores changes of" if schema.anomalies == "changes" else "Scores"
        text = f"{what} {symptoms} by forecasts from {schema.inputs} inputs"
        named = ", ".join(names[place] for place in causes)
        return f"{text}; not blamed, as causes: {named}" if named else text

    def differences(self, cluster: Schema) -> Iterator[str]:
        own, theirs = (
            ", ".join(sorted(map(repr, compress(map(name_key, each.target), changing(each)))))
            for each in (self.schema, cluster)
        )
        if self.schema.anomalies != cluster.anomalies:
            yield f"it scores {self.schema.anomalies}, not {cluster.anomalies}"
        elif own != theirs:
            names = f"{own or 'none'}, not of {theirs or 'none'}"
            yield f"it forecasts the changes of {names}: see --judge and --kind"

    def usable_rows(self, readings: Dataset) -> Dataset:
        return without_faults(readings, self.schema)

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> "tuple[TrainedModel, Assessment | None]":
        from gossipfl.tasks.anomaly_detection.training import calibrated_profile

        path = data if isinstance(data, Path) else None
        profile = calibrated_profile(model, readings, held, path, given, sensitivity)
        return attrs.evolve(model, state=profile), None

    def describe_outcome(
        self, outcome: "Outcome", kept: str, test: "Sequence[Line]"
    ) -> "list[Line]":
        """Forecasts are one detector of several, and those of pure noise cannot beat a guess."""
        from gossipfl.tasks.anomaly_detection.summary import normal_lines
        from gossipfl.tasks.outcome import validation_line

        learnt = normal_lines(self.schema, outcome.model.state)
        return [validation_line(outcome, kept), scored_sentence(self.schema), *learnt, *test]

    def decode_state(self, content: bytes) -> TaskState:
        return decode_profile(content, self.schema.values)

    def evaluate(
        self,
        model: UsableModel,
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> "Assessment":
        from gossipfl.tasks.anomaly_detection.evaluation import assess_events, evaluate_events

        return assess_events(evaluate_events(model, table_file(data), given, events))

    def predict_file(
        self, model: UsableModel, path: Path, given: FileFormat, output: "Output"
    ) -> None:
        from gossipfl.tasks.anomaly_detection.output import ScoreWriter
        from gossipfl.tasks.anomaly_detection.scoring import score_parts

        parts = self.builder.read_parts(path, given, model.row_scale, output.note)
        first = next(parts)  # an invalid file leaves no header in the output
        found = score_parts(model, chain([first], parts), output.note)
        ScoreWriter(output, scored_names(self.schema)).write(found)

    def predict_stream(
        self, model: UsableModel, stream: "Stream", given: FileFormat, output: "Output"
    ) -> None:
        from gossipfl.tasks.anomaly_detection.output import ScoreWriter
        from gossipfl.tasks.anomaly_detection.scoring import score_stream

        found = score_stream(model, stream, given, output.note)
        ScoreWriter(output, scored_names(self.schema)).write(found, live=True)

    def wrapper(self, model: UsableModel) -> "Wrapper":
        from gossipfl.tasks.anomaly_detection.export import score_wrapper

        return score_wrapper(model)

    @staticmethod
    def answers() -> "type[Answers]":
        from gossipfl.tasks.anomaly_detection.answers import ScoreAnswers

        return ScoreAnswers

    @staticmethod
    def trial() -> "type[Trial]":
        from gossipfl.tasks.anomaly_detection.trial import AlarmTrial

        return AlarmTrial
