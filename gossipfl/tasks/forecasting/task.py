"""The task of forecasting."""

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossipfl.answers.trained import TaskState, UsableModel
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.tasks.forecasting.builder import ForecastBuilder
from gossipfl.tasks.forecasting.intervals import BINS, decode_intervals
from gossipfl.tasks.forecasting.outlook import is_blended
from gossipfl.tasks.forecasting.series import STEPS_S
from gossipfl.tasks.task import Task, lazy, refuse_events, table_file

if TYPE_CHECKING:
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.reports import Assessment, Note

STEPS_MAX: Final = 96
ERRORS_MAX: Final = 2**31
BASELINES: Final = ("the usual day of release 0.3.0", "the blended baseline of later releases")


class Forecasting(Task):
    """Forecasts the next `Schema.ahead` steps of one column, with prediction intervals."""

    proposer = lazy("gossipfl.tasks.forecasting.proposal:ForecastProposer")
    outline_proposer = lazy("gossipfl.tasks.forecasting.outline_proposal:ForecastOutlineProposer")
    fitter = lazy("gossipfl.tasks.forecasting.evaluation:ForecastFitter")
    reporter = lazy("gossipfl.tasks.forecasting.output:ForecastReporter")
    printer = lazy("gossipfl.tasks.forecasting.output:ForecastPrinter")
    answers = lazy("gossipfl.tasks.forecasting.answers:ForecastAnswers")
    trial = lazy("gossipfl.tasks.forecasting.trial:ForecastTrial")
    live = lazy("gossipfl.tasks.forecasting.live:Live")
    is_supervised = False
    answers_each_row = False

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

    @property
    def builder(self) -> ForecastBuilder:
        return ForecastBuilder(self.schema)

    def differences(self, cluster: Schema) -> Iterator[str]:
        """A model has learnt how readings differ from one baseline, and is wrong for another."""
        if is_blended(self.schema) != is_blended(cluster):
            own, theirs = (BASELINES[is_blended(each)] for each in (self.schema, cluster))
            yield (
                f"it corrects {own}, not {theirs}: release the model of one of the cluster's "
                "nodes, or create a new cluster with --start"
            )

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

    def wrapper(self, model: UsableModel) -> "Wrapper":
        from gossipfl.tasks.forecasting.export import forecast_wrapper

        return forecast_wrapper(model)
