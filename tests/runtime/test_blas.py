"""A node in a program computes with one BLAS thread, and leaves the program its own."""

import pytest

from gossipfl.common.systems.blas import ONE_BLAS_THREAD, find_threads
from gossipfl.runtime.environment import run_in_thread


@pytest.fixture
def threads(monkeypatch):
    threads = find_threads() or pytest.skip("NumPy has no OpenBLAS here")
    monkeypatch.delenv("OPENBLAS_NUM_THREADS", raising=False)
    former = threads.get()
    threads.set(2)
    yield threads
    threads.set(former)


async def test_the_program_has_its_threads_between_the_works_of_a_node(threads):
    assert await run_in_thread(threads.get) == 1
    assert threads.get() == 2
    with ONE_BLAS_THREAD:
        await run_in_thread(threads.get)
        assert threads.get() == 1
    assert threads.get() == 2


async def test_the_variable_of_the_owner_decides(threads, monkeypatch):
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "2")
    assert await run_in_thread(threads.get) == 2
