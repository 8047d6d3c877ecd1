"""A lesson keeps the names and units that it had, whatever the owner sets later."""

import json
from collections.abc import Sequence
from typing import Any

from attrs import evolve

from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.results.matching import Result


def write_spelling(given: FileFormat, targets: Sequence[str] = ()) -> str:
    """An entry of `Result.spellings`.  targets: as the device writes them, with their units."""
    parts = {
        "columns": [pair for pair in given.columns if pair[1]],
        "unit": given.unit,
        "labels": given.labels,
        "known": given.known.units,
        "targets": targets,
    }
    return json.dumps({key: part for key, part in parts.items() if part}, separators=(",", ":"))


def format_of_readings(lesson: Result, today: FileFormat) -> FileFormat:
    """Today's settings count for a column that only they name, and for those that are left out."""
    has = Names(key for row in lesson.readings for key in row).find
    then = _restore(json.loads(lesson.spellings[0]), today) if lesson.spellings else today
    columns = {name: own for name, own in then.columns if has(own)}
    units = dict(then.unit)
    for name, own in today.columns:
        if not own:
            columns[name] = ""
        elif has(own) and not has(columns.get(name, name)):
            columns[name] = own
            is_about = Names((name, own)).find
            units |= {key: unit for key, unit in today.unit if is_about(key)}
    return evolve(then, columns=tuple(columns.items()), unit=tuple(units.items()))


def format_of_values(
    lesson: Result, today: FileFormat, targets: Sequence[str]
) -> tuple[FileFormat, Sequence[str]]:
    """With the written names of the targets. Lessons of release 0.8 get today's."""
    if len(lesson.spellings) < 2:
        return today, targets
    parts = json.loads(lesson.spellings[1])
    return _restore(parts, today), parts["targets"]


def has_other_units(spellings: Sequence[str], today: FileFormat) -> bool:
    """Whether --unit has changed since a lesson got these spellings."""
    return any(_pairs(json.loads(text), "unit") != today.unit for text in spellings)


def has_own_names(spellings: Sequence[str]) -> bool:
    """Whether the readings of a lesson were given with --columns."""
    return bool(spellings) and spellings[0].startswith('{"columns":')


def _restore(parts: dict[str, Any], today: FileFormat) -> FileFormat:
    labels = dict(today.labels) | dict(_pairs(parts, "labels"))
    return evolve(
        today,
        columns=_pairs(parts, "columns"),
        unit=_pairs(parts, "unit"),
        labels=tuple(labels.items()),
        known=evolve(today.known, units=_pairs(parts, "known")),
    )


def _pairs(parts: dict[str, Any], key: str) -> tuple[tuple[str, str], ...]:
    return tuple((name, text) for name, text in parts.get(key, ()))
