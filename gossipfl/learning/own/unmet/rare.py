"""Leaves the classes that a device has hardly seen to the shared model.

So a device recognises a fault that it has never had. Such a class keeps the lead that it has in the
shared model over the nearest usual classes. It is lowered only if it raises many false alarms.
"""

import math
from itertools import compress
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.offsets import RARE

# Rare classes may win in this share of the usual rows, and of those of each usual class, because
# lowering them costs real faults.
# They may always win in this number, since a few rows do not show that a class is rare here.
FALSE_ALARMS: Final = 0.05
FALSE_ALARM_ROWS: Final = 5
# This share of the usual rows counts as near to a rare class.
NEAR: Final = 0.1
# In a correction, a class counts at least as this share of the largest, or as this number of rows.
SMALL_SHARE: Final = 0.1
SMALL_ROWS: Final = 30
# The shared model gets the first of these shares with which an own model loses at most LOST_SHARE
# of a rare class.
SHARED_SHARES: Final = 0.0, 0.1, 0.25, 0.5, 0.75, 1.0
LOST_SHARE: Final = 0.05


def find_rare(spec: Sequential, targets: Float32Array) -> Mask:
    """The classes or labels, bool[outputs], of which the device has too few rows to learn them."""
    if spec.loss in VALUE_LOSSES:
        return np.zeros(spec.outputs, np.bool_)
    if spec.loss == "binary":
        shares = targets.mean(0)
        return np.asarray(np.minimum(shares, 1 - shares) < RARE)
    counts = np.bincount(targets[:, 0].astype(np.int64), minlength=spec.outputs)
    # Among hundreds of classes, all have a small share.
    return np.asarray(counts < RARE * min(len(targets), 10 * int(counts.max())))


def raise_small_classes(classes: IndexArray, weights: Float64Array) -> Float64Array:
    """The weights f64[n] for a correction that votes on these classes i64[n].

    Least squares vote against a small class even on its own rows. A device would then stop finding
    a fault as soon as its first cases are labelled, and the class is no longer rare.
    """
    sizes = np.bincount(classes, weights)
    least = min(SMALL_SHARE * sizes.max(), SMALL_ROWS)
    factors = np.divide(least, sizes, out=np.ones(len(sizes)), where=sizes > 0)
    raised: Float64Array = weights * np.maximum(factors, 1)[classes]
    return raised


def keep_rare(own: Term, teacher: Term, sample: ModelRows, is_rare: Mask, is_known: Mask) -> Term:
    """The own model, with the teacher's outputs for the rare classes that it knows."""
    of_own, of_teacher = _share_outputs(own, teacher, sample, is_rare)
    of_own[~is_known] = np.eye(len(is_known))[~is_known]
    of_teacher[~is_known] = 0
    return Term.sum([own.times(of_own), teacher.times(of_teacher)])


def _share_outputs(
    own: Term, shared: Term, sample: ModelRows, is_rare: Mask
) -> tuple[Float64Array, Float64Array]:
    """Two matrices f64[outputs, outputs] for the outputs of both terms, whose sum is the answer."""
    of_own = np.diag(~is_rare).astype(np.float64)
    of_shared = np.diag(is_rare).astype(np.float64)
    if sample.spec.loss == "binary":  # each label counts by itself
        return of_own, of_shared
    features = _usual_features(sample, is_rare)
    outputs = shared.outputs(features)
    rivals = np.zeros_like(of_own)
    rivals[np.ix_(is_rare, ~is_rare)] = _find_rivals(outputs, is_rare)
    lead = _margin(own.outputs(features), is_rare) / _margin(outputs, is_rare)
    return of_own + rivals, lead * (of_shared - rivals)


