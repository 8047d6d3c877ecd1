"""Finds what a teacher knows. An untrained or noisy one must teach nothing."""

from collections.abc import Callable
from functools import partial
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.learning.own.logistic import log_loss
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.small_classes import CASES_MIN
from gossipfl.learning.own.unmet.rare import find_rare
from gossipfl.learning.trainer.model_rows import ModelRows

# A teacher needs this share of the lead over chance that the device has alone.
SKILL_SHARE: Final = 0.6
# For values, it needs this share of the variance that the device explains, or of the drawn one.
EXPLAINED_SHARE: Final = 0.5
# Rows with a smaller explained share are mostly noise, as those of an idle machine, and judge none.
TELLING_SHARE: Final = 0.2
# A private model can get this share of the squared changes wrong, also where it knows their law.
COARSE_SHARE: Final = 0.15
# It knows a class if the median drawn row looks more like that than this share of the own rows.
APART_SHARE: Final = 0.75
# It recognises a class if its recall and precision on the drawn rows exceed this.
RECOGNISED_SHARE: Final = 0.75
# A device has learnt a class below this share of a constant's log loss. Wrong labels stay above.
LEARNT_SHARE: Final = 0.7
# Weights that differ by less than this share of the largest one differ only by rounding.
ROUNDING: Final = 1e-5


def is_credible(teacher: Term, alone: Callable[[], Float64Array], sample: ModelRows) -> bool:
    """Whether a teacher tells the usual classes of a device apart, as far as they can be.

    alone: returns f64[n, classes], the outputs of a cross-validation without the teacher.
    """
    has_class = _find_present(teacher)
    is_rare = find_rare(sample.spec, sample.targets)
    classes = sample.targets[:, 0].astype(np.int64)
    counts = np.bincount(classes, minlength=len(is_rare))
    is_judged = has_class & ~is_rare & (counts > 0)
    if not is_judged.any():
        return bool(has_class.any())

    def skill(outputs: Float64Array) -> float:
        answers = np.where(is_judged, outputs, -np.inf).argmax(1)
        hits = np.bincount(classes, answers == classes, len(is_rare))
        return float((hits[is_judged] / counts[is_judged]).mean() - 1 / is_judged.sum())

    of_teacher = skill(teacher.outputs(sample.features))
    perfect = float(1 - 1 / is_judged.sum())
    return of_teacher >= SKILL_SHARE * perfect or of_teacher >= SKILL_SHARE * skill(alone())


def explains(of_teacher: Float64Array, alone: Float64Array, sample: ModelRows) -> bool:
    """Whether a teacher explains some of the values that a device can explain alone.

    Levels do not count.
    of_teacher, alone: f64[n, values], the second of a cross-validation without the teacher.
    """
    variance = sample.targets.var(0, dtype=np.float64).sum()
    by_teacher = variance - (of_teacher - sample.targets).var(0).sum()
    by_device = variance - np.square(alone - sample.targets).mean(0).sum()
    return bool(by_device < TELLING_SHARE * variance or by_teacher >= EXPLAINED_SHARE * by_device)


def knows_values(teacher: Term, sample: ModelRows, drawn: ModelRows) -> bool:
    """Whether a teacher explains how drawn values differ from each other, or from the own ones."""
    errors = teacher.outputs(drawn.features) - drawn.targets
    level = (teacher.outputs(sample.features) - sample.targets).mean(0)
    changes = drawn.targets - sample.targets.mean(0)
    left = 1 - EXPLAINED_SHARE
    knows_curve = errors.var(0).sum() <= left * changes.var(0).sum()
    return bool(knows_curve or np.square(errors - level).sum() <= left * np.square(changes).sum())


def has_news(teacher: Term, own: Term, sample: ModelRows, probes: Float32Array) -> bool:
    """Whether a private model of values departs from the own one by more than its imprecision.

    Otherwise it confirms the own law at the probes f32[m, inputs], and could only blur it.
    """
    by_teacher = teacher.outputs(probes) - teacher.outputs(sample.features).mean(0)
    by_own = own.outputs(probes) - own.outputs(sample.features).mean(0)
    return bool(np.square(by_teacher - by_own).sum() > COARSE_SHARE * np.square(by_teacher).sum())


def find_known(teacher: Term, sample: ModelRows, drawn: ModelRows | None, is_rare: Mask) -> Mask:
    """bool[classes]: those that a teacher has, but no rare one that it confuses with own rows."""
    is_known = _find_present(teacher)
    if not drawn:
        return is_known

    def leads(rows: ModelRows) -> Float64Array:
        outputs = teacher.outputs(rows.features)
        return np.asarray(outputs - outputs[:, ~is_rare].max(1, keepdims=True))

    at_own = leads(sample)
    at_drawn = leads(drawn)
    for code in np.flatnonzero(is_rare & is_known & (drawn.class_counts() > 0)):
        usual = np.median(at_drawn[drawn.targets[:, 0] == code, code])
        is_known[code] = np.mean(at_own[:, code] < usual) >= APART_SHARE
    return is_known


def find_recognised(teacher: Term, drawn: ModelRows) -> Mask:
    """bool[classes]: those of which a teacher recognises most drawn rows, without many mistakes."""
    classes = drawn.targets[:, 0].astype(np.int64)
    answers = teacher.outputs(drawn.features).argmax(1)
    count = partial(np.bincount, minlength=drawn.spec.outputs)
    hits = count(classes[answers == classes])
    return np.asarray(hits > RECOGNISED_SHARE * np.maximum(count(classes), count(answers)))


def find_learnt(own: Term, sample: ModelRows, weights: Float64Array, is_rare: Mask) -> Mask:
    """bool[classes]: the rare ones whose cases the device's model explains. See small_classes.py.

    weights: f64[n] of the sample.
    """
    classes = sample.targets[:, 0].astype(np.int64)
    outputs = own.outputs(sample.features)
    leads = outputs - outputs[:, ~is_rare].max(1, keepdims=True)
    is_learnt = is_rare & (np.bincount(classes, minlength=len(is_rare)) >= CASES_MIN)
    for code in np.flatnonzero(is_learnt):
        is_case = classes == code
        counted = weights * (is_case | ~is_rare[classes])
        constant = np.full(len(sample), np.log(counted[is_case].sum() / counted[~is_case].sum()))
        of_own, of_constant = (log_loss(x, is_case, counted) for x in (leads[:, code], constant))
        is_learnt[code] = of_own < LEARNT_SHARE * of_constant
    return is_learnt


def _find_present(teacher: Term) -> Mask:
    """bool[classes]: False for one that a translation has added. It follows the mean logit."""
    weights = np.hstack([teacher.heads, teacher.slopes])
    distances = np.abs(weights - weights.mean(0)).max(1)
    return np.asarray(distances > ROUNDING * np.abs(weights).max())
