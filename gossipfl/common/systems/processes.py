"""Signals, worker processes, the limit on open files, and the clocks of the system."""

import gc
import math
import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossipfl.common.systems import IS_LINUX

if TYPE_CHECKING:
    from multiprocessing.connection import Connection
    from multiprocessing.process import BaseProcess

if sys.platform == "win32":
    from gossipfl.common.systems.windows import processes as windows
else:
    import resource

# Windows cannot fork. On macOS, system libraries that NumPy uses can crash in a forked process.
CAN_FORK: Final = IS_LINUX
# Enough for the largest gateway. Some systems permit a billion, and older programs that a node
# starts would try to close each one.
FILES_MAX: Final = 65_536
# A worker's pipe closes just before the worker ends.
EXIT_WAIT_S: Final = 5.0
FIRST_COMMAND: Final = Path("/proc/1/cmdline")
APP_VARIABLE: Final = "GOSSIPFL_WORKER_MODULE"


def command_of_init() -> list[str]:
    """The command of process 1, if that is the parent of this one and the system shows it."""
    with suppress(OSError):
        if IS_LINUX and os.getppid() == 1:
            return os.fsdecode(FIRST_COMMAND.read_bytes()).removesuffix("\0").split("\0")
    return []


def stop_signals(*, with_hangup: bool = False) -> list[signal.Signals]:
    """The signals beside Ctrl-C that ask this process to end. The caller handles them.

    with_hangup: also the loss of the terminal, unless `nohup` has started this process.
    """
    numbers = [signal.SIGTERM]
    if sys.platform == "win32":
        windows.accept_stop_requests()
        numbers.append(signal.SIGBREAK)
    elif with_hangup and signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        numbers.append(signal.SIGHUP)
    return numbers


def request_stop(pid: int) -> None:
    """Sends SIGTERM. A paused process is resumed, because it gets the signal only then."""
    if sys.platform == "win32":
        windows.request_stop(pid)
    else:
        _send(pid, signal.SIGTERM)
    set_paused(pid, is_paused=False)


def set_paused(pid: int, *, is_paused: bool) -> None:
    if sys.platform == "win32":
        windows.set_paused(pid, is_paused=is_paused)
    else:
        _send(pid, signal.SIGSTOP if is_paused else signal.SIGCONT)


def _send(pid: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)


def start_again(environment: dict[str, str]) -> None:
    """Replaces this process by the same command. Not for Windows, which would start another."""
    os.execve(sys.executable, sys.orig_argv, environment)


def usable_cores() -> int:
    return len(os.sched_getaffinity(0)) if IS_LINUX else os.cpu_count() or 1


def fork_worker(work: Callable[["Connection"], None]) -> tuple["BaseProcess", "Connection"]:
    """The started process, and the pipe with what `work` sends. See CAN_FORK.

    The worker never collects the garbage that it inherits. Destructors of libraries such as Ray
    and gRPC wait for threads that only this process has, and would crash the worker.
    """
    import multiprocessing

    context = multiprocessing.get_context("fork")
    ours, theirs = context.Pipe(duplex=False)

    def begin() -> None:
        gc.freeze()
        gc.enable()
        work(theirs)

    process = context.Process(target=begin, daemon=True)
    was_collecting = gc.isenabled()
    gc.disable()  # the worker runs code of multiprocessing before `begin`
    try:
        process.start()
    finally:
        if was_collecting:
            gc.enable()
    theirs.close()
    return process, ours


def cause_of_end(worker: "BaseProcess", if_killed: str) -> str:
    """Why a worker has closed its pipe without a last message.

    if_killed: the text for SIGKILL, with which Linux ends a process when memory runs out.
    """
    worker.join(EXIT_WAIT_S)
    code = worker.exitcode
    if code is None:
        return "it no longer answers"
    if code >= 0:
        return f"exit status {code}"
    if sys.platform != "win32" and code == -signal.SIGKILL:
        return if_killed
    return signal.strsignal(-code) or f"signal {-code}"


def uptime_s() -> float:
    """Seconds of a clock that cannot be set, and that runs while the device is suspended."""
    if sys.platform == "win32":
        return time.monotonic()
    return time.clock_gettime(time.CLOCK_BOOTTIME if IS_LINUX else time.CLOCK_MONOTONIC)


def raise_file_limit() -> None:
    """Raise the usual limit, often 1,024, to the one that this process may choose."""
    if sys.platform == "win32":  # it does not limit sockets
        return
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = FILES_MAX if hard == resource.RLIM_INFINITY else min(hard, FILES_MAX)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        with suppress(ValueError, OSError):  # a sandbox can forbid it
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def file_limit() -> float:
    """How many files and sockets this process may open."""
    if sys.platform == "win32":
        return math.inf
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return math.inf if limit == resource.RLIM_INFINITY else limit


@cache  # a second call would replace a list that the app has set itself
def preload_for_workers(app: str) -> None:
    """Let the worker processes of an app, such as a DataLoader's, start with its module loaded.

    They come from a fork server, which by default imports only `__main__`. So each worker would
    import the app's framework again, in each round. Call this before any code of the app.

    app: "package.module:name".
    """
    import multiprocessing

    if "forkserver" in multiprocessing.get_all_start_methods():
        os.environ[APP_VARIABLE] = app.partition(":")[0]
        multiprocessing.set_forkserver_preload(["__main__", f"{__package__}.fork_server"])
