"""Starts the services of a program in order, and stops them together."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager
from typing import Any, Protocol

import trio

from gossipfl.common.signatures import signature_of


class Service(Protocol):
    """A part of a node that runs in a task of its own. It has two optional members:

    `run(*, task_status)`: later services start only after it has called `task_status.started()`.
    `close()`: queues its state for the store, after all services have ended or failed.
    """

    async def run(self) -> object:
        """Run until cancelled, or until there is nothing left to do."""


Run = Callable[[], Awaitable[object]]
# A function is a service without `close`. None stands for a service that is switched off.
Runnable = Service | Run | None


@asynccontextmanager
async def running(*services: Runnable, writers: Iterable[Run] = ()) -> AsyncIterator[trio.Nursery]:
    """Run services during the block. An error in one of them ends all, and the block.

    writers: journals and logs. They are shielded from cancellation until all services are closed.
    """
    shields: list[trio.CancelScope] = []
    async with trio.open_nursery() as outer:
        for writer in writers:
            shields.append(trio.CancelScope(shield=True))
            outer.start_soon(_run_in, shields[-1], writer)
        try:
            async with trio.open_nursery() as nursery:
                for service in services:
                    await _start(nursery, service)
                yield nursery
                nursery.cancel_scope.cancel()
        finally:
            for shield in shields:  # the writers notice it only after `close`, which never waits
                shield.cancel()
            for service in services:
                if close := getattr(service, "close", None):
                    close()


async def run_together(
    *services: Runnable, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED
) -> None:
    """The `run` of a service that consists of others. It lasts until it is cancelled."""
    async with running(*services):
        task_status.started()
        await trio.sleep_forever()


async def wait_for_any(*waits: Run) -> None:
    """Return as soon as one of these functions does."""

    async def end_after(wait: Run) -> None:
        await wait()
        nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        for wait in waits:
            nursery.start_soon(end_after, wait)


async def _start(nursery: trio.Nursery, service: Runnable) -> None:
    if service is not None:
        run: Any = getattr(service, "run", service)
        if "task_status" in signature_of(run).parameters:
            await nursery.start(run)
        else:
            nursery.start_soon(run)


async def _run_in(scope: trio.CancelScope, run: Run) -> None:
    with scope:
        await run()
