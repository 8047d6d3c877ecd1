"""The table of sensors that `gossipfl data show ADDRESS` prints."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from rich.console import Group, RenderableType
from rich.table import Column, Table
from rich.text import Text

from gossipfl.cli.output.terminal import UncutTable
from gossipfl.common.durations import describe_duration
from gossipfl.common.listing import first_names
from gossipfl.sources.live.tracks import printable

# Names that are listed for each reason to leave something out, while listening and at the end.
NAMES_LIVE = 4
NAMES_FINAL = 40
CELL_LENGTH_MAX: Final = 600
SILENCE: Final = "No sensor has reported yet. Some report only once an hour."
ALL_LEFT_OUT: Final = "No reading yet: all that has arrived is left out, for the reasons below."
REMARKS: Final = {
    "valid": "",
    "waiting": "no reading yet",
    "stale": "stale: retained, of unknown age; in no row",
    "missing": "missing: no valid reading",
    "expired": "expired: silent for too long",
}


def render(seen: dict[str, Any], height: int | None = None) -> RenderableType:
    """seen: an `overview`.  height: lines of the terminal, while the table is live."""
    above = list(_sources(seen["sources"]))
    shown = {row[0] for each in seen["sources"] for row in (each["details"] or {}).get("rows", ())}
    left_out = [each for each in seen["left_out"] if each["name"] not in shown]
    below = list(_left_out(left_out, NAMES_FINAL if height is None else NAMES_LIVE))
    below += [Text(f"note: {each}") for each in seen["notes"]]
    sensors = seen["sensors"]
    room = len(sensors) if height is None else max(height - 2 * len(above + below) - 4, 5)
    parts: list[RenderableType] = [*above]
    if sensors:
        parts += ["", _table(("name", "value", "unit", "age", ""), map(_cells, sensors[:room]))]
    if len(sensors) > room:
        parts.append(Text(f"and {len(sensors) - room} more; Ctrl-C lists all", "dim"))
    details = [each["details"] for each in seen["sources"] if each["details"]]
    for each in details:
        rows = ([printable(cell, CELL_LENGTH_MAX) for cell in row] for row in each["rows"])
        parts += ["", Text(each["title"]), _table(each["header"], rows), Text(each["note"])]
    if not sensors and not details and any(each["connected"] for each in seen["sources"]):
        if seen["left_out"]:
            parts.append(Text(ALL_LEFT_OUT))
        elif not any(each["warnings"] or each["ended"] for each in seen["sources"]):
            parts.append(Text(SILENCE))
    return Group(*parts, *([""] if below else []), *below)


def _sources(sources: Sequence[dict[str, Any]]) -> Iterator[Text]:
    for each in sources:
        state = "connected" if each["connected"] else "ended" if each["ended"] else "connecting"
        count = f", readings: {each['readings']:,}" if each["readings"] else ""
        problem = each["problem"]
        yield Text(f"{each['address']}: {problem or state + count}", "red" if problem else "")
        yield from (Text(f"warning: {warning}", "yellow") for warning in each["warnings"])


def _left_out(left_out: Sequence[dict[str, str]], most: int) -> Iterator[Text]:
    """Reasons with the same remedy follow each other, and it is written once below them."""
    groups: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for each in left_out:
        sample = f" ({each['sample']})" if each["sample"] else ""
        groups[each["remedy"]][each["reason"]].append(each["name"] + sample)
    for remedy, names in groups.items():
        for reason, own in names.items():
            yield Text(f"left out ({reason}): {first_names(own, most)}", "dim")
        if remedy:
            yield Text(f"  {remedy}", "dim")


def _cells(sensor: dict[str, Any]) -> list[str]:
    value = sensor["value"]
    stale = sensor["stale_value"]
    age_s = sensor["age_s"]
    shown = _value(value) if value is not None else "-" if stale is None else f"({_value(stale)})"
    remark = REMARKS[sensor["state"]]
    if sensor["why_missing"]:
        remark = f"missing: {sensor['why_missing']}"
    age = "" if age_s is None else describe_duration(age_s)
    return [sensor["name"], shown, sensor["unit"], age, remark]


def _value(value: float | bool | str) -> str:
    if isinstance(value, bool):
        return "on" if value else "off"
    return value if isinstance(value, str) else f"{value:.12g}"


def _table(header: Sequence[str], rows: Iterator[list[str]]) -> Table:
    columns = (
        Column(Text(each), justify="right" if each in ("value", "age") else "left", overflow="fold")
        for each in header
    )
    table = UncutTable(*columns)
    for row in rows:
        table.add_row(*map(Text, row))
    return table
