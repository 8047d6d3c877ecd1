"""Reads the three formats of Home Assistant's history.

- The download of the history page: CSV, with columns for the attributes of climate entities.
- GET /api/history/period: JSON, a list of states for each entity.
- home-assistant_v2.db: the recorder's SQLite database; see database.py.
"""

import csv
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossipfl.data.cells.times import parse_times
from gossipfl.data.readers.faults import file_errors, unreadable
from gossipfl.data.readers.homeassistant.database import read_database
from gossipfl.data.readers.homeassistant.signals import Changes, EntityColumn
from gossipfl.errors import DataError

CSV_BYTES_MAX: Final = 512 * 2**20
JSON_BYTES_MAX: Final = 64 * 2**20  # parsing needs ten times this memory
COLUMNS: Final = ("entity_id", "state", "last_changed")
# Columns of climate entities in the download, in this order. Water heaters have columns with some
# of the same names, before or after them.
CLIMATE_COLUMNS: Final = (
    "current_temperature",
    "hvac_action",
    "target_temp_high",
    "target_temp_low",
    "temperature",
)


def read_export(path: Path, signals: Sequence[EntityColumn]) -> Changes:
    """The changes of these signals. Raises DataError, which names file and remedy."""
    found = _read(path, Changes(str(path), tuple(signals)))
    found.check()
    return found


def list_entities(path: Path) -> dict[str, str]:
    """The id of each entity in the file, and its latest state with unit. Raises DataError."""
    return dict(sorted(_read(path, Changes(str(path), ())).seen.items()))


def _read(path: Path, found: Changes) -> Changes:
    try:
        with path.open("rb") as file:
            start = file.read(16)
    except OSError as error:
        raise unreadable(path, error) from None
    if start.startswith(b"SQLite format 3"):
        read_database(path, found)
    elif start.lstrip(b"\xef\xbb\xbf \r\n\t").startswith((b"[", b"{")):
        _read_json(path, found)
    else:
        _read_csv(path, found)
    return found


def _check_size(path: Path, most: int) -> None:
    if path.stat().st_size > most:
        raise DataError(f"{path}: above {most >> 20} MiB; export fewer days or entities")


def _read_csv(path: Path, found: Changes) -> None:
    """Rows end after their last value, so only climate entities have attributes."""
    with file_errors(path), path.open(encoding="utf-8-sig", newline="") as file:
        _check_size(path, CSV_BYTES_MAX)
        rows = csv.reader(file)
        header = [cell.strip() for cell in next(rows, [])]
        if tuple(header[:3]) != COLUMNS:
            raise DataError(
                f"{path}: not from Home Assistant's history, which begins {','.join(COLUMNS)}; "
                "download it there, or name the database or an answer of /api/history/period"
            )
        first = _climate_place(header)
        wanted = {signal.entity for signal in found.signals}
        kept = []
        for cells in rows:
            if len(cells) >= 3:
                found.note(cells[0], cells[1], {})
                if cells[0] in wanted:
                    kept.append(cells)
    times = _times([cells[2] for cells in kept], found.source)
    for time_s, cells in zip(times, kept, strict=True):
        attributes = dict(zip(CLIMATE_COLUMNS, cells[first:] if first else (), strict=False))
        found.add(time_s, cells[0], cells[1], attributes)


def _climate_place(header: Sequence[str]) -> int:
    """Position of the first attribute of climate entities, or 0 without any."""
    for place in range(len(COLUMNS), len(header)):
        if tuple(header[place : place + len(CLIMATE_COLUMNS)]) == CLIMATE_COLUMNS:
            return place
    return 0


def _read_json(path: Path, found: Changes) -> None:
    _check_size(path, JSON_BYTES_MAX)
    try:
        content = json.loads(path.read_bytes())
    except ValueError, RecursionError:
        raise DataError(f"{path}: damaged JSON; ask the REST API anew") from None
    if not isinstance(content, list):
        raise DataError(
            f"{path}: JSON, but no list of histories{_message(content)}; ask /api/history/period"
        )
    for states in content:
        if isinstance(states, list):
            _add_states([state for state in states if isinstance(state, dict)], found)


def _message(content: Any) -> str:
    """The error message in Home Assistant's answer to a wrong request."""
    message = content.get("message") if isinstance(content, dict) else None
    return f" ({message[:80]!r})" if isinstance(message, str) else ""


def _add_states(states: Sequence[dict[str, Any]], found: Changes) -> None:
    """Add the states of one entity. In short answers, only some of the states contain its name."""
    entity = next((state["entity_id"] for state in states if "entity_id" in state), None)
    if not isinstance(entity, str):
        return
    given = states[0].get("attributes")
    found.note(entity, str(states[-1].get("state", "")), given if isinstance(given, dict) else {})
    if all(signal.entity != entity for signal in found.signals):
        return
    stamps = [str(state.get("last_updated") or state.get("last_changed")) for state in states]
    attributes: dict[str, Any] = {}
    for time_s, state in zip(_times(stamps, found.source), states, strict=True):
        given = state.get("attributes")
        attributes = given if isinstance(given, dict) else attributes
        found.add(time_s, entity, str(state.get("state", "")), attributes)


def _times(stamps: Sequence[str], source: str) -> list[float]:
    """Seconds since 1970. Raises DataError for a text that is not a time in UTC."""
    seconds, utc = parse_times(stamps, source)
    if len(stamps) and (not utc or np.isnan(seconds).any()):
        wrong = stamps[int(np.isnan(seconds).argmax())]
        raise DataError(f"{source}: {wrong[:40]!r} is no time of Home Assistant; export it anew")
    return [float(second) for second in seconds]
