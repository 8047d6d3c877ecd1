"""Draws the rows that a node rehearses."""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset, joined_rows
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.coarse import FLOAT32_MAX
from gossipfl.learning.rehearsal.coverage import COMPARED_ROWS, REACH, Coverage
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
# Fewer rows in common conditions show no level.
COMMON_ROWS_MIN: Final = 3


def draw_rehearsal(
    devices: Sequence[Sequence[Summary]], coverage: Coverage, inputs: int, rng: np.random.Generator
) -> Rehearsal | None:
    """Rows in their own units, from the summaries that the node lacks. None if it lacks none.

    devices: the summaries of each.  inputs: of the model.
    """
    lacking: list[Summary] = []
    for device in devices:
        summaries = [*map(coverage.without_vague, device)]
        lacking += _at_own_level([*filter(coverage.lacks, summaries)], summaries, coverage)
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


def _at_own_level(
    summaries: Sequence[Summary], device: Sequence[Summary], coverage: Coverage
) -> Sequence[Summary]:
    """The summaries at this node's level. They stay as they are without common conditions.

    Two machines can give different values at the same readings. What one can learn from the other
    is how the value changes from their common conditions to those that only the other has met.

    device: all summaries of the device that has made them.
    """
    has_level = bool(coverage.schema.target_scale)  # classes and labels have none
    if not (summaries and has_level):
        return summaries
    differences = _find_differences(device, coverage)
    if len(differences) < COMMON_ROWS_MIN:
        return summaries
    shift = _steady_part(differences, device, coverage)
    moved = []
    for summary in summaries:
        level = np.clip(summary.level + shift, -FLOAT32_MAX, FLOAT32_MAX)
        moved.append(attrs.evolve(summary, level=level.astype(np.float32)))
    return moved


def _find_differences(device: Sequence[Summary], coverage: Coverage) -> Float64Array:
    """f64[n, values]: the own values less those of the nearest summary, where one is in reach."""
    step = math.ceil(len(coverage.sample) / COMPARED_ROWS)
    features = coverage.sample.features[::step]
    targets = coverage.sample.targets[::step].astype(np.float64)
    distances = np.array(
        [summary.squared_distances(features, coverage.tolerance) for summary in device]
    )
    nearest = distances.argmin(0)
    differences = []
    for place, summary in enumerate(device):
        reach = REACH * summary.deviation + coverage.tolerance
        is_beyond = np.abs(features - summary.mean.astype(np.float64)) > reach
        is_near = (nearest == place) & ~is_beyond.any(1)
        differences.append(targets[is_near] - summary.values_at(features[is_near]))
    return np.concatenate(differences)


def _steady_part(
    differences: Float64Array, device: Sequence[Summary], coverage: Coverage
) -> Float64Array:
    """f64[values]: the median, shrunk by the rule of James and Stein.

    Lines miss a bend, and two weeks differ by their weather. So a difference counts only as far
    as it exceeds its own spread, and that of the values on both devices.
    """
    quartiles = len(differences) * np.arange(1, 4) // 4
    lower, median, upper = np.sort(differences, axis=0)[quartiles]
    levels = np.array([summary.level for summary in device], np.float64)
    slopes = np.array([summary.slopes for summary in device], np.float64)
    of_other = levels.var(0) + np.square(slopes).sum(2).mean(0)
    of_own = coverage.sample.targets.var(0, dtype=np.float64)
    spread = np.square(upper - lower) + of_other + of_own
    excess = np.maximum(np.square(median) - spread, 0)
    return np.asarray(excess / np.where(median == 0, 1, median))
