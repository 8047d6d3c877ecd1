"""Measures a profile on normal windows: its modes, and thresholds from held-back recordings."""

from collections.abc import Sequence
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.errors import TooFewRows
from gossipfl.tasks.window_anomalies.profile import (
    DETECTORS,
    MODES_MAX,
    Profile,
    Scorer,
    band_shapes,
    discounted,
    extractor_of,
)

WINDOWS_MIN = 4
WINDOWS_MAX = 4096
# A mode is divided if both parts have MODE_MIN windows, and that removes GAIN of its variance
# beyond the CHANCE / windows that a cut through noise removes.
MODES = 16
MODE_MIN = 6
GAIN = 0.06
CHANCE = 1.5
# Added to each deviation. Most features are natural logarithms, so that 0.1 is 0.43 dB.
FLOOR = np.float32(0.03)
SHAPE_FLOOR = np.float32(0.05)
# Share of the windows, such as a slammed door, that do not widen a deviation.
STRAY: Final = 0.02
# The course of a sound depends on where the window happens to begin, so it counts less.
COURSE_WEIGHT: Final = 0.5
# The autoencoder knows few windows by heart, so the discount is halved at this number.
DISCOUNT = 0.5
DISCOUNT_WINDOWS = 30
FOLDS: Final = 6
# A mode is in one recording only if a detector's scores are this many times higher without it.
# If more than LONE_MAX recordings are like that, and more than a quarter, new ones will be too.
LONE_RATIOS = np.array([5.0, 7.0, 1e9])
LONE_MAX = 5
# A threshold is above the median of the held-back scores by a multiple of their spread:
# REACH + REACH_FEW / sqrt(recordings).
REACH = 1.2
REACH_FEW = 2.0
# For each detector: the factor of its threshold, and its lowest threshold in deviations.
MARGINS: Final = np.array([1.0, 1.2, 1.2], np.float32)
LIMITS_MIN: Final = np.array([1.1, 5.0, 5.0], np.float32)
# Few recordings do not show how much the next one differs, so the lowest thresholds are higher by
# the share UNSEEN / recordings.
UNSEEN: Final = 1.2
# Modes of an accepted event, and the factor by which their thresholds can exceed the others.
ACCEPTED_MODES = 3
ACCEPTED_WIDTH = 2.0


def fit_profile(
    model: UsableModel, features: Float32Array, groups: NDArray[Any] | None = None
) -> Profile:
    """The profile of normal windows f32[n, f], in the order of their recording.

    groups: the recording, person or machine of each window. Without several, stretches of
    successive windows stand in for them. Raises TooFewRows.
    """
    chosen = evenly(len(features), WINDOWS_MAX)
    # Copies, as of a sound that is played in a loop, would be modes without any deviation.
    distinct = np.sort(np.unique(features[chosen].round(3), axis=0, return_index=True)[1])
    chosen = chosen[distinct] if len(distinct) >= WINDOWS_MIN else chosen
    if len(chosen) < WINDOWS_MIN:
        raise TooFewRows(
            f"only {len(chosen)} of the {WINDOWS_MIN} windows that show what is normal; record "
            "longer, or choose a shorter --window"
        )
    features = features[chosen]
    count = len(chosen)
    numbers = np.zeros(count, np.int64)
    if groups is not None:
        numbers = np.unique(groups[chosen], return_inverse=True)[1].astype(np.int64)
    recordings = int(numbers.max()) + 1
    if recordings < 2:
        numbers = np.arange(count, dtype=np.int64) * FOLDS // count
        recordings = 2
    discount = DISCOUNT * count / (count + DISCOUNT_WINDOWS)
    profile = _measure(model, features, discount)
    own = Scorer(model, profile).scores(features)
    held = np.empty((count, DETECTORS), np.float32)
    for fold in np.unique(numbers % FOLDS):
        is_held = numbers % FOLDS == fold
        others = Scorer(model, _measure(model, features[~is_held], discount))
        held[is_held] = others.scores(features[is_held]).detectors
    is_lone = _find_lone(held, own.detectors, own.modes, numbers)
    held[is_lone] = own.detectors[is_lone]
    recordings = max(2, recordings - len(np.unique(numbers[is_lone])))
    median, most, highest = np.quantile(held * LIMITS_MIN, (0.5, 0.9, 0.99), 0)
    # Windows in which a machine starts or stops must not hide all faults.
    spread = np.minimum(highest - median, 4 * (most - median))
    limits = MARGINS * (median + (REACH + REACH_FEW / np.sqrt(recordings)) * spread)
    limits = np.maximum(limits, LIMITS_MIN * (1 + UNSEEN / recordings)).astype(np.float32)
    return attrs.evolve(profile, limits=np.tile(limits, (len(profile.centres), 1)))


