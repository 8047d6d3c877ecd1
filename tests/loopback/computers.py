"""Computers with a home directory of their own, on which a test types the manual's commands."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

# Only ends a test that would never end.
DEADLINE_S: Final = 240.0
# Without such pauses, a test that waits with `gossipfl status` would occupy a core.
PAUSE_FACTOR: Final = 5
PAUSE_MAX_S: Final = 4.0
LOCAL: Final = ("--no-mdns", "--listen", "127.0.0.1:0")


def until[T](look: Callable[[], T | None]) -> T:
    """The first result that is true. A look that starts a command gets a longer pause."""
    deadline_s = time.monotonic() + DEADLINE_S
    while True:
        before_s = os.times().children_user
        if found := look():
            return found
        assert time.monotonic() < deadline_s
        spent_s = os.times().children_user - before_s
        time.sleep(min(0.1 + PAUSE_FACTOR * spent_s, PAUSE_MAX_S))


class Computer:
    def __init__(self, home: Path) -> None:
        home.mkdir()
        self.home = home
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        cache = os.environ.get("XDG_CACHE_HOME", str(Path.home() / ".cache"))
        self.variables = {**os.environ, "HOME": str(home), "XDG_CACHE_HOME": cache}

    def run(self, *arguments: str) -> str:
        """The output of a command that has to succeed."""
        done = subprocess.run(
            [sys.executable, "-m", "gossipfl", *arguments],
            cwd=self.home,
            env=self.variables,
            capture_output=True,
            text=True,
            check=False,
        )
        assert not done.returncode, done.stderr
        return done.stdout

    def pid(self, name: str) -> int:
        """That of a program in a block of `running`, or of a command in one of `serving`."""
        return self._processes[name].pid

    @contextmanager
    def running(self, name: str, *command: object) -> Iterator[Path]:
        """Runs a program during the block. Yields the file with its output."""
        log = self.home / f"{name}.log"
        with log.open("w") as output:
            self._processes[name] = process = subprocess.Popen(
                [*map(str, command)],
                cwd=self.home,
                env=self.variables,
                stdout=output,
                stderr=output,
            )
        try:
            yield log
        finally:
            process.terminate()
            process.wait()

    @contextmanager
    def serving(self, *arguments: str) -> Iterator[Callable[..., dict[str, Any]]]:
        """Runs a node or a gateway. Yields a function that waits for an event with some fields."""
        command = sys.executable, "-m", "gossipfl", *arguments, *LOCAL, "--events", "json"
        with self.running(arguments[0], *command) as log:
            process = self._processes[arguments[0]]
            yield lambda name, **fields: until(lambda: _find(process, log, event=name, **fields))


def _find(process: subprocess.Popen[bytes], log: Path, **fields: Any) -> dict[str, Any] | None:
    assert process.poll() is None, log.read_text()
    lines = log.read_text().split("\n")[:-1]
    events = (json.loads(line) for line in lines if line.startswith("{"))
    return next((each for each in events if fields.items() <= each.items()), None)
