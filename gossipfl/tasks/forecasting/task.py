"""The task of forecasting."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.cluster.trained import TaskState, TrainedModel, UsableModel
from gossipfl.common.arrays import Indices
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.tasks.forecasting.builder import ForecastBuilder, read_series
from gossipfl.tasks.forecasting.intervals import BINS, decode_intervals
from gossipfl.tasks.forecasting.outlook import is_blended
from gossipfl.tasks.forecasting.series import STEPS_S
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.task import Task, refuse_events, table_file

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
    from gossipfl.data.schema_inference.proposal import Proposer
    from gossipfl.tasks.answers import Answers
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.naive import Guess
    from gossipfl.tasks.outcome import Outcome
    from gossipfl.tasks.output import Output
    from gossipfl.tasks.reports import Assessment, Line, Note
    from gossipfl.tasks.trial import Trial

STEPS_MAX: Final = 96
ERRORS_MAX: Final = 2**31
BASELINES: Final = ("the usual day of release 0.3.0", "the blended baseline of later releases")
TOO_FEW: Final = "too few readings to compare forecasts with; three weeks are enough"


class Forecasting(Task):
    """Forecasts the next `Schema.ahead` steps of one column, with prediction intervals."""

    name = "forecasting"
    is_supervised = False
    answers_each_row = False
    # Tuned on the differences from the baseline (scripts/bench/forecasting).
    tuned_training = MappingProxyType(
        {"optimizer": "adamw", "learning_rate": 0.002, "weight_decay": 0.1, "local_steps": 10}
    )

    def __init__(self, schema: Schema) -> None:
        super().__init__(schema)
        if type(schema.ahead) is not int or not 0 < schema.ahead <= STEPS_MAX:
            raise ConfigError(f"a forecast has up to {STEPS_MAX} steps")
        # Counts of the errors of single values, and as many for whole days.
        if len(schema.errors) not in (0, 2 * BINS) or not all(
            type(count) is int and 0 <= count <= ERRORS_MAX for count in schema.errors
        ):
            raise ConfigError(f"errors are {2 * BINS} counts")
        if schema.step_s not in STEPS_S or schema.classes or len(schema.target) != 1:
            raise ConfigError("forecasts of the next hours have one value for each step of a day")
        if schema.target[0] not in schema.row_columns or schema.windowing != Windowing(horizon=1):
            raise ConfigError("forecasts of the next hours need the past of their target")
        if schema.anomalies or schema.knots or schema.independent:
            raise ConfigError("forecasts of the next hours have no anomalies, pieces or privacy")

    @staticmethod
    def proposer() -> "type[Proposer]":
        from gossipfl.tasks.forecasting.proposal import ForecastProposer

        return ForecastProposer

    @staticmethod
    def outline_proposer() -> "type[OutlineProposer]":
        from gossipfl.tasks.forecasting.outline_proposal import ForecastOutlineProposer

        return ForecastOutlineProposer

    @property
    def builder(self) -> ForecastBuilder:
        return ForecastBuilder(self.schema)

    def measured(self, like: Path, given: FileFormat) -> Schema:
        """With the errors of the baseline, from which new devices know prediction intervals."""
        from gossipfl.tasks.forecasting.forecasts import baseline_errors

        counts: Any = baseline_errors(read_series(like, self.schema, given), self.schema)
        return evolve(self.schema, errors=counts)

    def describe(self) -> str:
        schema = self.schema
        known = ", ".join(name for name in schema.row_columns if name not in schema.target)
        beside = f", with {known} known in advance" if known else ""
        hours = schema.ahead * schema.step_s / 3600
        return f"Forecasts {schema.target[0]} for the next {hours:g} hours{beside}"

    def count_examples(self, examples: Examples) -> str:
        return f"{len(examples.timeline.table):,} steps make {len(examples.dataset):,} examples"

    def differences(self, cluster: Schema) -> Iterator[str]:
        """A model has learnt how readings differ from one baseline, and is wrong for another."""
        if is_blended(self.schema) != is_blended(cluster):
            own, theirs = (BASELINES[is_blended(each)] for each in (self.schema, cluster))
            yield (
                f"it corrects {own}, not {theirs}: release the model of one of the cluster's "
                "nodes, or create a new cluster with --start"
            )

    def split(
        self, readings: Dataset, share: float, rng: np.random.Generator, groups: NDArray[Any] | None
    ) -> tuple[Indices, Indices]:
        from gossipfl.tasks.forecasting.evaluation import count_newest

        end = len(readings) - count_newest(len(readings), self.schema, share)
        return np.arange(end), np.arange(end, len(readings))

    def naive_guess(
        self, train: Dataset, held: Dataset, reference: NDArray[np.float64] | None
    ) -> "Guess | None":
        """None, because `finish` compares whole forecasts with the seasonal baseline."""
        return None

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> "tuple[TrainedModel, Assessment | None]":
        from gossipfl.tasks.forecasting.evaluation import assess_forecasts, measure_forecasts

        if held is None:
            return model, None
        model, report = measure_forecasts(model, table_file(data), given, held)
        return model, None if report is None else assess_forecasts(report, self.schema.target[0])

    def describe_outcome(
        self, outcome: "Outcome", kept: str, test: "Sequence[Line]"
    ) -> "list[Line]":
        own = outcome.assessment.lines if outcome.assessment else [TOO_FEW]
        return [*own, "test rows:", *test] if test else [*own]

    def plain_outcome(self, outcome: "Outcome") -> dict[str, Any]:
        found = super().plain_outcome(outcome)
        found["validation"]["error"] = None  # it would be relative to the baseline
        if outcome.assessment is not None:
            found["forecasts"] = outcome.assessment.plain
        return found

    def decode_state(self, content: bytes) -> TaskState:
        return decode_intervals(content)

    def test(
        self, model: UsableModel, data: Path | Arrays, test: Path, given: FileFormat
    ) -> "Assessment":
        from gossipfl.tasks.forecasting.evaluation import assess_forecasts, evaluate_forecasts

        report = evaluate_forecasts(model, test, given, history=table_file(data))
        return assess_forecasts(report, self.schema.target[0])

    def evaluate(
        self,
        model: UsableModel,
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> "Assessment":
        from gossipfl.tasks.forecasting.evaluation import assess_forecasts, evaluate_forecasts

        refuse_events(events)
        report = evaluate_forecasts(model, table_file(data), given, note)
        return assess_forecasts(report, self.schema.target[0])

    def predict_file(
        self, model: UsableModel, path: Path, given: FileFormat, output: "Output"
    ) -> None:
        from gossipfl.tasks.forecasting.forecasts import forecast
        from gossipfl.tasks.forecasting.output import forecast_notes, write_forecast

        series = read_series(path, self.schema, given)
        found = forecast(model, series, output.level, given)
        for note in forecast_notes(found, series, self.schema, output.now_s):
            output.note(note)
        write_forecast(output.file, found, self.schema.target[0], as_json=output.as_json)

    def wrapper(self, model: UsableModel) -> "Wrapper":
        from gossipfl.tasks.forecasting.export import forecast_wrapper

        return forecast_wrapper(model)

    @staticmethod
    def answers() -> "type[Answers]":
        from gossipfl.tasks.forecasting.answers import ForecastAnswers

        return ForecastAnswers

    @staticmethod
    def trial() -> "type[Trial]":
        from gossipfl.tasks.forecasting.trial import ForecastTrial

        return ForecastTrial
