"""The task of anomaly detection."""

from collections.abc import Iterator
from itertools import compress
from pathlib import Path
from typing import TYPE_CHECKING, get_args

from gossipfl.answers.trained import TaskState, UsableModel
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Anomalies, Schema
from gossipfl.errors import ConfigError
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import decode_profile
from gossipfl.tasks.anomaly_detection.features import changing
from gossipfl.tasks.task import Task, lazy, table_file

if TYPE_CHECKING:
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.reports import Assessment, Note


class AnomalyDetection(Task):
    """Scores how anomalous each row is. The model forecasts a row from the rows before it."""

    proposer = lazy("gossipfl.tasks.anomaly_detection.proposal:AnomalyProposer")
    outline_proposer = lazy(
        "gossipfl.tasks.anomaly_detection.outline_proposal:AnomalyOutlineProposer"
    )
    fitter = lazy("gossipfl.tasks.anomaly_detection.training:AnomalyFitter")
    reporter = lazy("gossipfl.tasks.anomaly_detection.reporter:AnomalyReporter")
    printer = lazy("gossipfl.tasks.anomaly_detection.output:ScorePrinter")
    answers = lazy("gossipfl.tasks.anomaly_detection.answers:ScoreAnswers")
    trial = lazy("gossipfl.tasks.anomaly_detection.trial:AlarmTrial")
    live = lazy("gossipfl.tasks.anomaly_detection.live:Live")
    is_supervised = False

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

    @property
    def builder(self) -> NextRowBuilder:
        return NextRowBuilder(self.schema)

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

    def wrapper(self, model: UsableModel) -> "Wrapper":
        from gossipfl.tasks.anomaly_detection.export import score_wrapper

        return score_wrapper(model)
