"""Listens for a while, for commands that end: to look at sensors, or to record them."""

import math
import signal
import threading
import time
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio
from attrs import evolve

from gossipfl.common.addresses import Address, Addresses
from gossipfl.common.systems.processes import stop_signals
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.runtime.service import wait_for_any
from gossipfl.sources.live.driver import Driver
from gossipfl.sources.live.feed import GRACE_S, Feed, Notice
from gossipfl.sources.live.listener import (
    Listener,
    ignore,
    run_all,
    selecting,
    share_connections,
)
from gossipfl.sources.live.output import FileOutput, Output
from gossipfl.sources.live.overview import omissions
from gossipfl.sources.live.rows import Row

# Seconds between two looks at the progress of the history.
LOOK_S: Final = 0.1
# Seconds between two reports of what the rows lack.
EXPLAIN_S: Final = 2.0


async def listen(
    listeners: Collection[Listener], seconds: float | None, *beside: Callable[[], Awaitable[object]]
) -> None:
    """Until the time is over, the input has ended, one of `beside` returns, or a signal comes."""
    with trio.move_on_after(math.inf if seconds is None else seconds):
        await wait_for_any(_await_signal, partial(run_all, listeners), *beside)


async def _await_signal() -> None:
    if threading.current_thread() is not threading.main_thread():
        await trio.sleep_forever()
    with trio.open_signal_receiver(signal.SIGINT, *stop_signals(with_hangup=True)) as signals:
        await anext(signals)


def check_connected(listener: Listener) -> None:
    """Raises Unreachable if an address has never worked."""
    for feed in listener.feeds:
        if not feed.connections or (feed.problem and not feed.messages and not feed.tracks):
            problem = feed.problem or "no answer yet; check the address, or wait longer with --for"
            raise Unreachable(f"{feed.name}: {problem}")


class Capture:
    """Writes the rows of addresses to an output, after those of their history.

    rows: number of rows that were written.
    """

    def __init__(
        self,
        addresses: Sequence[Address | Driver],
        output: Output,
        *,
        history_days: float = 0.0,
        clock: Callable[[], float] = time.time,
        on_row: Callable[[Row], None] = ignore,
        **options: Any,
    ) -> None:
        """options: see `Listener`. Raises ConfigError."""
        self._output, self._on_row, self._began_s = output, on_row, clock()
        self._last_s = output.last_s
        self.rows = 0
        self._waiting: list[Row] = []
        self._failure: OSError | ConfigError | None = None
        self._has_failed = trio.Event()
        self.listener = Listener(
            addresses, clock=clock, on_row=self._take_live, on_history=self._take_history, **options
        )
        self.listener.resume_after(output.last_s)
        self._filling: Feed | None = None
        if history_days:
            able = [each for each in self.listener.feeds if each.address.scheme.startswith("home")]
            if len(able) != 1:
                raise ConfigError("--history needs exactly one address with homeassistant://")
            self._filling = able[0]
            able[0].missing_since_s = max(self._began_s - history_days * DAY_S, output.last_s)

    async def run(self, seconds: float | None, *others: Capture) -> None:
        """Raises OSError and ConfigError if the output fails. A history can take longer.

        others: those of further machines, which use the same connections.
        """
        captures = (self, *others)
        told = set[tuple[str, str]]()
        listeners = [each.listener for each in captures]
        share_connections(listeners)

        async def wait() -> None:
            end_s = trio.current_time() + (math.inf if seconds is None else seconds)
            for each in captures:
                await each._await_history(end_s)
                each._release()
            await trio.sleep_until(end_s)

        def explain() -> None:
            for listener in listeners:
                for sentence in omissions(listener, told):
                    listener.on_notice(Notice("warning", "", sentence))

        async def keep_explaining() -> None:
            while True:
                await trio.sleep(EXPLAIN_S)
                explain()

        await listen(
            listeners, None, wait, keep_explaining, *(x._has_failed.wait for x in captures)
        )
        explain()
        for each in captures:
            each._release()
            each.listener.finish()
        for failure in filter(None, (each._failure for each in captures)):
            raise failure

    async def _await_history(self, end_s: float) -> None:
        """Until it is complete, or has not advanced for a while."""
        feed = self._filling
        reached_s = None
        moved_s = trio.current_time()
        while feed is not None:
            if feed.connections and (feed.missing_since_s or math.inf) >= self._began_s - GRACE_S:
                return
            now_s = trio.current_time()
            if feed.problem is not None and now_s >= end_s:
                return
            if feed.missing_since_s != reached_s or (feed.problem is not None):
                reached_s = feed.missing_since_s
                moved_s = now_s
            if now_s - moved_s > GRACE_S:
                feed.warn("its history has not arrived, so only new readings are recorded")
                return
            await trio.sleep(LOOK_S)

    def _release(self) -> None:
        if self._filling is not None:
            self._filling.missing_since_s = None
        waiting = self._waiting
        self._waiting = []
        self._filling = None
        for row in waiting:
            self._write(row)

    def _take_live(self, row: Row) -> None:
        if self._filling is None:
            self._write(row)
        elif row.values:
            self._waiting.append(row)

    async def _take_history(self, rows: Sequence[Row]) -> None:
        live_s = self._waiting[0].time_s if self._waiting else math.inf
        units = self.listener.units
        for row in rows:
            if row.time_s < live_s:
                self._write(evolve(row, units=units | dict(row.units)))

    def _write(self, row: Row) -> None:
        if row.time_s <= self._last_s or self._failure is not None:
            return
        try:
            self._output.write(row)
        except (OSError, ConfigError) as error:
            # This can run inside a driver, which would take the error for its connection's.
            self._failure = error
            self._has_failed.set()
            return
        self._last_s, self.rows = row.time_s, self.rows + 1
        self._on_row(row)


def record_to_files(
    config: NodeConfig, paths: Mapping[str, Path], *, seconds: float | None = None, **options: Any
) -> list[Capture]:
    """Adds rows to CSV files, until the time is over, the input has ended, or a signal comes.

    config: has the addresses and machines.  paths: by machine.  options: see `Capture`.
    Without any row, no file is created. Raises ConfigError, and Unreachable if an address has
    never worked.
    """
    captures = []
    try:
        with ExitStack() as stack:
            for machine, own in config.machines.items():
                assert isinstance(own.data, Addresses)
                output = FileOutput(paths[machine])
                stack.callback(output.close)
                captures.append(Capture(own.data, output, **selecting(config, machine), **options))
            trio.run(captures[0].run, seconds, *captures[1:])
    except OSError as error:
        files = ", ".join(map(str, paths.values()))
        raise ConfigError(f"cannot write {files}: {error.strerror}") from None
    for each in captures:
        check_connected(each.listener)
    return captures
