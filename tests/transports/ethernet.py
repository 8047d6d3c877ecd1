"""Hosts in network namespaces, joined by a bridge of the kernel. Nothing leaves the machine."""

import os
import subprocess
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager

import pytest


class Ethernet:
    """twice_plugged: the host with a second interface."""

    def __init__(self, count: int, twice_plugged: int) -> None:
        self._count = count
        self._twice_plugged = twice_plugged
        self._switch = 0
        self._hosts: list[int] = []

    def enter(self, number: int) -> list[str]:
        return _enter(self._hosts[number])

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        with ExitStack() as stack:
            self._switch = _open_namespace(stack)
            _ip(self._switch, "link add whole up type bridge mcast_snooping 0")
            for number in range(self._count):
                self._hosts.append(_open_namespace(stack))
                self._plug(number, 0)
            self._plug(self._twice_plugged, 1)
            yield

    def _plug(self, number: int, cable: int) -> None:
        host = self._hosts[number]
        port = f"port{number}-{cable}"
        _ip(
            self._switch,
            f"link add {port} type veth peer name eth{cable} netns {host}",
            f"link set {port} master whole up",
        )
        address = f"10.77.{cable}.{number + 1}/16"
        _ip(host, "link set lo up", f"addr add {address} dev eth{cable}", f"link set eth{cable} up")

    def pull_cable(self, number: int) -> None:
        _ip(self._switch, f"link set port{number}-0 down")


def _open_namespace(stack: ExitStack) -> int:
    """The id of a process that holds a new namespace, until its input is closed."""
    command = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
    holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    stack.enter_context(holder)
    assert holder.stdout is not None
    if not os.read(holder.stdout.fileno(), 1):
        pytest.skip("needs a network namespace")
    return holder.pid


def _enter(pid: int) -> list[str]:
    return ["nsenter", f"--net=/proc/{pid}/ns/net", "--"]


def _ip(pid: int, *lines: str) -> None:
    script = "\n".join(lines) + "\n"
    subprocess.run([*_enter(pid), "ip", "-batch", "-"], input=script, text=True, check=True)
