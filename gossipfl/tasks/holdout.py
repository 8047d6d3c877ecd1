"""Holds back the later rows of a device, and scores models on them."""

from typing import ClassVar, Final, Self

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset, out_of_reach
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.sampling.block import are_sorted
from gossipfl.data.schema import Schema
from gossipfl.errors import TooFewRows
from gossipfl.learning.report import probabilities

# Share of a device's rows that are held back.
LATER: Final = 0.25
BY_TIME: Final = "the last quarter in time"
BY_ORDER: Final = "the last quarter"
BY_CLASS: Final = "the last quarter of each class"
SPREAD: Final = "every fourth row, because the rows are sorted by the target"


@frozen(eq=False)
class Holdout:
    """The default is that of supervised learning. `Trial.holdout` can name another class.

    earlier: the examples to learn from.  later: those to test with.
    rule: which rows were held back, in words.
    """

    # Whether the schema has to come from the rows of a single device.
    is_series: ClassVar[bool] = False
    schema: Schema
    earlier: Dataset
    later: Dataset
    rule: str

    @classmethod
    def of(cls, device: DeviceRows, schema: Schema, given: FileFormat) -> Self:
        """Raises TooFewRows unless both parts have an example."""
        examples = device.examples
        assert examples is not None
        has_times = device.timeline is not None and device.timeline.times is not None
        is_later, rule = _choose_later(examples, has_times=has_times)
        later = np.flatnonzero(is_later)
        earlier = _apart_from(later, examples)
        if not (later.size and earlier.size):
            raise TooFewRows(f"{device.name}: too few rows to hold some back")
        return cls(schema, examples.take(earlier), examples.take(later), rule)

    @property
    def rows(self) -> int:
        """Number of rows to learn from."""
        return len(self.earlier)

    def finish(self, model: TrainedModel, held: Dataset | None) -> TrainedModel:
        """The model as `train` returns it.  held: the last of `earlier`, which validated it."""
        return model

    def on_node(self, model: TrainedModel, rounds: int) -> TrainedModel:
        """The model of a simulated node, with the state that a real one has after these rounds."""
        return model

    def losses(self, model: TrainedModel) -> Float64Array:
        """f64[n], for each later row: 1 for a wrong class and 0 for the right one, or the squared
        error. Several targets count in their deviations, because their units differ.
        """
        return self.losses_of(model.outputs(self.later.features), model.manifest.loss)

    def losses_of(self, outputs: Float32Array, loss: str | None) -> Float64Array:
        """`losses` for the outputs of a model with this `Manifest.loss`."""
        targets = self.later.targets
        if self.later.classification:
            return np.asarray(probabilities(outputs).argmax(1) != targets, np.float64)
        if loss == "binary":
            return np.asarray(((outputs > 0) != targets).mean(1), np.float64)
        errors = outputs.astype(np.float64) - targets
        if errors.shape[1] > 1:
            errors /= [deviation for _, deviation in self.schema.target_scale]
        return np.asarray(np.square(errors).mean(1))

    def fixed_loss(self, *, is_share: bool) -> float | None:
        """The mean of `losses` for always answering the usual class or value. None if unknown.

        is_share: whether the losses count wrong answers, as for labels that are 0 or 1.
        """
        known = self.earlier.targets
        targets = self.later.targets
        if self.later.classification:
            classes, counts = np.unique(known, return_counts=True)
            return float(np.mean(targets != classes[counts.argmax()]))
        if is_share:
            return float(np.mean(targets != (known.mean(0) > 0.5)))
        if self.is_series or targets.shape[1] > 1:
            return None
        return float(np.square(targets - known.mean(dtype=np.float64)).mean())


def _choose_later(examples: Dataset, *, has_times: bool) -> tuple[Mask, str]:
    """Which examples are held back, and the rule."""
    count = len(examples)
    strata = [np.arange(count)]
    rule = BY_TIME if has_times else BY_ORDER
    if examples.classification:
        # The end of rows that are sorted by class would be a class that the device never saw.
        if not has_times or _are_in_blocks(examples.targets):
            strata = [np.flatnonzero(examples.targets == x) for x in np.unique(examples.targets)]
            rule = BY_CLASS
    elif not has_times and examples.recordings is None and are_sorted(examples.targets[:, 0]):
        return np.arange(count) % 4 == 1, SPREAD
    is_later = np.zeros(count, np.bool_)
    for rows in strata:
        recordings = None if examples.recordings is None else examples.recordings[rows]
        is_later[rows] = _last_quarter(len(rows), None if has_times else recordings)
    return is_later, rule


def _last_quarter(count: int, recordings: IndexArray | None) -> Mask:
    """Recordings stay whole if there are several, because the windows of one are much alike."""
    if recordings is not None:
        numbers = [*dict.fromkeys(recordings.tolist())]
        if len(numbers) > 1:
            return np.isin(recordings, numbers[-_quarter(len(numbers)) :])
    return np.arange(count) >= count - _quarter(count)


def _apart_from(later: IndexArray, examples: Dataset) -> IndexArray:
    """The examples that share no reading with the later ones."""
    if examples.recordings is None:
        return out_of_reach(later, examples)
    is_apart = ~np.isin(examples.recordings, examples.recordings[later])
    is_apart[out_of_reach(later, examples)] = True
    return np.flatnonzero(is_apart)


def _are_in_blocks(classes: np.ndarray) -> bool:
    """Whether there are several classes, and these come in less than two runs each."""
    runs = 1 + np.count_nonzero(np.diff(classes))
    return bool(1 < runs < 2 * len(np.unique(classes)))


def _quarter(count: int) -> int:
    """One of two, and none of one."""
    return int(LATER * count + 0.5)
