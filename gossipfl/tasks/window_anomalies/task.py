"""The task of anomaly detection on fast signals and pictures."""

from pathlib import Path
from typing import TYPE_CHECKING

from gossipfl.answers.trained import TaskState, UsableModel
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.tasks.task import Task, lazy
from gossipfl.tasks.window_anomalies.builder import WindowBuilder
from gossipfl.tasks.window_anomalies.subjects import subject_of

if TYPE_CHECKING:
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.reports import Assessment, Note


class WindowAnomalies(Task):
    """Scores how unusual each window is. The model is an autoencoder of the window's features."""

    fitter = lazy("gossipfl.tasks.window_anomalies.training:WindowFitter")
    reporter = lazy("gossipfl.tasks.window_anomalies.training:WindowReporter")
    printer = lazy("gossipfl.tasks.window_anomalies.results:WindowPrinter")
    answers = lazy("gossipfl.tasks.window_anomalies.results:WindowAnswers")
    trial = lazy("gossipfl.tasks.window_anomalies.evaluation:WindowTrial")
    live = lazy("gossipfl.tasks.window_anomalies.live:Live")
    is_supervised = False

    def __init__(self, schema: Schema) -> None:
        super().__init__(schema)
        self._subject = subject_of(schema)
        if schema.classes or schema.windowing.horizon or schema.independent:
            raise ConfigError("judged windows have no classes, horizon or privacy")

    @property
    def builder(self) -> WindowBuilder:
        return WindowBuilder(self.schema)

    def decode_state(self, content: bytes) -> TaskState:
        return self._subject.decode_profile(content)

    def evaluate(
        self,
        model: UsableModel,
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> "Assessment":
        from gossipfl.tasks.window_anomalies import evaluation

        labelled = evaluation.read_labelled(self.schema, data, given, events, note)
        report = evaluation.evaluate_windows(model, *labelled)
        return evaluation.assess_windows(report, self.schema.noun)

    def wrapper(self, model: UsableModel) -> "Wrapper":
        return self._subject.wrapper(model)
