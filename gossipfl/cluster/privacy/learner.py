"""The learner of private clusters: few steps, each on all rows and with noise."""

from typing import Final, Protocol

import msgpack
import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy.batches.budget import BatchBudget
from gossipfl.cluster.privacy.batches.distilling import distil
from gossipfl.cluster.privacy.ledger import Book, Budget
from gossipfl.cluster.privacy.noise import RandomBytes, blurred
from gossipfl.cluster.privacy.noise import Vector as Sums
from gossipfl.cluster.privacy.terms import MOMENTUM, ROUNDS_A_STEP, STEPS, Privacy
from gossipfl.cluster.privacy.units import Units
from gossipfl.common.arrays import Mask, Vector, pack_floats, unpack_floats
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.statistics import COUNT_MIN
from gossipfl.errors import StateError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Fit
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.trainer.execution import add_clipped
from gossipfl.learning.trainer.model_rows import ModelRows, model_rows
from gossipfl.learning.trainer.rehearsed import REACH, Rehearsal
from gossipfl.protocol.groups.promise import Steps

VERSION: Final = 1
COURSE_VERSION: Final = 2
# Largest length of a row's gradient. It is slightly below 1, so that one row changes the sum by at
# most 1 although float32 sums are rounded: 64 gradients of length 1 have an error below 2^-12.
LENGTH_MAX: Final = 1 - 2.0**-10
# The gradients of a day's rows partly cancel. So their mean is clipped to this length, and then
# scaled up to what a row may add.
UNIT_LENGTH: Final = 0.3

# Learning rate for values, as a share of that for classes. Larger steps overshoot, because errors
# of values have no upper limit.
VALUE_RATE: Final = 0.25
# A device without labels counts as this number of rows whose gradients are 0. With fewer, the noise
# would move its model too far.
UNLABELLED: Final = 100
# A step has overshot if the gradient opposes the momentum by this multiple of sigma. Noise alone
# hardly ever does, although shared noise has about 1.5 sigma.
OVERSHOOT: Final = 6.0


def braked(velocity: Vector, noisy: Sums, limit: float) -> Vector:
    """`velocity` f32[d] without its part along the noisy gradient f64[d], if that opposes it by
    more than `limit`.

    Inputs that are far from centred, as with stated ranges, make the loss steep in one direction.
    Momentum swings there, and no rate can follow from the rows. A restart of all momentum would
    slow the flat directions too. This reads only noisy sums, so it costs no privacy.
    """
    along = float(velocity @ noisy)
    if along >= -limit * float(np.linalg.norm(velocity)):
        return velocity
    return (velocity - along / float(noisy @ noisy) * noisy).astype(np.float32)


def add_unit_gradients(rows: ModelRows, units: Units, parameters: Vector) -> tuple[Sums, float]:
    """The sum f64[d] of each unit's clipped mean gradient, and the mean loss of the rows."""
    total = np.zeros(len(parameters))
    losses = 0.0
    for places in units.members:
        data = rows.features[places], rows.targets[places]
        gradient, loss = add_clipped(rows.spec, parameters, data, LENGTH_MAX)
        mean = gradient / len(places)
        total += mean * LENGTH_MAX / max(float(np.linalg.norm(mean)), UNIT_LENGTH)
        losses += loss * len(places)
    return total, losses / len(rows)


class Noise(Protocol):
    """The noise of one node."""

    def blur(self, values: Sums, step: int) -> Sums:
        """`values` f64[d] with the noise of this step."""


class OwnNoise:
    """The noise of a node that protects its rows alone."""

    def __init__(self, sigma: float, random_bytes: RandomBytes) -> None:
        self._sigma = sigma
        self._random_bytes = random_bytes

    def blur(self, values: Sums, step: int) -> Sums:
        """`values` f64[d] with new noise, the same amount in all steps."""
        return blurred(values, self._sigma, self._random_bytes)


