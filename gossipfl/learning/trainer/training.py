"""The built-in learner: trains a model of layers on the node's rows.

Each step applies the FedProx term, gradient clipping and the optimizer, as PyTorch does for a loss
with that term. The control variate is added after these.

A node's weight in exchanges is the sum of its row weights. With the plain number of rows, a node
with many rows of a rare, highly weighted class would have too little influence.
"""

import copy
import math
from functools import partial
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.kernels.toolchain.presence import MISSING
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Fit
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Loss, Sequential, perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.class_prior import ClassPrior, has_output_biases
from gossipfl.learning.trainer.execution import Given, Memory, StepRunner, Trained, predict
from gossipfl.learning.trainer.model_rows import ModelRows, model_rows
from gossipfl.learning.trainer.offsets import find_offsets
from gossipfl.learning.trainer.prior import with_decay
from gossipfl.learning.trainer.rehearsed import REACH, Rehearsal, RehearsedRows
from gossipfl.learning.trainer.ridge import RidgeRunner, solve
from gossipfl.learning.trainer.sampling import SEED_MAX, Rows, Sampler
from gossipfl.learning.trainer.snapshot import TrainerState, decode_state, encode_state

__all__ = ["Trainer", "TrainingDiverged", "TrainingSettings", "predict", "warm"]

# A round has diverged if its loss is above that of a constant output, and more than this many times
# that of the initial model on the same rows. Normal rounds stay below 2, also on nodes with few
# classes.
EXPLOSION: Final = 3.0
# The same limit after training has diverged once, because the next time could ruin the model.
RELAPSE: Final = 1.5
# Number of a round's rows on which its models are compared. More would slow down long rounds.
COMPARED_ROWS: Final = 1024
# Most often, a few rows show that nothing has happened: the loss is at most this many times that of
# the initial model. On data from which little can be learned, each round is compared.
FEW_ROWS: Final = 64
HARMLESS: Final = 1.2
NOISE: Final = 1e-4  # squared error of a hundredth of the standard deviation
# A model is ruined if its loss is this many times that of outputs of 0.
RUIN: Final = 1000.0
# Of ten rows in training, the number of newest ones, if these are preferred.
OF_NEWEST: Final = 7
# Number of rows that are used to check a model between rounds. Large models use fewer, because the
# event loop waits.
SAMPLE_ROWS: Final = 64
SAMPLE_ROWS_MIN: Final = 8
SAMPLE_OPERATIONS: Final = 4_000_000
# A fit is brief if its forward passes have at most this many multiply-adds, and its epoch this many
# rows to shuffle. Small layers are not as quick as their multiply-adds say.
BRIEF_OPERATIONS: Final = 4_000_000
BRIEF_ROWS: Final = 50_000
ROW_OPERATIONS: Final = 1000


class TrainingDiverged(TrainingFailed):
    """Parameters or loss are not finite, or the loss exploded.

    The trainer is in its previous state.
    """


