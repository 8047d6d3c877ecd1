"""The record of a node's answers to new rows, and the figures that follow from it."""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.learning.answers.growth import LOST, REGAINED, excesses, find_lost_class, find_onset
from gossipfl.learning.answers.scoring import Scorer, recency_weights
from gossipfl.learning.answers.table import ROWS_MAX, Answers
from gossipfl.learning.independence import INDEPENDENCE_MIN
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.own.ensemble import Change
from gossipfl.learning.own.weights import EXPERTS, WRONG_SHARE_MIN, Weights
from gossipfl.learning.quality import CLASS_ROWS_MIN, ROWS_MIN, Basis
from gossipfl.learning.verdicts import Gain, Growth

# The fewest answers of a period, which is otherwise a day. Without dates it is an eighth of all.
PERIOD_MIN: Final = 24
UNDATED_PERIODS: Final = 8
# A grown error is that of this many periods, because the model is learning the change.
GROWN_PERIODS: Final = 3
# After this time and these rows, or ROWS_MAX rows without dates, a grown error is the usual one.
PATIENCE_S: Final = 30 * DAY_S
PATIENCE_ROWS: Final = 100
# Errors below this share of the targets' deviation do not matter, however they grow.
HARMLESS: Final = 0.01
# The own model is fitted again when the rows since a change have grown by this factor.
CHANGED_GROWTH: Final = 1.25


@attrs.frozen(kw_only=True, eq=False)
class Figures:
    """What a node shows.  evaluation: None for held-out rows, which the learner evaluates."""

    basis: Basis
    gain: Gain
    answers: Answers
    evaluation: Evaluation | None = None
    growth: Growth | None = None


@attrs.define(kw_only=True)
class _State:
    """What is stored beside the table. Rows are named by their `Answers.numbers`.

    count: of all new rows.
    needed: the answers from which on they replace the held-out rows.
    first: the row at which the error has last changed. The shown error begins there.
    changed: the row at which it has last grown, or -1. Lower ones precede the first answer.
    usual: the mean loss that is expected, or NaN.
    grown_count, grown_moment: those at which a lasting growth was noticed. The count is 0 without.
    """

    count: int = 0
    needed: int = ROWS_MIN
    first: int = 0
    changed: int = -1
    usual: float = math.nan
    grown_count: int = 0
    grown_moment: float = 0.0


