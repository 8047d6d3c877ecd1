"""Prints how recordings are understood, and all that is wrong with them."""

import json
from collections import Counter, defaultdict
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.output.reports import print_lines
from gossipfl.data.preprocessing.labels import spelling_of
from gossipfl.data.recordings.clips import Collection, find_recordings
from gossipfl.data.recordings.examples import Reading
from gossipfl.data.recordings.folder import testing_part
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.tasks.manifests import propose_for_recordings, schema_like
from gossipfl.tasks.reading import are_recordings
from gossipfl.tasks.reports import Line, TextTable
from gossipfl.tasks.spec import ModelSpec

NAMES_SHOWN: Final = 200
HEADINGS: Final = ("recordings", "windows", "seconds", "rates in Hz", "channels")


def print_recordings(path: Path, like: Path | None, spec: ModelSpec, *, as_json: bool) -> None:
    """Reads all of them.  like: the example file of a cluster. Raises DataError and ConfigError."""
    given = spec.format
    lines = list[Line]()
    hints = list[str]()
    if like is None or are_recordings(like, spec):
        chosen = spec.target if "target" in spec.given else ()
        clips = find_recordings(like or path, given, target=chosen).clips
        has_labels = len({clip.labels for clip in clips} - {()}) > 1 and spec.task is None
        proposal = propose_for_recordings(like or path, spec, needs_target=has_labels)
        schema = proposal.schema
        found = proposal.collection
        lines += proposal.notes * (like is None)
        hints += proposal.hints
    else:
        schema = schema_like(like, spec).without_extractor()
    if like is not None:
        found = find_recordings(path, given, schema)
    reading = Reading(found.clips, schema, found.given)
    windows = Counter[int]()
    for part in reading:
        windows[int(part.clips[0])] += len(part.clips)
    counts = _counts(found, schema, windows)
    notes = reading.notes(len(found.clips) if as_json else NAMES_SHOWN)
    notes += [f"{held} is kept for testing" for held in [testing_part(path)] if held]
    notes += (*found.hints, *hints)
    if as_json:
        plain = {"shape": schema.shape, "rate_hz": schema.rate_hz, "columns": schema.row_columns}
        plain |= {"classes": schema.classes or None, "target": found.target, "group": found.group}
        click.echo(json.dumps(plain | {"labels": counts, "fields": found.example, "notes": notes}))
        return
    rows = [(label, *map(_cell, own.values())) for label, own in counts.items()]
    lines += [TextTable(("class", *HEADINGS), rows), *(f"note: {note}" for note in notes)]
    advice = f"{found.choice}. So can --columns group=NAME, for people or machines."
    print_lines([*lines, *[advice] * path.is_dir()])


def _counts(found: Collection, schema: Schema, windows: Counter[int]) -> dict[str, dict[str, Any]]:
    """The numbers of each class. "-" stands for recordings without one."""
    classes = defaultdict[str, list[tuple[int, float, float, int]]](list)
    for number, count in windows.items():
        clip = found.clips[number]
        with suppress(DataError):
            own = clip.open(found.given, schema)
            seconds = own.rows / own.rate_hz if own.rate_hz else 0.0
            label = clip.labels[0] if clip.labels and schema.classes else "-"
            label = spelling_of(label, schema.classes)
            classes[label].append((count, seconds, own.rate_hz, own.channels))
    totals = {}
    for label, rows in sorted(classes.items()):
        counts, lengths, rates, channels = zip(*rows, strict=True)
        totals[label] = {
            "recordings": len(rows),
            "windows": sum(counts),
            "seconds": round(sum(lengths), 1) if all(rates) else None,
            "rates_hz": sorted({*rates} - {0}),
            "channels": sorted({*channels}),
        }
    return totals


def _cell(value: float | list[float] | None) -> str:
    if value is None:
        return "unknown"
    if not isinstance(value, list):
        return f"{value:,.10g}"
    return " to ".join(map(_cell, sorted({*value[:1], *value[-1:]}))) or "unknown"
