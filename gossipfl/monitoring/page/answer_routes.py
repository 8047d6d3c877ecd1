"""The route `/answers`: what the device has answered beside what was measured, and its errors."""

import math
from collections.abc import Callable
from typing import Any, Final

import numpy as np
from attrs import frozen

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.schema import Schema
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.answers.table import Answers
from gossipfl.learning.quality import Basis, name_rows
from gossipfl.monitoring.page.messages import Request, Response, Routes, as_json

# Answers in the curve of a target, and targets with a curve. More would not be legible.
ROWS_SHOWN: Final = 160
TARGETS_SHOWN: Final = 3
# Points of the errors over time, and the fewest answers behind each.
POINTS_MAX: Final = 24
POINT_ROWS: Final = 8
POINT_ROWS_OF_CLASSES: Final = 25


@frozen(kw_only=True, eq=False)
class DeviceAnswers:
    """is_one_series: False if the rows are of several machines, which one curve would mix."""

    schema: Schema
    scorer: Scorer
    answers: Answers | None
    basis: Basis
    is_one_series: bool = True


def answer_routes(read: Callable[[], DeviceAnswers | None]) -> Routes:
    """read: returns None if the device does not learn from labelled rows. The JSON is null then."""

    async def show(_: Request) -> Response:
        found = read()
        return as_json(found and describe_answers(found))

    return {("GET", "/answers"): show}


def describe_answers(found: DeviceAnswers) -> dict[str, Any]:
    """A moment is a Unix time if `is_dated`, and otherwise the number of a row."""
    answers = found.answers
    if answers is None or not len(answers):
        return {"targets": [], "errors": None}
    moments = answers.moments if answers.is_dated else answers.numbers + 1.0
    order = np.argsort(moments, kind="stable")
    shown = order[-ROWS_SHOWN:]
    basis = found.basis
    is_held_out = basis in ("validation", "newest")
    if not is_held_out:
        basis = "last" if answers.take(np.sort(shown)).is_complete else "recent"
    return {
        "is_dated": answers.is_dated,
        "is_held_out": is_held_out,
        "rows": name_rows(len(shown), basis),
        "moments": moments[shown].tolist(),
        "targets": _targets(found, answers.take(shown)) if found.is_one_series else [],
        "errors": _errors(found.scorer, answers.take(order), moments[order]),
    }


def _targets(found: DeviceAnswers, answers: Answers) -> list[dict[str, Any]]:
    schema = found.schema
    if schema.classes:
        is_logistic = answers.together.shape[1] == 1
        predicted = answers.together[:, 0] > 0 if is_logistic else answers.together.argmax(1)
        lanes = {"measured": answers.targets[:, 0], "predicted": predicted}
        codes = {name: lane.astype(np.int64).tolist() for name, lane in lanes.items()}
        return [{"name": schema.target[0], "classes": schema.classes, **codes}]
    if found.scorer.is_share:  # several labels a row
        return []
    units = dict(zip(schema.target, schema.units, strict=True))
    return [
        {
            "name": without_unit(name),
            "unit": units.get(name, ""),
            "measured": [*map(_brief, answers.targets[:, place])],
            "predicted": [*map(_brief, answers.together[:, place])],
        }
        for place, name in enumerate(schema.value_names[:TARGETS_SHOWN])
    ]


def _errors(scorer: Scorer, answers: Answers, moments: Any) -> dict[str, Any] | None:
    """The errors of successive parts. Alone is None where the node had no twin."""
    least = POINT_ROWS_OF_CLASSES if scorer.is_share else POINT_ROWS
    count = min(POINTS_MAX, len(answers) // least)
    if count < 2:
        return None
    parts = np.array_split(np.arange(len(answers)), count)
    together = scorer.losses(answers, answers.together)
    alone = np.where(answers.has_twin, scorer.losses(answers, answers.alone), np.nan)
    factor = 100 if scorer.is_share else 1
    return {
        "unit": "%" if scorer.is_share else scorer.unit,
        "moments": [float(np.median(moments[part])) for part in parts],
        "together": [_brief(factor * scorer.error(together[part].mean())) for part in parts],
        "alone": [_brief(factor * scorer.error(alone[part].mean())) for part in parts],
    }


def _brief(value: float) -> float | None:
    """JSON has only finite numbers."""
    return float(f"{value:.7g}") if math.isfinite(value) else None
