"""Adapts a model of any framework to the interface of a node's learner."""

import math
import traceback
from collections.abc import Callable, Mapping, Sequence
from copy import copy, deepcopy
from typing import Any, Final, Protocol, runtime_checkable

import msgpack
import numpy as np
from attrs import Factory, evolve, frozen

from gossipfl.adapters.context import MissingSetting
from gossipfl.adapters.loading import reason
from gossipfl.adapters.metrics import left_out, training_metrics
from gossipfl.adapters.pooled_statistics import Pool, Statistics
from gossipfl.adapters.running_statistics import averaged_statistics
from gossipfl.adapters.ties import (
    Ties,
    are_possible,
    confirmed,
    find_ties,
    made_distinct,
    resting_ranges,
    with_ties,
)
from gossipfl.cluster.arrays import Array, ArrayLayout
from gossipfl.common.arrays import Vector
from gossipfl.errors import GossipFLError, StateError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Fit, Metric, Trainings
from gossipfl.protocol.wire.messages import SAMPLES_MAX

VERSION: Final = 1
HEAD_MAX: Final = 16 * 1024  # largest number of bytes in a snapshot, without the arrays


@frozen(kw_only=True, eq=False)
class Trained:
    """arrays: all arrays of the model, in order.  samples: rows used.  loss: nan if unknown.
    metrics: as the app returned them.
    """

    arrays: Sequence[object]
    samples: int
    loss: float
    metrics: Mapping[str, Any] = Factory(dict)


class ForeignModel(Protocol):
    """The interface of the frameworks' adapters.

    All exceptions of its methods count as errors of the app.
    """

    def train(self, arrays: list[Array]) -> Trained:
        """Train for one round from these arrays. The app may keep and change them."""

    def evaluate(self, arrays: list[Array]) -> Evaluation:
        """Evaluate these arrays on the app's own rows."""


@runtime_checkable
class ClientModel(ForeignModel, Protocol):
    """A client that was written for a server. It may not know the initial arrays.

    rounds: the number of complete rounds. The client's `train` gets the next number.
    """

    rounds: int

    def initial_arrays(self) -> dict[str, Any]:
        """Arrays by name, or {} if only a server knows them."""


