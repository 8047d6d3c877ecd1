"""The updates of the quick layer. `learning/quick/` explains the methods and the arrays."""

from typing import Any

import numpy as np

from gossipfl.kernels.reference.curves import tents

# The share of lessons that mean nothing.
SLIPS = 0.03
# One lesson multiplies the odds by at most this, which makes no change likely. Two lessons can.
RATIO_MAX = 250.0
# Below the first probability, a change moves a value by at most this share of its noise, and no
# class. From the second on, it counts fully. So one slip moves little, whatever its size. The same
# probabilities decide whether a change reaches a knot.
LIKELY, CERTAIN = 0.3, 0.8
UNLIKELY_SHARE = 0.5
# A true change differs from the nearest of the shifts by about this share.
LOOSENESS = 0.15
# The largest ratio for a class that is right already. Otherwise a long run of the usual class would
# pile up the odds of changes that nothing in it contradicts.
NEEDLESS = 0.9
# At the first odds a change counts fully, and a further search begins. Below the second, it ends.
SURE, PASSED = CERTAIN / (1 - CERTAIN), 0.05
# The odds are capped, so that two usual lessons undo a change.
ODDS_MAX = 1e3
# In a range without lessons, the prior of at most this many piles up. Otherwise the first lesson
# there would suffice for a change.
PILED_MAX = 48
# The share of the prior that earlier searches still get. Denormal numbers would be slow.
TRICKLE = 1e-15
# Rows of the ledger: the sum of each search's odds, and the factor that they have yet to get.
SUMS, FACTORS = range(2)
# The newest rows that refine the size of the changes.
SIZE_ROWS = 48

# Columns of a filter's settings: what remains of a weight after a lesson, the variance of the
# noise, and the number of functions that it uses.
REMAINS, NOISE, SIZE = range(3)
# An error beyond this multiple of the peak of earlier ones can be a slip, and teaches nothing. It
# still raises the peak to that multiple, so a jump is followed. The peak fades with each lesson.
SURPRISE, PEAK_REMAINS = 2.0, 0.98
# Turns the error of a probability into one of a logit: the inverse of the largest curvature.
LOGIT_STEP = 4.0


def find_changes(lessons: Any, hypotheses: Any, searches: Any, out: Any) -> None:
    """Update the searches with each row. out: f64[n, columns x knots, outputs], their effect then.

    lessons: places f64[n, columns], answers, targets and runs f64[n, outputs], noises f64[n].
        Runs are 1 for a class that the previous row had too.
    hypotheses: counts i64[columns] of knots, prior f32[columns, knots, knots] by first and last
        knot, shifts f64[s] that each output can have, growths f32[columns, knots + 1, outputs x s]
        for classes (see `changes.py`), and the spread of a slip.
    searches: odds f32[m, columns x knots x knots, outputs x s], ledger f64[2, m], and effects
        f64[m + 1, columns x knots, outputs]. The newest search is first, and the last effect
        has those that are settled.
    """
    _, prior, shifts, growths, spread = hypotheses
    odds, ledger, effects = searches
    columns, knots, _ = prior.shape
    numbers = np.arange(knots)
    covers = (numbers[:, None, None] <= numbers) & (numbers <= numbers[:, None])
    covers = covers.reshape(-1, knots).astype(np.float32)
    of_ranges = np.maximum(growths[:, None, 1:] - growths[:, :-1, None], 0).reshape(odds.shape[1:])
    for row, (places, answer, target, run, noise) in enumerate(zip(*lessons, strict=True)):
        shares = tents(places[:, None], knots)
        inside = (shares @ covers.T).reshape(-1, 1).astype(np.float32)
        for search in range(1 + np.count_nonzero(ledger[SUMS, 1:])):
            others = answer + shares.ravel() @ (effects.sum(0) - effects[search])
            ratios = _ratios(others, target, noise, shifts, spread).astype(np.float32)
            own = odds[search]
            own *= np.float32(ledger[FACTORS, search])
            fresh = prior.reshape(-1, 1) * np.float32(TRICKLE if search else 1)
            np.maximum(own, np.float32(1 - 1 / PILED_MAX) * own + fresh, out=own)
            own *= (1 - inside) + inside * ratios
            if len(answer) > 1:
                own /= 1 + of_ranges * np.repeat(run, len(shifts)).astype(np.float32)
            total = float(own.sum(dtype=np.float64))
            factor = ledger[FACTORS, search] = min(1, ODDS_MAX / total)
            ledger[SUMS, search] = factor * total
            masses = covers.T @ own.reshape(columns, knots * knots, -1)
            moments = masses.reshape(columns * knots, len(answer), -1) @ shifts
            chance = factor * total / (1 + factor * total)
            size = own.sum(0).reshape(len(answer), -1).sum(0) @ np.abs(shifts) / total
            weight = max(min(chance, UNLIKELY_SHARE * noise / size), _sharpened(chance))
            reaches = masses.sum(2, dtype=np.float64) + 1e-300
            reaches = (reaches / reaches.max(1, keepdims=True)).reshape(-1, 1)
            effects[search] = moments * _sharpened(reaches) / reaches * weight / total
        _rearrange(odds, ledger, effects)
        out[row] = effects.sum(0)