class PrivateLearner:
    """A `Learner` whose results reveal at most what the cluster promises about each row.

    Only `fit` returns something that leaves the device. The other methods use the rows as they
    are, and their results must stay there.

    budget: of the current course or batch. None before the first one, and then there are no steps.
    is_paused: whether to make no steps for now.
    public_count: of all units of the device, if that is not the number of its training rows.
    constant_loss: that of the best constant output on the validation rows; None without any.
    """

    def __init__(
        self, spec: Sequential, train: Dataset | None, validation: Dataset | None, terms: Privacy
    ) -> None:
        """Raises DataError."""
        self.budget: Budget | None = None
        self.is_paused = False
        self.public_count: int | None = 1 if terms.has_days else None
        self._spec = spec
        self._terms = terms
        self._pace = VALUE_RATE if spec.loss in VALUE_LOSSES else 1.0
        self._noise: Noise | None = None
        self._has_fixed_rows = False
        self._batch: BatchBudget | None = None
        self._units: Units | None = None
        self._rehearsed: tuple[ModelRows, float] | None = None
        self._must_distil = False
        self._drawn: ModelRows | None = None
        self._velocity = np.zeros(spec.parameters, np.float32)
        self._restored: Momentum | None = None
        self._waited = 0
        self._agreed: Steps | None = None  # None outside a group
        self._loss = float("nan")
        self.replace_rows(train, validation)

    def begin(self, budget: Budget, noise: Noise) -> None:
        """Make private steps with this budget and noise."""
        self.budget = budget
        self._noise = noise
        self._has_fixed_rows = False
        self._batch = self._units = None
        self._velocity = np.zeros_like(self._velocity)
        self._resume(budget)

    def begin_course(
        self, budget: Budget, noise: Noise, train: Dataset | None, count: int = 0
    ) -> None:
        """Make private steps in a course, whose rows stay the same until the next one begins.

        count: with the blank rows, if there are such. Raises DataError.
        """
        rows, _ = self._read(train, None)
        self.begin(budget, noise)
        self._rows = rows
        self._has_fixed_rows = True
        if count:
            self._units = Units.rows(len(rows), count)

    def begin_batch(
        self, budget: BatchBudget, noise: Noise, train: Dataset | None, units: Units | None = None
    ) -> None:
        """Like `begin_course`, for rows that the device protects alone.

        train: None if all units are blank.  units: without them, each row is one.
        """
        assert units is not None or not self._terms.has_days
        self.begin_course(budget, noise, train)
        self._batch = budget
        self._units = units or Units.rows(len(self._rows))

    def end(self) -> None:
        """Make no more steps of a course, until the next one begins."""
        if self._batch is None:
            self.budget = self._noise = None

    @property
    def is_in_course(self) -> bool:
        """Also after its last step."""
        return self.budget is not None and not self._is_alone

    @property
    def _is_alone(self) -> bool:
        return self._terms.alone or isinstance(self._noise, OwnNoise)

    def rehearse_in_steps(self, rehearsal: Rehearsal | None, *, distils: bool = False) -> None:
        """Its gradients get no noise, so it must not depend on any row. Not during another call.

        distils: whether its rows get the values of the model at the next step.
        """
        self._rehearsed = None
        self._must_distil = distils
        if rehearsal is not None:
            self._rehearsed = self._read(rehearsal.rows, None)[0], rehearsal.share

    def rehearse(self, rehearsal: Rehearsal | None) -> None:
        """Keep these rows for the own model. No step reads them, since real rows chose them."""
        self._drawn = None if rehearsal is None else self._read(rehearsal.rows, None)[0]

    def drawn_rows(self) -> ModelRows | None:
        """Those of `rehearse`."""
        return self._drawn

    @property
    def rows(self) -> int:
        """The public number of the units that the steps use."""
        if self._units is not None:
            return self._units.count
        if self._terms.has_days:
            return 0
        return len(self._rows) if self._has_fixed_rows else self.public_count or len(self._rows)

    @property
    def steps_left(self) -> Steps:
        """What it can pledge to a group."""
        budget = self.budget
        if budget is None or budget.is_spent or budget.waits or self.is_paused:
            return Steps(0, 0)
        # Only a course owes steps without rows.
        last = budget.planned if self._is_alone else budget.last_step_of(COUNT_MIN)
        return Steps(budget.planned, last).after(budget.steps)

    def align(self, rounds: int, left: Steps) -> None:
        """Make the next `fit` like the other seats of a group; see protocol/groups/promise.py.

        rounds: those of the session so far.  left: the steps that all seats have.
        """
        self._waited = rounds
        self._agreed = left
        if not rounds and self._is_alone:  # in a course, its noise has to cancel
            self._velocity = np.zeros_like(self._velocity)

    def own_rows(self) -> tuple[ModelRows, ModelRows | None]:
        """All training rows, also those that wait for a course, and the validation rows if any."""
        return self._present, self._held

    def replace_rows(self, train: Dataset | None, validation: Dataset | None) -> None:
        """Continue with other rows. Not during another call. Raises DataError.

        New training rows have to wait for the next course or batch, if there are such.
        """
        self._present, self._held = self._read(train, validation)
        self.constant_loss = self._held.constant_loss() if self._held else None
        if not self._has_fixed_rows:
            self._rows = self._present

    def _read(
        self, train: Dataset | None, validation: Dataset | None
    ) -> tuple[ModelRows, ModelRows | None]:
        return model_rows(self._spec, train, validation, None, independent=True, reach=REACH)

    @property
    def has_ended(self) -> bool:
        """Whether all private steps are made."""
        return self.budget is not None and self.budget.is_spent

    @property
    def samples(self) -> int:
        """The public number of training rows, or of days."""
        if self.public_count is not None and not self.is_in_course:
            return self.public_count or UNLABELLED
        return (self.rows if self._batch is None else len(self._present)) or UNLABELLED

    @property
    def size(self) -> int:
        """Length d of the parameter vector."""
        return self._spec.parameters

    @property
    def step_size(self) -> float:
        """0, which switches the control variate off: with few steps it corrects nothing."""
        return 0.0

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """In every fourth round one private step, until the budget is spent.

        Without rows, a step only has the noise that partners need.
        Raises TrainingFailed, without a step, if the ledger cannot be written.
        """
        self._waited += 1
        budget = self.budget
        noise = self._noise
        agreed = self._agreed
        is_due = self._waited % ROUNDS_A_STEP == 0 and (agreed is None or agreed.total > 0)
        rests = not is_due or self.is_paused or (self._terms.alone and not self.rows)
        uses_rows = agreed is None or agreed.with_rows > 0
        step = None
        if not rests and budget is not None:
            try:  # another task can have spent what this one has pledged to its group
                step = budget.take(COUNT_MIN if agreed is not None and uses_rows else 0)
            except StateError as error:
                raise TrainingFailed(f"no private step without its ledger: {error}") from None
        if step is None or budget is None or noise is None:
            if is_due and agreed is not None:
                raise TrainingFailed("it cannot make the private step that its group makes")
            return Fit(parameters=parameters.copy(), loss=self._loss, steps=0)
        self._waited = 0
        total = self._add_gradients(parameters, budget.chosen) if uses_rows else np.zeros(self.size)
        noisy = noise.blur(total, step)
        if agreed is not None and self._is_alone:  # a device that was reset would dominate
            step = STEPS + 1 - agreed.total
        rate = self._pace * self._terms.rate(step, budget.steps_max or STEPS)
        if self._batch is not None:
            noisy, share = self._with_rehearsed(parameters, noisy)
            rate *= self._batch.pace(self.rows, self.samples, share)
        kept = braked(self._velocity, noisy, OVERSHOOT * (self._batch or self._terms).sigma)
        mean = noisy / (self.rows or UNLABELLED)
        self._velocity = (MOMENTUM * kept + mean).astype(np.float32)
        moved = np.float32(rate) * self._velocity
        return Fit(parameters=parameters - moved, loss=self._loss, steps=1)

    def _with_rehearsed(self, parameters: Vector, noisy: Sums) -> tuple[Sums, float]:
        """The sum in which drawn rows replace a share of the real ones, and that share."""
        if self._rehearsed is not None and self._must_distil:
            rows, share = self._rehearsed
            distilled = distil(rows, parameters)
            self._rehearsed = None if distilled is None else (distilled, share)
            self._must_distil = False
        if self._rehearsed is None:
            return noisy, 0.0
        rows, share = self._rehearsed
        drawn, _ = add_clipped(self._spec, parameters, (rows.features, rows.targets), LENGTH_MAX)
        return (1 - share) * noisy + share * self.rows / len(rows) * drawn, share

    def _add_gradients(self, parameters: Vector, chosen: Mask | None) -> Sums:
        """The sum of the clipped gradients of the rows that have paid for the step."""
        rows = self._rows
        if chosen is not None and not chosen.all():
            rows = rows.take(np.flatnonzero(chosen))
        if not len(rows):  # the noise is still needed, because partners add the opposite
            return np.zeros(self.size)
        if self._terms.has_days:
            assert self._units is not None
            total, self._loss = add_unit_gradients(rows, self._units, parameters)
            return total
        data = rows.features, rows.targets
        total, self._loss = add_clipped(self._spec, parameters, data, LENGTH_MAX)
        return total

    def evaluate(self, parameters: Vector) -> Evaluation:
        """Evaluate `parameters` f32[d] on the validation rows. The result stays on the device."""
        if self._held is None:
            return NOT_JUDGED
        return self._held.judge(parameters)

    def complete(self, parameters: Vector) -> Vector:
        """`parameters`, because no part of the model is private."""
        return parameters

    def snapshot(self) -> bytes:
        """The momentum, with the course and the number of steps that it contains."""
        if self._restored is not None:
            return self._restored.encode()
        budget = self.budget
        if budget is None:
            return Momentum(self._velocity, 0).encode()
        is_named = self._batch is not None or not self._terms.alone
        steps = budget.book.account.steps(budget.course)
        return Momentum(self._velocity, steps, budget.course if is_named else "").encode()

    def restore(self, snapshot: bytes) -> None:
        """Continue from a snapshot. Raises StateError, also if the ledger lacks its steps."""
        self._restored = decode_momentum(snapshot, self.size)
        if self.budget is not None:
            self._resume(self.budget)

    def check_ledger(self, book: Book, course: str = "") -> None:
        """Raises StateError if it lacks restored steps.  course: for a snapshot that names none."""
        found = self._restored
        if found is None:
            return
        listed = book.account.steps(found.course or course)
        if found.steps > listed:
            raise StateError(
                f"the model has made {found.steps} private steps, but privacy.ledger lists "
                f"{listed}: restore the newest copy of that file"
            )

    def _resume(self, budget: Budget) -> None:
        """Use the restored momentum, if it belongs to this course.

        Raises StateError if the ledger lacks steps of any course. The snapshot remains then, so
        that a later course is refused too.
        """
        found = self._restored
        if found is None:
            return
        self.check_ledger(budget.book, budget.course)
        self._restored = None
        if found.course in ("", budget.course) and np.isfinite(found.velocity).all():
            self._velocity = found.velocity


