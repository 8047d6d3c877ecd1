"""The interface of a task: all that differs between classification, regression and the others."""

from collections.abc import Callable, Iterator
from pathlib import Path
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any, ClassVar

from attrs import frozen

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.recordings.folder import testing_part
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.tasks.conflicts import refuse

if TYPE_CHECKING:
    from gossipfl.answers.trained import TaskState, UsableModel
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
    from gossipfl.data.schema_inference.proposal import Proposer
    from gossipfl.learning.learner import Learner
    from gossipfl.tasks.answers import Answers
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.fitter import Fitter
    from gossipfl.tasks.outcome import Reporter
    from gossipfl.tasks.printer import Printer
    from gossipfl.tasks.reports import Assessment, Note
    from gossipfl.tasks.trial import Trial


def refuse_events(events: str | None) -> None:
    """Raises ConfigError if the user has named a column of known events."""
    if events is not None:
        refuse("events", "target model")


def table_file(data: Path | Arrays) -> Path:
    """The file, for a task that needs successive rows. Raises ConfigError for arrays."""
    if isinstance(data, Arrays):
        raise ConfigError("evaluate takes a file or a data frame, which has successive rows")
    return data


@frozen
class _Lazy:
    name: str

    def __get__(self, *_: object) -> Any:
        return resolve_name(self.name)


def lazy(name: str) -> Any:
    """A class attribute that imports "module:Class" when it is read, to keep nodes small."""
    return _Lazy(name)


@frozen
class Score:
    """What `Report.score` is, in tables and charts of simulations.

    remedy: what to try if a simulation without rows does not raise the score.
    """

    name: str
    is_share: bool = True
    remedy: str = ""

    def write(self, score: float) -> str:
        """Such as "93.1%"."""
        return f"{score:.1%}" if self.is_share else f"{score:.1f}"


class Task:
    """What a model for one schema learns: its schema, examples, learner and evaluation.

    The defaults are those of supervised learning of values. All else is in optional parts, each a
    subclass of its default. `registry.task_of` returns the task of a schema.
    """

    # Whether rows have a target that a person or another sensor supplies. Otherwise the model
    # learns from successive readings, and needs a table with rows in the order of time.
    is_supervised: ClassVar[bool] = True
    # Whether each row gets a result when it arrives. Otherwise one result needs all rows.
    answers_each_row: ClassVar[bool] = True
    # What stands for the task in the table of conflicts, once there is a manifest.
    features: ClassVar[frozenset[str]] = frozenset()
    score: ClassVar[Score] = Score("R squared")

    # These derive the schema: from a file, or from the outline of rows on other devices.
    proposer: ClassVar["type[Proposer]"] = lazy("gossipfl.data.schema_inference.proposal:Proposer")
    outline_proposer: ClassVar["type[OutlineProposer]"] = lazy(
        "gossipfl.data.schema_inference.outline_proposal:OutlineProposer"
    )
    fitter: ClassVar["type[Fitter]"] = lazy("gossipfl.tasks.fitter:Fitter")
    reporter: ClassVar["type[Reporter]"] = lazy("gossipfl.tasks.outcome:Reporter")
    printer: ClassVar["type[Printer]"] = lazy("gossipfl.tasks.printer:Printer")
    answers: ClassVar["type[Answers]"] = lazy("gossipfl.tasks.answers:Answers")
    # Evaluates simulated nodes, if the score of single examples says too little.
    trial: ClassVar["type[Trial] | None"] = None
    # The `LiveTask` of running nodes.
    live: ClassVar[Any] = lazy("gossipfl.tasks.regression.live:Live")

    def __init__(self, schema: Schema) -> None:
        """Raises ConfigError if the schema does not suit the task."""
        self.schema = schema

    @classmethod
    def adapt(cls, schema: Schema) -> Schema:
        """A plug-in's schema for the one that is proposed for the data. Raises ConfigError."""
        return schema

    def differences(self, cluster: Schema) -> Iterator[str]:
        """Why the model cannot be released to a cluster of the same task, beyond its columns."""
        yield from ()

    @property
    def builder(self) -> ExampleBuilder:
        """What makes examples from rows."""
        return ExampleBuilder(self.schema)

    def open_learner(
        self, manifest: "Manifest", config: Any, context: Callable[[], Any]
    ) -> "Learner | None":
        """The learner of a node with this `NodeConfig`. None if it trains on rows.

        context: returns what a user's code may know about the node. Raises ConfigError.
        """
        if config.environment is not None:
            purpose = self.reporter(self.schema).purpose
            raise ConfigError(f"--environment: this cluster {purpose}; give --data FILE")
        return None

    def decode_state(self, content: bytes) -> "TaskState":
        """The reverse of `model.state.encode()`. Raises ValueError or TypeError."""
        raise ValueError("models of this task have no state")

    def evaluate(
        self,
        model: "UsableModel",
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> "Assessment":
        """The quality on data that were not used in training. Raises DataError.

        events: the column of `--events`. Raises ConfigError if the task has no use for it.
        """
        from gossipfl.data.preprocessing.inputs import notes_on_blank

        refuse_events(events)
        if (held := testing_part(data)) is not None:
            note(f"only {held} is evaluated")
        readings = self.builder.estimating(model.row_scale).read(held or data, given)
        for each in (*readings.notes, *notes_on_blank(readings.blank)):
            note(each)
        found = self.reporter(self.schema).assess(model, readings)
        if isinstance(data, Path):
            from gossipfl.tasks.sound_rows import describe, screen_file

            screened = screen_file(readings, self.schema, is_supervised=self.is_supervised)
            for finding in screened.findings:
                note(describe(finding))
            if screened.findings and (sound := screened.sound) and len(sound) < len(readings):
                result = self.reporter(self.schema).assess(model, sound).lines[0]
                note(f"the result includes these rows; without them, {result}")
        if readings.recordings is None:
            return found
        from gossipfl.tasks.recordings import with_wholes

        return with_wholes(found, model, readings)

    def test(
        self, model: "UsableModel", data: Path | Arrays, test: Path, given: FileFormat
    ) -> "Assessment":
        """`evaluate` on the rows of `test`, right after training on `data`."""
        return self.evaluate(model, test, given)

    def wrapper(self, model: "UsableModel") -> "Wrapper | None":
        """The function that exported files have around the network, if its outputs need one."""
        return None
