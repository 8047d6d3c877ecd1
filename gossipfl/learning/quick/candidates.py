"""The corrections that compete: none, the changes, and the changes with each of the filters."""

import math
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.quality.order import coarseness
from gossipfl.kernels import engine
from gossipfl.kernels.reference.quick import LOGIT_STEP, SIZE_ROWS, SLIPS
from gossipfl.learning.quick.changes import Changes
from gossipfl.learning.quick.grid import KNOTS, Grid

NOTHING, CHANGES, FIRST_FILTER = range(3)
# Each row is predicted from the states of this many lessons before it.
HORIZONS: Final = 1, 12, 48
# One in this many targets can be a typo, without changing any size.
TYPO_ROWS: Final = 50
# Single lessons after which the past states are copied to make room.
SPARE_ROWS: Final = 16
_PLACES: Final = HORIZONS[-1] - np.array(HORIZONS)  # among the past states

# For `_Filters`.
# The prior counts like one exact row with a change of this many median errors.
PRIOR_ERRORS: Final = 15.0
PIECES: Final = 6
# Of each filter: the lessons after which a weight has drifted away, the variance of the noise, and
# whether it has the pieces.
FILTERS: Final = (
    (8, 0.03, False),
    (200, 0.03, False),
    (200, 1.0, False),
    (1000, 0.003, False),
    (200, 0.03, True),
    (200, 1.0, True),
)


class _Filters:
    """Kalman filters that follow a slow drift of a model's errors.

    Each is a Bayesian regression on a level, the columns and their pieces, whose weights drift
    (Obst, de Vilmarest and Goude, arXiv:2009.06527). They differ in their memory and in the noise
    they expect.

    functions: f64[knots of all columns, d], the heights of the curves that they weigh.
    """

    def __init__(
        self, grid: Grid, tents: Float64Array, peaks: Float64Array, *, has_classes: bool, count: int
    ) -> None:
        """tents: of the rows so far.  peaks: f64[outputs], large but usual errors.

        count: how many of FILTERS to run.
        """
        self.functions = _functions(grid, tents)
        size = self.functions.shape[1]
        lines = 1 + len(grid.columns)
        settings = [
            (math.exp(-1 / span), noise, size if has_pieces else lines)
            for span, noise, has_pieces in FILTERS[:count]
        ]
        priors = np.array([np.arange(size) < used for *_, used in settings], np.float64)
        priors = priors.reshape(count, size)
        self._filters = np.array(settings).reshape(count, 3), priors
        self._has_classes = has_classes
        self._state = (
            np.zeros((count, len(peaks), size)),
            priors[:, None] * np.eye(size),
            np.tile(peaks, (count, 1)),
        )

    def learn(
        self, values: Float64Array, answers: Float64Array, targets: Float64Array
    ) -> Float64Array:
        """The weights f64[n, filters, outputs, d] after each row.  values: f64[n, d]."""
        weights = np.empty((len(values), *self._state[0].shape))
        lessons = values, answers, targets
        engine.quick().run_filters(lessons, self._has_classes, self._filters, self._state, weights)
        return weights


def _functions(grid: Grid, tents: Float64Array) -> Float64Array:
    """The level, a line for each column, and then the pieces."""
    columns = len(grid.columns)
    shares = tents.mean(0).reshape(columns, KNOTS)
    level = np.zeros((columns, KNOTS, 1))
    level[0] = 1
    lines = np.zeros((columns, KNOTS, columns))
    pieces = np.zeros((columns, KNOTS, columns, PIECES))
    for column, knots in enumerate(grid.knots):
        count = len(knots)
        if count == 1:
            continue
        size = np.sqrt(grid.relevance[column])
        centred = knots - shares[column, :count] @ knots
        deviation = np.sqrt(shares[column, :count] @ np.square(centred))
        if grid.columns[column] not in grid.clocks:  # a phase has no trend
            lines[column, :count, column] = size * centred / deviation
        inner = count - 2
        used = min(PIECES, inner)
        centres = 1 + (2 * np.arange(used) + 1) * inner // (2 * used)
        places = np.interp(knots, knots[centres], np.arange(used))
        curves = np.maximum(0, 1 - np.abs(places[:, None] - np.arange(used)))
        pieces[column, :count, column, :used] = size * curves
    parts = [part.reshape(columns * KNOTS, -1) for part in (level, lines, pieces)]
    return np.hstack([parts[0], parts[1], parts[2][:, parts[2].any(0)]])


