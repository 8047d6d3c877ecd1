"""Gives the rows of addresses to code that reads tables: as a file, or as lines that arrive."""

import os
import queue
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import trio
from attrs import frozen

from gossipfl.common.addresses import Addresses
from gossipfl.common.listing import first_names
from gossipfl.common.machine_names import ONLY
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.config import NodeConfig
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.sources.live.capture import check_connected, listen, record_to_files
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.live.listener import Listener, selecting
from gossipfl.sources.live.names import lacking_front_end
from gossipfl.sources.live.rows import Row, cell_text, csv_line, heading, time_text

Tell = Callable[[str], None]
ROW_S: Final = 60.0
# Home Assistant keeps this much by default.
HISTORY_DAYS: Final = 10.0
PROGRESS_S: Final = 10.0
WAITING_ROWS_MAX: Final = 10_000


@frozen
class Listening:
    """seconds: None: until Ctrl-C, or only the history if there is one.

    row_s: None: the step of the model, or a minute.
    history_days: None: `HISTORY_DAYS` if Home Assistant is the only address.
    """

    addresses: Addresses
    seconds: float | None = None
    row_s: float | None = None
    machine: str | None = None
    history_days: float | None = None
    missing: tuple[tuple[str, str], ...] = ()

    def _config(self) -> NodeConfig:
        names = () if self.machine is None else (self.machine,)
        config = NodeConfig(data=self.addresses, machine=names, missing=self.missing)
        if ONLY not in config.machines:
            raise ConfigError(
                "this reads one machine. `gossipfl data record` writes a file for each of several"
            )
        return config

    def record(self, path: Path, tell: Tell) -> Path:
        """Adds the rows to a CSV file. Raises ConfigError, Unreachable, and DataError for none."""
        config = self._config()
        for address in self.addresses:  # a wrong one is refused before anything is announced
            open_driver(address)
        days = self.history_days
        row_s = self.row_s or ROW_S
        if days is None:
            is_home = len(self.addresses) == 1 and self.addresses[0].scheme.startswith("home")
            days = HISTORY_DAYS if is_home else 0.0
        seconds = 0.0 if days and self.seconds is None else self.seconds
        if days:
            tell(f"Reading {days:g} days of history from {self.addresses} into {path}")
        if seconds != 0:
            until = "until Ctrl-C" if seconds is None else f"for {seconds:g} s, or until Ctrl-C"
            tell(f"Recording {self.addresses} into {path}, a row every {row_s:g} s, {until}.")
            tell("If a node has recorded these sensors, give its folder STATE/recording instead.")
        told_s = time.monotonic()
        rows = 0

        def count(row: Row) -> None:
            nonlocal rows, told_s
            rows += 1
            if time.monotonic() - told_s >= PROGRESS_S:
                told_s = time.monotonic()
                tell(f"{rows:,} rows of {first_names(list(row.units), 5)}")

        record_to_files(
            config,
            {ONLY: path},
            seconds=seconds,
            row_s=row_s,
            history_days=days,
            on_row=count,
            on_notice=lambda notice: tell(str(notice)),
        )
        if not rows:
            raise DataError(
                f"no readings came from {self.addresses}; "
                "`gossipfl data show` lists what arrives and what is left out"
            )
        tell(f"Recorded {rows:,} rows. To use them again, give the file {path}")
        return path

    def lines(self, schema: Schema, given: FileFormat, tell: Tell) -> Iterator[str]:
        """Lines of CSV with the inputs of a model, from the first row that has all its sensors.

        Ends with the time, the input or Ctrl-C. Raises ConfigError, Unreachable, and DataError if
        a sensor has never reported.
        """
        rules = schema.named_rules
        clocks = [name for name, rule in rules.items() if rule.kind == "clock"]
        wanted = [name for name in schema.row_columns if name not in clocks]
        wanted = [name for name in given.own(wanted, schema) if name]
        row_s = self.row_s or schema.step_s or (schema.grid.step_s if schema.grid else ROW_S)
        tell(f"Listening to {self.addresses}, with a row every {row_s:g} s. Ctrl-C ends it.")
        found: dict[str, str] = {}
        lack = f"no readings came from {self.addresses}"
        for row in self._rows(row_s, tell):
            if not found:
                match = match_columns(wanted or list(row.units), list(row.units))
                if match.missing:
                    told = lack
                    lack = describe_missing(match.missing, list(row.units))
                    if lack != told:
                        tell(f"Waiting, because {lack}")
                    continue
                found = match.found
                headings = (_heading(name, own, row.units[own]) for name, own in found.items())
                yield csv_line([*(given.own(clocks, schema) or ["time"]), *headings])
            cells = [cell_text(row.values.get(own)) for own in found.values()]
            if any(cells):
                yield csv_line([*[time_text(row.time_s)] * max(len(clocks), 1), *cells])
        if not found:
            raise DataError(f"{lack}; {MISSING_REMEDY}")

    def _rows(self, row_s: float, tell: Tell) -> Iterator[Row]:
        """Listens in a thread, so that no reading is late while the caller computes."""
        rows: queue.SimpleQueue[Row | None] = queue.SimpleQueue()
        listener = Listener(
            self.addresses,
            row_s=row_s,
            **selecting(self._config(), ONLY),
            on_row=lambda row: rows.put(row) if rows.qsize() < WAITING_ROWS_MAX else None,
            on_notice=lambda notice: tell(str(notice)),
        )
        stop = threading.Event()
        has_ended = threading.Event()

        async def await_stop() -> None:
            await trio.to_thread.run_sync(stop.wait, abandon_on_cancel=True)

        def run() -> None:
            try:
                trio.run(listen, [listener], self.seconds, await_stop)
                listener.finish()
                has_ended.set()
            finally:
                rows.put(None)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        try:
            with suppress(KeyboardInterrupt):
                yield from iter(rows.get, None)
        finally:
            stop.set()
            thread.join()
        assert has_ended.is_set(), "the listener has crashed"
        check_connected(listener)


MISSING_REMEDY: Final = (
    "wait longer, select a machine with --machine NAME, or name the sensor with --columns NAME=OWN"
)


def describe_missing(missing: tuple[str, ...], heard: list[str]) -> str:
    others = f", only {first_names(heard, 8)}" if heard else ""
    others += f"; {remedy}" if (remedy := lacking_front_end(missing, heard)) else ""
    return f"the model needs {first_names(missing, 8)}, which did not report{others}"


def _heading(wanted: str, own: str, unit: str) -> str:
    """The name that the model finds, with the unit of the sensor."""
    name = heading(own, unit)
    return name if Names([name]).find(wanted) else heading(without_unit(wanted), unit)


def new_file() -> Path:
    """A free name in the present folder, or in the temporary one if that is not writable."""
    folder = Path() if os.access(".", os.W_OK) else Path(tempfile.gettempdir())
    # The file appears with its first row, so only the process's id keeps two commands apart.
    stem = time.strftime(f"readings-%Y%m%d-%H%M%S-{os.getpid()}")
    names = (folder / f"{stem}{f'-{number}' * (number > 1)}.csv" for number in range(1, 10**6))
    return next(path for path in names if not path.exists())
