"""Computers in network namespaces, on which a test types commands as the manual has them.

Each has its own host name, home directory and network stack. No command gets a further option.
"""

import json
import os
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from gossipfl.errors import ConfigError
from gossipfl.lab.swarm.namespaces import Namespaces
from gossipfl.lab.swarm.switchboard import host_of
from gossipfl.transports.fault_scripts.links import OnLinks
from gossipfl.transports.fault_scripts.script import to_table
from tests.loopback.computers import until

HOSTS = 8
PASSPHRASE = "correct horse battery\n"


class Computer:
    def __init__(self, name: str, number: int, site: Site) -> None:
        self.name = name
        self.number = number
        self.address = host_of(number)
        self.home = site.folder / f"{name}-{number}"
        self.home.mkdir()
        self._site = site
        self._programs: dict[str, subprocess.Popen[bytes]] = {}
        naming = f'echo {name} > /proc/sys/kernel/hostname && exec "$@"'
        self.enter = [*site.enter(number), "unshare", "--uts", "sh", "-c", naming, "sh"]
        # The compiled kernels stay where they are, like those of an installed package.
        cache = os.environ.get("XDG_CACHE_HOME", str(Path.home() / ".cache"))
        self.variables = {**os.environ, "HOME": str(self.home), "XDG_CACHE_HOME": cache}

    def words(self, command: str) -> list[str]:
        self._site.typed.append(command)
        program, *arguments = shlex.split(command)
        assert program == "gossipfl"
        return [sys.executable, "-m", "gossipfl", *arguments]

    def attempt(self, command: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*self.enter, *self.words(command)],
            cwd=self.home,
            env=self.variables,
            input=typed,
            capture_output=True,
            text=True,
            check=False,
        )

    def run(self, command: str, typed: str = "") -> str:
        """The output of a command that has to succeed."""
        done = self.attempt(command, typed)
        assert not done.returncode, f"{self.name}: {command}\n{done.stdout}{done.stderr}"
        return done.stdout.strip()

    def start(self, command: str) -> None:
        """Let a command run on. Its name is that of the command, such as "node"."""
        self.start_program(command.split()[1], self.words(command))

    def start_program(self, name: str, words: list[Any]) -> None:
        assert name not in self._programs
        with (self.home / f"{name}.log").open("w") as log:
            self._programs[name] = subprocess.Popen(
                [*self.enter, *map(str, words)],
                cwd=self.home,
                env=self.variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def printed(self, name: str = "node") -> str:
        return (self.home / f"{name}.log").read_text()

    def wait_for(self, text: str, name: str = "node", times: int = 1) -> None:
        """Until the program has printed this since its start."""

        def is_printed() -> bool:
            has_ended = self._programs[name].poll() is not None
            is_there = self.printed(name).count(text) >= times
            assert is_there or not has_ended, self.printed(name)
            return is_there

        until(is_printed)

    def wait_for_end(self, name: str) -> None:
        until(lambda: self._programs[name].poll() is not None)
        assert self._programs.pop(name).returncode == 0, self.printed(name)

    def stop(self, name: str = "node") -> None:
        program = self._programs.pop(name)
        program.terminate()
        assert program.wait() == 0, self.printed(name)

    def lose_power(self) -> None:
        while self._programs:
            _, program = self._programs.popitem()
            program.kill()
            program.wait()

    def status(self) -> dict[str, Any]:
        """Waits while the node does not answer, as during a start or a new definition."""

        def read() -> dict[str, Any] | None:
            done = self.attempt("gossipfl status --json")
            return None if done.returncode else json.loads(done.stdout)

        return until(read)

    def neighbours(self) -> set[str]:
        return {each["name"] for each in self.status().get("neighbours", ())}

    def watched(self) -> set[str]:
        """The devices that answer a viewer on this computer."""
        shown = json.loads(self.run("gossipfl watch --json"))
        return {each["name"] for each in shown["devices"] if each["version"]}


class Site:
    """One network.  typed: all commands so far."""

    def __init__(self, folder: Path, switch: subprocess.Popen[bytes]) -> None:
        assert switch.stdout is not None
        answer = json.loads(switch.stdout.readline())
        if "error" in answer:
            raise ConfigError(f"cannot create network namespaces here ({answer['error']})")
        self.folder = folder
        self.typed: list[str] = []
        self.computers: list[Computer] = []
        self._switch = switch
        self._namespaces = answer["namespaces"]

    def enter(self, number: int) -> list[str]:
        return ["nsenter", f"--net=/proc/{self._switch.pid}/fd/{self._namespaces[number]}", "--"]

    def add(self, name: str) -> Computer:
        self.computers.append(Computer(name, len(self.computers), self))
        return self.computers[-1]

    def apply(self, fault: OnLinks) -> None:
        assert self._switch.stdin is not None
        self._switch.stdin.write(json.dumps(to_table(fault)).encode() + b"\n")
        self._switch.stdin.flush()

    def close(self) -> None:
        for computer in self.computers:
            computer.lose_power()


@contextmanager
def open_site() -> Iterator[Site]:
    """Raises ConfigError if this machine permits no namespaces."""
    Namespaces(HOSTS, seed=0)
    command = [sys.executable, "-m", "gossipfl.lab.swarm.switchboard", str(HOSTS), "0"]
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-"))
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        site = Site(Path(folder), stack.enter_context(subprocess.Popen(command, **pipes)))
        stack.callback(site.close)
        yield site
