"""Gives a running node the results of a file, or withdraws them, for `gossipfl label`."""

from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from shlex import quote
from typing import Any

import click

from gossipfl.cli.output.plain import print_note
from gossipfl.data.cells.units import conversion
from gossipfl.data.cleaning.log_clock import LogClock
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.results.reader import Reading, ResultFile
from gossipfl.errors import ConfigError, DataError
from gossipfl.jobs.calls.client import call_node, unless_refused
from gossipfl.jobs.calls.limits import BATCH_MAX, Document
from gossipfl.monitoring.teaching.log_file import has_fault_columns


def import_results(state: Path, path: Path, machine: str | None, models: list[Any]) -> bool:
    """Returns False for a log of faults. Raises DataError.

    models: see `TargetLabels.models`.
    """
    readings = _read(path, models)
    if not readings:
        return False
    questions = [text for _, reading in readings for text in reading.questions]
    conflicts = [reading.conflict for _, reading in readings if reading.conflict]
    has_results = any(reading.results for _, reading in readings)
    if questions != conflicts or (conflicts and not has_results):
        raise DataError(f"{'. '.join(questions)}. Nothing was imported")
    requests = _requests(readings, machine)
    withdrawn = _withdraw_cancelled(state, readings, machine)
    replies = _send(state, requests)
    for conflict in conflicts:
        print_note(f"{conflict}, and import again. Until then, these lines teach nothing")
    errors = [reply["error"] for reply in replies if "error" in reply]
    for error in [*dict.fromkeys(errors)][:10]:
        print_note(error)
    click.echo(_count_lines([reading for _, reading in readings], replies))
    if withdrawn:
        earlier = "1 earlier result is" if withdrawn == 1 else f"{withdrawn:,} earlier results are"
        click.echo(f"{earlier} withdrawn.")
    for reply in replies:
        if "dropped" in reply:
            print_note(reply["note"])
    if len(errors) < len(replies):
        print_note(f"--withdraw {quote(str(path))} in place of --import takes them back")
    if errors:
        raise DataError(f"{len(errors):,} results were refused: correct them, and import again")
    return True


def _withdraw_cancelled(
    state: Path, readings: list[tuple[Any, Reading]], machine: str | None
) -> int:
    """Withdraw what lines have taught that are invalid now. Returns the number of these results.

    A result with another value stays, because it can be that of a repeated test.
    """
    requests: list[Document] = []
    for model, reading in readings:
        for line in reading.withdrawn:
            request = _address(model, machine) | {"time": line.since_s, "withdraw": True}
            with suppress(DataError):  # no import has taken a value in such a unit
                value = {} if None in line.values else {"value": _in_log_units(line, model)}
                requests.append(request | value)
    replies = _send(state, requests)
    pairs = [((x["task"], x["time"]), reply) for x, reply in zip(requests, replies, strict=True)]
    ended = {key for key, reply in pairs if reply.get("withdrawn")}
    if others := {key for key, reply in pairs if reply.get("field") == "value"} - ended:
        target, time_s = min(others)
        since = datetime.fromtimestamp(time_s, UTC).isoformat()
        print_note(
            f"results with another value than their invalid line still teach: {len(others):,}. "
            f"If the first is wrong too, use --withdraw {quote(target)} --since {since}"
        )
    return sum(reply.get("withdrawn", 0) for reply in replies)


def _address(model: Any, machine: str | None) -> Document:
    return {"task": model["targets"][0], "machine": machine or ""}


def _count_lines(readings: list[Reading], replies: list[Document]) -> str:
    """Each line counts as one result, as in the summary, also if it is averaged with others."""
    counts = [count for reading in readings for count in reading.lines]
    pairs = [*zip(counts, replies, strict=True)]
    accepted = sum(count for count, reply in pairs if "error" not in reply)
    overruled = sum(count for count, reply in pairs if reply.get("overruled"))
    disputed = sum(reading.disputed for reading in readings)
    text = f"The model learns {accepted - overruled:,} of {sum(counts) + disputed:,} results."
    if disputed:
        text += f" {disputed:,} lines conflict, and teach nothing."
    if overruled:
        lines = "1 line is" if overruled == 1 else f"{overruled:,} lines are"
        text += f" {lines} overruled by a later one for the same row of the log."
    return text


def withdraw_import(state: Path, path: Path, machine: str | None, models: list[Any]) -> None:
    """Withdraw the results with the times and values of a file. Raises GossipFLError."""
    readings = _read(path, models)
    if not readings:
        raise ConfigError(f"{path} is a log of faults: withdraw its labels by number or word")
    withdraw_results(state, _requests(readings, machine))


def withdraw_results(state: Path, requests: list[Document]) -> None:
    """requests: as for `learn`. Raises DataError if none has a result."""
    replies = _send(state, [request | {"withdraw": True} for request in requests])
    count = sum(reply.get("withdrawn", 0) for reply in replies)
    if replies and not count:
        raise DataError(replies[0]["error"])
    click.echo("1 result is withdrawn." if count == 1 else f"{count:,} results are withdrawn.")


def _read(path: Path, models: list[Any]) -> list[tuple[Any, Reading]]:
    """The results for each model that the file has any for. Empty for a log of faults."""
    has_faults = has_fault_columns(path)
    readings = []
    for model in models:
        known = KnownFormat(time_zone=model["time_zone"], day_first=model.get("log_day_first"))
        zone = model["time_zone"] if model.get("is_zone_set", True) else None
        given = FileFormat(time_zone=zone, day_first=model["day_first"], known=known)
        try:
            file = ResultFile(path, model["targets"], given)
        except DataError:
            if has_faults:
                return []
            raise
        if not file.names or (has_faults and not file.is_plain):
            continue
        clock = LogClock(*model.get("clock", ()))
        reading = file.read(clock, model.get("machines", ()), bool(model.get("has_classes")))
        readings.append((model, reading))
        if not file.names_target:  # its column `result` would suit every model
            break
    if not (readings or has_faults):
        targets = " and ".join(map(repr, models[0]["targets"]))
        raise DataError(
            f"{path} has no column {targets} with results, and no column 'word' with faults: in "
            "its header, give one column such a heading"
        )
    return readings


def _requests(readings: list[tuple[Any, Reading]], machine: str | None) -> list[Document]:
    requests = []
    for model, reading in readings:
        print_note(reading.summary)
        address = _address(model, machine)
        for line in reading.results:
            requests.append(address | {"time": line.since_s, "value": _in_log_units(line, model)})
    return requests


def _in_log_units(line: Result, model: Any) -> dict[str, Cell]:
    values = {}
    units = model.get("units") or [""] * len(line.values)
    for name, cell, stated, unit in zip(
        model["targets"], line.values, line.units, units, strict=True
    ):
        values[name] = cell
        if stated and isinstance(cell, float):
            change = None if unit is None else conversion(stated, unit)
            if change is None:
                raise DataError(f"{name} is in {stated}: write plain numbers, as in the log")
            values[name] = cell * change[0] + change[1]
    return values


def _send(state: Path, requests: list[Document]) -> list[Document]:
    replies = []
    size = BATCH_MAX // 2  # so that long names fit into a request too
    for start in range(0, len(requests), size):
        replies += unless_refused(call_node(state, "learn", requests[start : start + size]))
    return replies