class Record:
    """Bounded, and without I/O. One call at a time.

    edition: changes when the own model should learn the newest rows.
    """

    def __init__(self, scorer: Scorer, stored: Any = None, codes: Sequence[int] = ()) -> None:
        """stored: a result of `encode`. Anything else gives an empty record.

        codes: the present one of each stored class, if classes were added since.
        """
        self.scorer = scorer
        self.answers = Answers.empty(scorer.spec.target_columns, scorer.spec.outputs)
        self.edition = 0
        self._state = _State()
        self._edition_count = 0
        self._edition_moment = -math.inf
        with suppress(ValueError, TypeError, OverflowError):
            self._restore(stored, codes)

    @property
    def decides(self) -> bool:
        """Whether the figures come from these answers, and no longer from held-out rows."""
        return len(self.answers) >= self._state.needed or self._state.changed >= 0

    @property
    def count(self) -> int:
        """The number of all new rows so far."""
        return self._state.count

    @property
    def rows_since_change(self) -> int:
        """The number of new rows since the error has last grown. 0 if it never has."""
        state = self._state
        return state.count - state.changed if state.changed != -1 else 0

    def change(self, rows: int) -> Change | None:
        """The latest growth of the error.  rows: how many of `rows_since_change` are kept."""
        number = self._state.changed
        since = self.answers.take(self.answers.numbers >= number)
        if number == -1 or not rows:
            return None
        loss = self.scorer.losses(since, since.together).sum() / max(1, len(since))
        spec = self.scorer.spec
        variance = np.square(deviations_of(spec.target_scale, spec.outputs)).mean()
        return Change(number, rows, float(loss / variance))

    def weigh(self, weights: Weights, targets: Float32Array, candidates: Float32Array) -> None:
        """Update weights by the rows of the last `add`.

        candidates: f32[kinds, n, outputs] of the kernels.
        """
        if not len(self.answers):
            return
        scorer = self.scorer
        outputs = np.stack([*map(scorer.in_unit, candidates)])
        count = len(targets)
        new = Answers(np.arange(count), np.zeros(count), targets, outputs[0], outputs[0])
        experts = (np.tensordot(shares, outputs, 1) for shares in EXPERTS.astype(np.float32))
        losses = np.array([scorer.losses(new, expert) for expert in experts])
        usual = self._state.usual
        if math.isnan(usual):
            usual = float(scorer.losses(self.answers, self.answers.together).mean())
        least = WRONG_SHARE_MIN if scorer.is_share else self._harmless_loss()
        of_day = max(PERIOD_MIN, self.answers.count_within(DAY_S))
        weights.update(losses / max(usual, least), max(PERIOD_MIN / of_day, INDEPENDENCE_MIN))

    def note_earlier_change(self, rows: int) -> None:
        """This many rows before the first answer follow a change. That alone is no problem."""
        self._state.changed = -max(rows, 1)

    def note_held_out(self, held: Answers, *, is_newest: bool) -> Figures:
        """The figures for held-out rows. The newest ones also show which error to expect."""
        scorer = self.scorer
        self._state.needed = min(ROWS_MIN, len(held) + 1)
        if is_newest and len(held) >= CLASS_ROWS_MIN:
            self._state.usual = float(scorer.losses(held, held.together).mean())
        basis: Basis = "newest" if is_newest else "validation"
        gain = scorer.gain(held.take(held.has_twin), basis)
        return Figures(basis=basis, gain=gain, answers=held)

    def add(
        self,
        moments: Float64Array,
        targets: Float32Array,
        together: Float32Array,
        alone: Float32Array,
        count: int,
        *,
        is_lone: bool = False,
        is_left_out: Mask | bool = False,
    ) -> None:
        """Add answers; see `Answers`.  count: of the new rows, of which these can be a sample.

        is_left_out: the rows that are only counted.
        """
        state = self._state
        numbers = state.count + np.arange(1, len(moments) + 1) * count // len(moments) - 1
        flags = np.full(len(moments), is_lone)
        new = Answers(numbers.astype(np.int64), moments, targets, together, alone, flags)
        # A diverged model is restored soon.
        new = new.take(np.flatnonzero(np.isfinite(together).all(1) & np.logical_not(is_left_out)))
        state.count += count
        if not len(new):
            return
        self.answers = self.answers.joined(new).bounded()
        changed = state.changed
        self._review()
        moment = float(new.moments[-1])
        has_new_day = new.is_dated and abs(moment - self._edition_moment) >= DAY_S
        has_more = self.rows_since_change > CHANGED_GROWTH * (self._edition_count - state.changed)
        if has_new_day or state.changed != changed or (state.changed >= 0 and has_more):
            self.edition += 1
            self._edition_count = state.count
            self._edition_moment = moment

    def forget(self, is_outdated: Mask) -> None:
        """Drop the answers whose rows were corrected or deleted, and what followed from them."""
        if not is_outdated.any():
            return
        state = self._state
        since_change = is_outdated[self.answers.numbers >= state.changed]
        self.answers = self.answers.take(~is_outdated)
        if 2 * since_change.sum() > len(since_change):
            self._state = attrs.evolve(state, first=0, changed=-1, grown_count=0)
        if len(self.answers):
            self._review()
        self.edition += 1

    def figures(self) -> Figures | None:
        """None unless the record `decides`."""
        present = self._shown()
        if not self.decides or not len(present):
            return None
        scorer = self.scorer
        state = self._state
        weights = recency_weights(len(present))
        # The present rows were chosen by the errors of one model, which would bias a comparison.
        paired = self.answers.take(self.answers.has_twin)
        gain = scorer.gain(paired, _basis_of(paired), recency_weights(len(paired)))
        growth = None
        if state.grown_count:
            now = np.average(scorer.losses(present, present.together), weights=weights)
            growth = Growth(
                before=scorer.error(state.usual),
                now=scorer.error(now),
                rows=len(present),
                basis=_basis_of(present),
                is_share=scorer.is_share,
                unit=scorer.unit,
            )
        return Figures(
            basis=_basis_of(present),
            gain=gain,
            answers=self.answers,
            evaluation=scorer.evaluate(present, weights),
            growth=growth,
        )

    def _present(self) -> Answers:
        """The answers since the error has last changed."""
        return self.answers.take(self.answers.numbers >= self._state.first)

    def _shown(self) -> Answers:
        present = self._present()
        if not self._state.grown_count:
            return present
        return present.take(slice(-GROWN_PERIODS * self._period(), None))

    def _review(self) -> None:
        """Notice that the error has grown, or that it is usual again."""
        state = self._state
        if not state.grown_count:
            self._look_for_growth()
        if not state.grown_count:
            return
        present = self._present()
        place, has_recovered = find_onset(-self._excesses(self._losses(present)), self._period())
        shown = self._shown()
        if not has_recovered and len(shown) < len(present):
            place = len(present) - len(shown)
            loss = self._losses(shown).mean(keepdims=True)
            has_recovered = self._excesses(loss).item() < 0
        rows = state.count - state.grown_count
        is_lasting = rows >= ROWS_MAX
        if self.answers.is_dated and rows >= PATIENCE_ROWS:
            is_lasting = self.answers.moments[-1] - state.grown_moment >= PATIENCE_S
        if has_recovered and not self._find_lost_class(present, REGAINED)[1]:
            state.first = int(present.numbers[place])
            state.grown_count = 0
        elif is_lasting:
            state.grown_count = 0
            self._expect(present)

    def _look_for_growth(self) -> None:
        state = self._state
        present = self._present()
        if math.isnan(state.usual):
            self._expect(present)
            return
        place, has_grown = find_onset(self._excesses(self._losses(present)), self._period())
        if not has_grown:
            of_class, has_grown = self._find_lost_class(present, LOST)
            place = min(place, of_class)
        if has_grown:
            state.first = state.changed = int(present.numbers[place])
            state.grown_count = state.count
            state.grown_moment = float(present.moments[-1])
        else:  # a growth may have begun at this place
            self._expect(present.take(slice(place)))

    def _find_lost_class(self, answers: Answers, share: float) -> tuple[int, bool]:
        if self.scorer.spec.loss != "cross-entropy":
            return len(answers), False
        classes = answers.targets[:, 0].astype(np.int64)
        counts = np.bincount(self.answers.targets[:, 0].astype(np.int64))
        # These were mostly right, even if all of the usual wrong answers were theirs.
        known = np.flatnonzero(REGAINED * counts > self._state.usual * counts.sum())
        return find_lost_class(self._losses(answers), classes, known, self._period(), share)

    def _expect(self, answers: Answers) -> None:
        """Take their error as the usual one, if they are enough. A night says little of the day."""
        if len(answers) >= ROWS_MIN and answers.count_within(DAY_S) < len(answers):
            losses = self._losses(answers)
            self._state.usual = float(np.average(losses, weights=recency_weights(len(losses))))

    def _losses(self, answers: Answers) -> Float64Array:
        return self.scorer.losses(answers, answers.together)

    def _excesses(self, losses: Float64Array) -> Float64Array:
        scorer = self.scorer
        usual = self._state.usual
        if not scorer.is_share:
            usual = max(usual, self._harmless_loss())
        return excesses(losses, usual, is_share=scorer.is_share)

    def _harmless_loss(self) -> float:
        variance = float(self.answers.targets.var(0, dtype=np.float64).min())
        return max(HARMLESS**2 * variance, float(np.finfo(np.float32).tiny))

    def _period(self) -> int:
        answers = self.answers
        return max(PERIOD_MIN, answers.count_within(DAY_S) or len(answers) // UNDATED_PERIODS)

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        return self.answers.encode(), attrs.astuple(self._state)

    def _restore(self, stored: Any, codes: Sequence[int]) -> None:
        table, values = stored
        if codes:
            former = Answers.empty(1, len(codes)).decode(table)
            answers = former.among_classes(codes, self.scorer.spec.outputs)
        else:
            answers = self.answers.decode(table)
        *counts, usual, grown_count, grown_moment = values
        count, needed, first, changed = map(int, counts)
        state = _State(
            count=count,
            needed=min(max(needed, 1), ROWS_MIN),
            first=first,
            changed=changed,
            usual=float(usual),
            grown_count=int(grown_count),
            grown_moment=float(grown_moment),
        )
        after_change = 0 if -(2**62) < changed < 0 else changed + 1
        numbers = first, after_change, state.grown_count, answers.numbers.max(initial=-1) + 1
        has_usual = 0 <= state.usual < math.inf or (math.isnan(usual) and not state.grown_count)
        classes = answers.targets if self.scorer.is_share else np.zeros(0)
        has_classes = ((classes >= 0) & (classes < max(2, self.scorer.spec.outputs))).all()
        if has_usual and has_classes and all(0 <= number <= count < 2**62 for number in numbers):
            self.answers = answers
            self._state = state


def _basis_of(answers: Answers) -> Basis:
    return "last" if answers.is_complete else "recent"
