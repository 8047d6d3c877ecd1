"""Trains networks on the rows of one device."""

import math
from collections.abc import Callable
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask, Vector
from gossipfl.learning.learner import NO_OFFSETS
from gossipfl.learning.own.history import History
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.offsets import with_offsets

STEPS: Final = 2000
BATCH_MAX: Final = 64
# A network stops after twice the steps of its best result, and this many more.
PATIENCE: Final = 100
# A classifier also stops when the losses of its left-out rows add up to less than this, so that all
# are right. Fewer rows count as this number.
SOLVED_LOSS: Final = math.log(2)
SOLVED_ROWS: Final = 50
# Between two checks, the steps so far grow by this share, within these limits.
GROWTH: Final = 1 / 6
CHECK_STEPS_MIN: Final = 4
CHECK_STEPS_MAX: Final = 100
# Weight of the newest parameters in the running mean that is the result. Single steps oscillate.
AVERAGING: Final = np.float32(0.3)
# The learning rate is divided by this number whenever the loss is this many times the first one.
CUT: Final = 4.0
EXPLOSION: Final = 20.0
# Limits of the rows that are copied at a time, which bound the memory.
COPIED_BYTES: Final = 2**18
JUDGED_ROWS: Final = 300
# The settings of this many steps are encoded at once, which takes hardly longer than for a few.
ENCODED_STEPS: Final = 500
# Multiply-adds that take as long as the Python around one call of the kernels.
CALL_OPERATIONS: Final = 2_000_000
# Without a gradient, moments fade, and with Adam's decay also weights. Denormal numbers then make a
# step several times as slow. From these sizes, they need more than CHECK_STEPS_MAX steps for that.
FADED_MOMENT: Final = 1e-25
FADED_WEIGHT: Final = 1e-10
FADING_STEPS: Final = 300
# From this number of rows on, each class gets this share of the drawn rows, within a total.
LONG_ROWS: Final = 5000
DRAWN_SHARE: Final = 0.02
DRAWN_SHARES_MAX: Final = 0.2


@attrs.frozen(eq=False)
class Network:
    """The result of a training.

    operations: the multiply-adds that it took.
    is_cut_short: whether their limit has stopped it before STEPS steps.
    """

    parameters: Vector
    operations: int = 0
    is_cut_short: bool = False


