"""The interface of a predictor: it follows the rows of a running node, and has state to store."""

import math
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final, Protocol

import numpy as np
from attrs import Factory, define, frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TaskState, TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.store.recent import IsEnough, Recent
from gossipfl.data.table import Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import StateError
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.live.predictions import Episode, Faulty, NewestRow, Prediction, Stretch
from gossipfl.tasks.sensitivity import Sensitivity

# Name under which the store keeps what `Predictor.encode` returns.
KEPT: Final = "predictions"
# Rows that are predicted at a time, and whose times are remembered.
ROWS_MAX: Final = 100_000
BATCHES_MAX: Final = 1000


class Backlog:
    """The predictions for every new row, until the alarms have checked them.

    Rows are recognised by their times, so that late ones count, and none counts twice.

    is_open: whether alarms want predictions.
    newest_s: Unix time of the newest row that has been taken, without those from the future.
    batches: ascending Unix times f64[n], and codes f64[n, targets] as of `Targets.read`.
    """

    def __init__(self) -> None:
        self.is_open = False
        self.newest_s = -math.inf
        self.batches: deque[tuple[Float64Array, Float64Array]] = deque(maxlen=BATCHES_MAX)
        self._seen = np.zeros(0)

    def choose(self, times: Float64Array, limit_s: float, *, only_newer: bool) -> NDArray[np.int64]:
        """The places of the rows that are new. From now on they are not.

        times: f64[n], ascending.  limit_s: later rows are from the future.
        only_newer: the rows can reach further back than those of earlier calls.
        """
        is_new = ~np.isin(times, self._seen)
        self._seen = np.append(self._seen, times[is_new])[-2 * ROWS_MAX :]
        if only_newer or 2 * len(times) > ROWS_MAX:
            is_new &= times > self.newest_s
        present = times[times <= limit_s]
        if is_new.any():
            self.newest_s = max(self.newest_s, float((present if len(present) else times)[-1]))
        return np.flatnonzero(is_new)


class RecentRows(Protocol):
    """The part of a node's `Source` that predictors use. Its methods raise DataError."""

    format: FileFormat

    def stamps(self) -> Mapping[str, object]: ...

    def recent(self, name: str, scale: Scale | None, is_enough: IsEnough, most: int) -> Recent: ...

    def history(self, scale: Scale | None, span_s: float) -> Recent: ...

    def ends(self, span_s: float = 0) -> Iterator[Table]: ...

    def whole(self) -> Table: ...


@frozen(eq=False)
class Setup:
    """What a node gives its predictor.

    kept: what earlier runs have stored, by name.
    sure: probability from 0 to 1 below which the class of a row is unknown.
    backlog: takes the prediction for each row, for alarms.
    is_early: whether to give provisional results, because the device began without any rows.
    place: of the machine among those of the device.
    shares_predictions: whether other members may know the state of the machine.
    maintenance: returns the stretches whose rows must teach nothing. It can block.
    is_restartable: whether a later run needs `Effects.kept`. A replay has none.
    """

    manifest: Manifest
    rows: RecentRows
    kept: Mapping[str, Any] = Factory(dict)
    sure: float = 0.0
    backlog: Backlog = Factory(Backlog)
    is_early: bool = False
    place: int = 0
    shares_predictions: bool = False
    sensitivity: Sensitivity = Factory(Sensitivity)
    maintenance: Callable[[], tuple[Stretch, ...]] = tuple
    is_restartable: bool = True


@define
class Effects:
    """What the node has to do for its predictor.

    events: to emit, with their fields.  kept: to store at once, by name.
    message: for all neighbours, see `LiveTask.receive`.
    renews_rows: the training rows have to be chosen again.
    """

    events: list[tuple[str, dict[str, Any]]] = Factory(list)
    kept: dict[str, Any] = Factory(dict)
    message: bytes = b""
    renews_rows: bool = False

    def emit(self, name: str, /, **fields: Any) -> None:
        self.events.append((name, fields))


class Predictor(ABC):
    """Its methods can block. The node calls one at a time, and then takes the `effects`.

    newest: the newest row, or None as long as there is no prediction.
    faulty: the node can replace it at any time.
    """

    # bool[n]: which of these rows the model must not learn. It can be called during other calls.
    find_excluded: Callable[[Dataset], NDArray[np.bool_]] | None = None

    def __init__(self, setup: Setup) -> None:
        self.manifest, self._schema, self._rows = setup.manifest, setup.manifest.schema, setup.rows
        self.newest: NewestRow | None = None
        self.effects = Effects()
        self.faulty = Faulty()

    def update(
        self,
        vector: NDArray[np.float32],
        scale: Scale | None,
        temperature: float,
        rounds: int,
        now_s: float,
        own: NDArray[np.float32] | None = None,
    ) -> None:
        """`look` with the model f32[d], unless training has diverged. The node then restores it.

        own: the device's own model, which takes its place.
        """
        with suppress(StateError):
            model = TrainedModel(self.manifest, vector, scale, temperature=temperature)
            self.look(model if own is None else model.with_own(own), rounds, now_s)

    @abstractmethod
    def look(self, model: TrainedModel, rounds: int, now_s: float) -> None:
        """Read new rows, and predict with this model, which has learnt for `rounds`."""

    @abstractmethod
    def describe(self, now_s: float) -> tuple[Prediction, ...]:
        """The predictions for the newest row."""

    @abstractmethod
    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""

    def episodes(self) -> tuple[Episode, ...]:
        """The unusual events of the last month, the newest last. It can run during other calls."""
        return ()

    def departures(self) -> tuple[tuple[Episode, Float32Array], ...]:
        """With `LiveTask.has_departures`: episodes, and how far each input of their examples is
        from normal, f32[inputs] in deviations. It can run during other calls.
        """
        return ()

    def resume(self, model: TrainedModel) -> None:  # noqa: B027
        """The node has started with this stored model, and has not trained yet."""

    def note_rows(self, readings: Readings, now_s: float, *, is_paused: bool = False) -> None:  # noqa: B027
        """Is called at the start and before each look, also before the first round.

        It must not block, and can only use the counts.  is_paused: the node starts with files.
        """

    def wants_rows(self, seen: int) -> bool:
        """Whether to call `study` before the next look.  seen: number of rows read so far."""
        return False

    def study(self, readings: Readings, span_s: float | None, rounds: int) -> None:  # noqa: B027
        """Learn from the node's training rows.  span_s: their seconds, if they have dates."""

    def accept(self, from_s: float | None, until_s: float = math.inf) -> str:
        """The owner calls events normal. Returns a sentence; see `LiveTask.can_accept`."""
        raise NotImplementedError

    def take_back(self, from_s: float, until_s: float) -> None:
        """Undo `accept` for the events between two Unix times."""
        raise NotImplementedError

    def gain(self) -> Gain | None:
        """What the cluster gains the device, if the predictor measures that."""
        return None

    def state(self, rounds: int) -> TaskState | None:
        """What the model needs beside its parameters."""
        return None