def recordings_of(windows: Dataset) -> NDArray[Any] | None:
    """What is held back as a whole: people or machines if there are several, or else files."""
    has_groups = windows.groups is not None and len(np.unique(windows.groups)) > 1
    return windows.groups if has_groups else windows.recordings


def with_accepted(model: UsableModel, profile: Profile, events: Sequence[Float32Array]) -> Profile:
    """The profile with modes for the windows of events that the owner has called normal."""
    usual = profile.limits[0]
    for windows in events[-((MODES_MAX - MODES) // ACCEPTED_MODES) :]:
        for mode in _find_modes(windows / profile.deviations, ACCEPTED_MODES, 1):
            centre = windows[mode].mean(0, keepdims=True)
            alone = attrs.evolve(profile, centres=centre, limits=usual[None])
            highest = Scorer(model, alone).scores(windows[mode]).detectors.max(0)
            limits = usual * np.clip(REACH * highest, 1, ACCEPTED_WIDTH)
            profile = attrs.evolve(
                profile,
                centres=np.vstack([profile.centres, centre]),
                limits=np.vstack([profile.limits, limits]),
            )
    return profile


def evenly(count: int, most: int) -> IndexArray:
    """The places of up to `most` of `count` windows, from the first to the last."""
    return np.linspace(0, count - 1, min(count, most)).round().astype(np.int64)


def _measure(model: UsableModel, features: Float32Array, discount: float) -> Profile:
    """Modes and deviations, with the lowest thresholds."""
    extractor = extractor_of(model)
    modes = _find_modes(features / (features.std(0) + FLOOR), MODES, MODE_MIN)
    centres = np.stack([features[each].mean(0) for each in modes])
    nearest = np.empty(len(features), np.int64)
    for number, each in enumerate(modes):
        nearest[each] = number
    rest, middles = (discounted(model.outputs, discount, each) for each in (features, centres))
    apart = features - centres[nearest]
    remainders = _deviation(rest - middles[nearest]) + FLOOR
    remainders[extractor.places.get("course", slice(0))] /= COURSE_WEIGHT
    return Profile(
        centres=centres,
        limits=np.tile(LIMITS_MIN, (len(centres), 1)),
        deviations=_deviation(apart) + FLOOR,
        remainders=remainders,
        shapes=_deviation(band_shapes(apart, extractor)) + SHAPE_FLOOR,
        discount=discount,
        windows=len(features),
    )


def _deviation(apart: Float32Array) -> Float32Array:
    squares = np.square(apart)
    most = np.sort(squares, 0)[-1 - int(STRAY * len(squares))]
    found: Float32Array = np.sqrt(np.minimum(squares, most).mean(0))
    return found


def _find_modes(points: Float32Array, most: int, least: int) -> list[IndexArray]:
    """The places of the points in each mode. Modes are cut across their main direction."""
    waiting = [np.arange(len(points), dtype=np.int64)]
    found = list[IndexArray]()
    while waiting:
        places = waiting.pop(0)
        has_room = len(places) >= 2 * least and len(waiting) + len(found) + 2 <= most
        if has_room and (parts := _halves(points[places], least)):
            waiting += [places[each] for each in parts]
        else:
            found.append(places)
    return found


def _halves(points: Float32Array, least: int) -> list[IndexArray]:
    """The two parts of the best cut, or none if it does not pay."""
    centred = points - points.mean(0, dtype=np.float64)
    squares = np.square(centred).sum(1)
    direction = centred[squares.argmax()]
    for _ in range(8):  # power iteration
        direction = centred.T @ (centred @ direction)
        direction /= np.linalg.norm(direction) + 1e-30
    order = np.argsort(centred @ direction, kind="stable").astype(np.int64)
    count = len(points)
    sizes = np.arange(least, count - least + 1)
    sums = centred[order].cumsum(0)[sizes - 1]
    gains = np.square(sums).sum(1) * count / (sizes * (count - sizes))
    pays = gains.max() > (GAIN + CHANCE / count) * squares.sum()
    return np.split(order, [sizes[gains.argmax()]]) if pays else []


def _find_lone(
    held: Float32Array, own: Float32Array, modes: IndexArray, recordings: IndexArray
) -> Mask:
    """The windows of modes that only one recording has, such as the only one of a resting machine.

    Their held-back scores are distances between modes, and would raise the thresholds above all
    faults.
    """
    is_lone = np.zeros(len(held), np.bool_)
    usual = np.median(own, 0) + 1e-3
    for mode in np.unique(modes):
        among = modes == mode
        is_lone[among] = (np.median(held[among], 0) > LONE_RATIOS * usual).any()
    is_exception = len(np.unique(recordings[is_lone])) <= max(LONE_MAX, (recordings.max() + 1) / 4)
    return is_lone if is_exception else np.zeros_like(is_lone)