class Trainer:
    """Trains and evaluates one model on one node. One call at a time, from any thread.

    The caller owns the parameters. The trainer keeps only the optimizer's state and the position
    in the data. Without rows, it changes nothing.
    class_prior: whether a classifier trains with its own class frequencies (see class_prior.py).
    gentle_prior: whether it is in an open cluster, see GENTLE_RATE there.
    newest: number of rows at the end of `train` to prefer, see OF_NEWEST. 0: all count equally.
    rehearsed: the rows of `rehearse`.
    constant_loss: training loss of the best constant output.
    loss_max: a round with a higher loss is checked for divergence.
    zero_loss: loss of outputs of 0, on the rows that `is_sound` uses.
    """

    def __init__(
        self,
        spec: Sequential,
        train: Dataset | None,
        validation: Dataset | None,
        settings: TrainingSettings,
        *,
        seed: int,
        class_prior: bool = False,
        gentle_prior: bool = False,
        newest: int = 0,
    ) -> None:
        """Raises DataError for unsuitable rows, and ConfigError for a bad seed or class weights."""
        if not 0 <= seed <= SEED_MAX:
            raise ConfigError(f"the trainer's seed is 0 to {SEED_MAX}, not {seed}")
        self.spec = spec
        self.settings = self._paced = settings
        self._rate_limit = math.inf
        self._prior_decay = 0.0
        self._weights = class_weights(spec, settings)
        self._moments = np.zeros((settings.state_vectors, spec.parameters), np.float32)
        self._step = 0
        self._seed = seed
        self._place = 0  # position in the sequence of rows
        self._newest = newest
        self.rehearsed: RehearsedRows | None = None
        self._unmet: ModelRows | None = None
        self._has_prior = class_prior and has_output_biases(spec)
        self._make_prior = partial(ClassPrior, gentle=gentle_prior)
        self._take(train, validation)

    def _take(self, train: Dataset | None, validation: Dataset | None) -> None:
        """Use these rows, and measure the losses with which later ones are compared."""
        self._rows, self._held = model_rows(self.spec, train, validation, self._weights)
        self._arrange()  # first, because it releases the former rows
        self.constant_loss = self._rows.constant_loss()
        self.loss_max = max(self.constant_loss, self._least_loss())
        # The loss is 0 if all values are 0.
        self.zero_loss = max(self._sampled().zero_loss(), self._least_loss()) or 1.0
        self._prior = self._class_prior()

    def _class_prior(self) -> ClassPrior | None:
        rehearsed = self.rehearsed
        if not (self._has_prior and len(self._rows)):
            return None
        if rehearsed is None:
            return self._make_prior(self._rows.class_counts())
        return self._make_prior(rehearsed.class_shares(self._rows))

    def rehearse(self, rehearsal: Rehearsal | None) -> None:
        """Fill a share of each batch with these rows. Not during another call."""
        self.rehearsed = None
        self.note_unmet(rehearsal)
        if rehearsal is not None and self._unmet is not None:
            self.rehearsed = RehearsedRows(self._unmet, rehearsal.share, self._seed)
        self._prior = self._class_prior()

    def note_unmet(self, rehearsal: Rehearsal | None) -> None:
        """Give the own model other rows than those of `rehearse`. They never leave the device."""
        self._unmet = None
        if rehearsal is not None:
            self._unmet, _ = model_rows(
                self.spec, rehearsal.rows, None, self._weights, independent=True, reach=REACH
            )

    def _arrange(self) -> None:
        """Compute everything that depends on the settings and the rows."""
        batch = min(self.settings.batch_size, self._epoch)
        self._plan = self.spec.plan(batch, weighted=self._weights is not None)
        self._runner = self._make_runner(self._rows)
        self._sampler = Sampler(self._epoch, self._seed)

    def _make_runner(self, rows: ModelRows) -> RidgeRunner | StepRunner:
        if self.settings.is_implicit:
            return RidgeRunner(rows)
        return StepRunner(self._plan, self.settings.kernel, (rows.features, rows.targets))

    def adjust(self, settings: TrainingSettings) -> None:
        """Continue with other settings. Schedules also count earlier steps.

        Not during another call. Raises ConfigError, and then changes nothing, for settings that do
        not fit the rows or the optimizer's state.
        """
        check_change(self.settings, settings)
        self.settings = settings
        self.rate_limit = self._rate_limit
        self._arrange()

    @property
    def rate_limit(self) -> float:
        """The largest learning rate, whatever the settings say."""
        return self._rate_limit

    @rate_limit.setter
    def rate_limit(self, limit: float) -> None:
        self._paced = with_decay(self.settings, self._prior_decay)
        self._rate_limit = limit
        if limit < self.settings.learning_rate:
            self._paced = attrs.evolve(self._paced, learning_rate=limit)

    def add_decay(self, decay: float) -> None:
        """Train with this much more weight decay than the settings say, see prior.py."""
        if decay != self._prior_decay:
            self._prior_decay = decay
            self.rate_limit = self._rate_limit

    def fork(self, settings: TrainingSettings) -> Trainer:
        """A copy with other settings, which uses the same rows in the same order."""
        forked = copy.copy(self)  # the shared objects are never changed
        forked.adjust(settings)
        return forked

    @property
    def _epoch(self) -> int:
        """Number of rows in an epoch, at least 1."""
        return max(1, len(self._rows))

    def replace_rows(self, train: Dataset | None, validation: Dataset | None) -> None:
        """Continue with other rows, and with a new epoch if their number has changed.

        Raises DataError.

        Not during another call.
        """
        before = self._epoch
        self._take(train, validation)
        if self._epoch != before:
            self._place = (self._place // before + 1) * self._epoch

    @property
    def samples(self) -> int:
        """Number of training rows, weighted by class. 0 without rows."""
        rows = self._rows
        if not len(rows):
            return 0
        if not rows.weighted:
            return len(rows)
        weights = rows.targets[:, 1]
        return max(1, round(float(weights.sum())))

    @property
    def size(self) -> int:
        """Length d of the parameter vector."""
        return self._plan.parameters

    @property
    def is_brief(self) -> bool:
        """Whether a `fit` takes about a millisecond at most."""
        if MISSING or self.settings.is_implicit or self._epoch > BRIEF_ROWS:
            return False
        rows = self.settings.local_steps * self._plan.batch
        return rows * (self.spec.operations + ROW_OPERATIONS) <= BRIEF_OPERATIONS

    @property
    def steps(self) -> int:
        """Number of steps so far. Setting it moves the schedule and the order of batches there."""
        return self._step

    @steps.setter
    def steps(self, made: int) -> None:
        self._step = made
        self._place = made * self._plan.batch

    @property
    def rounds(self) -> int:
        """The number of rounds so far. Setting it moves `steps`."""
        return self.steps // self.settings.local_steps

    @rounds.setter
    def rounds(self, made: int) -> None:
        self.steps = made * self.settings.local_steps

    @property
    def kept_by_decay(self) -> float:
        """About the share of a weight that the weight decay of one `fit` leaves."""
        return math.exp(-self._paced.weight_decay * self.step_size)

    @property
    def step_size(self) -> float:
        """Sum of the learning rates of the latest `fit`, or of the next one if there was none."""
        steps = self.settings.local_steps
        return self._paced.pace(max(self._step - steps, 0), steps)[1]

    def fit(
        self,
        parameters: Vector,
        correction: Vector,
        *,
        steps: int | None = None,
        frozen: NDArray[np.int64] | None = None,
    ) -> Fit:
        """Train for `steps` steps (default: `local_steps`) from `parameters` f32[d].

        Releases the GIL.

        Each optimizer step also adds its learning rate times `correction`. Entries with the
        indices `frozen` keep their value and their optimizer state. Raises TrainingDiverged.
        """
        steps = steps or self.settings.local_steps
        if not len(self._rows):
            return Fit(parameters=parameters.copy(), loss=math.nan, steps=0)
        prior = self._prior if frozen is None else None
        start = parameters if prior is None else prior.enter(parameters)
        given = start, start, correction, self._moments
        shape = steps, self._plan.batch
        batches = self._prefer_newest(self._sampler.draw(self._place, shape))
        rows = self._rows
        if self.rehearsed is not None:
            rows, batches = self.rehearsed.mix(rows, batches, self._place)
        memory = execution.take_memory(self._plan)
        if frozen is None:
            trained = self._run(rows, given, memory, batches, 0)
        else:
            trained = self._run_around(frozen, rows, given, memory, batches)
        reached, moments, loss, finite = trained
        if not finite:
            raise TrainingDiverged(self._describe_divergence())
        memory.release(self._plan)
        if loss > self.loss_max and self._has_exploded(start, reached, loss, rows, batches):
            raise TrainingDiverged(self._describe_divergence())
        if prior is not None:
            _, step_size = self._paced.pace(self._step, steps)
            prior.leave(parameters, reached, correction, step_size)
        self._moments = moments
        self._step += steps
        self._place += steps * self._plan.batch
        return Fit(parameters=reached, loss=loss, steps=steps)

    def solved(self) -> Vector:
        """The parameters f32[d] of a linear model by ridge regression on all rows."""
        return solve(self._rows)

    def _prefer_newest(self, batches: Rows) -> Rows:
        """The batches, in which OF_NEWEST of ten rows are replaced by newest ones."""
        newest = min(self._newest, self._epoch)
        if not newest:
            return batches
        is_chosen = np.arange(batches.size).reshape(batches.shape) % 10 < OF_NEWEST
        among_newest = self._epoch - newest + batches % newest
        return np.where(is_chosen, among_newest, batches)

    def _least_loss(self) -> float:
        """The loss up to which differences are noise.

        It matters if values are nearly constant, because then a constant output has almost no loss.
        """
        return 1.0 if self.spec.target_scale else NOISE * self._rows.zero_loss()

    def _has_exploded(
        self, start: Vector, end: Vector, loss: float, rows: ModelRows, batches: Rows
    ) -> bool:
        """Whether training on these rows has ended with a loss far above that of `start`.

        loss: mean of the steps, each computed before its update.
        """
        most = EXPLOSION if self._rate_limit == math.inf else RELAPSE
        for count, limit in ((FEW_ROWS, HARMLESS), (COMPARED_ROWS, most)):
            compared = rows.take(batches.reshape(-1)[:count])
            before = compared.judge(start).loss
            after = compared.judge(end).loss
            if max(loss, after) <= limit * before:
                return False
        return True

    def _describe_divergence(self) -> str:
        rate = self._paced.learning_rate
        return f"training diverged at a learning_rate of {rate:.3g}: lower it"

    def _run(
        self, rows: ModelRows, given: Given, memory: Memory, batches: Rows, after: int
    ) -> Trained:
        """Take one step per batch.  after: the number of earlier steps of this fit."""
        made = self._step + after
        settings, _ = self._paced.pace(made, len(batches))
        runner = self._runner if rows is self._rows else self._make_runner(rows)
        return runner.train(settings, (made, self._seed), given, memory, batches)

    def _run_around(
        self,
        frozen: NDArray[np.int64],
        rows: ModelRows,
        given: Given,
        memory: Memory,
        batches: Rows,
    ) -> Trained:
        """Take one step per batch, and restore the `frozen` entries after each."""
        kept_parameters, start, correction, kept_moments = given
        reached = kept_parameters
        moments = kept_moments
        total = 0.0
        all_finite = True
        for number in range(len(batches)):
            given = reached, start, correction, moments
            one = batches[number : number + 1]
            reached, moments, loss, finite = self._run(rows, given, memory, one, number)
            reached[frozen] = kept_parameters[frozen]
            moments[:, frozen] = kept_moments[:, frozen]
            total = total + loss
            all_finite = all_finite and finite
        return reached, moments, total / len(batches), all_finite

    def evaluate(self, parameters: Vector) -> Evaluation:
        """Evaluate `parameters` f32[d] on the validation rows."""
        if self._held is None:
            return NOT_JUDGED
        return self._held.judge(parameters)

    def own_rows(self) -> tuple[ModelRows, ModelRows | None]:
        """The training rows, and the validation rows if there are any."""
        return self._rows, self._held

    def drawn_rows(self) -> ModelRows | None:
        """Those of `rehearse` or `note_unmet`."""
        return self._unmet

    def own_offsets(self, parameters: Vector) -> Vector:
        """What adapts `parameters` f32[d] to the training rows, or the newest; see offsets.py."""
        return find_offsets(self._rows.take(slice(-self._newest, None)), parameters)

    def is_sound(self, parameters: Vector) -> bool:
        """Whether training can continue from `parameters` f32[d].

        A few training rows decide: a model that learns is never much worse than outputs of 0.
        """
        return self.relative_loss(parameters) <= RUIN

    def relative_loss(self, parameters: Vector) -> float:
        """Loss of `parameters` f32[d] on a few training rows, relative to that of outputs of 0.

        Without rows, it only shows whether the parameters are finite. Can be called during another
        call.
        """
        if not len(self._rows):
            return 0.0 if np.isfinite(parameters).all() else math.inf
        if self._prior is not None:
            parameters = self._prior.enter(parameters)
        return self._sampled().loss(parameters) / self.zero_loss

    def _sampled(self) -> ModelRows:
        """A few evenly spread rows. They are copied each time, since features change in place."""
        rows = self._rows  # a thread can replace them
        distance = max(1, math.ceil(len(rows) / sample_rows(self.spec)))
        return rows.take(np.arange(0, len(rows), distance))

    def step_back(self) -> None:
        """Discard the optimizer's state from the latest `fit`, which diverged."""
        self._moments = np.zeros_like(self._moments)

    def complete(self, parameters: Vector) -> Vector:
        """The whole model is `parameters`, because no part of it is private."""
        return parameters

    def snapshot(self) -> bytes:
        """The optimizer's state and the position in the data."""
        state = TrainerState(
            optimizer=self.settings.optimizer,
            step=self._step,
            moments=self._moments,
            seed=self._seed,
            epoch=self._place // self._epoch,
            position=self._place % self._epoch,
            rows=len(self._rows),
            rate_limit=self._rate_limit,
        )
        return encode_state(state)

    def restore(self, snapshot: bytes) -> None:
        """Continue exactly from a snapshot, or with a new epoch if the number of rows has changed.

        Raises StateError, and then changes nothing.
        """
        state = decode_state(snapshot, self.settings.optimizer, self._moments.shape)
        self._moments = state.moments
        self._step = state.step
        self.rate_limit = state.rate_limit
        if state.seed != self._seed:
            self._seed = state.seed
            self._sampler = Sampler(self._epoch, self._seed)
        if state.rows == len(self._rows):
            self._place = state.epoch * self._epoch + state.position
        else:
            self._place = (state.epoch + 1) * self._epoch


def sample_rows(spec: Sequential) -> int:
    """Number of rows that show a ruined model within about a millisecond."""
    affordable = SAMPLE_OPERATIONS // max(spec.operations, 1)
    return max(SAMPLE_ROWS_MIN, min(affordable, SAMPLE_ROWS))


def check_change(before: TrainingSettings, after: TrainingSettings) -> None:
    """Raises ConfigError for settings that a running trainer cannot change to."""
    if before.class_weights != after.class_weights:
        raise ConfigError("class_weights are the aim of learning: they stay as they are")
    if (before.optimizer, before.state_vectors) != (after.optimizer, after.state_vectors):
        begun = f"{before.optimizer} {'with' if before.momentum else 'without'} momentum"
        raise ConfigError(
            f"training has begun by {begun}: what it remembers of earlier steps suits no other"
        )


def class_weights(spec: Sequential, settings: TrainingSettings) -> Vector | None:
    """The weights f32[classes] with a mean of 1, or None if all classes count equally.

    Raises ConfigError if the model cannot use weights, or has another number of classes.
    """
    given = settings.class_weights
    if not given:
        return None
    if spec.loss != "cross-entropy":
        raise ConfigError(f"class_weights are for the loss cross-entropy, not for {spec.loss}")
    if len(given) != spec.outputs:
        raise ConfigError(
            f"class_weights: one for each of the {spec.outputs} classes, not {len(given)}"
        )
    weights: Vector = (np.array(given) / np.mean(given)).astype(np.float32)
    return weights


def warm() -> None:
    """Compile or load all kernels of multilayer perceptrons, so that no step has to wait."""
    warm_model(_tiny("cross-entropy"), TrainingSettings())
    warm_model(_tiny("squared-error"), TrainingSettings(optimizer="adam"))


def warm_model(spec: Sequential, settings: TrainingSettings) -> None:
    """Compile or load all kernels of this model."""
    classes = np.zeros(1, np.int64)
    values = np.zeros((1, spec.outputs), np.float32)
    rows = Dataset(
        features=np.zeros((1, spec.inputs), np.float32),
        targets=classes if spec.loss == "cross-entropy" else values,
        columns=tuple(f"x{i}" for i in range(spec.inputs)),
        source="warm-up",
    )
    trainer = Trainer(spec, rows, rows, attrs.evolve(settings, local_steps=1), seed=0)
    zeros = np.zeros(spec.parameters, np.float32)
    trainer.evaluate(trainer.fit(zeros, zeros).parameters)
    spec.plan(1).spare.clear()


def _tiny(loss: Loss) -> Sequential:
    return Sequential(*perceptron((1,)), Dense(2), shape=(1,), loss=loss)