def lean_on_shared(
    answer: Term, shared: Term, drawn: ModelRows, is_rare: Mask, sample: ModelRows | None = None
) -> Term:
    """The answer, with as much more of the shared model as it needs to know each rare class.

    A sum of linear terms can only approximate the lead over the nearest rival. Far from that rival
    it can raise false alarms, whose handicap would remove the class.
    drawn: rehearsed rows, which show where these classes lie.
    sample: own rows. They set the handicaps, and other classes must not lose more than LOST_SHARE.
    """
    if not is_rare.any():
        return answer
    shares = np.array(SHARED_SHARES)
    handicaps = np.zeros((len(shares), len(is_rare)))
    is_harmless = np.ones(len(shares), np.bool_)
    if sample is not None:
        at_own = np.multiply.outer(1 - shares, answer.outputs(sample.features))
        at_own += np.multiply.outer(shares, shared.outputs(sample.features))
        handicaps = np.stack([_handicaps_for(outputs, sample, is_rare) for outputs in at_own])
        is_harmless = _are_harmless(at_own, sample, is_rare)

    classes = drawn.targets[:, 0].astype(np.int64)
    of_answer = answer.outputs(drawn.features)
    of_shared = shared.outputs(drawn.features)
    is_known = is_rare[classes] & ((of_shared - handicaps[-1]).argmax(1) == classes)
    allowed = LOST_SHARE * np.bincount(classes, minlength=len(is_rare))
    for share, handicap in compress(zip(SHARED_SHARES, handicaps, strict=True), is_harmless):
        answers = ((1 - share) * of_answer + share * of_shared - handicap).argmax(1)
        lost = np.bincount(classes[is_known & (answers != classes)], minlength=len(is_rare))
        if (lost <= allowed).all():
            break
    return Term.sum([answer.times(1 - share), shared.times(share)])


def _are_harmless(outputs: Float64Array, sample: ModelRows, is_rare: Mask) -> Mask:
    """bool[shares] for f64[shares, n, outputs]. The handicaps limit false alarms, so none count."""
    answers = np.where(is_rare, -np.inf, outputs).argmax(2)
    wrong = (answers != sample.targets[:, 0]).mean(1)
    return np.asarray(wrong <= wrong[0] + LOST_SHARE)


def find_handicaps(answer: Term, sample: ModelRows, is_rare: Mask) -> Float64Array:
    """f64[outputs]: what to subtract from rare classes, if they raise too many false alarms."""
    if sample.spec.loss == "binary":
        return np.zeros(len(is_rare))
    return _handicaps_for(answer.outputs(sample.features), sample, is_rare)


def _handicaps_for(outputs: Float64Array, sample: ModelRows, is_rare: Mask) -> Float64Array:
    leads = outputs[:, is_rare].max(1) - outputs[:, ~is_rare].max(1)
    classes = sample.targets[:, 0].astype(np.int64)
    groups = [~is_rare[classes], *(classes == each for each in np.flatnonzero(~is_rare))]
    return np.where(is_rare, max(_excess(leads[rows]) for rows in groups), 0.0)


def _excess(leads: Float64Array) -> float:
    """The least handicap after which these rows have no more false alarms than allowed."""
    allowed = max(FALSE_ALARM_ROWS, int(FALSE_ALARMS * len(leads)))
    return max(0.0, float(np.sort(leads)[-1 - allowed])) if allowed < len(leads) else 0.0


def _usual_features(sample: ModelRows, is_rare: Mask) -> Float32Array:
    is_usual = ~is_rare[sample.targets[:, 0].astype(np.int64)]
    return sample.features[is_usual] if is_usual.any() else sample.features


def _margin(outputs: Float64Array, is_rare: Mask) -> float:
    """How sure a model is: the mean lead of its answers, f64[n, classes], among usual classes."""
    usual = outputs[:, ~is_rare]
    return float((usual.max(1) - usual.mean(1)).mean()) + 1e-6


def _find_rivals(outputs: Float64Array, is_rare: Mask) -> Float64Array:
    """The shares f64[rare, usual] of the usual classes among the rows near each rare class.

    A correction takes the rows of a rare class for these rivals, and the more surely the further
    they lie from all rows of the device. So it is not enough to beat the mean usual class.
    """
    usual = outputs[:, ~is_rare]
    distances = usual.max(1) - outputs[:, is_rare].T
    nearest = np.argsort(distances, kind="stable")[:, : math.ceil(NEAR * len(outputs))]
    answers = usual.argmax(1)
    counts = [np.bincount(answers[rows], minlength=usual.shape[1]) for rows in nearest]
    shares: Float64Array = np.array(counts) / nearest.shape[1]
    return shares
