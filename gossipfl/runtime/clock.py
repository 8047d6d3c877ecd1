"""Wall time on devices without a clock chip.

They start in 1970 until a time server sets the clock.
"""

import contextlib
import datetime
import os
import time
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.inventory import note_written
from gossipfl.common.systems import processes
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.runtime.observer import Observer

# Seconds between two updates of the file that stores the time.
NOTE_INTERVAL_S: Final = 600.0
# Seconds between two looks at the system's clock.
LOOK_INTERVAL_S: Final = 30.0
# Clocks drift by less than this during an interval. A larger change means that the clock was set.
DRIFT_S: Final = 60.0
# Nodes send no times, so at a start, a clock that is ahead looks like a long pause. Shorter
# pauses are usual. A running node knows how much time has passed.
LEAP_S: Final = 30 * 86_400.0
# A board without a clock chip boots with the time of its shutdown, until a time server answers.
BOOTING_S: Final = 900.0


class DeviceClock:
    """Unix time in seconds, never earlier than a time that is certainly past.

    This is the start of the device's certificate, or the time of its last run. The latter is
    stored as the change time of a file, every ten minutes while the clock runs evenly.

    The system's clock counts as right as soon as it shows a later time.
    """

    def __init__(self, file: Path, certificate: Certificate) -> None:
        self._file = file
        self._began_s = time.monotonic()
        noted_s = 0.0
        with contextlib.suppress(OSError):
            noted_s = file.stat().st_mtime
        # A node stops when its certificate expires, so a later time comes from a wrong clock.
        noted_s = noted_s if noted_s <= certificate.not_after_s else 0.0
        self._admitted_s = certificate.not_before_s
        self._past_s = max(noted_s, self._admitted_s)
        self._is_behind = False
        self._seen_s = self._past_s
        self._boot_s: float | None = None

    def __call__(self) -> float:
        now_s = time.time()
        if now_s >= self._past_s:
            return now_s
        return self._past_s + time.monotonic() - self._began_s

    async def watch(self, observer: Observer, round_s: float = 0.0) -> None:
        """Calls `report` regularly, until cancelled.

        round_s: the usual time between rounds. A right clock needs no more looks than that.
        """
        calm_s = min(max(LOOK_INTERVAL_S, round_s), NOTE_INTERVAL_S)
        while True:
            is_calm = not self._is_behind and processes.uptime_s() > BOOTING_S
            await trio.sleep(calm_s if is_calm else LOOK_INTERVAL_S)
            if not self._file.exists():  # the user has deleted a wrong date
                self._past_s = self._admitted_s
            self.report(observer)

    def report(self, observer: Observer) -> None:
        """Emits an event if the system's clock has fallen behind, leapt ahead or become right."""
        now_s = time.time()
        uptime_s = processes.uptime_s()
        tolerance_s = LEAP_S
        if self._boot_s is not None:
            self._seen_s = self._boot_s + uptime_s
            if uptime_s > BOOTING_S:
                tolerance_s = DRIFT_S
        self._boot_s = now_s - uptime_s
        has_seen = self._seen_s > 0  # not at the first start without an admission
        was_behind = self._is_behind
        self._is_behind = now_s < self._past_s
        if was_behind and not self._is_behind:
            observer.emit("clock.right")
        elif self._is_behind and not was_behind:
            observer.emit(
                "clock.behind",
                clock=_date(now_s),
                known=_date(self._past_s),
                advice="the later date is used for certificates until the clock is set "
                f"(timedatectl set-ntp true); if that date is wrong, delete {self._file}",
            )
        elif has_seen and not self._is_behind and now_s - self._seen_s > tolerance_s:
            observer.emit(
                "clock.ahead",
                clock=_date(now_s),
                known=_date(self._seen_s),
                advice="if the clock is wrong, set it (timedatectl set-ntp true) and delete "
                f"{self._file}, or certificates will expire early",
            )

    async def keep_noting(self) -> None:
        """Stores the time regularly, until cancelled."""
        while True:
            ahead_s = time.time() - time.monotonic()
            await trio.sleep(NOTE_INTERVAL_S)
            if abs(time.time() - time.monotonic() - ahead_s) < DRIFT_S:
                self._note()

    def _note(self) -> None:
        now_s = self()
        # If the disk refuses writes, the start of the certificate still limits the time.
        with contextlib.suppress(OSError):
            note_written(self._file)
            self._file.touch(mode=0o600)
            os.utime(self._file, (now_s, now_s))


class NodeStart:
    """When a node has started. Call its methods in the event loop, first when that begins."""

    def __init__(self) -> None:
        self._clock_s = time.time()
        self._began_s: float | None = None

    def running_s(self) -> float:
        """The seconds since then. No setting of the clock changes them."""
        if self._began_s is None:
            self._began_s = trio.current_time()
        return trio.current_time() - self._began_s

    def find_jump(self, now_s: float) -> tuple[int, int]:
        """The Unix time of the start by the system's clock of then, and by the present one.

        Both are 0 unless the clock was behind.
        """
        true_s = now_s - self.running_s()
        if true_s - self._clock_s <= DRIFT_S:
            return 0, 0
        return max(0, int(self._clock_s)), int(true_s)


def _date(seconds: float) -> str:
    return f"{datetime.datetime.fromtimestamp(seconds, datetime.UTC):%Y-%m-%d %H:%M}"
