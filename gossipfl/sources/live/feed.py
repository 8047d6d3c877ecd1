"""One address: the sink of its driver, and the attempts to keep it connected."""

import math
import shlex
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final, Literal, Protocol

import trio
from attrs import evolve, frozen

from gossipfl.common.addresses import BROKERS, STREAMS, is_one_topic
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.machines import belongs, is_of_sibling
from gossipfl.errors import PeerError, Untrusted, first_error
from gossipfl.sources.live.calibration import Calibration
from gossipfl.sources.live.driver import Backlog, Driver, Fanout, History, Inherited, Sensor, Value
from gossipfl.sources.live.drivers import run_driver
from gossipfl.sources.live.expiry import VALID_MIN_S
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.rows import Replay, Row
from gossipfl.sources.live.selection import NAME_LENGTH_MAX, OTHER_MACHINE, Selection, kind_of
from gossipfl.sources.live.table import SENSORS_MAX, Scale, Table
from gossipfl.sources.live.tracks import Track, clean_word, printable
from gossipfl.sources.live.unused_security import find_unused

# Seconds for which values stay valid without a connection, so that a restart loses nothing.
GRACE_S: Final = 60.0
# Seconds before the first and before later attempts. Servers ban clients that often fail to log in.
RETRY_S = 0.25
RETRY_MAX_S = 10.0
RETRY_LOGIN_MAX_S = 30.0
# Seconds for which a connection has to last to have healed. They double while it fails again soon.
STEADY_S = 2.0
STEADY_MAX_S = 600.0
WHY_LENGTH_MAX: Final = 60
WARNINGS_MAX: Final = 50
# Columns whose error codes are reported, so that other warnings find room.
CODED_MAX: Final = 25
SENTENCE_LENGTH_MAX: Final = 600
# Seconds for which a feed that is cancelled waits for the last readings of a common connection.
LAST_S: Final = 2.0
# A sensor is a fast signal from this rate on, over these seconds, if rows are this far apart.
FAST_HZ = 15.0
FAST_S = 3.0
SLOW_ROW_S = 60.0

Kind = Literal["problem", "healed", "warning"]


@frozen
class Notice:
    """One sentence about an address, or about the clock if `place` is "".

    is_common: it concerns all machines at this address, and comes from only one of them.
    """

    kind: Kind
    place: str
    sentence: str
    is_common: bool = False

    def __str__(self) -> str:
        return f"{self.place}: {self.sentence}" if self.place else self.sentence


class Hub(Protocol):
    """What all feeds share."""

    table: Table
    row_s: float
    missing: Sequence[tuple[str, str]]
    others: Sequence[str]
    subscribers: list[Callable[[Track], None]]
    past_subscribers: list[Callable[[Track], None]]
    on_notice: Callable[[Notice], None]
    on_history: Callable[[Sequence[Row]], Awaitable[None]] | None

    def now_s(self) -> float: ...