def _sharpened(chance: Any) -> Any:
    return np.clip((chance - LIKELY) / (CERTAIN - LIKELY), 0, 1)


def _ratios(answer: Any, target: Any, noise: float, shifts: Any, spread: float) -> Any:
    """f64[outputs x s]: how much likelier the target is with each shift than without."""
    if len(answer) == 1:
        with_none = np.append(shifts, 0.0)
        errors = target - answer - with_none
        meant = _student(errors, np.hypot(noise, LOOSENESS * with_none))
        chances = (1 - SLIPS) * meant + SLIPS * _student(errors, max(spread, 3 * noise))
        chances += chances[:-1].max() / RATIO_MAX  # a cap would blur the size of the change
        return chances[:-1] / chances[-1]
    probabilities = softmax(answer)
    right = probabilities @ target
    gains = np.expm1(shifts)
    moved = right * (1 + np.outer(target, gains)) / (1 + np.outer(probabilities, gains))
    slip = SLIPS / len(answer)
    ratios = ((1 - SLIPS) * moved.ravel() + slip) / ((1 - SLIPS) * right + slip)
    return np.minimum(ratios, NEEDLESS if right >= probabilities.max() else RATIO_MAX)


def _student(errors: Any, scale: Any) -> Any:
    """The density of Student's t with 4 degrees of freedom, without its constant."""
    return (1 + np.square(errors / scale) / 4) ** -2.5 / scale


def softmax(logits: Any) -> Any:
    powers = np.exp(logits - logits.max(-1, keepdims=True))
    return powers / powers.sum(-1, keepdims=True)


def _rearrange(odds: Any, ledger: Any, effects: Any) -> None:
    """Drop the changes that have passed, and begin a search if the newest one is sure."""
    most = len(odds)
    kept = [0, *(search for search in range(1, most) if ledger[SUMS, search] > PASSED)]
    first = int(ledger[SUMS, 0] > SURE)
    if first + len(kept) > most:
        effects[most] += effects[kept.pop()]
    for array in odds, ledger.T, effects[:most]:
        if first or kept[-1] >= len(kept):
            array[first : first + len(kept)] = array[kept]
    for array in ledger.T, effects[:most]:
        array[:first] = 0
        array[first + len(kept) :] = 0


def refine_sizes(places: Any, errors: Any, prior: Any, out: Any) -> None:
    """Scale the heights of `find_changes` in `out`, which are those after the last rows.

    places: f64[m, columns].  errors: f64[m, outputs] of the model.  prior: f64[outputs].
    """
    numbers = np.arange(len(places))
    ages = numbers[-len(out) :, None, None] - numbers[:, None]
    changes = tents(places, out.shape[1] // places.shape[1]) @ out  # of each state, for each row
    left = errors - changes
    # The other rows are slips, or from before a change began or ended.
    fits = np.abs(left) < 2 * LOOSENESS * np.abs(changes)
    changes *= fits & (ages >= 0) & (ages < SIZE_ROWS)
    out *= (1 + (changes * left).sum(1) / (np.square(changes).sum(1) + prior))[:, None]


def run_filters(lessons: Any, has_classes: bool, filters: Any, state: Any, out: Any) -> None:
    """Update the filters with each row. out: f64[n, filters, outputs, d], their weights then.

    lessons: functions f64[n, d], answers and targets f64[n, outputs].
    filters: settings f64[filters, 3], and the variances f64[filters, d] of the prior.
    state: weights f64[filters, outputs, d], covariances f64[filters, d, d], and the peaks
        f64[filters, outputs] of the errors.
    """
    settings, priors = filters
    weights, covariances, peaks = state
    remains = settings[:, REMAINS, None, None]
    is_used = np.arange(priors.shape[1]) < settings[:, SIZE, None]
    drift = (1 - remains**2) * (priors * is_used)[:, None] * np.eye(priors.shape[1])
    for row, (functions, answer, target) in enumerate(zip(*lessons, strict=True)):
        corrected = answer + weights @ functions
        errors = LOGIT_STEP * (target - softmax(corrected)) if has_classes else target - corrected
        limits = SURPRISE * peaks
        peaks[:] = np.maximum(PEAK_REMAINS * peaks, np.minimum(np.abs(errors), limits))
        errors = np.where(np.abs(errors) <= limits, errors, 0)
        spreads = covariances @ functions
        gains = spreads / (spreads @ functions + settings[:, NOISE])[:, None]
        weights += errors[:, :, None] * gains[:, None]
        weights *= remains
        covariances -= gains[:, :, None] * spreads[:, None]
        covariances *= remains**2
        covariances += drift
        out[row] = weights
