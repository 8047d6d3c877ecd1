"""The function of exported models that makes a forecast from the recent history."""

from collections.abc import Callable
from typing import Any

import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.exports import Wrapper
from gossipfl.tasks.forecasting import baseline, components, limits, outlook, response, trend
from gossipfl.tasks.forecasting.components import DAYS
from gossipfl.tasks.forecasting.forecasts import DOUBT, intervals_of, widened
from gossipfl.tasks.forecasting.intervals import LEVEL
from gossipfl.tasks.forecasting.limits import possible_values
from gossipfl.tasks.forecasting.outlook import look_ahead, usable_origins
from gossipfl.tasks.forecasting.series import Series


def forecast(
    history: Any,
    begin: Any,
    known: Any = None,
    *,
    network: Callable[[Any], Any],
    steps: int,
    step_s: int,
    unit: str,
    offsets: tuple[float, ...],
    is_blended: bool,
    share: float,
    errors: tuple[float, float],
) -> Float64Array:
    """[STEPS, 3]: for each step after the history, the value and the ends of its 90 % interval.

    history: [n], the target in successive steps of STEP_S seconds, oldest first. NaN if missing.
        A week is needed, and HISTORY steps are enough. The last one is a reading.
    begin: the local time at which the first step of the forecast begins, as in "2026-03-01 14:00".
    known: [n + STEPS, len(COVARIATES)], the covariates in the same steps and in those to forecast.
    network: returns the corrections [STEPS, 1] of the baseline for float32 [STEPS, len(FEATURES)].
    """
    values = np.append(np.asarray(history, np.float64), np.full(steps, np.nan))
    given = np.zeros((len(values), 0)) if known is None else np.asarray(known, np.float64)
    if np.ndim(history) != 1 or given.shape != (len(values), len(offsets)):
        raise ValueError(f"history is a vector [n], and known is [n + {steps}, {len(offsets)}]")
    slot, rest = divmod(int(np.datetime64(begin, "s").astype(np.int64)), step_s)
    if rest or getattr(begin, "tzinfo", None):
        raise ValueError(f"begin is the local time of a step of {step_s} s, without a zone")
    newest = len(history) - 1
    leads = np.arange(steps)
    series = Series(slot - 1 - newest, step_s, values, given - offsets, leads[:0])
    is_short = len(history) < DAYS * series.per_day
    if (
        is_short
        or series.newest != newest
        or newest not in usable_origins(series, blended=is_blended)
    ):
        raise ValueError("the history needs most readings of a week, and has to end with one")
    found = look_ahead(series, np.full(steps, newest), leads, blended=is_blended)
    moved = share * np.ravel(network(found.inputs)) * found.unit
    ends = (found.base + moved)[:, None] + np.outer(widened(found.spread, moved), [0, *errors])
    return np.asarray(np.clip(ends, *possible_values(values, unit)))


def forecast_wrapper(model: UsableModel) -> Wrapper:
    """Raises StateError if the errors of forecasts are not known yet."""
    schema = model.manifest.schema
    intervals = intervals_of(model)
    offsets = dict(zip(schema.row_names, schema.offsets or [0.0] * schema.width, strict=True))
    known = tuple(name for name in offsets if name not in schema.target)
    slots = round(DAY_S / schema.step_s)
    terms = len(response.PENALTY_DAYS) * len(known)
    size = max(terms, len(components.NAMES)) + 1
    settings: dict[str, Any] = {
        "STEPS": schema.ahead,
        "STEP_S": int(schema.step_s),
        "HISTORY": int(outlook.history_s(schema) / schema.step_s) - schema.ahead,
        "COVARIATES": known,
        "UNIT": schema.units[0],
        "OFFSETS": tuple(offsets[name] for name in known),
        "IS_BLENDED": int(outlook.is_blended(schema)),
        "SHARE": float(intervals.share),
        "ERRORS": intervals.limits(LEVEL),
    }
    shared = map(vars, (baseline, components, limits, outlook, response, trend))
    constants = {name: value for each in shared for name, value in each.items() if name.isupper()}
    constants |= settings | {
        "KNOWN": len(known),
        "OFFSETS": (0.0, *(offsets[name] for name in known)),
        "SLOTS": slots,
        "TERMS": terms,
        "SIZE": size,
        "COMPONENTS": len(components.NAMES),
        "BEND_COUNT": len(response.BENDS),
        "IS_SIGNED": int(schema.units[0] in limits.SIGNED_UNITS),
        "IS_PERCENT": int(schema.units[0] == "%"),
        "DOUBT": DOUBT,
        "LEVEL": int(LEVEL),
    }
    return Wrapper(
        summary=f"forecast() returns {schema.ahead} values and their intervals, from the history",
        templates=("series", "response", "baseline", "trend", "forecast"),
        constants={name: _in_double(value) for name, value in constants.items()},
        memory_bytes=8 * (3 * size**2 + size + 38 * slots + 8 * len(known) + 24),
        python=forecast,
        settings=settings,
        names=(schema.names, ("correction",)),
    )


def _in_double(value: Any) -> Any:
    if isinstance(value, tuple):
        return tuple(map(_in_double, value))
    return np.float64(value) if isinstance(value, float) else value
