"""Refits the outputs of a table's small classes, such as a fault with 1 % of the rows.

Gradient steps and least squares learn such a class last, and wrong answers hardly show the loss.
So each gets a logistic regression for its lead over the large classes (Begg and Gray 1984). The
other small ones count against it too, or two faults on one side would be confused. That line
competes with the given models, whose leads for the class are recalibrated (Platt scaling). The
result is their mean, weighted by their log losses.
"""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask, softmax
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.choice import LOGISTIC_INPUTS_MAX
from gossipfl.learning.own.history import PARTS, SAMPLE_ROWS_MIN, History, spread
from gossipfl.learning.own.line import LOGISTIC_PENALTY
from gossipfl.learning.own.logistic import fit_odds, log_loss
from gossipfl.learning.own.lone import Frame, left_out_outputs
from gossipfl.learning.own.own_model import Term, is_linear
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.trainer.model_rows import ModelRows

# A class is small below this share of the rows. It is refitted from this number of cases on.
SMALL: Final = 0.05
CASES_MIN: Final = 3
# The inverse variance of the prior for the factor of a lead, whose mean is 1.
FACTOR_PENALTY: Final = 4.0
# An offset is nearly free. This keeps it finite if the cases lie apart from all other rows.
OFFSET_PENALTY: Final = 1e-3
# The factor for the odds of a small class, so that it is answered from a probability of 40 % on.
# The F1 score peaks below 50 %, and the share of right answers hardly moves.
FAVOUR: Final = 1.5
# The most cases that count as evidence. Those of one episode repeat each other.
EVIDENCE: Final = 30
# Is added to each sum of log losses. Smaller differences are chance.
LOSS_MIN: Final = 1.0
# Of at most the first number of rows, the second number that look most like a case are all judged.
SCANNED_ROWS: Final = 16_384
HARD_ROWS: Final = 256
# Multiply-adds that take about as long as the refit of one class.
CLASS_OPERATIONS: Final = 50_000_000


@attrs.frozen(eq=False)
class Candidate:
    """outputs: f64[n, outputs] for the history's sample, by a cross-validation if there is one.

    trust: from 0 to 1, how far the loss of these outputs counts. A network can know a few cases by
        heart. For the rest, the loss of stand-ins counts, which have not learnt the judged rows.
    """

    term: Term
    outputs: Float64Array
    trust: float


@attrs.frozen(eq=False)
class Refit:
    """The new model is the sum of each candidate's outputs times its matrix, and of the line.

    matrices: f64[candidates, outputs, outputs].  outputs: as in `Candidate`.
    """

    matrices: Float64Array
    line: Term
    outputs: Float64Array

    def term(self, candidates: Sequence[Candidate]) -> Term:
        pairs = zip(candidates, self.matrices, strict=True)
        return Term.sum([*(each.term.times(matrix) for each, matrix in pairs), self.line]).merged()


def can_refit(spec: Sequential, recipe: Recipe) -> bool:
    """For the classes of a perceptron that `can_join`. Pixels and long windows get no line."""
    is_narrow = recipe.readings(spec.inputs) <= LOGISTIC_INPUTS_MAX
    return spec.loss == "cross-entropy" and is_narrow and not is_linear(spec)


def find_small(history: History) -> Mask:
    """bool[classes]: the small ones that have enough cases for `refit_small`."""
    places, _ = history.sample()
    counts = np.bincount(history.targets[places, 0].astype(np.int64), None, history.spec.outputs)
    return ~_find_large(history) & (counts >= CASES_MIN)


def _find_large(history: History) -> Mask:
    classes = history.targets[:, 0].astype(np.int64)
    sizes = np.bincount(classes, history.weights, history.spec.outputs)
    # Among hundreds of classes, all have a small share.
    return np.asarray(sizes >= SMALL * min(sizes.sum(), 10 * sizes.max()))