class ForeignLearner:
    """A Learner that uses a ForeignModel.

    The control variate h corrects the drift of local training. The built-in trainer adds it after
    each step. Here single steps are not accessible, so it is added after training. An epoch that
    starts at a model with a part of h can collapse if its learning rate is high.
    The weighted sum of h over the cluster remains zero, so the mean of all models is not affected.
    h is in units of displacement: the step size is 1, or 0 to disable the correction.

    pool: the running statistics of neighbours. Evaluations and snapshots have their mean with the
        node's own. Training continues the own ones, so that neighbours get those of its rows.
    """

    def __init__(self, layout: ArrayLayout, model: ForeignModel, *, corrected: bool) -> None:
        self._layout = layout
        self._model = model
        self._corrected = corrected
        self._local = layout.local()
        # The agreement averages these arrays, but the app gets its own ones, because merges can
        # make a variance negative.
        self._statistics = averaged_statistics(layout)
        self._trained_metrics: dict[str, Metric] = {}
        self._trained_left_out: tuple[str, ...] = ()
        self._ties: Ties = {}
        self.samples = 0
        self.trainings = Trainings()
        self.statistics_changes = 0
        self.pool = Pool()
        self._evaluated_pool = self.pool  # an export must have the scores that were shown

    @property
    def size(self) -> int:
        """Length d of the parameter vector."""
        return self._layout.size

    @property
    def step_size(self) -> float:
        """The factor that a constant correction gets in one `fit`."""
        return 1.0 if self._corrected else 0.0

    def try_out(self, parameters: Vector) -> None:
        """Train once, and keep only what only the app knows: its rows and its tied weights.

        Raises TrainingFailed if the app does not fit the agreement.
        """
        arrays = made_distinct(self._layout, self._join(parameters))
        trained = guarded("training", self._model.train, arrays)
        if trained.samples:
            self._split(trained)
        self.samples, self._ties = trained.samples, find_ties(self._layout, trained.arrays)

    def renew_client(self, opened: Callable[[], ForeignModel]) -> None:
        """Replace a client, so that its state has no trace of the trial. Flower also does so."""
        if isinstance(self._model, ClientModel):
            del self._model  # it can hold a port or a camera that the next one opens
            self._model = opened()

    def note_rounds(self, rounds: int) -> None:
        """Give a client the node's count of rounds, which survives restarts."""
        if isinstance(self._model, ClientModel):
            self._model.rounds = rounds

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """One round of the app's training. Raises TrainingFailed."""
        vector, local, trained = self._train(parameters)
        self.trainings.made += trained.samples > 0
        before = self.statistics()
        self._local = local
        self.samples = trained.samples
        self._trained_metrics = training_metrics(trained.metrics, trained.samples)
        self._trained_left_out = left_out(trained.metrics, trained.samples)
        for place, own in self._statistics.items():
            self._statistics[place] = np.array(trained.arrays[place], own.dtype)
        # Those of a frozen body need to travel only once.
        is_news = not self.statistics_changes or not np.array_equal(before, self.statistics())
        if trained.samples and is_news:
            self.statistics_changes += 1
        if vector is parameters:
            vector = parameters.copy()
        if self._corrected:
            vector += correction
        for tied in resting_ranges(self._layout, self._ties):
            vector[tied] = parameters[tied]
        return Fit(parameters=vector, loss=trained.loss, steps=1)

    def _train(self, parameters: Vector) -> tuple[Vector, list[Array], Trained]:
        arrays = self._join(parameters)
        trained = guarded("training", self._model.train, arrays)
        if trained.samples == 0:
            # Whatever the app returns has no weight. A mean over no rows is often NaN.
            unchanged = Trained(arrays=self._join(parameters), samples=0, loss=math.nan)
            return parameters, self._local, unchanged
        vector, local = self._split(trained)
        self._ties = confirmed(self._ties, trained.arrays)
        return vector, local, trained

    def _split(self, trained: Trained) -> tuple[Vector, list[Array]]:
        vector, local = self._layout.split(trained.arrays)
        if not np.isfinite([vector.min(), vector.max()]).all():
            raise TrainingFailed(
                "the app's training returned parameters that are not finite: it diverges, so "
                "lower its learning rate, or check its rows"
            )
        if not 1 <= trained.samples <= SAMPLES_MAX:
            raise TrainingFailed(
                f"the app trained on {trained.samples} rows, not 0 to {SAMPLES_MAX}"
            )
        return vector, local

    def _join(self, parameters: Vector) -> list[Array]:
        """The arrays for the app: the shared ones, with its own running statistics."""
        arrays = self._layout.join(parameters, self._local)
        for place, own in self._statistics.items():
            arrays[place] = own.copy()
        return with_ties(arrays, self._ties)

    def evaluate(self, parameters: Vector) -> Evaluation:
        """The app's evaluation of `parameters` f32[d], with the metrics of its last training.

        Raises TrainingFailed.
        """
        self._evaluated_pool = self.pool
        arrays = self._pooled()._join(parameters)
        found = guarded("evaluation", self._model.evaluate, arrays)
        if found.samples and not math.isfinite(found.loss):
            raise TrainingFailed("the app's evaluation returned a loss that is not finite")
        metrics = self._trained_metrics | found.metrics
        lost = tuple(dict.fromkeys(self._trained_left_out + found.metrics_left_out))
        found = found if found.samples else NOT_JUDGED
        return evolve(found, metrics=metrics, metrics_left_out=lost)

    def _pooled(self) -> ForeignLearner:
        """A copy whose running statistics are the mean with those of the neighbours."""
        if not (self.samples and self._evaluated_pool.parts):
            return self
        own = Statistics(self.statistics(), self.samples, arrival=self.statistics_changes)
        pooled = copy(self)
        pooled._local = deepcopy(self._local)
        pooled._statistics = deepcopy(self._statistics)
        pooled.adopt_statistics(self._evaluated_pool.mean_with(own))
        return pooled

    def _running(self) -> list[tuple[Array, bool]]:
        """Each running statistic, and whether it is known to be a variance."""
        pairs = zip(self._layout.local_specs, self._local, strict=True)
        named = [(spec.name, array) for spec, array in pairs if spec.is_statistic]
        named += [(self._layout.specs[at].name, array) for at, array in self._statistics.items()]
        return [(array, name.endswith(("var", "variance"))) for name, array in named]

    def statistics(self) -> Vector:
        """All running statistics of batch normalisation, one after the other."""
        parts = [array.ravel() for array, _ in self._running()]
        return np.concatenate([np.zeros(0), *parts], dtype=np.float32)

    def are_statistics(self, values: Vector) -> bool:
        """Whether the values have the right length, fit the dtypes, and no variance is negative."""
        for array, is_variance in self._running():
            part, values = np.split(values, [array.size])
            highest = np.finfo(array.dtype).max
            lowest = 0 if is_variance else -highest
            if len(part) < array.size or not lowest <= part.min() <= part.max() <= highest:
                return False
        return not len(values)

    def adopt_statistics(self, values: Vector) -> None:
        """The reverse of `statistics`."""
        for array, _ in self._running():
            part, values = np.split(values, [array.size])
            array[...] = part.reshape(array.shape)
        self.statistics_changes += 1

    def complete(self, parameters: Vector) -> Vector:
        """`parameters`, because only the app has the whole model."""
        return parameters

    def snapshot(self) -> bytes:
        """The arrays that are not shared, and the ties for the export.

        The app's other state ends with its process.
        """
        local = [array.tobytes() for array in self._pooled()._local]
        ties = [list(self._ties.items())] if self._ties else []
        return bytes(msgpack.packb([VERSION, local, *ties]))

    def restore(self, snapshot: bytes) -> None:
        """Restore the arrays that are not shared. Raises StateError."""
        self._local, _ = read_snapshot(self._layout, snapshot)


