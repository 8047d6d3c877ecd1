"""Reads the newest rows of a node's data, and keeps what its models predict for them."""

import math
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.answers.assessing.out_of_range import RangeCheck
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.preprocessing.features import readings_of
from gossipfl.data.store.recent import EXAMPLES_MAX, Recent
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.live.history import History
from gossipfl.tasks.live.predictions import AHEAD_S, NewestRow, Prediction
from gossipfl.tasks.live.predictor import KEPT, ROWS_MAX, Predictor, Setup
from gossipfl.tasks.live.targets import Targets

# Targets with a history. A model can predict hundreds of values.
HISTORIES_MAX: Final = 16
# Looks that find only older rows, each later than before, after which these count as the newest.
BEHIND_MAX: Final = 3


class RowPredictor(Predictor):
    """Predicts each new row by itself."""

    # Whether alarms get a row that arrives after newer ones.
    takes_late_rows: ClassVar[bool] = True

    def __init__(self, setup: Setup, targets: Targets) -> None:
        super().__init__(setup)
        self._targets = targets
        self._sure = setup.sure
        self._example = np.zeros((1, 0), np.float32)  # of the newest row
        self._read: Mapping[str, object] = {}
        self._newest_s = -math.inf  # as the rows say
        self._present_s = math.inf  # the same without rows from the future
        self._rounds = 0  # of the model that has predicted the whole day
        self._codes = self._shares = np.zeros(0)
        self._out_of_range = ""
        self._missing: tuple[str, ...] = ()
        self._behind = math.inf, 0  # time of the last line, and see BEHIND_MAX
        self._backlog = setup.backlog
        self._feeds = False
        self._row_s = math.nan  # of the newest row, by its own clock
        self._histories = self._begin()
        self._reported = [math.nan] * len(self._histories)
        self._restore(setup.kept.get(KEPT))

    def _begin(self) -> list[History]:
        # Unknown classes have a code of their own, after all others.
        codes = len(self._targets.classes) and len(self._targets.classes) + 1
        notable = (
            self._targets.classes.index(self._targets.notable) if self._targets.notable else None
        )
        return [History(codes, notable) for _ in self._targets.names[:HISTORIES_MAX]]

    def look(self, model: TrainedModel, rounds: int, now_s: float) -> None:
        """Also predicts the newest row again, because the model has learnt since."""
        self._read_new(model, rounds, now_s)
        if self.newest is not None:
            (self._out_of_range,) = RangeCheck(model).find(self._example)
            gaps = dict.fromkeys(self._missing, np.ones(1, np.bool_))
            codes, shares = self._answer(model, self._example, gaps)
            if self._targets.classes and not np.array_equal(codes[0], self._codes):
                self._add(np.array([self.newest.row_s]), codes)
            if self._feeds and not np.array_equal(codes[0], self._codes):
                self._backlog.batches.append((np.array([self._row_s]), codes))
            self._codes = codes[0]
            self._shares = shares[0]
            self._report_changes()

    def _read_new(
        self, model: TrainedModel, rounds: int, now_s: float, *, whole_day: bool = False
    ) -> None:
        # A model learns much in its first rounds, and then predicts the whole day again.
        whole_day |= rounds >= 2 * self._rounds or self._feeds != self._backlog.is_open
        self._feeds = self._backlog.is_open
        try:
            known = self._read
            self._read = self._rows.stamps()
            if whole_day:
                if self._rounds:  # another prediction is no change of the machine
                    self._reported = [math.nan] * len(self._reported)
                self._rounds = rounds
                self._predict_day([*self._read], model, now_s)
            else:
                changed = [name for name, stamp in self._read.items() if known.get(name) != stamp]
                self._predict(changed, model, now_s)
        except DataError:  # reported by the folder watcher
            self.newest = None

    def _predict_day(self, files: Sequence[str], model: TrainedModel, now_s: float) -> None:
        former = self._histories
        self._histories = self._begin()
        newest_s = self._newest_s
        self._newest_s = -math.inf
        try:
            self._predict(files, model, now_s, is_again=True)
        finally:
            if math.isfinite(self._newest_s):
                for history, known in zip(self._histories, former, strict=True):
                    history.continue_from(known)
            else:  # rows without times cannot be predicted again
                self._histories = former
                self._newest_s = newest_s
        if self.newest is not None and not math.isfinite(self._newest_s):
            self._add(np.array([self.newest.row_s]), self._codes[None])

    def _predict(
        self, files: Sequence[str], model: TrainedModel, now_s: float, *, is_again: bool = False
    ) -> None:
        """Predict the new rows of these files, the newest last. Raises DataError.

        is_again: earlier rows are predicted again.
        """
        for name in files:
            try:
                recent = self._read_rows(name, model)
                is_future = recent.times is not None and recent.times[0] > now_s + DAY_S
                if name == files[-1]:
                    self._follow_clock(recent, model, now_s)
                elif is_again and is_future:
                    continue  # its rows would always seem new
                self._take(recent, model, now_s, is_again=is_again)
            except TooFewRows:  # a logger has begun a new file
                continue
            except DataError:
                if name == files[-1]:
                    raise

    def _follow_clock(self, recent: Recent, model: TrainedModel, now_s: float) -> None:
        """Lets a task correct the times that it keeps, before it takes the newest file."""

    def _read_rows(self, name: str, model: TrainedModel) -> Recent:
        most = ROWS_MAX if self._feeds else EXAMPLES_MAX
        return self._rows.recent(name, model.row_scale, self._is_enough, most)

    def _is_enough(self, times: Float64Array) -> bool:
        """Whether no earlier rows are needed than those with these Unix times."""
        taken_s = self._backlog.newest_s if self._feeds else -math.inf
        wanted_s = taken_s if math.isfinite(taken_s) else math.inf
        return bool(times[0] <= min(wanted_s, max(times[-1] - DAY_S, self._newest_s)))

    def _take(self, recent: Recent, model: TrainedModel, now_s: float, *, is_again: bool) -> None:
        if recent.times is None:
            new = np.array([len(recent.values) - 1])
            times = np.array([now_s])
        else:
            end = self._count_present(recent, now_s)
            if self._newest_s > recent.times[end - 1]:  # that row was from the future
                self._newest_s = min(self._newest_s, self._present_s)
            first = int((recent.times <= self._newest_s).sum())
            new = np.arange(min(first, end - 1), end)
            self._newest_s = float(recent.times[end - 1])
            if self._newest_s <= now_s + AHEAD_S:
                self._present_s = self._newest_s
            times = np.minimum(recent.times[new], now_s)
        codes, shares = self._read_codes(recent, new, times, model)
        self._add(times, codes)
        self._row_s = now_s if recent.times is None else self._newest_s
        if self._feeds:
            self._feed(recent, new, codes, model, now_s, is_again=is_again)
        self._codes = codes[-1]
        self._shares = shares[-1]
        place = int(new[-1])
        self._example = recent.values[place : place + 1].copy()
        self._missing = tuple(name for name, gaps in recent.gaps.items() if gaps[place])
        readings = readings_of(recent.row(place), self._schema, self._rows.format)
        self.newest = NewestRow(row_s=float(times[-1]), readings=readings)

    def _count_present(self, recent: Recent, now_s: float) -> int:
        """The number of rows without those from the future, which must not hide all others.

        The clock of a logger can be hours ahead. Then its last row is its latest one too.
        """
        assert recent.times is not None
        last = int(recent.table.lines[recent.rows].argmax())
        is_back = self._schema.grid is None and 0 < last < len(recent.times) - 1
        last_s = float(recent.times[last])
        (before_s, looks) = self._behind
        self._behind = last_s, (looks + (last_s > before_s) if is_back else 0)
        if self._behind[1] >= BEHIND_MAX:  # the clock of the logger was set back
            return last + 1
        is_back = is_back and recent.times[last] <= now_s + AHEAD_S
        limit_s = now_s + (AHEAD_S if is_back else DAY_S)
        return int((recent.times <= limit_s).sum()) or len(recent.times)

    def _feed(
        self,
        recent: Recent,
        new: NDArray[np.int64],
        codes: Float64Array,
        model: TrainedModel,
        now_s: float,
        *,
        is_again: bool,
    ) -> None:
        """Give alarms the rows that they have not had, also late ones.  codes: of the new rows."""
        if recent.times is None:
            self._backlog.batches.append((np.array([now_s]), codes))
            return
        places = self._backlog.choose(recent.times, now_s + AHEAD_S, only_newer=is_again)
        if not self.takes_late_rows:
            places = places[np.isin(places, new)]
        if len(places):
            is_predicted = places[0] >= new[0] and places[-1] <= new[-1]
            own = (
                codes[places - new[0]]
                if is_predicted
                else self._answer_at(model, recent, places)[0]
            )
            self._backlog.batches.append((recent.times[places], own))

    def _read_codes(
        self, recent: Recent, new: NDArray[np.int64], times: Float64Array, model: TrainedModel
    ) -> tuple[Float64Array, Float64Array]:
        """See `Targets.read`.  new: places of successive examples.  times: Unix time of each."""
        return self._answer_at(model, recent, new)

    def _answer_at(
        self, model: TrainedModel, recent: Recent, places: NDArray[np.int64]
    ) -> tuple[Float64Array, Float64Array]:
        gaps = {name: flags[places] for name, flags in recent.gaps.items()}
        return self._answer(model, recent.values[places], gaps)

    def _answer(
        self, model: TrainedModel, examples: Float32Array, gaps: Mapping[str, Mask]
    ) -> tuple[Float64Array, Float64Array]:
        """See `Targets.read`. The share of a class is the probability that a call gives."""
        if self._schema.classes:
            from gossipfl.answers.assessing.assessment import assess  # values need none of it

            softened = assess(model, examples, gaps=gaps, is_live=bool(self._sure)).softened
            assert softened is not None
            codes, shares = self._targets.read(softened)
        else:
            codes, shares = self._targets.read(model.outputs(examples))
        if self._targets.classes:
            codes[shares < self._sure] = len(self._targets.classes)
        return codes, shares

    def _add(self, times: Float64Array, codes: Float64Array) -> None:
        for place, history in enumerate(self._histories):
            history.add(times, codes[:, place])

    def _report_changes(self) -> None:
        """An event for each class that has changed since the last call.

        The first class is no change, and neither is one that is unknown or that only an odd row
        has.
        """
        for place, history in enumerate(self._histories if self._targets.classes else ()):
            code = float(self._codes[place])
            known = self._reported[place]
            label = self._targets.label(code)
            if code == known or label is None or not history.is_settled(code):
                continue
            self._reported[place] = code
            if math.isfinite(known):
                target = self._targets.names[place]
                self.effects.emit("prediction.changed", target=target, label=str(label))

    def describe(self, now_s: float) -> tuple[Prediction, ...]:
        found = []
        for place, (code, share) in enumerate(zip(self._codes, self._shares, strict=True)):
            history = self._histories[place] if place < len(self._histories) else None
            since_s = None if history is None else history.since_s(code)
            day = () if history is None else history.day(now_s, code)
            found.append(self._targets.describe(place, float(code), float(share), since_s, day))
        return tuple(
            evolve(each, unusual=self._out_of_range, missing=self._missing) for each in found
        )

    def encode(self) -> tuple[Any, ...]:
        return self._newest_s, self._reported, [each.encode() for each in self._histories]

    def _restore(self, stored: Any) -> None:
        """Continue with the former run. What another release has stored is ignored."""
        histories = self._begin()
        try:
            newest_s, reported, encoded = stored
            for history, each in zip(histories, encoded, strict=True):
                history.restore(each)
            self._reported = [float(each) for each in reported]
            self._newest_s = float(newest_s)
            self._histories = histories
        except ValueError, TypeError:
            return
