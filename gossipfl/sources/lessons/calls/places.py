"""Where lessons and their copies are stored, and the settings of a node that has no other rows."""

import os
import re
import threading
import zlib
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.common.files import write_private
from gossipfl.common.machine_names import own_name
from gossipfl.common.systems import system
from gossipfl.common.vocabulary.names import name_key, without_unit
from gossipfl.config import CALLS_FOLDER, SOURCES, NodeConfig
from gossipfl.data.cells.units import suggested_unit
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.migrations.lesson_lines import has_line_files
from gossipfl.runtime.state.written import begin_inventory

# Stands for the target of a device that waits for its admission, and has no --target.
UNNAMED: Final = ("unnamed target",)
# Of the CSV files in which a node without other data has a copy of its newest lessons.
LOCAL_ENDING: Final = ".local.csv"
SHARED_ENDING: Final = ".csv"
# Held while a copy changes. The two models of a node have threads of their own.
CHANGING: Final = threading.Lock()
# A quoted cell can have line breaks, so a row begins with its time.
_ROW_START: Final = re.compile(rb"(?<=\n)(?=\d{4}-\d\d-\d\dT[\d:.]{15}\+00:00)")


def lessons_path(state: Path, machine: str, targets: Sequence[str], horizon: int = 0) -> Path:
    """Lessons precede the first definition, and outlast all that predict the same."""
    return state / own_name(f"lessons-{_key(targets, horizon)}", machine)


def _key(targets: Sequence[str], horizon: int) -> str:
    names = [name_key(without_unit(name) if suggested_unit(name) else name) for name in targets]
    return f"{zlib.crc32(repr((names, horizon)).encode()):08x}"


def results_path(state: Path, machine: str, schema: Schema) -> Path:
    """Results for times outlast definitions and clusters, as long as these predict the same."""
    meaning = repr((schema.target, bool(schema.classes), schema.windowing.horizon))
    return state / own_name(f"results-{zlib.crc32(meaning.encode()):08x}", machine)


def early_results_path(state: Path, machine: str, targets: Sequence[str]) -> Path:
    """Where they wait until a definition says how the target is written, and what it is."""
    return state / own_name(f"early-results-{_key(targets, 0)}", machine)


def database_path(path: Path) -> Path:
    """The file of a store."""
    return path.with_name(f"{path.name}.db")


def has_store(path: Path) -> bool:
    return database_path(path).exists() or has_line_files(path)


def has_early_stores(state: Path, machines: Iterable[str]) -> bool:
    """Whether lessons wait for a target, or results for a definition."""
    unnamed = (lessons_path(state, machine, UNNAMED) for machine in machines)
    return any(map(has_store, unnamed)) or any(state.glob("early-results-*"))


def with_calls(config: NodeConfig, *, is_invited: bool = False) -> NodeConfig:
    """Makes calls the data of a node that has none, if it has a target or a cluster."""
    has_source = any(getattr(config, key) is not None for key in SOURCES)
    if has_source or config.task_options.keys() - {"target"}:
        return config
    home = Home(config.state)
    if not (config.target or is_invited or home.admission.exists()):
        return config
    folder = config.state / CALLS_FOLDER
    with suppress(OSError):  # it exists, or the start reports it
        system.make_private_folder(folder)
    begin_inventory(folder)
    return evolve(config, data=folder)


def write_time(time_s: float) -> str:
    """The first cell of a lesson's row."""
    return datetime.fromtimestamp(time_s, UTC).isoformat(timespec="microseconds")


def remove_from_copies(store: Path, times_s: Iterable[float]) -> None:
    """Also from a copy that no model uses at present. It blocks, and raises nothing.

    store: the file of the lessons.  times_s: the `since_s` of the withdrawn ones.
    """
    times = {write_time(time_s).encode() for time_s in times_s}
    for ending in LOCAL_ENDING, SHARED_ENDING:
        path = store.parent / CALLS_FOLDER / f"{store.stem}{ending}"
        with CHANGING, suppress(OSError):
            header, *rows = _ROW_START.split(path.read_bytes())
            kept = [row for row in rows if row.partition(b",")[0].rstrip() not in times]
            if len(kept) < len(rows):
                try:
                    write_private(path, [header, *kept])
                except StateError:  # the disk is full. Each start makes the copy again.
                    os.truncate(path, len(header))
