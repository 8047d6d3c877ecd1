"""Queries a running node from a program's own thread.

An event loop there would take over the wake-ups of the program's signals.
"""

import atexit
import json
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from socket import socket
from typing import Final

from gossipfl.common.systems import system
from gossipfl.common.systems.forks import withhold
from gossipfl.runtime.status_socket import (
    ANSWER_BYTES_MAX,
    STARTING,
    TIMEOUT_S,
    WORK_S,
    Answer,
    explain_silence,
    socket_paths,
)

# Seconds between attempts while the node's queue of connections is full.
RETRY_S: Final = 0.02
# The last connection stays open, because a new one takes longer than most answers.
_idle: Final[dict[Path, socket]] = {}


def ask_blocking(
    path: Path, what: str, works: bool = False, /, **more: float | str | None
) -> Answer:
    """See `status_socket.ask`. Raises StateError if no node answers."""
    request = json.dumps({"get": what, "again": True, **more}).encode() + b"\n"
    wait_s = WORK_S if works else TIMEOUT_S
    is_busy = False
    for socket_path in socket_paths(path):
        with suppress(OSError, ValueError):
            try:
                answer = _ask_at(socket_path, request, wait_s)
                if STARTING not in answer:
                    return answer
            except TimeoutError:
                is_busy = True
    raise explain_silence(path, "node", wait_s if is_busy else None)


def _ask_at(path: Path, request: bytes, wait_s: float) -> Answer:
    if link := _idle.pop(path, None):
        try:
            return _ask_on(link, path, request, wait_s)
        except TimeoutError:
            raise
        except OSError, ValueError:  # the node has closed it, and so has not read the request
            pass
    return _ask_on(withhold(_connect(path, wait_s)), path, request, wait_s)


def _ask_on(link: socket, path: Path, request: bytes, wait_s: float) -> Answer:
    with ExitStack() as closing:
        closing.enter_context(link)
        link.settimeout(wait_s)
        link.sendall(request)
        with link.makefile("rb") as lines:
            answer: Answer = json.loads(lines.readline(ANSWER_BYTES_MAX))
        _close_idle()
        if _idle.setdefault(path, link) is link:
            closing.pop_all()
    return answer


@atexit.register
def _close_idle() -> None:
    with suppress(KeyError):
        _idle.popitem()[1].close()


def _connect(path: Path, wait_s: float) -> socket:
    end_s = time.monotonic() + wait_s
    while time.monotonic() < end_s:
        try:
            return system.connect_blocking(path, wait_s)
        except BlockingIOError:
            time.sleep(RETRY_S)
    raise TimeoutError
