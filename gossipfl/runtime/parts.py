"""Parts that a node builds only when it needs them, so that others do not load their code.

1. What the settings or the stored state need is built at the start, by `get`.
2. What a message or a query needs is built by `need`. It imports in a thread, so links and alarms
   go on meanwhile.
3. `need` imports nothing after the package was replaced on the disk, because the code of two
   releases must not mix. The node goes on without the part, and asks for a restart.

`node/parts.py` lists the parts of a node.
"""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import trio

from gossipfl.errors import StateError
from gossipfl.runtime.context import Context
from gossipfl.runtime.service import Service, running
from gossipfl.runtime.starting import forget_sources
from gossipfl.runtime.status_socket import Query, call_query

# Imports the code of a part, in any thread. Its result builds the part, in the event loop.
type Load[T] = Callable[[], Callable[[], T]]

# It has the version, and each installation writes it anew.
VERSION_FILE: Final = Path(__file__).parents[1] / "__init__.py"
RESTART: Final = "restart the node"


class PartUnavailable(StateError):
    """The code of a part cannot be loaded until the node restarts."""


def _installed_ns() -> int | None:
    try:
        return VERSION_FILE.stat().st_mtime_ns
    except OSError:
        return None


_STARTED_WITH_NS: Final = _installed_ns()


class Part[T]:
    """One optional part.  built: None until it is needed."""

    def __init__(self, context: Context, name: str, load: Load[T]) -> None:
        """name: for the owner, as in "cannot load its code for NAME"."""
        self.built: T | None = None
        self._context = context
        self._name = name
        self._load = load
        self._has_warned = False
        self.was_built = trio.Event()

    def get(self) -> T:
        """The part. The first call blocks while it imports."""
        return self._build(self._load()) if self.built is None else self.built

    async def need(self) -> T:
        """The part. Raises PartUnavailable."""
        if self.built is not None:
            return self.built
        try:
            build = await self._context.run_blocking(self._load_unchanged)
        except ImportError as error:
            if not self._has_warned:
                self._has_warned = True
                self._context.observer.emit(
                    "part.unavailable", part=self._name, reason=str(error), advice=RESTART
                )
            raise PartUnavailable(
                f"the node cannot load its code for {self._name} ({error}): {RESTART}"
            ) from None
        return self._build(build)

    def queries(
        self, names: Iterable[str], queries_of: Callable[[T], Mapping[str, Query]]
    ) -> dict[str, Query]:
        """Queries of the status socket, of which the first builds the part."""

        def named(name: str) -> Query:
            async def query(**request: Any) -> object:
                try:
                    queries = queries_of(await self.need())
                except PartUnavailable as error:
                    return {"error": str(error)}
                return await call_query(queries[name], request)

            return query

        return {name: named(name) for name in names}

    def _load_unchanged(self) -> Callable[[], T]:
        if _installed_ns() != _STARTED_WITH_NS:
            raise ImportError("gossipfl was updated after the node started")
        build = self._load()
        forget_sources()
        return build

    def _build(self, build: Callable[[], T]) -> T:
        if self.built is None:  # another task can have built it during the import
            self.built = build()
            self.was_built.set()
        return self.built


class ServicePart[S: Service](Part[S]):
    """A part that runs from the moment at which it is built."""

    def __init__(self, context: Context, name: str, load: Load[S]) -> None:
        super().__init__(context, name, load)
        self._has_started = trio.Event()

    async def need(self) -> S:
        """The part, once `run` has started it. Raises PartUnavailable."""
        service = await super().need()
        if not self._has_started.is_set():
            await self._has_started.wait()
        return service

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Later services wait only for a part that is built already."""
        if self.built is None:
            task_status.started()
            task_status = trio.TASK_STATUS_IGNORED
            await self.was_built.wait()
        async with running(self.built):
            self._has_started.set()
            task_status.started()
            await trio.sleep_forever()