def train_network(
    history: History,
    start: Vector,
    settings: TrainingSettings,
    *,
    is_left_out: Mask | None = None,
    operations: float = math.inf,
    seed: int = 0,
    steps_max: int = STEPS,
    passes: int = 1,
    patience: int = PATIENCE,
    loss_of: Callable[[ModelRows, Vector], float] = ModelRows.loss,
) -> Network:
    """Train the model f32[d]. The result depends only on the arguments.

    is_left_out: bool[n], rows that are not learnt. The result is the one that suits them best.
    operations: about the most multiply-adds.
    passes: over each copy of some rows. Encoding a row takes longer than a small network's step.
    loss_of: judges parameters on the left-out rows.
    """
    every = np.arange(len(history))
    trained = every if is_left_out is None else every[~is_left_out]
    run = _Run(history, trained, settings, seed, passes)
    judged = every if is_left_out is None else every[is_left_out]
    most = min(JUDGED_ROWS, max(BATCH_MAX, COPIED_BYTES // (4 * history.spec.inputs)))
    judge = history.take(run.draw(judged, most) if len(judged) > most else judged)
    best = start = with_offsets(start, run.boosts)
    run.begin(start)
    lowest = first = loss_of(judge, start)
    made = best_at = 0
    can_be_solved = is_left_out is not None and _shows_each_class(judge, history)
    solved = SOLVED_LOSS / max(len(judge), SOLVED_ROWS) if can_be_solved else -math.inf
    solved /= math.exp(run.boosts.max(initial=0))  # the result must be sure without them
    while made < min(steps_max, 2 * best_at + patience):
        if run.operations > operations:
            return Network(with_offsets(best, -run.boosts), run.operations, made < STEPS)
        steps = min(max(int(GROWTH * made), CHECK_STEPS_MIN), CHECK_STEPS_MAX)
        loss = loss_of(judge, run.mean) if run.step(steps) else math.inf
        made += steps
        run.operations += len(judge) * history.spec.operations
        if not loss < EXPLOSION * max(first, 1.0):
            run.slow_down()
            run.begin(best)
        elif loss < lowest or is_left_out is None:
            best = run.mean
            lowest = loss
            best_at = made
            if loss < solved:
                break
    return Network(with_offsets(best, -run.boosts), run.operations)


def _find_boosts(history: History) -> Vector:
    """f32[classes]: the logarithm of the factor by which the rows of each class are drawn more.

    In a long log, a network would stop before it has drawn a rare fault. Subtracting these from
    its outputs restores the true odds (G. King and L. Zeng, "Logistic Regression in Rare Events
    Data", Political Analysis 9(2), 2001). It is empty if no class needs that.
    """
    if history.spec.loss != "cross-entropy" or len(history) < LONG_ROWS:
        return NO_OFFSETS
    classes = history.targets[:, 0].astype(np.intp)
    shares = np.bincount(classes, history.weights, history.spec.outputs) / history.weights.sum()
    least = min(DRAWN_SHARE, DRAWN_SHARES_MAX / int(np.count_nonzero(shares)))
    is_rare = (shares > 0) & (shares < least)
    if not is_rare.any():
        return NO_OFFSETS
    return np.log(least / np.where(is_rare, shares, least)).astype(np.float32)


def _shows_each_class(judge: ModelRows, history: History) -> bool:
    if judge.spec.loss != "cross-entropy" or judge.weighted:
        return False
    classes = history.targets[:, 0].astype(np.int64)
    return bool(judge.class_counts()[classes].all())


def training_operations(forward: int, rows: int) -> int:
    """Multiply-adds to train on rows. The backward pass takes twice those of the forward pass."""
    return 3 * forward * rows


class _Run:
    """The optimizer of one network.

    mean: f32[d], the running mean of its parameters.  boosts: see `_find_boosts`.
    """

    def __init__(
        self,
        history: History,
        places: IndexArray,
        settings: TrainingSettings,
        seed: int,
        passes: int,
    ) -> None:
        """places: of the rows to train on, ascending."""
        self.operations = 0
        self.boosts = _find_boosts(history)
        self._weights = history.weights if history.recent else None
        if len(self.boosts):
            factors = np.exp(self.boosts)[history.targets[:, 0].astype(np.intp)]
            self._weights = history.weights * factors
        self._history = history
        self._places = places
        self._passes = passes
        self._copy = history.take(places[:0])
        self._batches: IndexArray = places[:0]
        self._rng = np.random.default_rng(seed)
        # Schedules and the pull to a round's start concern rounds and neighbours.
        self._settings = attrs.evolve(
            settings.explicit(),
            schedule="constant",
            warmup_steps=0,
            proximal=0.0,
            batch_size=min(settings.batch_size, BATCH_MAX),
        )
        self._plan = history.spec.plan(self._settings.batch_size, weighted=history.rows.weighted)
        # It is not released, since each plan would keep its memory for the hours until a next fit.
        self._memory: execution.Memory | None = None
        self._zeros = np.zeros(history.spec.parameters, np.float32)
        self.begin(self._zeros)

    def begin(self, start: Vector) -> None:
        self._parameters = start
        self.mean = start
        self._moments = np.zeros((self._settings.state_vectors, len(start)), np.float32)
        self._steps = 0
        self._next_settings = self._settings.encode(0, 0)

    def slow_down(self) -> None:
        rate = self._settings.learning_rate / CUT
        self._settings = attrs.evolve(self._settings, learning_rate=rate)

    def draw(self, places: IndexArray, count: int) -> IndexArray:
        """Random ones of these rows, by their weights."""
        return places[self._draw_indices(places, count)]

    def _draw_indices(self, places: IndexArray, count: int) -> IndexArray:
        if self._weights is None:
            return self._rng.integers(len(places), size=count)
        weights = self._weights[places]
        return self._rng.choice(len(places), count, p=weights / weights.sum())

    def step(self, steps: int) -> bool:
        """Take steps on random rows, and update the mean. Returns whether it is finite."""
        while steps:
            if not len(self._batches):
                self._copy_rows()
            batches = self._batches[:steps]
            self._batches = self._batches[steps:]
            steps -= len(batches)
            if not self._run_kernels(batches):
                return False
        self.mean = self.mean + AVERAGING * (self._parameters - self.mean)
        if self._steps >= FADING_STEPS and len(self._moments):
            self._clear_faded()
        return True

    def _clear_faded(self) -> None:
        sizes = np.abs(self._moments[0])
        self._moments[0, sizes < FADED_MOMENT] = 0
        if len(self._moments) > 1:  # Adam, whose steps do not depend on the size of the inputs
            has_faded = np.maximum(np.abs(self._parameters), sizes) < FADED_WEIGHT
            self._parameters[has_faded] = 0
            self._moments[0, has_faded] = 0

    def _copy_rows(self) -> None:
        """Copy the next random rows, and divide them into batches for all passes."""
        batch = self._plan.batch
        count = batch * max(1, COPIED_BYTES // (4 * batch * self._plan.inputs))
        if len(self._places) > count:
            self._copy = self._history.take(self.draw(self._places, count))
            order = np.concatenate([self._rng.permutation(count) for _ in range(self._passes)])
        else:  # one copy has all rows
            self._copy = self._copy or self._history.take(self._places)
            order = self._draw_indices(self._places, CHECK_STEPS_MAX * batch)
        self._batches = order.reshape(-1, batch)

    def _take_settings(self, steps: int) -> Float64Array:
        """The settings f64[steps, SETTINGS] of the next steps, in the kernels' format."""
        if len(self._next_settings) < steps:
            self._next_settings = self._settings.encode(self._steps, max(steps, ENCODED_STEPS))
        taken = self._next_settings[:steps]
        self._next_settings = self._next_settings[steps:]
        return taken

    def _run_kernels(self, batches: IndexArray) -> bool:
        rows = self._copy
        settings = self._settings
        plan = self._plan
        runner = execution.StepRunner(plan, settings.kernel, (rows.features, rows.targets))
        memory = self._memory or execution.take_memory(plan)
        self._parameters, self._moments, _, is_finite = runner.train(
            self._take_settings(len(batches)),
            (self._steps, 0),
            (self._parameters, self._zeros, self._zeros, self._moments),
            memory,
            batches,
        )
        self._memory = memory if is_finite else None
        self._steps += len(batches)
        self.operations += training_operations(rows.spec.operations, batches.size) + CALL_OPERATIONS
        return is_finite
