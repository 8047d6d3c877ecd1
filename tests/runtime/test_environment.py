"""Functions that run in threads."""

import threading
from contextvars import ContextVar

import pytest
import trio
import trio.testing

from gossipfl.runtime.environment import run_in_thread


async def test_a_thread_completes_although_its_task_is_cancelled():
    done = []
    with trio.CancelScope() as scope:
        scope.cancel()
        await run_in_thread(done.append, 1)
        assert done
    assert done == [1]


async def test_a_thread_has_the_context_of_its_task_and_passes_on_its_error():
    zone = ContextVar[str]("zone")
    zone.set("Europe/Berlin")
    assert await run_in_thread(zone.get) == "Europe/Berlin"
    with pytest.raises(ValueError, match="literal"):
        await run_in_thread(int, "no number")
    assert trio.to_thread.current_default_thread_limiter().borrowed_tokens == 0


async def test_functions_beyond_the_limit_of_threads_wait_and_complete_although_cancelled():
    trio.to_thread.current_default_thread_limiter().total_tokens = 1
    may_end = threading.Event()
    done = []
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_in_thread, may_end.wait)
        await trio.testing.wait_all_tasks_blocked()
        nursery.start_soon(run_in_thread, done.append, 1)
        nursery.cancel_scope.cancel()
        with trio.CancelScope(shield=True):
            await trio.testing.wait_all_tasks_blocked()
        waiting = trio.to_thread.current_default_thread_limiter().statistics().tasks_waiting
        may_end.set()
    assert waiting == 1
    assert done == [1]