class Feed:
    """A `Sink`.

    name: identifies it among the addresses of its machine, and to people; see `names_of`.
    connected_s: Unix time since which it is connected, or None.
    problem: why it is not connected, or None.
    messages: number of readings, also of those that are not used.
    message_s: Unix time of the latest one.
    backlog: why its readings have been late or lost in this run, or "".
    has_ended: whether its input has ended.
    candidate: a machine that is selected as soon as a sensor has its name.
    group: the feeds with this connection, which the first one makes.
    """

    def __init__(
        self, hub: Hub, number: int, name: str, driver: Driver, selection: Selection
    ) -> None:
        self.name = name
        self._hub = hub
        self._number = number
        self.driver, self.address, self.selection = driver, driver.address, selection
        self.calibration = Calibration(driver.address, selection)
        self.candidate: str | None = None
        self.avoids_siblings = False
        self.connected_s: float | None = None
        self.message_s: float | None = None
        self.missing_since_s: float | None = None
        self.problem: str | None = None
        self.messages = self.connections = 0
        self.has_ended, self.backlog = False, ""
        self.warnings: list[str] = []
        self._exchanges: deque[str] = deque(maxlen=WARNINGS_MAX)
        self._found: dict[str, tuple[Sensor, tuple[Track, Scale] | None]] = {}
        self._attempt = trio.CancelScope()
        self._is_connected = trio.Event()
        self._lost_s: float | None = None
        self._told: BaseException | None = None
        self._retry_s = RETRY_S
        self._steady_s = STEADY_S
        self._healed_s = -math.inf
        self._replay: Replay | None = None
        self._coded: set[str] = set()
        self._silent_s = 0.0
        self._counted: tuple[float, dict[Track, int]] = -math.inf, {}  # when, and the readings
        self._may_be_fast = driver.address.scheme in (*STREAMS, *BROKERS)
        self.group = [self]
        self._has_stopped = trio.Event()

    def join(self, first: Feed) -> None:
        """Use the connection of another feed. Both must then run."""
        first.driver.inherited = [*first.driver.inherited, *self.driver.inherited]
        self.group = first.group
        self.driver = first.driver
        self.group.append(self)

    def inherit(self) -> None:
        """Hands the restored tracks to the driver."""
        self.driver.inherited = [
            Inherited(each.origin[1], each.memo, each.value, partial(self._end_inherited, each))
            for each in self.tracks
        ]

    def _end_inherited(self, track: Track, why: str) -> None:
        if not track.readings:
            track.put(None, self._hub.now_s())
            track.why_missing = why
            for subscriber in self._hub.subscribers:
                subscriber(track)

    def _tell(self, kind: Kind, sentence: str, *, is_common: bool = True) -> None:
        if not is_common or self.group[0] is self:
            is_common &= len(self.group) > 1
            self._hub.on_notice(Notice(kind, self.name, sentence, is_common))

    @property
    def tracks(self) -> list[Track]:
        return [each for each in self._hub.table if each.origin[0] == self._number]

    def is_common(self, track: Track) -> bool:
        """Whether another machine has this sensor too, such as the outdoor temperature."""
        others = (each for each in self.group if each._hub is not self._hub)
        return any(each._hub.table.has(each._number, track.origin[1]) for each in others)

    def awaits_history(self, patience_s: float) -> bool:
        """Whether the history is due, and the connection is younger than these seconds."""
        since_s = self.missing_since_s
        connected_s = self.connected_s
        if not self.driver.has_history or since_s is None or connected_s is None:
            return False
        return since_s < connected_s - 1 and 0 <= self._hub.now_s() - connected_s < patience_s

    def connected(self) -> None:
        if self.connected_s is not None:
            return
        self.connected_s = self._hub.now_s()
        self.problem = None
        self.connections += 1
        self._is_connected.set()
        for track in self.tracks:
            # A server sends each value that holds to a new connection, unless its sensor is gone.
            is_sent = self.driver.polls or (track.holds and not track.readings)
            if track.until_s >= self.connected_s and not is_sent:
                # A sensor of the previous run can have vanished without a trace.
                track.until_s = math.inf if track.readings else self.connected_s + DAY_S

    def wants(self, name: str, places: Sequence[str] = ()) -> bool:
        if self.selection.wants(name, places):
            return True
        full = self.selection.full_name(name)
        if self.candidate is not None and belongs(full, self.candidate, places):
            return True  # `only` can name it without the machine
        reason = self.selection.refusal(Sensor(name, places=tuple(places)))
        self.leave_out(full, reason or "named by without=")
        return False

    def uses(self, sensor: Sensor) -> bool:
        found = self._find(sensor, None)
        return found is not None and found[0].in_rows

    def has(self, name: str) -> bool:
        return self._hub.table.has(self._number, name)

    def put(self, sensor: Sensor, value: Value) -> None:
        self.message_s = now_s = self._hub.now_s()
        self.messages += 1
        found = self._find(sensor, value)
        if found is None:
            if stranger := self._hub.table.strangers.get((self._number, sensor.name)):
                stranger.put(self.calibration.apply(sensor, value)[1], now_s)
            return
        track, scale = found
        track.memo = sensor.memo
        self._note_hardware(track, sensor)
        track.note_age(sensor, value, now_s)
        track.put(self.calibration.apply(sensor, value)[1], now_s, scale)
        if track.code is not None:
            self._tell_code(track)
        if track.words and track.is_text:
            track.in_rows = False
        for subscriber in self._hub.subscribers:
            subscriber(track)

    def _note_hardware(self, track: Track, sensor: Sensor) -> None:
        """Reports once that another device has taken over the name of a sensor."""
        before = track.hardware
        if sensor.hardware in ("", before):
            return
        track.hardware = sensor.hardware
        device = sensor.name.rpartition(".")[0] or sensor.name
        sentence = (
            f"{device} is another device now: {sensor.hardware} in place of {before}. Its columns "
            "continue; if it reads higher or lower, correct that with offset= in the address"
        )
        if before and track.last_s is not None and sentence not in self._exchanges:
            self._exchanges.append(sentence)
            self._tell("warning", printable(sentence, SENTENCE_LENGTH_MAX), is_common=False)

    def reveal(self, sensor: Sensor, stale: Value = None) -> None:
        found = self._find(sensor, stale)
        stale = self.calibration.apply(sensor, stale)[1]
        if found is not None:
            found[0].memo = sensor.memo
            self._note_hardware(found[0], sensor)
        if found is None or stale is None:
            return
        track = found[0]
        (factor, offset) = found[1] or (1.0, 0.0)
        if isinstance(stale, str | bool):
            track.stale = clean_word(stale) if isinstance(stale, str) else stale
        elif abs(stale) < 1e38:
            track.stale = stale * factor + offset

    def miss(self, sensor: Sensor, why: str) -> None:
        self.put(sensor, None)
        found = self._find(sensor, None)
        if found is not None:
            found[0].why_missing = printable(why, WHY_LENGTH_MAX)

    def retire(self, name: str) -> None:
        self._found.pop(name, None)
        self._hub.table.retire(self._number, name)

    def leave_out(self, name: str, reason: str, sample: str = "") -> None:
        self._hub.table.leave_out(name, reason, sample)

    def warn(self, sentence: str, *, is_common: bool = False) -> None:
        self.backlog = str(sentence) if isinstance(sentence, Backlog) else self.backlog
        sentence = printable(sentence, SENTENCE_LENGTH_MAX)
        if sentence not in self.warnings and len(self.warnings) < WARNINGS_MAX:
            self.warnings.append(sentence)
            self._tell("warning", sentence, is_common=is_common)

    def withdraw(self, sentence: str) -> None:
        sentence = printable(sentence, SENTENCE_LENGTH_MAX)
        self.warnings = [each for each in self.warnings if each != sentence]

    def heal(self, sentence: str, *, is_common: bool = False) -> None:
        self.withdraw(sentence)
        fault = printable(sentence.partition(";")[0], SENTENCE_LENGTH_MAX)
        self._tell("healed", f"this fault has ended: {fault}", is_common=is_common)

    def check_silence(self, now_s: float) -> None:
        """Warns while it is connected and all its numbers have expired."""
        if not self.driver.silence_remedy or self.connected_s is None or self.message_s is None:
            return
        sentence = f"it is connected, but its readings have stopped; {self.driver.silence_remedy}"
        if sentence in self.warnings:
            if self.message_s > self._silent_s:
                self.heal(sentence)
        elif now_s - max(self.message_s, self.connected_s) > VALID_MIN_S:
            numbers = [each for each in self.tracks if each.is_number and each.value is not None]
            if numbers and all(each.value_at(now_s) is None for each in numbers):
                self._silent_s = self.message_s
                self.warn(sentence)

    def check_rate(self, now_s: float) -> None:
        """Says once that rows drop nearly all readings of a sensor. That can be intended."""
        since_s, before = self._counted
        if not self._may_be_fast or self._hub.row_s < SLOW_ROW_S or 0 <= now_s - since_s < FAST_S:
            return
        self._counted = now_s, {each: each.readings for each in self.tracks if each.in_rows}
        for track, count in before.items():
            if (rate_hz := (track.readings - count) / (now_s - since_s)) >= FAST_HZ:
                address = self.address
                self._may_be_fast = False
                place = address.place
                if address.scheme in BROKERS and not is_one_topic(address):
                    place = evolve(address, path="/TOPIC").place
                place += f"?baud={baud}" if (baud := address.option("baud")) else ""
                self._tell(
                    "warning",
                    f"{track.name} has about {float(f'{rate_hz:.2g}'):,g} readings a second, but "
                    f"only one row is made each {self._hub.row_s:g} s. For vibration, sound or "
                    f"motion, run `gossipfl data record {shlex.quote(place)} --every 0 --for 60 "
                    "-o normal.csv`, and give that file to `train` or `cluster create --like`",
                )
                return

    async def backfill(self, past: Mapping[Sensor, History], from_s: float, until_s: float) -> None:
        if self._hub.on_history is None:
            return
        row_s = self._hub.row_s
        replay = self._replay
        if replay is None or (replay.until_s, replay.row_s) != (from_s, row_s):
            self._replay = replay = Replay(row_s, from_s, self._take_past)
        # A former unit must not end the present reading.
        ends = {track: track.until_s for track in self.tracks}
        # Each sensor can select the machine, which renames the others.
        for sensor, history in past.items():
            self._find(sensor, history[-1][1] if history else None)
        apply = self.calibration.apply
        found = [
            (self._find(sensor, None), [(at_s, apply(sensor, value)[1]) for at_s, value in history])
            for sensor, history in past.items()
        ]
        used = [(*each, history) for each, history in found if each is not None]
        for sensor in past:
            self._found.pop(sensor.name, None)
        for track, end_s in ends.items():
            track.until_s = end_s
        for rows in replay.rows(used, until_s):
            await trio.lowlevel.checkpoint()
            if rows:
                await self._hub.on_history(rows)
        self.missing_since_s = until_s

    def _take_past(self, twin: Track) -> None:
        if twin.code is not None:
            self._tell_code(twin)
        for subscriber in self._hub.past_subscribers:
            subscriber(twin)

    def _tell_code(self, track: Track) -> None:
        if track.name in self._coded or track.own_codes or not track.in_rows:
            return
        self._coded.add(track.name)
        self.warn(
            f"{track.name}: {track.code:.10g} is taken for an error code, and left out; "
            f"if it is a reading, add --missing {shlex.quote(f'{track.name}=')}"
            if len(self._coded) <= CODED_MAX
            else "further sensors send error codes, which are left out; `data show` marks them"
        )

    def _own_codes(self, track: Track) -> tuple[float, ...]:
        return tuple(
            float(code or "nan")
            for name, code in self._hub.missing
            if find_sensor(name, {track.name: track}, [self.selection.machine])
        )

    async def run(self) -> None:
        """Until cancelled, or until the input has ended."""
        first = self.group[0]
        for sentence in find_unused(self.driver.address):
            self.warn(sentence)
        try:
            await (self._connect() if first is self else first._has_stopped.wait())
        finally:
            self._has_stopped.set()
            if first is not self:
                with trio.move_on_after(LAST_S, shield=True):
                    await first._has_stopped.wait()

    async def _connect(self) -> None:
        sink = self if len(self.group) == 1 else Fanout(self.group)
        while not self.has_ended:
            self._attempt = trio.CancelScope()
            self._is_connected = trio.Event()
            failure = None
            with self._attempt:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._await_healing)
                    try:
                        await run_driver(self.driver, sink)
                        self.has_ended = True
                    except* PeerError as errors:
                        failure = first_error(errors)
                    nursery.cancel_scope.cancel()
            for feed in self.group:
                feed.has_ended = self.has_ended
                if not self.has_ended:
                    feed._lose()
                if failure is not None:
                    feed.problem = printable(str(failure), SENTENCE_LENGTH_MAX)
            if failure is not None:
                self._fail(failure)
                await trio.sleep(self._retry_s)
                longest_s = RETRY_LOGIN_MAX_S if isinstance(failure, Untrusted) else RETRY_MAX_S
                self._retry_s = min(2 * self._retry_s, longest_s)

    def reconnect(self, missed_from_s: float) -> None:
        """This computer has slept. A server sends the present states to a new connection."""
        if self.address.host and self.connected_s is not None:
            self._lost_s = missed_from_s
            self._attempt.cancel()

    def select(self, machine: str) -> None:
        """Keeps only the sensors of this machine, without its name."""
        self.selection.machine, self.candidate = machine, None
        self._found.clear()
        for track in self.tracks:
            self._hub.table.remove(track)
            self.leave_out(track.name, OTHER_MACHINE)

    def find_anew(self, successors: Iterable[str]) -> None:
        """The sensors with these whole names continue columns from now on."""
        self.selection.borrow(successors)
        self._found.clear()

    def _is_of_no_machine(self, sensor: Sensor, name: str) -> bool:
        machine = self.selection.machine
        if machine is None or is_of_sibling(name, machine):
            return False
        return not any(belongs(name, each, sensor.places) for each in self._hub.others)

    def _find(self, sensor: Sensor, value: Value) -> tuple[Track, Scale] | None:
        known = self._found.get(sensor.name)
        if known is not None and (known[0] is sensor or known[0] == sensor):
            return known[1]
        found = None
        name = self.selection.full_name(sensor.name)
        is_own = self.candidate is not None and belongs(name, self.candidate, sensor.places)
        # The uptime of a computer with this name shows no machine.
        if self.candidate and is_own and kind_of(sensor, name, value) != "diagnostic":
            self.select(self.candidate)
        reason = self.selection.refusal(sensor)
        if self.avoids_siblings and self.candidate and is_of_sibling(name, self.candidate):
            reason = OTHER_MACHINE
        if reason is None:
            stated = self.calibration.apply(sensor, None)[0]
            found = self._hub.table.find(self._number, stated, value, self.selection, self.warn)
            if found is not None:
                found[0].own_codes = self._own_codes(found[0])
        else:
            self.leave_out(name, reason)
            if reason == OTHER_MACHINE and self._is_of_no_machine(sensor, name):
                stated = self.calibration.apply(sensor, None)[0]
                self._hub.table.note_stranger(self._number, stated, self.selection)
        if len(self._found) >= 3 * SENSORS_MAX:
            self._found.clear()
        # The kind can depend on the first value.
        is_settled = found is None or value is not None or found[0].readings
        self._found.pop(sensor.name, None)
        if is_settled and len(sensor.name) <= 4 * NAME_LENGTH_MAX:
            self._found[sensor.name] = sensor, found
        return found

    async def _await_healing(self) -> None:
        await self._is_connected.wait()
        await trio.sleep(self._steady_s)
        self._retry_s = RETRY_S
        for feed in self.group:
            feed._lost_s = None
        if self._told is not None:
            self._told = None
            self._healed_s = trio.current_time()
            self._tell("healed", "connected again")

    def _lose(self) -> None:
        now_s = self._hub.now_s()
        self._lost_s = min(self._lost_s or now_s, now_s)
        since_s = self.missing_since_s
        connected_s = self.connected_s
        if since_s is not None and connected_s is not None and since_s >= connected_s - GRACE_S:
            self.missing_since_s = max(since_s, self._lost_s - GRACE_S)
        self.connected_s = None
        for track in self.tracks:
            track.until_s = min(track.until_s, max(self._lost_s, track.at_s or 0.0) + GRACE_S)

    def _fail(self, failure: BaseException) -> None:
        if self._told is None:
            is_again = trio.current_time() - self._healed_s < GRACE_S
            self._steady_s = min(2 * self._steady_s, STEADY_MAX_S) if is_again else STEADY_S
        elif isinstance(self._told, Untrusted) or not isinstance(failure, Untrusted):
            return  # "closed", then "refused": a restart is one fault
        self._told = failure
        self._tell("problem", self.problem or "")
