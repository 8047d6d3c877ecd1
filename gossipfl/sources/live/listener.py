"""Listens to several addresses for ever, and makes rows of their readings."""

import json
import math
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Final

import trio
from attrs import evolve

from gossipfl.common.addresses import Address, names_of, stored_text
from gossipfl.config import NodeConfig
from gossipfl.data.cells.machines import belongs
from gossipfl.data.resampling.expiry import HOLD_S
from gossipfl.errors import ConfigError
from gossipfl.sources.live.driver import COMMON_OPTIONS, Driver
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.live.feed import GRACE_S, Feed, Notice
from gossipfl.sources.live.ranks import assign_ranks
from gossipfl.sources.live.rows import CLOCK_SET_S, Row, RowMaker, time_text
from gossipfl.sources.live.selection import Selection
from gossipfl.sources.live.state import TrackEncoder, decode_track
from gossipfl.sources.live.table import SENSORS_MAX, SPARE_MAX, Table
from gossipfl.sources.live.tracks import Track

ROW_MIN_S = 0.01
ROW_MAX_S = 86_400.0
# Seconds between two looks at the clock.
LOOK_S: Final = 1.0
# Servers that usually have the sensors of many machines.
HUBS: Final = ("mqtt", "mqtts", "homeassistant", "homeassistants", "opc.tcp")


def ignore(_: object) -> None:
    pass


class Listener:
    """All callbacks run in trio's thread. Only `on_history` may block.

    table: the sensors, and what is left out.
    feeds: the state of each address.
    subscribers: each gets the track of a reading that has just arrived, also of diagnostics.
    past_subscribers: the same for the readings of a history, with a twin of the track.
    """

    def __init__(
        self,
        addresses: Sequence[Address | Driver],
        *,
        row_s: float = 60.0,
        machine: str | None = None,
        device: str | None = None,
        others: Sequence[str] = (),
        borrowed: Sequence[str] = (),
        missing: Sequence[tuple[str, str]] = (),
        clock: Callable[[], float] = time.time,
        on_row: Callable[[Row], None] = ignore,
        on_notice: Callable[[Notice], None] = ignore,
        on_history: Callable[[Sequence[Row]], Awaitable[None]] | None = None,
        history_from_s: float | None = None,
    ) -> None:
        """Connects to nothing. Raises ConfigError.

        device: the machine, if none is given and sensors have this name.
        others, borrowed: see `Selection`.
        missing: the pairs of `--missing`.
        clock: the system's Unix time.
        on_history: gets rows from stored readings, from `history_from_s` on and after each outage.
            They have the columns of one address, and complete live rows with the same time.
        """
        if not ROW_MIN_S <= row_s <= ROW_MAX_S:
            raise ConfigError(f"rows are {ROW_MIN_S} to {ROW_MAX_S:.0f} seconds apart, not {row_s}")
        if machine is not None and not belongs(machine, machine):
            raise ConfigError("the name of a machine needs a letter or a digit, as in room2")
        self.table, self.row_s, self._clock = Table(), row_s, clock
        self._on_row = on_row
        self.on_notice = on_notice
        self.on_history = on_history
        self.subscribers: list[Callable[[Track], None]] = []
        self.past_subscribers: list[Callable[[Track], None]] = []
        self.missing, self.others = missing, others
        self.feeds: list[Feed] = []
        drivers = [each if isinstance(each, Driver) else open_driver(each) for each in addresses]
        names = names_of([driver.address for driver in drivers])
        for number, driver in enumerate(drivers):
            # A port or a PLC beside a broker belongs to this machine without naming it.
            is_strict = len(addresses) == 1 or driver.address.scheme in HUBS
            is_strict |= bool(others or driver.address.option("machine"))
            selection = Selection(driver.address, machine if is_strict else None, others, borrowed)
            feed = Feed(self, number, names[number], driver, selection)
            feed.candidate = None if selection.machine else machine or device
            feed.avoids_siblings = machine is not None
            feed.missing_since_s = history_from_s if on_history else None
            self.feeds.append(feed)
        assign_ranks(self.feeds)
        self._settings = [row_s, machine, device, *(stored_text(x.address) for x in self.feeds)]
        self._seen_s = clock()
        self._encoder = TrackEncoder()
        self._maker = RowMaker(self.table.tracks.values, row_s, self._seen_s)
        self.clock_problem: str | None = None

    @property
    def units(self) -> dict[str, str]:
        """Name -> unit or "", of the columns of rows."""
        return {each.name: each.unit for each in self.table if each.in_rows}

    @property
    def own_columns(self) -> list[str]:
        """Those of `units` that no other machine has. Only they show that this one exists."""
        tracks = (each for each in self.table if each.in_rows)
        return [each.name for each in tracks if not self.feeds[each.origin[0]].is_common(each)]

    @property
    def machine(self) -> str | None:
        """The machine whose sensors are selected."""
        return next(filter(None, (each.selection.machine for each in self.feeds)), None)

    async def run(self) -> None:
        """Until cancelled, or until the inputs of all addresses have ended."""
        async with trio.open_nursery() as outer:
            outer.start_soon(self._keep_time)
            async with trio.open_nursery() as nursery:
                for feed in self.feeds:
                    nursery.start_soon(feed.run)
            outer.cancel_scope.cancel()

    def now_s(self) -> float:
        """Reads the clock, and passes on the rows that have ended."""
        now_s = self._clock()
        before_s = self._seen_s
        self._seen_s = now_s
        if not 0 <= now_s - before_s <= GRACE_S:
            self._leap(before_s, now_s)
        if now_s >= self._maker.due_s:
            for row in list(self._maker.until(now_s)):
                self._on_row(row)
        return now_s

    def finish(self) -> None:
        """Passes on the unfinished row, with the time at which it would have ended."""
        row = self._maker.close(self.now_s())
        if row is not None and row.values:
            self._on_row(row)

    def change_step(self, row_s: float) -> None:
        """The unfinished row is dropped, and the next one ends with the next of these steps."""
        now_s = self.now_s()
        self.row_s = self._maker.step_s = self._settings[0] = row_s
        for track in self.table:
            track.close(now_s, None)
        self._maker.begin(now_s)

    def resume_after(self, time_s: float) -> None:
        """No live row will have this time or an earlier one."""
        self._maker.last_s = max(self._maker.last_s, time_s)

    def encode(self) -> bytes:
        """The unfinished row and what is known of each sensor, for `restore`."""
        state = {
            "settings": self._settings,
            "times": [self._seen_s, self._maker.began_s],
            "machines": [each.selection.machine for each in self.feeds],
        }
        tracks = self._encoder.encode(each for each in self.table if each.at_s is not None)
        return b'%s,"tracks":%s}' % (json.dumps(state).encode()[:-1], tracks)

    def restore(self, encoded: bytes) -> bool:
        """Call it before `run`. False if the state is damaged, or of other settings."""
        try:
            state = json.loads(encoded)
            seen_s, began_s = map(float, state["times"])
            tracks = [decode_track(each) for each in state["tracks"][: SENSORS_MAX + SPARE_MAX]]
            machines = list(zip(self.feeds, state["machines"], strict=True))
            if state["settings"] != self._settings or not 0 <= began_s <= seen_s < 1e11:
                return False
        except ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError:
            return False
        for feed, machine in machines:
            if feed.candidate is not None and machine == feed.candidate:
                feed.select(feed.candidate)
        for track in tracks:
            track.until_s = min(track.until_s, seen_s + GRACE_S)
            if track.holds or seen_s - (track.at_s or 0.0) < HOLD_S:
                self.table.add(track)
        for feed in self.feeds:
            feed.inherit()
        self._seen_s = seen_s
        self._maker.begin(began_s)
        return True

    async def _keep_time(self) -> None:
        while True:
            now_s = self.now_s()
            self._check_clock(now_s)
            for feed in self.feeds:
                feed.check_silence(now_s)
                feed.check_rate(now_s)
            await trio.sleep(min(LOOK_S, max(self._maker.due_s - now_s, 0.001)))

    def _leap(self, before_s: float, now_s: float) -> None:
        """The clock was set, or the program has not run for a while."""
        if now_s < before_s or before_s < CLOCK_SET_S:
            # No time has passed, so all values stay as old as they are.
            is_same_row = self._maker.began_s <= now_s < self._maker.due_s
            for track in self.table:
                if not is_same_row:
                    track.close(before_s, None)
                track.shift(now_s - before_s)
            if not is_same_row:
                self._maker.begin(now_s)
            return
        if now_s >= self._maker.due_s:
            row = self._maker.close(before_s)
            self._maker.begin(now_s)
            if row is not None:
                self._on_row(row)
        for track in self.table:
            track.until_s = min(track.until_s, before_s)
        for feed in self.feeds:
            feed.reconnect(before_s)

    def _check_clock(self, now_s: float) -> None:
        problem = None
        last_s = self._maker.last_s
        if now_s < CLOCK_SET_S:
            problem = "the clock is not set, so no rows are made; run: timedatectl set-ntp true"
        elif now_s < last_s - self.row_s - GRACE_S:
            problem = (
                f"the clock is behind the latest row, of {time_text(last_s)}, so no rows are made "
                "until then; set the clock, or remove the rows from the future"
            )
        if problem != self.clock_problem:
            self.clock_problem = problem
            healed = Notice("healed", "", "the clock is right, and rows are made")
            self.on_notice(Notice("problem", "", problem) if problem else healed)


