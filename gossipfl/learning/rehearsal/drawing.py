"""Draws the rows that a node rehearses."""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset, joined_rows
from gossipfl.data.schema import Schema
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.levels import at_own_level
from gossipfl.learning.rehearsal.summary import ROWS_MIN, Summary
from gossipfl.learning.trainer.rehearsed import Rehearsal

# The largest share of a batch that is rehearsed, and the least that a lacking class asks for.
SHARE_MAX: Final = 0.25
CLASS_SHARE_MIN: Final = 1 / 32
# In deviations. A linear model of values does not hold further out.
SCORE_MAX: Final = 2.5
# A lacking class is drawn from Student's t distribution, with these degrees of freedom. Few rows
# hide its tails, which the other classes would then slowly take over.
# Widening it by the spread of the node's own classes helps on some tables, and ruins others.
FREEDOM_MIN: Final = 5
ROWS_PER_DEGREE: Final = 4
# Limits of the drawn rows, and of their inputs to the model. They bound the memory.
ROWS_MAX: Final = 1024
CELLS_MAX: Final = 2**18


def draw_rehearsal(
    devices: Sequence[Sequence[Summary]], coverage: Coverage, inputs: int, rng: np.random.Generator
) -> Rehearsal | None:
    """Rows in their own units, from the summaries that the node lacks. None if it lacks none.

    devices: the summaries of each.  inputs: of the model.
    """
    lacking: list[Summary] = []
    for device in devices:
        summaries = [*map(coverage.without_vague, device)]
        lacking += at_own_level([*filter(coverage.lacks, summaries)], summaries, coverage)
    if not lacking:
        return None
    shares = _shares(lacking, devices, coverage)
    count = min(ROWS_MAX, math.ceil(CELLS_MAX / inputs))
    rows = draw_rows(lacking, shares, coverage, count, rng)
    # Where the node has rows, they decide. So an outdated summary cannot hold a changed law back.
    is_needed = ~coverage.is_among_own(rows.features)
    for label in {summary.label for summary in lacking if coverage.lacks_class(summary)}:
        is_of_class = rows.targets == label
        is_needed[is_of_class] = not coverage.is_renamed(label, rows.features[is_of_class])
    if not is_needed.any():
        return None
    share = min(SHARE_MAX, float(shares.sum() * is_needed.mean()))
    return Rehearsal(rows.take(np.flatnonzero(is_needed)), share)


def _shares(
    lacking: Sequence[Summary], devices: Sequence[Sequence[Summary]], coverage: Coverage
) -> Float64Array:
    """f64[lacking]: the share of a batch that each asks for.

    A class asks for its share on the devices that have it. A region asks for its share of all rows.
    With more, the errors of its linear model would outweigh the real rows of other devices.
    """
    total = coverage.count + sum(summary.count for device in devices for summary in device)
    shares: Float64Array = np.array([summary.count for summary in lacking]) / total
    labels = np.array([summary.label for summary in lacking])
    for label in {summary.label for summary in lacking if coverage.lacks_class(summary)}:
        wanted = max(_frequency(label, devices), CLASS_SHARE_MIN)
        shares[labels == label] *= wanted / shares[labels == label].sum()
    return shares


def _frequency(label: int, devices: Sequence[Sequence[Summary]]) -> float:
    of_class = of_all = 0
    for device in devices:
        if count := sum(summary.count for summary in device if summary.label == label):
            of_class += count
            of_all += sum(summary.count for summary in device)
    return min(of_class / of_all, SHARE_MAX)


def draw_rows(
    summaries: Sequence[Summary],
    weights: Float64Array,
    coverage: Coverage,
    count: int,
    rng: np.random.Generator,
) -> Dataset:
    """This number of labelled rows from a mixture of summaries, with the weights f64[summaries]."""
    sizes = rng.multinomial(count, weights / weights.sum())
    features: list[Float32Array] = []
    targets = []
    for summary, size in zip(summaries, sizes, strict=True):
        if features and not size:  # a large fleet has more summaries than a claim has rows
            continue
        drawn = _draw_inputs(summary, coverage, size, rng)
        features.append(drawn)
        labels = np.full(size, summary.label, np.int64)
        targets.append(labels if coverage.schema.classes else summary.values_at(drawn))
    return Dataset(
        features=np.concatenate(features),
        targets=np.concatenate(targets),
        columns=coverage.sample.columns,
        source="summaries",
    )


def draw_like(schema: Schema, summary: Summary, count: int, rng: np.random.Generator) -> Dataset:
    """Rows with the summary's own distribution. Inputs that are newer than it are NaN."""
    features: Float32Array = summary.mean + summary.deviation * _draw_scores(summary, count, rng)
    _draw_states(schema, summary.mean, features, rng)
    labels = np.full(count, summary.label, np.int64)
    targets = labels if schema.classes else summary.values_at(features)
    return Dataset(features=features, targets=targets, columns=schema.names, source="summaries")


def mix_rehearsals(
    first: Rehearsal | None, second: Rehearsal | None, rng: np.random.Generator
) -> Rehearsal | None:
    """One with the rows of both, each by its share."""
    if first is None or second is None:
        return first or second
    share = first.share + second.share
    count = max(len(first.rows), len(second.rows))
    one, other = (
        part.rows.take(rng.integers(len(part.rows), size=math.ceil(count * part.share / share)))
        for part in (first, second)
    )
    return Rehearsal(joined_rows(one, other), min(share, SHARE_MAX))


def _draw_scores(summary: Summary, count: int, rng: np.random.Generator) -> Float32Array:
    loadings = summary.loadings
    rest = np.sqrt(np.maximum(1 - np.square(loadings).sum(0), 0))
    scores: Float32Array = rest * rng.standard_normal((count, len(rest)), np.float32)
    scores += rng.standard_normal((count, len(loadings)), np.float32) @ loadings
    return scores


def _draw_inputs(
    summary: Summary, coverage: Coverage, count: int, rng: np.random.Generator
) -> Float32Array:
    """f32[count, inputs]. Inputs that are newer than the summary come from the node's own rows."""
    scores = _draw_scores(summary, count, rng)
    # Clipping has narrowed small groups, and their means are uncertain.
    scores *= math.sqrt(1 + ROWS_MIN / summary.count)
    if coverage.lacks_class(summary):
        freedom = max(FREEDOM_MIN, summary.count / ROWS_PER_DEGREE)
        scores /= np.sqrt(rng.chisquare(freedom, (count, 1)) / freedom)
    else:
        scores = np.clip(scores, -SCORE_MAX, SCORE_MAX)
    features: Float32Array = summary.mean + summary.deviation * scores
    _draw_states(coverage.schema, summary.mean, features, rng)
    is_unknown = np.isnan(summary.mean)
    if is_unknown.any():
        own = rng.choice(coverage.sample.features, count)
        features[:, is_unknown] = own[:, is_unknown]
    return features


def _draw_states(
    schema: Schema, mean: Float32Array, features: Float32Array, rng: np.random.Generator
) -> None:
    """Give each row one text of each category, and 0 or 1 for each switch and each mark."""
    if schema.has_features or not schema.recipe:
        return
    count = len(features)
    for rule, places in zip(schema.rules, schema.places, strict=True):
        if rule.kind == "flag":
            features[:, places[0]] = rng.random(count) < mean[places[0]]
        if rule.marked:
            features[:, places[-1]] = rng.random(count) < mean[places[-1]]
        texts = list(places[: len(rule.values)])
        shares = np.clip(mean[texts].astype(np.float64), 0, 1)
        if shares.sum() > 0:
            features[:, texts] = rng.multinomial(1, shares / shares.sum(), count)
