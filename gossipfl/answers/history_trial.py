"""Tests on later rows whether inputs from history lower the error of a device's own model.

Rows that are held back at random would flatter history, because neighbours share their means.
A ridge regression misses some of the largest gains, so the test fits the models that a node uses.
"""

import itertools
import statistics
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.answers.local.definition import Encoding, is_table, local_manifest, measure
from gossipfl.answers.own_models import recipe_of
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.running_means import with_some_single
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.history import describe_span
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.data.transforms.targets import from_scale
from gossipfl.errors import DataError
from gossipfl.learning.own.history import History
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.report import label_probabilities, probabilities
from gossipfl.learning.trainer.model_rows import model_rows
from gossipfl.learning.trainer.training import TrainingDiverged

# The fewest labelled rows for a test, and the most that it uses.
ROWS_MIN: Final = 150
ROWS_MAX: Final = 1200
# The newest rows of a log, or lessons, that are read for it.
NEWEST_ROWS: Final = 30_000
# With more columns, the model would have too many inputs to learn from so few rows.
COLUMNS_MAX: Final = 48
# Each stretch between two of these shares of the rows is predicted from all rows before it.
CUTS: Final = (1 / 2, 2 / 3, 5 / 6, 1)
# History has to leave at most this share of the error. Single rows lose about a tenth by it.
RATIO_MAX: Final = 0.9
# Errors below this share of the values' variance differ by the chance of training.
FLOOR: Final = 0.001

# A half-life, and the raw, labelled rows of one device with these means, in the order of time.
Sample = tuple[float, Dataset]


@frozen
class HistoryGain:
    """votes: the half-life and `_find_ratio` of each device that has tested, at least one."""

    votes: Sequence[tuple[float, float]]

    @property
    def half_life_s(self) -> float:
        """The median of the devices' half-lives."""
        return statistics.median_low(half_life_s for half_life_s, _ in self.votes)

    @property
    def ratio(self) -> float:
        """The lowest ratio of errors that more than half of the devices reach."""
        return statistics.median_high(ratio for _, ratio in self.votes)

    @property
    def is_clear(self) -> bool:
        """Whether most of the devices gain clearly."""
        return self.ratio <= RATIO_MAX

    @property
    def share(self) -> float:
        """The part of the error that history removes, on the middle device."""
        return 1 - statistics.median(ratio for _, ratio in self.votes)

    def describe(self) -> str:
        """A clause with the finding."""
        means = f"running means of {describe_span(self.half_life_s)}"
        if not self.is_clear:
            return f"{means} do not clearly lower the error on later rows"
        found = f"{means} lower the error on later rows by {100 * self.share:.0f} %"
        count = len(self.votes)
        gaining = sum(ratio <= RATIO_MAX for _, ratio in self.votes)
        return found if count == 1 else f"{found} ({gaining} of {count} tested devices gain)"


def can_try(manifest: Manifest) -> bool:
    """Whether evidence can give this model inputs from history."""
    schema = manifest.schema
    is_narrow = schema.present_width <= COLUMNS_MAX
    return schema.lacks_history and is_narrow and is_table(manifest) and not manifest.privacy


def find_gain(
    manifest: Manifest, samples: Iterable[Sample], *, confirms: bool = False
) -> HistoryGain | None:
    """None if no device can tell. It blocks.  confirms: a gain has to repeat in a second fit."""
    votes = []
    for half_life_s, rows in samples:
        with suppress(DataError, TrainingDiverged):  # training reports it
            ratio = _find_ratio(manifest, half_life_s, rows)
            if confirms and ratio and ratio <= RATIO_MAX:
                # Without the first row, the fits draw other batches.
                again = _find_ratio(manifest, half_life_s, rows.take(np.arange(1, len(rows))))
                ratio = again and max(ratio, again)
            if ratio:
                votes.append((half_life_s, ratio))
    return HistoryGain(votes) if votes else None


def _find_ratio(manifest: Manifest, half_life_s: float, rows: Dataset) -> float | None:
    """The error with history, divided by that without. None if the rows cannot tell."""
    rows = rows.take(np.arange(0, len(rows), -(-len(rows) // ROWS_MAX)))
    schema = manifest.schema.with_history(half_life_s)
    truth = rows.target_matrix(schema.outputs)
    if len(rows) < ROWS_MIN or not np.ptp(truth, axis=0).any():
        return None
    plain = schema.with_history(0.0)
    present = rows.without_history()
    errors = _later_errors(manifest, schema, rows), _later_errors(manifest, plain, present)
    # In one stretch, the machine can do what it has never done before. That says little.
    ratio = float(np.sqrt(np.median(np.divide(*errors))))
    return ratio if np.isfinite(ratio) else None


def _later_errors(like: Manifest, schema: Schema, rows: Dataset) -> Float64Array:
    """The mean squared error in each stretch, in variances of the targets."""
    encoding = measure(local_manifest(like, schema), rows, (), has_pieces=like.schema.is_tabular)
    truth = rows.target_matrix(schema.outputs)
    variances = truth.var(0).mean() if schema.classes else truth.var(0)
    errors = []
    for first, end in itertools.pairwise(round(share * len(rows)) for share in CUTS):
        earlier = with_some_single(rows.take(np.arange(first)))
        answers = _answer(encoding, earlier, rows.take(np.arange(first, end)))
        squares = np.square(answers - truth[first:end]) / np.where(variances, variances, 1)
        # Below the error of one wrong class, two models differ only in how sure they are.
        floor = 2 / (squares.size * variances) if schema.classes else FLOOR
        errors.append(squares.mean() + floor)
    return np.array(errors)


def _answer(encoding: Encoding, earlier: Dataset, later: Dataset) -> Float64Array:
    """The values or probabilities f64[later rows, outputs] after learning the earlier ones."""
    manifest = encoding.manifest
    spec = manifest.model()
    first, last = (prepare(manifest.input_basis(), x, encoding.scale) for x in (earlier, later))
    learnt, asked = model_rows(spec, first, last, None)
    assert asked is not None
    outputs = fit_twin(History(learnt), recipe_of(manifest)).outputs(asked)
    if manifest.schema.classes:
        return probabilities(outputs)
    if manifest.claims_probabilities:
        return label_probabilities(outputs)
    return from_scale(spec.target_scale, outputs).astype(np.float64)
