"""Measures the normal profile of a device, on the rows of its learning phase."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, Protocol

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.machines import sway_of
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows
from gossipfl.data.transforms.constants import round_constant
from gossipfl.tasks.anomaly_detection.detectors.detector import UNLIMITED
from gossipfl.tasks.anomaly_detection.detectors.earlier_fault import find_last_fault
from gossipfl.tasks.anomaly_detection.detectors.normal import (
    ROWS_MIN,
    NormalReadings,
    ReadingsLayout,
    measure_readings,
)
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile, measure
from gossipfl.tasks.anomaly_detection.detectors.peers import typical
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN, STEPS, resolution
from gossipfl.tasks.anomaly_detection.features import changing, forecast_places
from gossipfl.tasks.anomaly_detection.readings import (
    example_lanes,
    lane_places,
    lasts,
    scored_names,
    scores_readings,
)
from gossipfl.tasks.anomaly_detection.roles import find_roles, guessed_weather
from gossipfl.tasks.anomaly_detection.summary import rare_notes

# Smallest size of an error, as a share of the range of known readings.
LEAST: Final = np.float32(0.002)
# Beside the other detectors, the threshold of forecasts is higher, so that all together raise no
# more false alarms (scripts/bench/anomaly-detection).
BESIDE: Final = 1.02
# Deviations from their mean at which the readings of an even drift end.
EVEN_DEVIATIONS: Final = 3**0.5
# Rows of which a model computes the outputs at a time, because their inputs take memory.
BATCH: Final = 2048


class Examples(Protocol):
    """Rows with the inputs of their forecasts, such as a `Dataset`."""

    @property
    def features(self) -> Float32Array:
        """f32[n, inputs]."""

    @property
    def targets(self) -> NDArray[Any]:
        """[n, c]: the readings in the rows after them."""


def fit_profile(
    model: UsableModel,
    rows: Examples,
    held: Examples | None,
    others: Sequence[NormalProfile] = (),
    readings: NormalReadings | None = None,
) -> NormalProfile:
    """The normal profile of a device.

    rows: all examples of normal operation, in the order of time.
    held: those of them that were not used in training.
    others: the profiles of other members, for devices with few rows.
    readings: see `normal_readings`. Without them, only forecasts are scored.
    """
    least = None
    if model.known_range is not None:
        low, high = model.known_range
        least = LEAST * (high - low)
    if readings is not None:
        least = np.fmax(0 if least is None else least, list(map(resolution, rows.targets.T)))
        cameras = np.flatnonzero([*map(sway_of, model.manifest.schema.target)])
        unscored = *readings.causes, *readings.ignored, *cameras
        least[np.isin(np.arange(len(least)), unscored)] = UNLIMITED**0.5
    held_errors = None if held is None else errors_of(model, held)
    errors = errors_of(model, rows)
    if readings is not None:
        schema = model.manifest.schema
        spoilt = readings.states.spoils(_lanes(schema, rows), schema.windowing.length)
        errors[spoilt & ~spoilt.all()] = np.nan
    profile = measure(errors, others, held=held_errors, least=least)
    if readings is None:
        return profile
    means = typical(readings.states).astype(np.float64)
    positions = np.array([*map(is_coordinate, schema.target)], np.bool_)
    return attrs.evolve(
        profile,
        threshold=max(BESIDE * profile.threshold, STEPS / len(profile.size) ** 0.5),
        readings=_as_known(readings, model),
        window=model.manifest.schema.windowing.length,
        typical=np.where(positions, round_constant(means, positions), means).astype(np.float32),
    )


def normal_readings(
    schema: Schema, rows: Examples, spacing: float = 1.0, named: Mapping[str, str] | None = None
) -> NormalReadings | None:
    """What is normal for the readings themselves, or None if they are not scored.

    spacing: number of rows for which each example stands, if they are a sample.
    named: see `named_roles`.
    """
    if not scores_readings(schema) or len(rows.targets) < ROWS_MIN:
        return None
    lanes = _lanes(schema, rows)
    return measure_readings(lanes, layout_of(schema, lanes, named), spacing)


def sound_rows(
    schema: Schema, rows: Examples, row_s: float = 0, named: Mapping[str, str] | None = None
) -> tuple[Mask, list[str]]:
    """bool[n]: the examples that show no fault, and so count as normal. And notes for the user.

    row_s: see `find_last_fault`.  named: see `named_roles`.
    """
    if not scores_readings(schema):
        return np.ones(len(rows.targets), np.bool_), []
    lanes = _lanes(schema, rows)
    layout = layout_of(schema, lanes, named)
    kept, is_fault, notes = find_faults(schema, lanes, layout, row_s)
    clean = kept & ~with_windows(is_fault, schema)  # a fault can take some rows to get far
    if clean.sum() >= ROWS_MIN:
        clean &= ~_has_far_inputs(schema, rows, clean, layout)
    return (clean if clean.sum() >= ROWS_MIN else kept & ~is_fault), notes


def find_faults(
    schema: Schema, lanes: Float32Array, layout: ReadingsLayout, row_s: float
) -> tuple[Mask, Mask, list[str]]:
    """The rows f32[n, w] outside of the `find_last_fault`, those with rare faults, and notes."""
    rare = layout.rare_readings(lanes)
    notes = list[str]()
    kept = np.ones(len(lanes), np.bool_)
    is_fault = np.zeros(len(lanes), np.bool_)
    for each in rare:
        is_fault[each.rows] |= not each.is_state
    # Glitches in the older rows would hide a fault at the end.
    sound = np.flatnonzero(~is_fault | (np.arange(len(kept)) >= len(kept) // 2))
    if (fault := find_last_fault(lanes[sound], layout, row_s)) is not None:
        end = sound[fault.end] if fault.end is not None and fault.end < len(sound) else None
        kept[sound[fault.start] : end] = False
        notes.append(
            f"in the last {count_rows(int((~kept).sum()))}, "
            f"{scored_names(schema)[fault.column]} is unlike in the older ones, so they count as "
            "unusual and are not learnt; if the machine has changed for good, train on the new rows"
        )
    notes += rare_notes(schema, [each for each in rare if kept[each.rows].any()])
    return kept, is_fault, notes


def with_windows(is_anomaly: Mask, schema: Schema) -> Mask:
    """bool[n]: which of these successive rows are anomalous, or follow from anomalous inputs."""
    # An average rises some rows after the first anomalous one, which then is in many windows.
    begun = lasts(is_anomaly[::-1], SPAN - 1)[::-1]
    return lasts(begun, schema.windowing.length)


def without_faults(readings: Dataset, schema: Schema) -> Dataset:
    """The `sound_rows`, from which scales, model and limits are learnt."""
    kept, notes = sound_rows(schema, readings)
    sound = readings if kept.all() else readings.take(np.flatnonzero(kept))
    return attrs.evolve(sound, notes=(*readings.notes, *notes))


def _has_far_inputs(schema: Schema, rows: Examples, sound: Mask, layout: ReadingsLayout) -> Mask:
    """bool[n]: the windows with a glitch that is no target, as in the first rows of a file."""
    low = rows.targets[sound].min(axis=0)
    high = rows.targets[sound].max(axis=0)
    windows = rows.features.reshape(len(sound), -1, schema.width)
    ends = (each(axis=1)[:, forecast_places(schema)] for each in (windows.min, windows.max))
    is_far = (next(ends) < 2 * low - high) | (next(ends) > 2 * high - low)
    is_symptom = ~np.isin(np.arange(len(low)), (*layout.causes, *layout.ignored))
    return np.asarray((is_far & (low < high) & is_symptom).any(axis=1))


def errors_of(model: UsableModel, rows: Examples) -> Float32Array:
    """f32[n, c]: measured minus expected readings."""
    found: Float32Array = rows.targets.astype(np.float32)
    for start in range(0, len(found), BATCH):
        part = slice(start, start + BATCH)
        # Readings that are marked as missing have no error.
        lanes = example_lanes(rows.features[part], found[part], model.manifest.schema)
        found[part] = lanes[:, : found.shape[1]] - model.outputs(rows.features[part])
    return found


def _lanes(schema: Schema, rows: Examples) -> Float32Array:
    return example_lanes(rows.features, rows.targets, schema)


def layout_of(
    schema: Schema, lanes: Float32Array, named: Mapping[str, str] | None = None
) -> ReadingsLayout:
    """What the readings of rows f32[n, w] in the order of time are.  named: see `named_roles`."""
    order = lane_places(schema).tolist()
    rules = zip(schema.rules, schema.places, strict=True)
    clocks = tuple(order.index(places[0]) for rule, places in rules if rule.kind == "clock")
    causes, ignored = find_roles(schema, lanes, named or {})
    sways = (*map(sway_of, scored_names(schema)),)
    weather = guessed_weather(schema, causes, named or {})
    scored = len(sways)
    return ReadingsLayout(
        changing(schema), scored, clocks, schema.rare, causes, ignored, sways, weather
    )


def _as_known(readings: NormalReadings, model: UsableModel) -> NormalReadings:
    """With the range that the model knows, which grows while it trains on later rows."""
    scale = model.row_scale
    if scale is None:
        return readings
    places = lane_places(model.manifest.schema)[: readings.seen.shape[1]]
    mean = scale.mean[places]
    reach = EVEN_DEVIATIONS / scale.inverse_deviation[places]
    reach[scale.inverse_deviation[places] == 1] = 0  # constant columns have no deviation
    low, high = readings.seen
    seen = np.stack([np.minimum(low, mean - reach), np.maximum(high, mean + reach)])
    return attrs.evolve(readings, seen=seen)
