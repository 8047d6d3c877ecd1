"""The function of exported C headers that scores rows, as in `detectors/scorer.py`."""

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.data.preprocessing.filling import fill_step
from gossipfl.errors import ConfigError
from gossipfl.tasks.anomaly_detection.detectors import (
    averages,
    forecasts,
    frozen,
    limits,
    normal,
    relations,
    schedule,
    scorer,
    scores,
    states,
)
from gossipfl.tasks.anomaly_detection.detectors.detector import SCORE_MAX, UNLIMITED
from gossipfl.tasks.anomaly_detection.detectors.normal import NormalReadings
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.features import (
    angles,
    changing,
    context_places,
    forecast_places,
)
from gossipfl.tasks.anomaly_detection.readings import lane_places, scored_names, scores_readings
from gossipfl.tasks.exports import Constant, Wrapper

Tables = dict[str, NDArray[Any]]
# The templates use the constants of these modules, by their names.
_SHARED: Final = (averages, forecasts, frozen, limits, normal, relations, scorer, scores, states)


def score_wrapper(model: UsableModel) -> Wrapper:
    """Raises ConfigError without a normal profile."""
    schema = model.manifest.schema
    profile = model.state
    if not isinstance(profile, NormalProfile):
        raise ConfigError(
            "the model does not know yet what is normal on this device: let its node learn first"
        )
    places = forecast_places(schema)
    names = scored_names(schema)
    lanes = lane_places(schema)
    anything = np.outer([-UNLIMITED, UNLIMITED], np.ones(len(names))).astype(np.float32)
    tables = _row_tables(model) | {
        "judged": lanes.astype(np.uint32),
        "centres": profile.centre,
        "usual": profile.size,
        "accepted": np.ones_like(profile.size) if profile.accepted is None else profile.accepted,
        "known": anything if profile.readings is None else profile.readings.seen,
    }
    constants: dict[str, Constant] = {
        **{name: value for each in _SHARED for name, value in vars(each).items() if name.isupper()},
        "ROW": schema.width,
        "CODES": len(tables["row_codes"]),
        "COLUMNS": len(names),
        "FORECAST": len(places),
        "LANES": len(lanes),
        "LENGTH": schema.windowing.length,
        "HOLD_ROWS": 0 if profile.readings is None else scorer.HOLD_ROWS,
        "EXCUSED": 0 if profile.accepted is None else profile.window + 1,
        "IS_CAREFUL": int(scores_readings(schema)),
        "IS_DAMPED": int(profile.readings is not None),
        "COLUMN_NAMES": tuple(names),
        "THRESHOLD": np.float32(profile.threshold),
    }
    memory = 4 * (8 + schema.inputs + 2 * schema.width + (SPAN + 1) * len(places))
    templates: tuple[str, ...] = ("no_readings",)
    if profile.readings is not None:
        memory += _add_detectors(tables, constants, profile.readings)
        timed = _add_schedule(tables, constants, profile.readings.schedule)
        related = _add_relations(tables, profile.readings.relations)
        templates = (timed, "readings", related)
    return Wrapper(
        summary="judge() says how unusual a row is",
        templates=(*templates, "judge"),
        constants=constants,
        tables=tables,
        memory_bytes=memory,
    )


def _row_tables(model: UsableModel) -> Tables:
    """The tables that say how each feature of a row gets into the window."""
    schema = model.manifest.schema
    context, changes = np.zeros((2, schema.width), np.uint8)
    tolerated = np.zeros(schema.width, np.uint32)
    context[context_places(schema)] = 1
    changes[forecast_places(schema)] = changing(schema).astype(np.uint8) + angles(schema)
    for rule, places in zip(schema.rules, schema.places, strict=True):
        tolerated[places] = rule.marked * schema.windowing.length
    fill = fill_step(schema, model.row_scale)
    fills = fill.values * (1 - fill.marks)
    tables: Tables = {"context": context, "changing": changes, "tolerated": tolerated}
    codes = np.zeros((0, schema.width), np.float32) if fill.codes is None else fill.codes
    return tables | {"fills": fills, "row_codes": codes}


def _add_schedule(
    tables: Tables, constants: dict[str, Constant], known: schedule.Schedule | None
) -> str:
    """Add what the template of the schedule needs. Returns its name."""
    if known is None:
        return "no_schedule"
    tables["clocks"] = known.clocks.astype(np.uint32)
    tables["slots"] = np.stack([known.low, known.high, known.margin], axis=-1)
    constants |= {"CLOCKS": len(known.clocks), "SLOTS": schedule.SLOTS, "EARLY": schedule.EARLY}
    return "schedule"


def _add_relations(tables: Tables, known: relations.Relations | None) -> str:
    """Add what the template of the relations needs. Returns its name."""
    if known is None:
        return "no_relations"
    tables |= {
        "related_means": known.mean,
        "related_deviations": known.deviation,
        "related_precisions": known.precision.astype(np.float32),
        "related_limits": known.limits,
        "slopes": known.slopes,
        "intercepts": known.intercepts,
    }
    return "relations"


def _add_detectors(tables: Tables, constants: dict[str, Constant], readings: NormalReadings) -> int:
    """Add what the template of the detectors needs. Returns the bytes of its variables."""
    known = readings.states.known
    related = readings.states.columns
    bounds = np.array([[each.low, each.high] for each in known])
    floats = {
        "runs": readings.frozen.rows,
        "roundings": readings.frozen.steps,
        "rests": readings.frozen.rests,
        "ranges": [readings.limits.low, readings.limits.high],
        "margins": readings.limits.margin,
        "bounds": np.pad(bounds, ((0, 0), (0, 0), (readings.columns, 0))),
        "state_means": [each.mean for each in known],
        "state_deviations": [each.deviation for each in known],
        "state_limits": [each.limits for each in known],
        "state_peaks": [each.peaks for each in known],
        "state_noises": [each.noise for each in known],
        "state_averages": [each.averages for each in known],
        "costs": [each.cost for each in known],
        "cuts": readings.stays.cuts,
        "stays": readings.stays.rows,
        "precisions": [each.precision for each in known],
    }
    tables |= {name: np.asarray(values, np.float32) for name, values in floats.items()}
    tables["widened"] = readings.states.directions.astype(np.uint8)
    roles = [np.isin(range(len(readings.limits)), x) for x in (readings.causes, readings.settings)]
    tables["causes"] = roles[0].astype(np.uint8) + roles[1]
    tables["brief"] = np.array([each.is_brief for each in known], np.uint8)
    tables["rare"] = np.array([each.is_rare for each in known], np.uint8)
    tables["passages"] = np.array([each.is_passage for each in known], np.uint8)
    constants |= {
        "LIMITED": len(readings.limits),
        "RELATED": related,
        "HAS_ACCEPTED": int(bool(readings.states.accepted)),
        "STATES": len(known),
        "LEVEL_MAX": SCORE_MAX,
    }
    words = (
        8
        + averages.LONG
        + (0 if readings.relations is None else 1 + 2 * relations.LASTING * related)
        + 2 * readings.columns
        + (2 * SPAN + related + averages.KINDS * averages.LONG + 2) * related
    )
    return 4 * words + averages.LONG + readings.columns + related + 10 * len(readings.limits)
