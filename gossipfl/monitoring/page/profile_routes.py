"""The route `/profile`: the answer over its most telling input, with the cluster and alone."""

from collections.abc import Awaitable, Callable
from typing import Any, Final

import numpy as np

from gossipfl.answers.assessing.profile import Profile
from gossipfl.common.arrays import Float64Array
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.units import unit_of_name
from gossipfl.monitoring.page.messages import Request, Response, Routes, as_json

# Own rows that are drawn as dots.
DOTS_MAX: Final = 300
# Two answers are about the same if they differ by less than this share of the span of all.
SAME_SHARE: Final = 0.1


def profile_routes(read: Callable[[], Awaitable[Profile | None]]) -> Routes:
    """read: returns None if there is nothing to draw. The JSON is null then."""

    async def show(_: Request) -> Response:
        profile = await read()
        return as_json(profile and describe_profile(profile))

    return {("GET", "/profile"): show}


def describe_profile(profile: Profile) -> dict[str, Any] | None:
    """The answers for classes are places in `classes`. None if a model has diverged."""
    alone = profile.alone
    lines = [profile.together] if alone is None else [profile.together, alone]
    if not np.isfinite(lines).all():
        return None
    schema = profile.schema
    own = profile.own_readings
    step = -(-len(own) // DOTS_MAX)
    return {
        "input": {"name": without_unit(profile.column), "unit": _unit_of_input(profile)},
        "target": {"name": without_unit(schema.value_names[0]), "unit": _unit_of_target(profile)},
        "classes": schema.classes,
        "readings": _brief(profile.readings),
        "together": _brief(profile.together),
        "alone": None if alone is None else _brief(alone),
        "own_range": _brief(np.array([own.min(), own.max()])),
        "own_rows": [*zip(_brief(own[::step]), _brief(profile.own_targets[::step]), strict=True)],
        "sentence": _explain(profile),
    }


def _explain(profile: Profile) -> str:
    name = without_unit(profile.column)
    unit = _unit_of_input(profile)
    lowest = _write(profile.own_readings.min())
    highest = _write(profile.own_readings.max(), unit)
    own = f"Its own rows have {name} from {lowest} to {highest}"
    if profile.alone is None:
        return f"{own}."
    place = _find_difference(profile, profile.alone)
    if place is None:
        return f"{own}. By now, its answers along this line are about the same as alone."
    reading = _write(profile.readings[place], unit)
    together = _write_answer(profile, profile.together[place])
    alone = _write_answer(profile, profile.alone[place])
    return f"{own}; at {reading} it answers {together} with the cluster, and {alone} alone."


def _find_difference(profile: Profile, alone: Float64Array) -> int | None:
    """The place at which the answers differ most, or None if they are about the same."""
    if profile.schema.classes:
        places = np.flatnonzero(profile.together != alone)
        return int(places[len(places) // 2]) if len(places) > SAME_SHARE * len(alone) else None
    gaps = np.abs(profile.together - alone)
    span = np.ptp([profile.together, alone])
    return int(gaps.argmax()) if gaps.max() > SAME_SHARE * span else None


def _unit_of_input(profile: Profile) -> str:
    return profile.schema.named_rules[profile.column].unit or unit_of_name(profile.column)


def _unit_of_target(profile: Profile) -> str:
    return "" if profile.schema.classes else profile.schema.units[0]


def _write_answer(profile: Profile, answer: float) -> str:
    classes = profile.schema.classes
    return f"“{classes[int(answer)]}”" if classes else _write(answer, _unit_of_target(profile))


def _write(value: float, unit: str = "") -> str:
    number = f"{value:,.0f}" if 100 <= abs(value) < 1e15 else f"{value + 0.0:.3g}"
    return f"{number} {unit}".rstrip()


def _brief(values: Float64Array) -> list[float]:
    """Nine digits, because a large counter differs only in its last ones."""
    return [float(f"{value:.9g}") for value in values]
