"""The forecast of a device, in the forms that programs for energy read.

Home Assistant gives them to other programs as attributes of a sensor. EMHASS takes `watts`, Predbat
`results`, and HAEO, the ApexCharts card and templates `forecast`.
"""

import json
from shlex import quote
from typing import Any, Final

from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.quantities import may_name_energy
from gossipfl.data.cells.units import conversion
from gossipfl.tasks.live.predictions import Ahead, Prediction, reading

# Home Assistant records at most 16,384 bytes of attributes.
STEPS_MAX: Final = 96


def forecast_attributes(prediction: Prediction | None) -> str:
    """The attributes of the sensor, as JSON. Those that a quantity does not have are left out."""
    ahead = None if prediction is None else prediction.ahead
    if prediction is None or ahead is None:
        return "{}"
    steps = list(zip(ahead.times, ahead.values, ahead.low, ahead.high, strict=True))[:STEPS_MAX]
    found: dict[str, Any] = {
        "forecast": [
            {"datetime": time, "value": value, "low": low, "high": high}
            for time, value, low, high in steps
        ]
    }
    watts = watts_of(prediction)
    if watts is not None:
        found["watts"] = {time: round(watts * value) for time, value, *_ in steps}
        found["results"] = _add_up(ahead, watts * ahead.step_s / HOUR_S / 1000)
    return json.dumps(found, separators=(",", ":"))


def next_day(prediction: Prediction) -> float | None:
    """Energy of the next 24 hours in kWh, or the mean of other quantities. None if unknown."""
    if prediction.ahead is None or prediction.ahead.day is None:
        return None
    watts = watts_of(prediction)
    mean = prediction.ahead.day[0]
    return float(f"{mean if watts is None else mean * watts * 24 / 1000:.4g}")


def describe_day(prediction: Prediction) -> str:
    """Such as "about 14 kWh tomorrow". Other quantities have their mean. Empty without a forecast.

    If not all of tomorrow is known, it gives at most 24 hours, and says until when.
    """
    ahead = prediction.ahead
    if prediction.value is None:  # its hours are over
        return ""
    if ahead is None or not ahead.values:
        return prediction.outlook
    values, when = _choose_day(ahead)
    total = sum(values)
    watts = watts_of(prediction)
    if watts is None:
        mean = f"{reading(total / len(values))} {prediction.unit}".rstrip()
        return f"about {mean} on average {when.replace('by', 'until')}"
    energy = float(f"{total * watts * ahead.step_s / HOUR_S / 1000:.2g}")
    return f"about {energy:,.10g} kWh {when}"


def _choose_day(ahead: Ahead) -> tuple[tuple[float, ...], str]:
    """The values of tomorrow, or else those of the next 24 hours, and their name."""
    times = ahead.times
    step_s = ahead.step_s
    today, *days_after = dict.fromkeys(time[:10] for time in times)
    places = [place for place, time in enumerate(times) if time[:10] in days_after[:1]]
    if ahead.later or (places and step_s <= DAY_S <= _clock_s(times[places[-1]]) + step_s):
        return (*(ahead.values[place] for place in places), *ahead.later), "tomorrow"
    values = ahead.values[: max(1, round(DAY_S / step_s))]
    last = times[len(values) - 1]
    days, end_s = divmod(round(_clock_s(last) + step_s + DAY_S * (last[:10] != today)), int(DAY_S))
    if days > 1:
        return values, f"in {days} days"
    if not end_s:
        return values, "by midnight"
    return values, f"by {'tomorrow ' * days}{end_s // 3600:02}:{end_s // 60 % 60:02}"


def _clock_s(time: str) -> int:
    """Seconds from midnight to a time in ISO 8601."""
    return 3600 * int(time[11:13]) + 60 * int(time[14:16])


def ask_unit(prediction: Prediction) -> str:
    """How a forecast without a unit becomes one of energy, if its name suggests one. Else empty."""
    if prediction.ahead is None or prediction.unit or not may_name_energy(prediction.target):
        return ""
    return f"kWh need a unit: create the cluster with `--unit {quote(f'{prediction.target}=W')}`"


def watts_of(prediction: Prediction) -> float | None:
    """By what a value is multiplied to be the mean power of its step. None for other quantities."""
    if not is_energy(prediction.unit) or prediction.ahead is None:
        return None
    power, energy = (conversion(prediction.unit, unit) for unit in ("W", "Wh"))
    if power is not None:
        return power[0]
    return None if energy is None else energy[0] * HOUR_S / prediction.ahead.step_s


def is_energy(unit: str) -> bool:
    """Whether the sum over a day is an energy."""
    return bool(unit) and any(conversion(unit, other) is not None for other in ("W", "Wh"))


def _add_up(ahead: Ahead, factor: float) -> dict[str, float]:
    """kWh from midnight on, at the start of each step.

    Predbat scales its plan by what was measured today, divided by these numbers. So the hours that
    are over have their readings. Only whole hours are written of them, to keep the message short.
    """
    first = ahead.times[0]
    first_s = _clock_s(first)
    found = {f"{first[:10]}T00:00:00{first[19:]}": 0.0}
    total = 0.0
    for place, value in enumerate(ahead.earlier, -len(ahead.earlier)):
        hour, rest = divmod(first_s + place * ahead.step_s, HOUR_S)
        if not rest:
            found[f"{first[:11]}{int(hour):02}:00:00{first[19:]}"] = round(total, 3)
        total += factor * value
    for time, value in zip(ahead.times[:STEPS_MAX], ahead.values, strict=False):
        found[time] = round(total, 3)
        total += factor * value
    return found
