"""CPU time, memory and traffic of processes, as Linux counts them."""

import ctypes
import os
import subprocess
import sys
import threading
from pathlib import Path
from typing import Final

MARK = "GOSSIPFL_BENCH_NAMESPACE"
_CLONE_NEWNET = 0x40000000
_IPV4: Final = 0x0800
# PACKET_HOST. Each loopback packet is also seen as outgoing, and would count twice.
_INCOMING: Final = 0
_HEADERS: Final = 64


def cpu_s(pid: int) -> float:
    """CPU seconds of a running process."""
    used = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return sum(map(int, used)) / os.sysconf("SC_CLK_TCK")


def peak_mb(pid: int) -> float:
    """Peak resident memory of a running process."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) / 1024


def enter_own_namespace() -> bool:
    """Moves this process into a new network namespace that has only a loopback interface.

    Processes that it starts are in the same namespace. If this is not permitted, it prints a
    warning and returns False, and the count includes the traffic of other programs.
    """
    if os.environ.get(MARK):
        return True
    _await_idle_workers()
    try:
        _unshare_network()
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True, capture_output=True)
        subprocess.run(
            ["ip", "route", "add", "224.0.0.0/4", "dev", "lo"], check=True, capture_output=True
        )
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"warning: no network namespace ({error}); counting all of lo", file=sys.stderr)
        return False
    os.environ[MARK] = "1"
    return True


def _await_idle_workers() -> None:
    """Waits until the threads of an earlier `trio.run` have ended, which takes up to 10 s.

    Only the calling thread changes its namespace, and trio starts processes from those threads.
    """
    for thread in threading.enumerate():
        if thread.name.startswith("Trio thread"):
            thread.join()


def loopback_bytes() -> int:
    """Bytes received on lo so far.

    Each packet counts once, with its Ethernet, IP and TCP headers.
    """
    for line in Path("/proc/net/dev").read_text().splitlines():
        name, _, counters = line.partition(":")
        if name.strip() == "lo":
            return int(counters.split()[0])
    raise OSError("/proc/net/dev has no lo")


def _unshare_network() -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(_CLONE_NEWNET) != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
