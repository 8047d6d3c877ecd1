"""Reports on a model: what it learns, the result of its training, and that of simpler rivals."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

import attrs
from attrs import frozen

from gossipfl.common.listing import escaped, first_names
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.schema import Schema
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.quality import Hits, doubt
from gossipfl.learning.report import LabelReport, ValueReport
from gossipfl.tasks.naive import Guess
from gossipfl.tasks.reports import Assessment, Line, assess_labels, assess_values

if TYPE_CHECKING:  # `data show` describes a task without the code of models and clusters
    from gossipfl.answers.trained import TrainedModel, UsableModel


@frozen(kw_only=True)
class Outcome:
    """Result of a training.

    fits, best: number of fits, and the one whose model was kept. 0 for a ridge regression.
    validation: evaluation of the kept model. It has no samples without validation rows.
    held: the validation rows, as they were read.
    naive: the best guess without a model for them, or None without validation rows.
    linear: the evaluation of a linear model on them, for tables with hidden layers.
    learning_rate: at the end.
    warnings: about the data, for the user.
    given: format of the data files.
    assessment: the task's own on the validation rows, if `validation` says too little.
    wholes: the recordings of `held` with the right class, and all of them, if it has any.
    held_groups: the people or machines of recordings that are only in `held`.
    """

    model: "TrainedModel"
    fits: int
    best: int
    stopped_early: bool
    validation: Evaluation
    held: Dataset | None
    naive: Guess | None
    linear: Evaluation | None
    learning_rate: float
    warnings: tuple[str, ...]
    given: FileFormat = PLAIN
    assessment: Assessment | None = None
    wholes: tuple[int, int] | None = None
    held_groups: tuple[str, ...] = ()


def quality(evaluation: Evaluation, names: tuple[str, ...] = ()) -> str:
    """The validation result in a few words, or "" without validation rows.

    names: of the values that a regression predicts.
    """
    if evaluation.accuracy is not None:
        return f", validation accuracy {evaluation.accuracy:.2%}"
    if evaluation.errors and names:
        errors = zip(evaluation.errors, names, strict=True)
        return ", validation error " + ", ".join(f"{error:.4g} in {name}" for error, name in errors)
    if evaluation.error is not None:
        return f", validation error {evaluation.error:.4g}"
    return ""


def compare_rivals(outcome: Outcome) -> Iterator[str]:
    """A sentence for a guess and for a linear model, as far as their results are known."""
    names = outcome.model.manifest.schema.value_names
    naive = outcome.naive
    found, is_beaten = _compare(outcome.validation, naive, names)
    if naive is not None and found:
        text = f"without a model, {naive.what} gives {found}"
        yield text if is_beaten else f"{text}: this model is no better than that guess"
    found, is_beaten = _compare(outcome.validation, outcome.linear, names)
    if found:
        text = f"a linear model gives {found}"
        yield text if is_beaten else f"{text}: --linear is as good here, and far smaller"


def _compare(
    evaluation: Evaluation, rival: Guess | Evaluation | None, names: tuple[str, ...]
) -> tuple[str, bool]:
    """The rival's result in words or "", and whether the evaluated model is better."""
    if rival is None or not evaluation.samples:
        return "", False
    if evaluation.accuracy is not None and rival.accuracy is not None:
        return f"{rival.accuracy:.2%}", evaluation.accuracy > rival.accuracy
    if not (evaluation.errors and names):
        return "", False
    pairs = zip(rival.errors, names, strict=True)
    found = ", ".join(f"{error:.4g} in {name}" for error, name in pairs)
    return found, sum(evaluation.errors) < sum(rival.errors)


def validation_line(outcome: Outcome, kept: str) -> str:
    """kept: such as "the model of epoch 3 of 13"."""
    found = quality(outcome.validation, outcome.model.manifest.schema.value_names)
    rows = outcome.validation.samples
    noun = outcome.model.manifest.schema.noun
    if not found:
        return f"kept {kept}; no validation error: too few {noun} to hold back, or --validation 0"
    return (
        f"{found.removeprefix(', ')} on {rows:,} {noun} kept out of training{doubt(rows)} ({kept})"
    )


def held_lines(outcome: Outcome) -> Iterator[str]:
    """Which recordings and groups validation has used."""
    if outcome.wholes is not None and outcome.wholes[1] < outcome.validation.samples:
        yield wholes_line(*outcome.wholes)
    if outcome.held_groups:
        names = outcome.held_groups
        yield escaped(f"groups kept out of training: {first_names([*map(repr, names)], 5)}")


def wholes_line(right: int, count: int) -> str:
    return f"whole recordings: {right:,} of {count:,} right ({right / count:.1%})"


def class_hits(outcome: Outcome) -> Hits:
    """For each class, the validation rows with a correct prediction, and all of them."""
    hits = outcome.validation.hits
    classes = outcome.model.manifest.schema.classes
    return dict(zip(classes, hits, strict=True)) if len(hits) == len(classes) else {}


class Reporter:
    """The part of a task that describes its models and results. `Task.reporter` names the class."""

    def __init__(self, schema: Schema) -> None:
        self.schema = schema

    @property
    def purpose(self) -> str:
        """Such as "predicts power"."""
        return f"predicts {' and '.join(self.schema.target)}"

    def describe(self) -> str:
        """What the model learns, for the user who checks a proposed schema."""
        names = " and ".join(self.schema.target)
        return f"Predicts {names}: a value, from {self.schema.describe_inputs()}"

    def count_examples(self, examples: Examples) -> str:
        """Such as "1,000 rows make 990 examples of 10 rows"."""
        timeline = examples.timeline
        windowing = self.schema.windowing
        made = f"{len(timeline.table):,} rows"
        pauses = timeline.starts.size - 1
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

    def describe_outcome(self, outcome: Outcome, kept: str, test: Sequence[Line]) -> list[Line]:
        """What `train` prints.  kept: which model was kept.  test: the lines for --test."""
        return [
            validation_line(outcome, kept),
            *held_lines(outcome),
            *compare_rivals(outcome),
            *test,
        ]

    def assess(self, model: "UsableModel", examples: Dataset) -> Assessment:
        """The quality on examples with known targets. Raises DataError."""
        report = model.judge(examples)
        if isinstance(report, LabelReport):
            return assess_labels(report, self.schema.value_names)
        assert isinstance(report, ValueReport)
        return assess_values(report, self.schema.value_names, self.schema.noun)

    def plain_outcome(self, outcome: Outcome) -> dict[str, Any]:
        """The results on the validation rows as JSON values."""
        validation = outcome.validation
        naive = outcome.naive
        linear = outcome.linear
        return {
            "validation": {
                "samples": validation.samples,
                "loss": validation.loss if validation.samples else None,
                "accuracy": validation.accuracy,
                "error": validation.error,
                "recognised": class_hits(outcome),
            },
            "naive": None if naive is None else attrs.asdict(naive),
            "linear": linear and {"accuracy": linear.accuracy, "errors": linear.errors},
        }
