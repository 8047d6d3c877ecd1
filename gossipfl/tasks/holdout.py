"""Holds back the later rows of a device, and scores models on them."""

from functools import partial
from typing import ClassVar, Final, Self, cast

import numpy as np
from attrs import evolve, field, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset, Targets, out_of_reach
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.sampling.block import are_sorted
from gossipfl.data.schema import Schema
from gossipfl.errors import TooFewRows
from gossipfl.learning.linear_rival import linear_outputs
from gossipfl.learning.own.history import spread
from gossipfl.learning.report import probabilities


@frozen
class Stretch:
    """The rows to test, from `begin` to `end` as shares of a device's rows.

    name: of all stretches that are tested together, for the user.
    """

    begin: float
    end: float
    name: str

    def places(self, count: int) -> slice:
        """Among this many rows. The last quarter has one of two rows, and none of one."""
        first, last = (count - int((1 - share) * count + 0.5) for share in (self.begin, self.end))
        return slice(first, last)


LAST_QUARTER: Final = Stretch(0.75, 1.0, "the last quarter")
# The first of these still follows half of a device's history.
SUCCESSIVE: Final = tuple(
    Stretch(sixth / 6, (sixth + 1) / 6, "three stretches of the last half") for sixth in (3, 4, 5)
)
# Of twelve rows that are sorted by the target, each counts as this twelfth of the history.
# So each stretch has rows from the whole file.
TURNS: Final = (0, 9, 3, 6, 1, 10, 4, 7, 2, 11, 5, 8)
SPREAD: Final = "rows from the whole file, because it is sorted by the target"
# The labelled rows of a new device.
FEW_ROWS: Final = 20


@frozen(eq=False)
class Holdout:
    """The default is that of supervised learning. `Trial.holdout` can name another class.

    earlier: the examples to learn from.  later: those to test with.
    rule: which rows were held back, in words.
    is_by_class: whether the order of the rows only holds within each class.
    """

    # Whether the schema has to come from the rows of a single device.
    is_series: ClassVar[bool] = False
    # What `as_new` leaves a device, in words.
    few: ClassVar[str] = f"up to {FEW_ROWS} labelled rows"
    schema: Schema
    earlier: Dataset
    later: Dataset
    rule: str
    is_by_class: bool = field(default=False, kw_only=True)

    @classmethod
    def of(
        cls, device: DeviceRows, schema: Schema, given: FileFormat, stretch: Stretch = LAST_QUARTER
    ) -> Self:
        """Raises TooFewRows unless both parts have an example."""
        examples = device.examples
        assert examples is not None
        has_times = device.timeline is not None and device.timeline.times is not None
        # The end of rows that are sorted by class would be a class that the device never saw.
        is_by_class = examples.classification and (
            not has_times or _are_in_blocks(examples.targets)
        )
        choose = partial(_choose, examples, has_times=has_times, is_by_class=is_by_class)
        is_tested, rule = choose(stretch)
        is_unknown, _ = choose(evolve(stretch, end=1.0))
        later = np.flatnonzero(is_tested)
        earlier = _apart_from(np.flatnonzero(is_unknown), examples)
        if not (later.size and earlier.size):
            raise TooFewRows(f"{device.name}: too few rows to hold some back")
        parts = examples.take(earlier), examples.take(later)
        return cls(schema, *parts, rule, is_by_class=is_by_class)

    def shortened(self, rows: int, *, is_by_class: bool = False) -> Self:
        """The same test, after only the newest of the earlier rows, or of those of each class."""
        earlier = self.earlier
        if not is_by_class:
            return evolve(self, earlier=earlier.newest(rows))
        classes = np.unique(earlier.targets)
        kept = [np.flatnonzero(earlier.targets == each)[-rows:] for each in classes]
        return evolve(self, earlier=earlier.take(np.sort(np.concatenate(kept))))

    def as_new(self) -> Self:
        """The same test for a device that has just been installed. Raises TooFewRows."""
        if self.is_by_class:
            classes = len(np.unique(self.earlier.targets))
            return self.shortened(max(1, FEW_ROWS // classes), is_by_class=True)
        if self.rule == SPREAD:
            return evolve(self, earlier=self.earlier.take(spread(np.arange(self.rows), FEW_ROWS)))
        return self.shortened(FEW_ROWS)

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

    def fixed_losses(self, known: Targets, loss: str | None) -> Float64Array:
        """`losses` for always answering the usual class or value of these targets."""
        if self.later.classification:
            counts = np.bincount(cast(IndexArray, known))
            return np.asarray(self.later.targets != counts.argmax(), np.float64)
        usual = known.mean(0, dtype=np.float64) - (0.5 if loss == "binary" else 0)
        return self.losses_of(np.tile(usual, (len(self.later), 1)), loss)

    def simple_losses(self, manifest: Manifest) -> Float64Array:
        """`losses` for a simple rival, which learns from the device alone."""
        outputs = linear_outputs(manifest.model(), self.earlier, self.later.features)
        return self.losses_of(outputs, manifest.loss)

    @classmethod
    def name_simple(cls, *, is_share: bool) -> tuple[str, str]:
        """The heading of that rival in a table, and its name in a sentence."""
        kind = "logistic" if is_share else "ridge"
        return kind, f"a {kind} regression without the cluster"


def _choose(
    examples: Dataset, stretch: Stretch, *, has_times: bool, is_by_class: bool
) -> tuple[Mask, str]:
    """Which examples are in the stretch, and the rule."""
    count = len(examples)
    strata = [np.arange(count)]
    rule = f"{stretch.name} in time" if has_times else stretch.name
    is_plain = not (has_times or examples.classification) and examples.recordings is None
    if is_by_class:
        strata = [np.flatnonzero(examples.targets == x) for x in np.unique(examples.targets)]
        rule = f"{stretch.name} of each class"
    elif is_plain and are_sorted(examples.targets[:, 0]):
        turns = np.resize(TURNS, count)
        return np.isin(turns, np.arange(len(TURNS))[stretch.places(len(TURNS))]), SPREAD
    is_chosen = np.zeros(count, np.bool_)
    for rows in strata:
        recordings = None if has_times or examples.recordings is None else examples.recordings[rows]
        is_chosen[rows] = _within(stretch, len(rows), recordings)
    return is_chosen, rule


def _within(stretch: Stretch, count: int, recordings: IndexArray | None) -> Mask:
    """Recordings stay whole if there are several, because the windows of one are much alike."""
    if recordings is not None:
        numbers = [*dict.fromkeys(recordings.tolist())]
        if len(numbers) > 1:
            return np.isin(recordings, numbers[stretch.places(len(numbers))])
    is_chosen = np.zeros(count, np.bool_)
    is_chosen[stretch.places(count)] = True
    return is_chosen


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
