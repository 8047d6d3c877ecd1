"""The interface of a task: all that differs between classification, regression and the others."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, ClassVar, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.cluster.trained import TaskState, TrainedModel, UsableModel
from gossipfl.common.arrays import Floats, Indices
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.dataset import Dataset, draw_validation
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.recordings.folder import has_recordings, testing_part
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.learning.report import LabelReport, Report, ValueReport
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.sensitivity import Sensitivity

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
    from gossipfl.data.schema_inference.proposal import Proposer
    from gossipfl.learning.learner import Learner
    from gossipfl.tasks.answers import Answers
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.naive import Guess
    from gossipfl.tasks.outcome import Outcome
    from gossipfl.tasks.output import Output, PredictionWriter
    from gossipfl.tasks.predictions import Stream
    from gossipfl.tasks.reports import Assessment, Line, Note
    from gossipfl.tasks.trial import Trial

UNITS: Final = 32


def refuse_events(events: str | None) -> None:
    """Raises ConfigError if the user has named a column of known events."""
    if events is not None:
        refuse("events", "target model")


def table_file(data: Path | Arrays) -> Path:
    """The file, for a task that needs successive rows. Raises ConfigError for arrays."""
    if isinstance(data, Arrays):
        raise ConfigError("evaluate takes a file or a data frame, which has successive rows")
    return data


class Task:
    """What a model for one schema learns, and how it is used. `registry.task_of` returns it.

    The defaults are those of supervised learning of values. Methods import what they need when
    they are called, so that a node loads only the code that it runs.
    """

    # The key in `registry.TASKS`, and the name of the task's folder.
    name: ClassVar[str]
    # Whether rows have a target that a person or another sensor supplies. Otherwise the model
    # learns from successive readings, and needs a table with rows in the order of time.
    is_supervised: ClassVar[bool] = True
    # Whether each row gets a result when it arrives. Otherwise one result needs all rows.
    answers_each_row: ClassVar[bool] = True
    # What `Report.score` is, in tables and charts of simulations.
    score: ClassVar[str] = "R squared"
    # Whether the score is a share, which is written in percent.
    has_percent: ClassVar[bool] = True
    # What to try if a simulation without rows does not raise the score.
    remedy: ClassVar[str] = ""
    # What stands for the task in the table of conflicts, once there is a manifest.
    features: ClassVar[frozenset[str]] = frozenset()
    # Training settings that suit the task better than those of `TrainingSettings`.
    tuned_training: ClassVar[Mapping[str, Any]] = MappingProxyType({})

    def __init__(self, schema: Schema) -> None:
        """Raises ConfigError if the schema does not suit the task."""
        self.schema = schema

    @staticmethod
    def proposer() -> "type[Proposer]":
        """What derives the task's schema from a file."""
        from gossipfl.data.schema_inference.proposal import Proposer

        return Proposer

    @staticmethod
    def for_windows(schema: Schema) -> Schema:
        """The task's schema for that of arrays or recordings. Raises ConfigError."""
        return schema

    @staticmethod
    def outline_proposer() -> "type[OutlineProposer]":
        """What derives it from the outline of rows that are on other devices."""
        from gossipfl.data.schema_inference.outline_proposal import OutlineProposer

        return OutlineProposer

    @property
    def builder(self) -> ExampleBuilder:
        """What makes examples from rows."""
        return ExampleBuilder(self.schema)

    @property
    def default_training(self) -> Mapping[str, Any]:
        """The training settings if the user has chosen none."""
        return self.tuned_training if self.schema.is_tabular or not self.is_supervised else {}

    @property
    def default_units(self) -> int:
        """Units of the hidden layer if the user has chosen no layers."""
        return UNITS

    @property
    def trains_ensemble(self) -> bool:
        """Whether `train` combines several models if the user has chosen no layers."""
        return self.schema.is_tabular

    @property
    def has_linear_rival(self) -> bool:
        """Whether `train` compares the model with a weighted sum of the columns."""
        return self.schema.is_tabular

    def measured(self, like: Path, given: FileFormat) -> Schema:
        """The schema with all that new devices should know from the operator's example file."""
        return self.schema

    def open_learner(
        self, manifest: "Manifest", config: Any, context: "Callable[[], Any]"
    ) -> "Learner | None":
        """The learner of a node with this `NodeConfig`. None if it trains on rows.

        context: returns what a user's code may know about the node. Raises ConfigError.
        """
        if config.environment is not None:
            raise ConfigError(f"--environment: this cluster {self.purpose}; give --data FILE")
        return None

    def write_score(self, score: float) -> str:
        """Such as "93.1%"."""
        return f"{score:.1%}" if self.has_percent else f"{score:.1f}"

    @property
    def purpose(self) -> str:
        """Such as "predicts power"."""
        return f"predicts {' and '.join(self.schema.target)}"

    def describe(self) -> str:
        """What the model learns, for the user who checks a proposed schema."""
        names = " and ".join(self.schema.target)
        return f"Predicts {names}: a value, from {self.schema.inputs} inputs"

    def count_examples(self, examples: Examples) -> str:
        """Such as "1,000 rows make 990 examples of 10 rows"."""
        timeline, windowing = examples.timeline, self.schema.windowing
        made, pauses = f"{len(timeline.table):,} rows", timeline.starts.size - 1
        if windowing.length > 1 or windowing.horizon:
            made += f" make {len(examples.dataset):,} examples of {windowing.length} rows"
            if windowing.horizon == 1:
                made += ", each to forecast the next row"
            elif windowing.horizon:
                made += f", each to forecast {windowing.horizon} rows ahead"
            if self.schema.is_signal:
                return made + f", from {pauses + 1:,} stretches" * bool(pauses)
            made += f"; {pauses} pauses divide them" if pauses else ""
        return made

    def differences(self, cluster: Schema) -> Iterator[str]:
        """Why the model cannot be released to a cluster of the same task, beyond its columns."""
        yield from ()

    # Training on one machine, in the order of the calls.

    def reference(self, examples: Examples, given: FileFormat) -> NDArray[np.float64] | None:
        """f64[n, k]: a guess for each example that needs the rows of its file, or None."""
        return None

    def usable_rows(self, readings: Dataset) -> Dataset:
        """The examples that may be learnt."""
        return readings

    def split(
        self, readings: Dataset, share: float, rng: np.random.Generator, groups: NDArray[Any] | None
    ) -> tuple[Indices, Indices]:
        """The examples for training and for validation; see `draw_validation`."""
        return draw_validation(readings, share, rng, groups)

    def naive_guess(
        self, train: Dataset, held: Dataset, reference: NDArray[np.float64] | None
    ) -> "Guess | None":
        """The best result without a model.  reference: for the examples that are held back."""
        from gossipfl.tasks.naive import best_guess

        return best_guess(train, held, self.schema, reference)

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> "tuple[TrainedModel, Assessment | None]":
        """The model with its state, and `Outcome.assessment`.  readings: all examples of `data`."""
        return model, None

    def describe_outcome(
        self, outcome: "Outcome", kept: str, test: "Sequence[Line]"
    ) -> "list[Line]":
        """What `train` prints.  kept: which model was kept.  test: the lines for --test."""
        from gossipfl.tasks.outcome import compare_rivals, held_lines, validation_line

        return [
            validation_line(outcome, kept),
            *held_lines(outcome),
            *compare_rivals(outcome),
            *test,
        ]

    def plain_outcome(self, outcome: "Outcome") -> dict[str, Any]:
        """The same as JSON values."""
        from gossipfl.tasks.outcome import plain_outcome

        return plain_outcome(outcome)

    # Using a model. These methods raise DataError.

    def decode_state(self, content: bytes) -> TaskState:
        """The reverse of `model.state.encode()`. Raises ValueError or TypeError."""
        raise ValueError("models of this task have no state")

    def test(
        self, model: UsableModel, data: Path | Arrays, test: Path, given: FileFormat
    ) -> "Assessment":
        """`evaluate` on the rows of `test`, right after training on `data`."""
        return self.evaluate(model, test, given)

    def evaluate(
        self,
        model: UsableModel,
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> "Assessment":
        """The quality on data that were not used in training.

        events: the column of `--events`. Raises ConfigError if the task has no use for it.
        """
        refuse_events(events)
        if (held := testing_part(data)) is not None:
            note(f"only {held} is evaluated")
        readings = self.builder.read(held or data, given)
        for each in readings.notes:
            note(each)
        found = self.assess(model.judge(readings))
        if readings.recordings is None:
            return found
        from gossipfl.tasks.recordings import with_wholes

        return with_wholes(found, model, readings)

    def assess(self, report: Report) -> "Assessment":
        """A report of `UsableModel.judge` as text and as JSON."""
        from gossipfl.tasks.reports import assess_labels, assess_values

        if isinstance(report, LabelReport):
            return assess_labels(report, self.schema.value_names)
        assert isinstance(report, ValueReport)
        return assess_values(report, self.schema.value_names, self.schema.noun)

    def writer(self, model: UsableModel, output: "Output") -> "PredictionWriter":
        """What turns the model's outputs into the columns of `predict`."""
        from gossipfl.tasks.output import PredictionWriter

        return PredictionWriter(
            output, self.schema.value_names, is_binary=model.manifest.loss == "binary"
        )

    def predict_file(
        self, model: UsableModel, path: Path, given: FileFormat, output: "Output"
    ) -> None:
        """Write the predictions for a file. An invalid one leaves no header in the output."""
        from gossipfl.tasks.predictions import predict_inputs

        if output.whole or has_recordings(path, self.schema):
            from gossipfl.tasks.recordings import predict_recordings

            predict_recordings(model, path, given, self.writer(model, output))
            return
        inputs = self.builder.read_inputs(path, given, model.row_scale)
        for note in inputs.notes:
            output.note(note)
        if output.times and (later := self.schema.windowing.horizon):
            output.note(f"each time is that of the input; the predicted row is {later} later")
        self.writer(model, output).write(predict_inputs(model, inputs))

    def predict_stream(
        self, model: UsableModel, stream: "Stream", given: FileFormat, output: "Output"
    ) -> None:
        """Write the prediction for each row when it arrives, if `answers_each_row`."""
        from gossipfl.tasks.predictions import predict_stream

        self.writer(model, output).write(
            predict_stream(model, stream, given, output.note), live=True
        )

    def out_of_range(self, model: UsableModel, features: Floats) -> list[str]:
        """See `RangeCheck.find`. Tasks without labels say more about their rows themselves."""
        from gossipfl.tasks.out_of_range import RangeCheck

        return RangeCheck(model).find(features) if self.is_supervised else [""] * len(features)

    def wrapper(self, model: UsableModel) -> "Wrapper | None":
        """The function that exported files have around the network, if its outputs need one."""
        return None

    @staticmethod
    def answers() -> "type[Answers]":
        """What gives the results of `gossipfl.Model`."""
        from gossipfl.tasks.answers import Answers

        return Answers

    @staticmethod
    def trial() -> "type[Trial] | None":
        """What evaluates simulated nodes, if the score of single examples says too little."""
        return None