@frozen(eq=False)
class State:
    """What the candidates have learnt until one moment.

    changes: f64[searches, knots of all columns, outputs], the newest first.
    weights: f64[filters, outputs, d].  functions: see `_Filters`.
    """

    grid: Grid
    changes: Float64Array
    weights: Float64Array
    functions: Float64Array

    def heights(self, changed: Float64Array, shares: Float64Array) -> Float64Array:
        """Those of the mix, like `changed`, the sum of changes.  shares: f64[candidates, lanes]."""
        weights = (shares[FIRST_FILTER:, :, None] * self.weights).sum(0)
        heights: Float64Array = (1 - shares[NOTHING]) * changed + self.functions @ weights.T
        return heights


class _Past:
    """The states after each of the last lessons, as far back as the longest horizon."""

    def __init__(self, *shape: int) -> None:
        self._states = np.zeros((HORIZONS[-1], *shape))
        self._end = HORIZONS[-1]

    @property
    def last(self) -> Float64Array:
        return np.array(self._states[self._end - 1])

    def extend(self, new: Float64Array) -> Float64Array:
        """Returns the past states, followed by these."""
        start = self._end - HORIZONS[-1]
        if self._end + len(new) > len(self._states):
            past = self._states[start : self._end]
            self._states = np.empty((len(past) + max(len(new), SPARE_ROWS), *past.shape[1:]))
            self._states[: len(past)] = past
            start = 0
        self._end = start + HORIZONS[-1] + len(new)
        self._states[self._end - len(new) : self._end] = new
        return self._states[start : self._end]


