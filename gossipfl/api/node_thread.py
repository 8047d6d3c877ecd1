"""Runs a trio service in a thread, for programs without a trio loop."""

import contextlib
import os
import threading
import weakref
from collections.abc import Callable
from typing import Any, Final

import trio

from gossipfl.errors import all_errors


class NodeThread(threading.Thread):
    """A thread with a trio loop for one service.

    service: an async function that calls `task_status.started` when it is ready.
    pid: of the process that runs it. A forked child has only a copy of this object.
    Signals stay with the main thread, so they have their usual effect on the program.
    """

    def __init__(self, service: Callable[..., Any]) -> None:
        super().__init__(name="gossipfl node", daemon=True)
        self.pid = os.getpid()
        self._service = service
        self._begun = threading.Event()
        self._ready = threading.Event()
        self._was_ready = False
        self._scope = trio.CancelScope()
        self._token: trio.lowlevel.TrioToken | None = None
        self._error: BaseException | None = None

    def start_and_wait(self) -> bool:
        """Returns True when the service is ready, or False if it was stopped before.

        Raises the error that ended it before, if any.
        """
        _AT_EXIT.add(self)
        self.start()
        self._ready.wait()
        self._raise()
        return self._was_ready

    def stop(self) -> None:
        """Cancel the service and wait for its end. Raises the error that ended it, if any."""
        self.finish()
        self._raise()

    def finish(self) -> None:
        """Cancel the service and wait for its end."""
        self._begun.wait()
        if self._token is not None:
            with contextlib.suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._scope.cancel)
        self.join()

    def run(self) -> None:
        try:
            trio.run(self._run)
        except BaseException as error:
            self._error = _flattened(error)
        finally:
            self._begun.set()
            self._ready.set()

    async def _run(self) -> None:
        self._token = trio.lowlevel.current_trio_token()
        self._begun.set()
        with self._scope:
            async with trio.open_nursery() as nursery:
                await nursery.start(self._service)
                self._was_ready = True
                self._ready.set()

    def _raise(self) -> None:
        error = self._error
        self._error = None
        if error is not None:
            raise error


class _AtExit:
    """Stops the services that still run when the program ends, so that they can store their state.

    The functions of `atexit` run too late: they cannot start threads, which
    services need. Python waits for this thread, and then ends the others.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._services: weakref.WeakSet[NodeThread] = weakref.WeakSet()
        self._thread: threading.Thread | None = None

    def add(self, service: NodeThread) -> None:
        with self._lock:
            self._services.add(service)
            if self._thread is None or not self._thread.is_alive():  # it is missing after a fork
                self._thread = threading.Thread(target=self._run, name="gossipfl exit")
                self._thread.daemon = False
                self._thread.start()

    def _run(self) -> None:
        threading.main_thread().join()
        for service in list(self._services):
            if service.is_alive():
                service.finish()


_AT_EXIT: Final = _AtExit()


def _flattened(error: BaseException) -> BaseException:
    """The error inside the groups that nurseries make, or one group of several."""
    errors = all_errors(error)
    return errors[0] if len(errors) == 1 else BaseExceptionGroup("the node has failed", errors)