def _sample_with_hard_rows(history: History, model: Term) -> tuple[IndexArray, Float64Array]:
    """The places of the history's sample and then of hard rows, and the rows that each stands for.

    A few rows of the large classes decide where the border lies, and an even sample misses most.
    """
    places, weights = history.sample()
    weights = weights * history.weights.sum() / weights.sum()
    if len(places) == len(history):
        return places, weights
    is_large = _find_large(history)
    is_usual = is_large[history.targets[:, 0].astype(np.int64)] & ~history.is_old
    is_small = find_small(history)

    def leads(some: IndexArray) -> Float64Array:
        chunks = np.array_split(some, 1 + len(some) // SAMPLE_ROWS_MIN)
        outputs = np.vstack([model.outputs(history.take(chunk).features) for chunk in chunks])
        return np.asarray(outputs[:, is_small].max(1) - outputs[:, is_large].max(1))

    scanned = spread(np.flatnonzero(is_usual), SCANNED_ROWS)
    if len(scanned) <= HARD_ROWS:
        return places, weights
    at_scanned = leads(scanned)
    border = np.sort(at_scanned)[-1 - HARD_ROWS]
    hard = scanned[at_scanned > border]
    weights[is_usual[places] & (leads(places) > border)] = 0
    of_hard = np.full(len(hard), is_usual.sum() / len(scanned))
    return np.concatenate([places, hard]), np.concatenate([weights, of_hard])


def refit_small(
    candidates: Sequence[Candidate],
    stand_ins: Sequence[Term],
    history: History,
    recipe: Recipe,
    drawn: ModelRows | None = None,
) -> Refit:
    """The first candidate keeps the outputs of all other classes.

    stand_ins: a network for each part of the rows, which has left that part out.
    drawn: rehearsed rows. Their cases are judged too, as others can know another kind of fault.
    """
    judge = _Judge(candidates, stand_ins, history, drawn)
    lines = _Lines(judge.sample, judge.parts, recipe)
    count = history.spec.outputs
    matrices = np.zeros((len(candidates), count, count))
    matrices[0] = np.eye(count)
    slopes = np.zeros((count, history.spec.inputs))
    offsets = np.zeros(count)
    outputs = judge.outputs[0].copy()
    for code in np.flatnonzero(find_small(history)).tolist():
        cases = judge.cases_of(code)
        line, of_line = lines.fit(cases)
        leads = np.vstack([judge.outputs @ cases.difference, of_line])
        factors, offset = judge.blend(cases, leads, line)
        matrices[:, code] = np.outer(factors[:-1], cases.difference)
        matrices[0, code] += cases.rivals
        slopes[code] = factors[-1] * line.slopes[0]
        offsets[code] = factors[-1] * line.offsets[0] + offset
        outputs[:, code] = outputs @ cases.rivals + factors @ leads + offset
    return Refit(matrices, Term.linear(slopes, offsets), outputs[: len(candidates[0].outputs)])


@attrs.frozen(eq=False, kw_only=True)
class _Cases:
    """One small class against all others.

    is_case: bool[n].  weights: f64[n], the number of the device's rows for which each stands.
    rivals: f64[outputs], the shares of the large classes for which the cases are taken. A lead is
        the distance from their mean, because a sum of terms cannot compute a maximum.
    base: f64[n], which is added to a lead to get that over the strongest large class.
    """

    code: int
    is_case: Mask
    weights: Float64Array
    rivals: Float64Array
    base: Float64Array

    @property
    def difference(self) -> Float64Array:
        """f64[outputs]: the factors that turn outputs into a lead."""
        return np.asarray((np.arange(len(self.rivals)) == self.code) - self.rivals)

    def calibrate(self, lead: Float64Array) -> tuple[float, float, float]:
        """The factor and the offset for a lead f64[n], and the loss with them."""
        values = np.column_stack([lead, np.ones(len(lead))])
        base = self.base + lead
        penalties = np.array([FACTOR_PENALTY, OFFSET_PENALTY])
        fit = fit_odds(values, self.is_case, base, self.weights, penalties)
        return 1 + fit[0], fit[1], log_loss(base + values @ fit, self.is_case, self.weights)


class _Judge:
    """Weighs the candidates and a line on a sample. See `refit_small`.

    outputs: f64[candidates, n, outputs] for that sample.
    """

    def __init__(
        self,
        candidates: Sequence[Candidate],
        stand_ins: Sequence[Term],
        history: History,
        drawn: ModelRows | None,
    ) -> None:
        places, self._weights = _sample_with_hard_rows(history, candidates[0].term)
        self.sample = history.take(places)
        self.parts: IndexArray = history.parts[places]
        self.outputs = np.stack([each.term.outputs(self.sample.features) for each in candidates])
        for outputs, each in zip(self.outputs, candidates, strict=True):
            outputs[: len(each.outputs)] = each.outputs
        if self.sample.weighted:
            self._weights *= self.sample.targets[:, 1]
        self._is_large = _find_large(history)
        self._candidates = candidates
        self._of_stand_ins = left_out_outputs(stand_ins, self.sample, self.parts)
        self._drawn = drawn or self.sample.take(slice(0))

    def cases_of(self, code: int) -> _Cases:
        classes = self.sample.targets[:, 0].astype(np.int64)
        is_case = classes == code
        outputs = self.outputs[0]
        answers = np.where(self._is_large, outputs[is_case], -np.inf).argmax(1)
        rivals = np.bincount(answers, minlength=len(self._is_large)) / len(answers)
        return _Cases(
            code=code,
            is_case=is_case,
            weights=self._weights,
            rivals=rivals,
            base=self._base(outputs, rivals),
        )

    def _base(self, outputs: Float64Array, rivals: Float64Array) -> Float64Array:
        return np.asarray(outputs @ rivals - outputs[:, self._is_large].max(1))

    def blend(self, cases: _Cases, leads: Float64Array, line: Term) -> tuple[Float64Array, float]:
        """The factors f64[m] and the offset for the leads f64[m, n], with that of the line last."""
        factors, offsets, losses = np.transpose([cases.calibrate(lead) for lead in leads])
        *_, of_stand_ins = cases.calibrate(self._of_stand_ins @ cases.difference)
        trust = np.array([*(each.trust for each in self._candidates), 1.0])
        losses = trust * losses + (1 - trust) * of_stand_ins + LOSS_MIN
        features = self._drawn.features[self._drawn.targets[:, 0] == cases.code]
        if len(features):  # together, they count as much as the own cases
            outputs = np.stack([each.term.outputs(features) for each in self._candidates])
            at_drawn = np.vstack([outputs @ cases.difference, line.outputs(features).T])
            log_odds = self._base(outputs[0], cases.rivals) + factors[:, None] * at_drawn
            missed = np.logaddexp(0, -log_odds - offsets[:, None]).mean(1)
            losses += cases.weights[cases.is_case].sum() * missed
        count = cases.is_case.sum()
        evidence = count * EVIDENCE / (count + EVIDENCE)
        shares = softmax(-evidence * np.log(losses), axis=0)
        return shares * factors, float(shares @ offsets) + math.log(FAVOUR)


class _Lines:
    """Fits logistic regressions on the standardised columns."""

    def __init__(self, sample: ModelRows, parts: IndexArray, recipe: Recipe) -> None:
        used = slice(recipe.readings(sample.spec.inputs))
        frame = Frame.measure(sample, recipe)
        self._means = frame.means[used]
        self._factors = frame.factors[used]
        columns = (sample.features[:, used] - self._means) * self._factors
        self._values = np.column_stack([columns, np.ones(len(sample))])
        self._penalties = np.append(np.full(len(self._means), LOGISTIC_PENALTY), OFFSET_PENALTY)
        self._parts = parts
        self._inputs = sample.spec.inputs

    def fit(self, cases: _Cases) -> tuple[Term, Float64Array]:
        """The line with one output, and its leads f64[n] by fits without the row's part."""
        values = self._values
        rows = values, cases.is_case, cases.base
        whole = fit_odds(*rows, cases.weights, self._penalties)
        leads = np.empty(len(values))
        for part in range(PARTS):
            is_judged = self._parts == part
            fit = fit_odds(*rows, cases.weights * ~is_judged, self._penalties, start=whole)
            leads[is_judged] = values[is_judged] @ fit
        gains = whole[:-1] * self._factors
        slopes = np.zeros((1, self._inputs))
        slopes[0, : len(gains)] = gains
        return Term.linear(slopes, whole[-1:] - gains @ self._means), leads
