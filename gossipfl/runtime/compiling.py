"""Compiles missing kernels in worker processes, before the program starts its work.

A process can be ended at any time, but a call of LLVM in a thread cannot. Programs that start at
the same time compile once: the others wait for a lock file in the cache, which a crash releases.
"""

import contextlib
import os
import queue
import signal
import subprocess
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final, TextIO

from gossipfl.common.systems import system
from gossipfl.common.systems.memory import GROUPS, container_free_bytes, free_bytes
from gossipfl.kernels.toolchain import cache, native, packaged
from gossipfl.kernels.toolchain.presence import DISABLED, MISSING
from gossipfl.runtime.starting import undisturbed_start

WORKERS_MAX: Final = 4
# Memory of a worker. Their number is limited so that all of them fit.
WORKER_BYTES: Final = 300_000_000
REPORT_S: Final = 10.0
POLL_S: Final = 0.2
# CPU seconds on the reference processor, where `_slowness` is 1: for the imports of a worker, for a
# kernel of average size, and for the long ones.
IMPORTS_S: Final = 1.5
USUAL_S: Final = 0.4
LONG_S: Final = {
    "simulation.tasks.do_tasks": 12.0,
    "deltas.payload.encode": 6.6,
    "simulation.events.find_tasks": 5.0,
    "layers.convolution.convolution_backward": 3.8,
    "layers.pooled.pooled_backward": 3.2,
    "signals.features.features": 3.1,
    "layers.transformer.transformer_forward": 2.9,
    "quick.changes.find_changes": 2.5,
    "answers.rows.answer_rows": 3.5,
    "inputs.cells.make_inputs": 1.7,
    "layers.convolution.convolution_forward": 2.2,
    "deltas.payload.decode": 2.0,
    "layers.transformer.transformer_backward": 1.9,
    "layers.gru.gru_backward": 1.7,
    "layers.gru.gru_forward": 1.7,
    "layers.fastgrnn.fastgrnn_backward": 1.5,
    "layers.pooled.pooled_forward": 1.7,
    "training.steps.run_steps": 1.4,
}
# Steps of a loop that measures the speed of this processor, and their seconds on the reference one.
PROBE: Final = 20_000
PROBE_S: Final = 0.0016

# Gets what is being done, the number of remaining kernels, and about how many seconds they take.
ReportProgress = Callable[[str, int, int], None]


def compile_missing(names: Sequence[str], report: ReportProgress, every_s: float = REPORT_S) -> int:
    """Compiles those of the named kernels that are not in the cache; returns their number.

    every_s: seconds between two reports.

    If the cache is not writable, this process compiles each kernel at its first call instead.
    """
    if DISABLED or MISSING or not _missing(names):
        return 0
    with contextlib.suppress(OSError), _locked_cache(report):
        left = _missing(names)
        if left:
            _compile(left, report, every_s)
        return len(left)
    return 0


def _missing(names: Sequence[str]) -> list[str]:
    """Names of missing kernels.

    The longest come first, so that no worker ends long after the others.
    """
    left = [] if packaged.level() else [name for name in names if cache.read(name) is None]
    return sorted(left, key=lambda name: -LONG_S.get(name, USUAL_S))


@contextlib.contextmanager
def _locked_cache(report: ReportProgress) -> Iterator[None]:
    """Waits for other programs that compile. Raises OSError if the cache is not writable."""
    cache.folder().mkdir(parents=True, exist_ok=True)
    reported = False
    with (cache.folder() / "compiling.lock").open("a") as file:
        while not _lock(file):
            if not reported:
                report("waiting for another process, which compiles for this processor", 0, 0)
            reported = True
            time.sleep(POLL_S)
        yield


def _lock(file: TextIO) -> bool:
    try:
        system.lock_open_file(file)
    except BlockingIOError:
        return False
    return True


def fitting_workers(groups: Path = GROUPS) -> int:
    """How many workers the free memory of this device or container holds; at least 1."""
    count = 1 + free_bytes() // WORKER_BYTES
    for left in container_free_bytes(groups):
        # A container that needs more is killed, so here all workers have to fit.
        count = min(count, max(1, left // WORKER_BYTES))
    return count


def _compile(names: Sequence[str], report: ReportProgress, every_s: float) -> None:
    count = min(len(names), WORKERS_MAX, os.cpu_count() or 1, fitting_workers())
    longest_s = max(_cost_s(names) / count, _cost_s(names[:1]))
    about_s = _slowness() * (IMPORTS_S + longest_s)
    report("compiling for this processor, once", len(names), round(about_s))
    left = deque(names)
    with contextlib.ExitStack() as stack:
        threads = [stack.enter_context(_worker(left)) for _ in range(count)]
        all_s = _cost_s(names)
        began_s = time.monotonic()
        reported_s = began_s
        while alive := [thread for thread in threads if thread.is_alive()]:
            alive[0].join(POLL_S)
            now_s = time.monotonic()
            begun_s = all_s - _cost_s(left)
            if now_s - reported_s >= every_s and begun_s:
                # Beside other programs, it takes longer than the processor alone would need.
                reported_s = now_s
                past_s = now_s - began_s
                left_s = max(about_s, past_s * (all_s + count * USUAL_S) / begun_s) - past_s
                report("still compiling", len(left) + len(alive), round(left_s))


def _cost_s(names: Iterable[str]) -> float:
    return sum(LONG_S.get(name, USUAL_S) for name in tuple(names))


def _slowness() -> float:
    """Time that this processor needs, divided by that of the reference processor."""
    return min(map(_probe_s, range(5))) / PROBE_S


def _probe_s(total: int) -> float:
    began_s = time.perf_counter()
    for number in range(PROBE):
        total += number % 7
    return time.perf_counter() - began_s


@contextlib.contextmanager
def _worker(names: deque[str]) -> Iterator[threading.Thread]:
    """A worker process, and the thread that sends it names until none are left."""
    with subprocess.Popen(
        [sys.executable, "-m", "gossipfl.runtime.compiling", str(cache.folder())],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as worker:
        thread = threading.Thread(target=_feed, args=(worker, names))
        thread.start()
        try:
            yield thread
        finally:
            worker.kill()
            thread.join()


def _feed(worker: subprocess.Popen[str], names: deque[str]) -> None:
    """Sends names until all are compiled, or until the worker ends for lack of memory."""
    assert worker.stdin is not None
    assert worker.stdout is not None
    with contextlib.suppress(IndexError, OSError):  # no name is left, or the worker has ended
        while True:
            print(names.popleft(), file=worker.stdin, flush=True)
            if not worker.stdout.readline():
                return


def main() -> None:
    """The worker: compiles the kernels that it reads from standard input, until its parent ends."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent handles Ctrl-C and ends workers
    cache.add_place(Path(sys.argv[1]))
    names: queue.SimpleQueue[str] = queue.SimpleQueue()
    threading.Thread(target=_read, args=(names,), daemon=True).start()
    while True:
        name = names.get()
        with undisturbed_start():  # searching Numba's objects for cycles takes a tenth of the time
            native.compile_named(name)
        print(name, flush=True)


def _read(names: queue.SimpleQueue[str]) -> None:
    for line in sys.stdin:
        names.put(line.strip())
    os._exit(0)  # a normal exit would wait for LLVM


if __name__ == "__main__":
    main()
