"""Work that a node has begun, such as an alarm's program. It outlives the agent that began it."""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

import trio
from attrs import Factory, define

from gossipfl.runtime.observer import Observer

# Returns why it has failed, or "".
Work = Callable[[], Awaitable[str]]


@define(eq=False)
class _Task:
    subject: object
    scope: trio.CancelScope = Factory(trio.CancelScope)
    ended: trio.Event = Factory(trio.Event)
    result: str | None = None


class LastingWork:
    """At most one task for each name. A caller that is cancelled leaves its task running."""

    def __init__(self) -> None:
        self._nursery: trio.Nursery | None = None
        self._tasks: dict[str, _Task] = {}
        self._observer: Observer | None = None
        self._unreported: list[tuple[str, dict[str, Any]]] = []

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run the tasks until cancelled."""
        async with trio.open_nursery() as self._nursery:
            try:
                task_status.started()
                await trio.sleep_forever()
            finally:
                self._nursery = None

    def begin(self, name: str, work: Work, subject: object = None) -> None:
        """Start a task, unless the node stops. The former one of this name must have ended."""
        if self._nursery is not None:
            task = self._tasks[name] = _Task(subject)
            self._nursery.start_soon(_run_task, task, work)

    async def wait(self, name: str) -> str | None:
        """Returns when no task of this name runs, with the result of the last one."""
        task = self._tasks.get(name)
        if task is None:
            return None
        await task.ended.wait()
        return task.result

    async def complete(self, name: str, work: Work, subject: object) -> str:
        """The result of the work, or of the task that a former agent has begun for this subject."""
        while True:
            await self.wait(name)
            task = self._tasks.pop(name, None)
            if task is not None and task.subject == subject and task.result is not None:
                return task.result
            if self._nursery is None:  # the node stops
                await trio.sleep_forever()
            self.begin(name, work, subject)

    async def end(self) -> None:
        """Cancel all tasks, and wait until they have ended. A cancelled caller waits, too."""
        tasks = [*self._tasks.values()]
        for task in tasks:
            task.scope.cancel()
        with trio.CancelScope(shield=True):
            for task in tasks:
                await task.ended.wait()

    def emit(self, event: str, **fields: Any) -> None:
        """Report an event. While the node opens its state again, the event waits for the log."""
        if self._observer is None:
            self._unreported.append((event, fields))
        else:
            self._observer.emit(event, **fields)

    @contextmanager
    def reporting_to(self, observer: Observer) -> Iterator[None]:
        """The observer gets the events during the block, and those that have waited."""
        for event, fields in self._unreported:
            observer.emit(event, **fields)
        self._unreported.clear()
        self._observer = observer
        try:
            yield
        finally:
            self._observer = None


async def _run_task(task: _Task, work: Work) -> None:
    try:
        with task.scope:
            task.result = await work()
    finally:
        task.ended.set()