@frozen(eq=False)
class Momentum:
    """What a learner stores.  steps: number of steps in `velocity` f32[d].

    course: id of the course, or empty without courses.
    """

    velocity: Vector
    steps: int
    course: str = ""

    def encode(self) -> bytes:
        """Without a course, the stored state omits the course's fields."""
        velocity = pack_floats(self.velocity)
        if not self.course:
            return bytes(msgpack.packb([VERSION, self.steps, velocity]))
        return bytes(msgpack.packb([COURSE_VERSION, self.steps, velocity, self.course]))


def decode_momentum(snapshot: bytes, size: int) -> Momentum:
    """The momentum f32[size] in a snapshot. Raises StateError if it is damaged."""
    try:
        version, steps, raw, *rest = msgpack.unpackb(snapshot)
        velocity = unpack_floats(raw)
        course = rest[0] if version == COURSE_VERSION else ""
        known = (VERSION, COURSE_VERSION)
        is_valid = type(steps) is int and type(course) is str and velocity.shape == (size,)
        if version not in known or len(rest) != known.index(version) or not is_valid:
            raise ValueError("made for another model or version")
    except (ValueError, TypeError, IndexError, msgpack.UnpackException) as error:
        raise StateError(f"snapshot of private training: damaged ({error}); remove it") from None
    return Momentum(velocity, steps, course)
