"""Runs gossipfl on the state that the releases left behind."""

import contextlib
import io
import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from gossipfl.cli.main import gossipfl
from tests.equipment.archives import extract

HERE = Path(__file__).parent
# State of 0.1.0. That of each later release is in a folder with the name of its archive.
STATES = (HERE / "state.tar.gz", *(HERE / f"{x}.tar.xz" for x in ("second", "third", "fourth")))
PATIENCE_S = 60.0
# Own addresses only: nothing here leaves the machine.
LOCAL = ("--no-mdns", "--events", "json", "--interval-s", "0.2", "--resend-s", "0.5")


def unpack(folder: Path) -> Path:
    """A copy of the state, with the modes that its owner gave it."""
    for state in STATES:
        extract(state.read_bytes(), folder)
    return folder


def call(folder: Path, *arguments: str) -> str:
    """What a command prints, run in this process and in this folder, whatever its exit status."""
    output = io.StringIO()
    with (
        contextlib.chdir(folder),
        contextlib.redirect_stdout(output),
        contextlib.redirect_stderr(io.StringIO()),
        contextlib.suppress(SystemExit),
    ):
        gossipfl.main(arguments, prog_name="gossipfl", standalone_mode=False)
    return output.getvalue()


class Running:
    """A process, and what it printed."""

    def __init__(self, folder: Path, *command: str) -> None:
        self.log = folder / f"{len(list(folder.glob('*.log')))}.log"
        environment = {**os.environ, "HOME": str(folder)}
        with self.log.open("wb") as output:
            self.process = subprocess.Popen(
                command,
                cwd=folder,
                env=environment,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.STDOUT,
            )

    def events(self) -> list[dict[str, Any]]:
        """Those that it printed as JSON, in order."""
        lines = self.log.read_text().splitlines()
        return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("}")]

    def feed(self, line: str) -> None:
        """Write a line to its standard input."""
        assert self.process.stdin is not None
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()

    def until[T](self, condition: Callable[[], T | None]) -> T:
        """What `condition` returns as soon as that is something."""
        end = time.monotonic() + PATIENCE_S
        while time.monotonic() < end and self.process.poll() is None:
            found = condition()
            if found:
                return found
            time.sleep(0.05)
        raise AssertionError(f"status {self.process.poll()}: {self.log.read_text()[-1000:]}")

    def stop(self) -> int:
        """Its exit status after SIGTERM."""
        self.process.terminate()
        return self.process.wait(PATIENCE_S)


@contextlib.contextmanager
def running(folder: Path, *arguments: str, program: str | None = None) -> Iterator[Running]:
    """gossipfl, or another program, for the time of the block."""
    command = [program] if program else [sys.executable, "-m", "gossipfl"]
    started = Running(folder, *command, *arguments)
    try:
        yield started
    finally:
        started.process.kill()
        started.process.communicate()


def ask(state: Path, what: str = "status") -> dict[str, Any] | None:
    """What the node of a state directory answers on its socket; None while it does not."""
    with contextlib.suppress(OSError, ValueError), socket.socket(socket.AF_UNIX) as stream:
        stream.settimeout(PATIENCE_S)
        stream.connect(str(state / "status.sock"))
        stream.sendall(json.dumps({"get": what}).encode() + b"\n")
        answer = stream.makefile("rb").readline()
        found: dict[str, Any] = json.loads(answer)
        return found
    return None