class Candidates:
    """Answers and targets are f64[n, outputs]: values, or logits and a 1 for the class."""

    def __init__(
        self,
        readings: Float32Array,
        answers: Float64Array,
        targets: Float64Array,
        errors: Float64Array,
        *,
        stored: tuple[Float32Array, Float64Array] | None = None,
        has_filters: bool = True,
        clocks: tuple[int, ...] = (),
        resolutions: Float64Array | float = 0.0,
    ) -> None:
        """These rows only give knots and sizes.  errors: from before each row was learnt.

        stored: only for classes, the readings and logits of a sample of all rows.
        """
        outputs = targets.shape[1]
        has_classes = stored is not None
        if stored is not None:
            self.grid = Grid.measure(readings, targets, errors, clocks, resolutions)
            self._changes = [Changes.of_classes(self.grid, *stored)]
            usual = _limited(errors, 1 + len(targets) // TYPO_ROWS)
            peaks = LOGIT_STEP * np.maximum(np.abs(usual).max(0), SLIPS)
        else:
            deviations = _deviations(targets)
            remaining = _limited(targets - answers, 1)
            values = _limited(targets, 1 + len(targets) // TYPO_ROWS)
            self.grid = Grid.measure(
                readings, values / deviations, remaining / deviations, clocks, resolutions
            )
            least_noises = coarseness(targets).tolist()
            lanes = zip(answers.T, errors.T, deviations.tolist(), least_noises, strict=True)
            self._changes = [Changes.of_value(self.grid, *lane) for lane in lanes]
            usual = _limited(remaining, len(targets) // TYPO_ROWS)
            peaks = np.maximum(np.abs(usual).max(0), 1e-3 * deviations)
        _, shares = self.grid.locate(readings)
        filters = len(FILTERS) if has_filters else 0
        self._filters = _Filters(self.grid, shares, peaks, has_classes=has_classes, count=filters)
        knots, size = self._filters.functions.shape
        self._sizes = None if has_classes else Sizes(errors, len(self.grid.columns))
        self._heights = _Past(knots, outputs)
        self._weights = _Past(filters, outputs, size)

    @property
    def state(self) -> State:
        changes = np.concatenate([each.effects for each in self._changes], axis=2)
        found = changes.sum(0)
        squares = np.square(found).sum(0)
        changes *= (self._heights.last * found).sum(0) / (squares + 1e-300)  # see `Sizes`
        return State(self.grid, changes, self._weights.last, self._filters.functions)

    def learn(
        self, readings: Float32Array, answers: Float64Array, targets: Float64Array
    ) -> Float64Array:
        """f64[n, horizons, candidates, outputs]: what each had said before it learnt the row."""
        count = len(readings)
        places, shares = self.grid.locate(readings)
        values = shares @ self._filters.functions
        earlier = np.arange(count)[:, None] + _PLACES

        new_heights = self._find_changes(places, answers, targets)
        if self._sizes is not None:
            self._sizes.refine(new_heights, places, targets - answers)
        heights = self._heights.extend(new_heights)
        changed = answers[:, None] + (shares[:, None, None] @ heights[earlier])[:, :, 0]
        # The filters get what the changes leave with the row. Otherwise both would follow it.
        explained = answers + (shares[:, None] @ new_heights)[:, 0]
        learnt = self._filters.learn(values, explained, targets)
        weights = self._weights.extend(learnt)

        said = np.empty((count, len(HORIZONS), FIRST_FILTER + weights.shape[1], targets.shape[1]))
        said[:, :, NOTHING] = answers[:, None]
        said[:, :, CHANGES:] = changed[:, :, None]
        said[:, :, FIRST_FILTER:] += (weights[earlier] @ values[:, None, None, :, None])[..., 0]
        return said

    def _find_changes(
        self, places: Float64Array, answers: Float64Array, targets: Float64Array
    ) -> Float64Array:
        if len(self._changes) == 1:
            return self._changes[0].learn(places, answers, targets)
        lanes = [
            changes.learn(places, answers[:, lane, None], targets[:, lane, None])
            for lane, changes in enumerate(self._changes)
        ]
        return np.concatenate(lanes, axis=2)


def _limited(values: Float64Array, count: int) -> Float64Array:
    """This number of the lowest and of the highest ones count as the next, if there are enough."""
    if len(values) < 5 * count:
        return values
    ordered = np.sort(values, axis=0)
    limited: Float64Array = values.clip(ordered[count], ordered[-1 - count])
    return limited


def _deviations(targets: Float64Array) -> Float64Array:
    """f64[outputs], above 0. A target that is nearly always the same has that of its exceptions."""
    level = np.abs(targets).min(0)
    deviations: Float64Array = np.where(level > 0, 0.02 * level, 1.0)
    for count in 1, 1 + len(targets) // TYPO_ROWS:
        measured = _limited(targets, count).std(0)
        deviations = np.where(measured > 1e-9 * level, measured, deviations)
    return deviations


class Sizes:
    """A ridge regression of the model's errors on the changes, with one factor for each value.

    It refines their size, because their shifts lie a quarter apart. Otherwise the filters would
    make up the difference. They would keep the weight that this earns them after the change has
    passed, and then only follow noise.
    """

    def __init__(self, errors: Float64Array, columns: int) -> None:
        """errors: f64[n, outputs] of earlier rows."""
        usual = np.sort(np.abs(errors), axis=0)[len(errors) // 2]
        self._prior = np.square(PRIOR_ERRORS * usual) + 1e-30
        self._places = np.zeros((0, columns))
        self._errors = errors[:0]

    def refine(self, heights: Float64Array, places: Float64Array, errors: Float64Array) -> None:
        """Scales those of `Changes.learn` in place.  errors: f64[n, outputs]."""
        self._places = np.concatenate([self._places[-SIZE_ROWS:], places])
        self._errors = np.ascontiguousarray(np.concatenate([self._errors[-SIZE_ROWS:], errors]))
        engine.quick().refine_sizes(self._places, self._errors, self._prior, heights)