def encoded_at_s(encoded: bytes) -> float:
    """Unix time at which `Listener.encode` has returned this, or infinity if it is damaged."""
    with suppress(ValueError, TypeError, LookupError, OverflowError, RecursionError):
        return float(json.loads(encoded)["times"][0])
    return math.inf


def share_connections(listeners: Iterable[Listener]) -> None:
    """Connect to each address once, as a port or a PLC requires. All listeners must then run."""
    firsts: dict[Address, Feed] = {}
    for feed in (feed for each in listeners if each.others for feed in each.feeds):
        # Home Assistant's driver reads hidden entities if `only` names them.
        own = {"only"} if feed.address.scheme.startswith("home") else set()
        options = (x for x in feed.address.options if x[0] not in COMMON_OPTIONS.keys() - own)
        first = firsts.setdefault(evolve(feed.address, options=tuple(options)), feed)
        if first is not feed:
            feed.join(first)


async def run_all(listeners: Iterable[Listener]) -> None:
    """`Listener.run` for each."""
    async with trio.open_nursery() as nursery:
        for each in listeners:
            nursery.start_soon(each.run)


def selecting(config: NodeConfig, machine: str) -> dict[str, Any]:
    """The arguments of the `Listener` for one of `config.machines`."""
    own = config.machines[machine]
    return {
        "machine": next(iter(own.machine_names), None),
        "others": [each for each in config.machines if each != machine],
        "borrowed": [sensor for _, sensor in own.columns if sensor],
        "missing": [(dict(own.columns).get(key, key), code) for key, code in own.missing],
    }