def read_snapshot(layout: ArrayLayout, snapshot: bytes) -> tuple[list[Array], Ties]:
    """The arrays that are not shared, and the ties. Raises StateError."""
    local = layout.local()
    if len(snapshot) > sum(array.nbytes for array in local) + HEAD_MAX:
        raise StateError("snapshot: too long for this model; remove it to start afresh")
    try:
        version, parts, *more = msgpack.unpackb(snapshot)
        ties: Ties = dict(*more)
        is_valid = are_possible(layout, ties) and all(type(x) is int for x in ties.values())
        read = [
            np.frombuffer(part, array.dtype).reshape(array.shape).copy()
            for part, array in zip(parts, local, strict=True)
        ]
    except ValueError, TypeError, msgpack.UnpackException:
        raise StateError("snapshot: damaged or of another model; remove it") from None
    if version != VERSION or not is_valid or not all(np.isfinite(array).all() for array in read):
        raise StateError("snapshot: damaged or of another version; remove it")
    return read, ties


def guarded[T](what: str, function: Callable[..., T], *arguments: Any) -> T:
    """Call code of the app.

    Any exception becomes a TrainingFailed with one line, and ends only this round.
    """
    try:
        return function(*arguments)
    except GossipFLError:
        raise
    except Exception as error:
        # The line in the app's code, not in the code of the settings.
        depth = 2 if isinstance(error, MissingSetting) else 1
        place = traceback.extract_tb(error.__traceback__)[-depth]
        raise TrainingFailed(
            f"the app's {what} failed: {reason(error)} ({place.filename}, line {place.lineno})"
        ) from None
