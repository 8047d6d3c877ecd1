"""Finds the labels that have become nonsense, such as those of a broken meter.

A small regression on the earlier rows says what each label should be. A stretch of rows that it
gets wrong is nonsense only if nothing explains it: no new level, no new factor, no other law of the
inputs, and no slow change. So a machine that has merely changed goes on teaching.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset, are_lessons, moments_of_rows
from gossipfl.data.quality.finding import Cause, Check, Finding
from gossipfl.data.quality.law import (
    EXCESS_MIN,
    FIRST_ROWS,
    USUAL_MIN,
    WIDTH_MAX,
    WILD,
    WITHIN,
    WRONG,
    WRONG_SHARE,
    Band,
    Law,
    spread,
    stretches,
)
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows

# The factor by which the rows grow until the next regression.
GROWTH: Final = 1.5
# A stretch needs this many rows: in all, or if wild.
STRETCH_MIN: Final = 40
WILD_MIN: Final = 16
# Least shares of the variance that stay unexplained: in nonsense, and in unrelated labels.
UNEXPLAINED: Final = 0.7
UNRELATED: Final = 0.9
# Labels are broken while WILD_MIN of the first number of newest rows are nonsense, and one of the
# second number.
RECENT: Final = 200
MENDED: Final = 30
# A label is stuck if it lasts this many times as long as any before. A class that has had less than
# this share of the rows is a new state instead.
STUCK_RUNS: Final = 3
USUAL_SHARE: Final = 0.05
# Unrelated labels are senseless if their usual error is this many of the cluster's deviations.
# A few quiet days can have set these, so it must also exceed the mean, and be no slow change.
SENSELESS_DEVIATIONS: Final = 5.0
# Labels change slowly if a guess by the previous one has less than this share of the usual error.
SLOW: Final = 0.5


@frozen(eq=False)
class Nonsense:
    """What is known of a machine's labels.

    rows: bool[n], those with nonsense. None if there is none.
    law: of the others, or None if they are too few.  fitted: the number of rows before it.
    had_law: whether earlier rows had one. After a change of the machine, none suits all rows.
    band: of the values without nonsense.  jitter: f64[k], see `_jitter`.
    """

    rows: Mask | None = None
    law: Law | None = None
    fitted: int = 0
    had_law: bool = False
    band: Band | None = None
    jitter: Float64Array | None = None

    @property
    def is_slow(self) -> bool:
        """Whether each value is near the previous one, as with wear or seasons."""
        if self.band is None or self.jitter is None:
            return False
        return bool((self.jitter < SLOW * self.band.width).all()) and not self.is_constant

    def is_noise_beyond(self, scale: Sequence[tuple[float, float]]) -> bool:
        """Whether a target jumps far beyond its mean and deviation in the cluster."""
        if self.band is None or self.jitter is None:
            return False
        targets = zip(self.band.width, self.jitter, scale, strict=False)
        return any(
            max(SENSELESS_DEVIATIONS * deviation, abs(mean)) < width <= jitter / SLOW
            for width, jitter, (mean, deviation) in targets
        )

    @property
    def is_broken(self) -> bool:
        """Whether the newest labels are nonsense."""
        rows = self.rows
        return rows is not None and bool(rows[-RECENT:].sum() >= WILD_MIN and rows[-MENDED:].any())

    @property
    def is_unrelated(self) -> bool:
        """Whether the inputs have never said anything about the labels."""
        law = self.law
        is_chance = law is not None and law.usual > UNRELATED * law.variance > 0
        return self.is_constant or (is_chance and not self.had_law)

    @property
    def is_constant(self) -> bool:
        """Whether a value has never changed. A machine can well have a single class."""
        law = self.law
        return law is not None and not law.has_classes and law.variance == 0

    def holds_for(self, rows: Dataset, new: int) -> bool:
        """Whether a sound machine is still sound with its `new` last rows. This is quick."""
        law = self.law
        if law is None or self.rows is not None:
            return False
        # Without a law, no new row looks wrong, and the first sound ones would go unnoticed.
        if len(rows) > (GROWTH * self.fitted if law.is_lawful else self.fitted + MENDED):
            return False
        return not self.has_wrong_stretch(rows.newest(new + RECENT))

    def has_wrong_stretch(self, rows: Dataset) -> bool:
        """Whether the law gets enough of these rows wrong to suspect them."""
        if self.law is None:
            return False
        excess = self.law.are_wrong(rows) - self.law.wrong_share
        return bool(stretches(excess, EXCESS_MIN / 2))


class Labels(Check):
    """is_senseless: whether all are nonsense. A node also sets it if its model contradicts them.

    is_setpoint: whether they are lessons that all have one value, which is no broken meter.
    """

    def __init__(self, schema: Schema) -> None:
        self.nonsense = Nonsense()
        self.is_senseless = False
        self.is_setpoint = False
        self._schema = schema

    @property
    def is_doubtful(self) -> bool:
        """Whether only a model of other devices can say that they are sound."""
        return self.nonsense.is_unrelated and not self.is_setpoint

    def look(self, rows: Dataset, new: int | None) -> Iterator[Finding]:
        if new is None or not (rows.is_labelled and self.nonsense.holds_for(rows, new)):
            self.nonsense = find_nonsense(rows, self._schema.outputs)
        law = self.nonsense.law
        is_wide = self.nonsense.is_noise_beyond(self._schema.target_scale)
        self.is_setpoint = self.nonsense.is_constant and bool(are_lessons(rows).mean() > 0.5)
        self.is_senseless = self.is_doubtful and (self.is_senseless or is_wide)
        flags = np.ones(len(rows), np.bool_) if self.is_senseless else self.nonsense.rows
        if flags is None or law is None:
            return
        cause = Cause.BROKEN if self.nonsense.is_broken else Cause.NONSENSE
        target = self._schema.target[0]
        yield Finding(
            cause=Cause.SENSELESS if self.is_senseless else cause,
            column=target,
            text=f"{count_rows(int(flags.sum()))} in which {target} is nonsense",
            rows=flags,
            among=among_flagged(law, rows, flags),
        )


def among_flagged(law: Law, rows: Dataset, flags: Mask) -> Callable[[Dataset], Mask]:
    """A `Finding.among` for these of the rows.  law: of the others."""
    moments = None if rows.stamps is None else moments_of_rows(rows).copy()
    return partial(_among, law, flags, moments)


def _among(law: Law, flags: Mask, moments: Float64Array | None, other: Dataset) -> Mask:
    """The other rows that lie within the flagged ones, or are wrong beside them."""
    nearness = np.full(len(other), flags.mean())
    if moments is not None and other.stamps is not None:
        order = np.argsort(moments)
        nearness = np.interp(moments_of_rows(other), moments[order], flags[order])
    return np.asarray((nearness == 1) | (law.are_wrong(other) & (nearness > 0)))


def find_nonsense(rows: Dataset, outputs: int) -> Nonsense:
    """Judge labelled rows in the order of time.  outputs: the number of classes or values."""
    count = len(rows)
    if count < FIRST_ROWS or rows.features.shape[1] > WIDTH_MAX or not rows.is_labelled:
        return Nonsense()
    found = _judge_in_order(rows, outputs)
    if found.is_broken or (found.law is not None and found.law.is_lawful):
        return found
    # A meter that was broken from the start has no earlier rows, so the newest ones judge it.
    back = _judge_in_order(rows.take(np.arange(count)[::-1]), outputs)
    if back.rows is None or back.law is None or not back.law.is_lawful:
        return found
    was_broken = back.rows[-FIRST_ROWS:].mean() > 0.5
    return evolve(back, rows=back.rows[::-1]) if was_broken else found


def _judge_in_order(rows: Dataset, outputs: int) -> Nonsense:
    count = len(rows)
    judge = _Judge(rows, outputs)
    end = FIRST_ROWS
    had_law = False
    while True:
        law = judge.fit(end)
        if end == count:
            found = judge.is_nonsense if judge.is_nonsense.any() else None
            return Nonsense(found, law, count, had_law, judge.band(), judge.jitter())
        had_law |= law.is_lawful
        start = end
        end = min(count, int(GROWTH * end))
        judge.check(law, start, end)


class _Judge:
    """Judges each block of rows by the law of the sound rows before it."""

    def __init__(self, rows: Dataset, outputs: int) -> None:
        self._rows = rows
        self._labels = rows.target_matrix(outputs)
        self._are_lessons = are_lessons(rows)
        self._expected = self._labels.copy()
        self._excess = np.full(len(rows), -WRONG_SHARE)
        self._is_wild = np.zeros(len(rows), np.bool_)
        if not rows.classification:
            first = rows.take(np.arange(FIRST_ROWS))  # no earlier rows can judge these
            self._is_wild[:FIRST_ROWS] = (np.abs(Band.fit(first).errors(first)) > WILD).any(1)
        self.is_nonsense = np.zeros(len(rows), np.bool_)
        self._is_doubtful = self._is_wild.copy()

    def fit(self, end: int) -> Law:
        return Law.of(self._rows, ~self._is_doubtful[:end], self._labels.shape[1])

    def band(self) -> Band | None:
        rows = self._rows.take(spread(np.flatnonzero(~self._is_faulty)))
        return None if rows.classification else Band.fit(rows)

    def jitter(self) -> Float64Array | None:
        if self._rows.classification:
            return None
        return np.array([_jitter(values) for values in self._labels[~self._is_faulty].T])

    @property
    def _is_faulty(self) -> Mask:
        return self.is_nonsense | (self._is_wild & self._is_doubtful)

    def check(self, law: Law, start: int, end: int) -> None:
        block = slice(start, end)
        expected, is_wrong, is_wild = law.check(self._rows.features[block], self._labels[block])
        self._expected[block] = expected
        self._excess[block] = is_wrong - law.wrong_share
        self._is_wild[block] = self._is_doubtful[block] = is_wild
        for stretch in stretches(self._excess[:end], EXCESS_MIN / 2):
            if stretch.stop > start:
                self._decide(law, stretch)
        # Wild values are judged apart, since their mere beginning would explain a longer stretch.
        for stretch in stretches(self._is_wild[:end] - 0.5, WILD_MIN / 4):
            is_open = stretch.stop > start and not self.is_nonsense[stretch].all()
            if is_open and stretch.stop - stretch.start >= WILD_MIN:
                self._mark(stretch, is_nonsense=not self._is_explained(law, stretch))

    def _decide(self, law: Law, stretch: slice) -> None:
        is_long = stretch.stop - stretch.start >= STRETCH_MIN
        if not is_long or self._excess[stretch].sum() < EXCESS_MIN:
            self._is_doubtful[stretch] = True
            return
        if law.is_lawful or not self._is_wild[stretch].any():
            self._mark(stretch, is_nonsense=law.is_lawful and not self._is_explained(law, stretch))

    def _mark(self, stretch: slice, *, is_nonsense: bool) -> None:
        self.is_nonsense[stretch] = self._is_doubtful[stretch] = is_nonsense

    def _is_explained(self, law: Law, stretch: slice) -> bool:
        labels = self._labels[stretch]
        expected = self._expected[stretch]
        if (labels == np.median(labels, axis=0)).all(1).mean() > 0.95:
            return not self._is_stuck(law, stretch)
        errors = labels - expected
        places = spread(np.arange(len(labels)))
        inputs = np.hstack([self._rows.features[stretch][places], expected[places]])
        unexplained = min(
            errors.var(0).sum(),
            _after_scaling(labels, expected),
            np.square(np.diff(errors, axis=0)).sum(1).mean() / 2,
            np.square(np.diff(labels, axis=0)).sum(1).mean() / 2,
            Law.fit(inputs, labels[places], has_classes=False).usual,
        )
        # In a short stretch, chance explains a larger share.
        share = UNEXPLAINED * min(1.0, np.sqrt(len(labels) / STRETCH_MIN) - 0.1)
        is_precise = unexplained < (1 if law.has_classes else WRONG / 2) * law.usual
        is_precise |= unexplained < USUAL_MIN * np.square(errors.mean(0)).sum()  # of a far level
        return bool(is_precise or unexplained < share * labels.var(0).sum())

    def _is_stuck(self, law: Law, stretch: slice) -> bool:
        """Whether equal labels should have moved. A machine can also keep a state for long."""
        if self._are_lessons[stretch].mean() > 0.5:  # no meter has written them
            return False
        # A value can rest at its limit, as a heating does in summer.
        known = self._labels[: stretch.stop]
        rest = np.median(self._labels[stretch], axis=0)
        floor = np.where(rest <= known.min(0), rest, -np.inf)
        ceiling = np.where(rest >= known.max(0), rest, np.inf)
        expected = self._expected[stretch].clip(floor, ceiling)
        should_move = expected.var(0).sum() > law.usual
        before = self._labels[: stretch.start]
        if (
            law.has_classes
            and before[:, self._labels[stretch].mean(0).argmax()].mean() < USUAL_SHARE
        ):
            return False
        changes = np.flatnonzero((before[1:] != before[:-1]).any(1))
        longest = np.diff([-1, *changes, len(before) - 1]).max()
        return bool(should_move and stretch.stop - stretch.start > STUCK_RUNS * longest)


def _jitter(values: Float64Array) -> float:
    """The width of the noise from one value to the next, like that of a `Band`.

    Repeated values do not count, because a logger can hold each reading for several rows.
    A gap among the values does: runs of an error code have few steps, but are no slow change.
    """
    steps = np.abs(np.diff(values))
    if not steps.any():
        return 0.0
    usual = np.quantile(steps[steps > 0], WITHIN) / np.sqrt(2)
    ends = int((1 - WITHIN) / 2 * len(values))
    gaps = np.diff(np.sort(values)[ends : len(values) - ends])
    return float(max(usual, gaps.max()))


def _after_scaling(labels: Float64Array, expected: Float64Array) -> float:
    """The variance of the labels that the best factor for the expected ones leaves."""
    labels = labels - labels.mean(0)
    expected = expected - expected.mean(0)
    factors = (labels * expected).sum(0) / np.maximum(np.square(expected).sum(0), 1e-30)
    return float((labels - factors * expected).var(0).sum())
