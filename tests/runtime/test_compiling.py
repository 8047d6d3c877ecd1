"""Programs that start at the same time compile kernels once, and can be ended meanwhile."""

import fcntl
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from importlib import import_module
from pathlib import Path

import pytest

from gossipfl.kernels.toolchain.presence import DISABLED, MISSING
from gossipfl.runtime.compiling import LONG_S, fitting_workers

pytestmark = pytest.mark.skipif(bool(DISABLED or MISSING), reason="nothing is compiled")
PROGRAM = """
import sys
from gossipfl.runtime.compiling import compile_missing
print(compile_missing(sys.argv[1:], lambda what, *_: print(what, flush=True)), flush=True)
"""
QUICK = ("deltas.scatter.scatter_add",)
LONG = ("deltas.payload.encode",)
COMPILES = "compiling for this processor, once"


def start(cache: Path, *names: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-c", PROGRAM, *names],
        env={
            **os.environ,
            "PYTHONPATH": os.pathsep.join(sys.path),
            "NUMBA_CACHE_DIR": str(cache),
        },
        stdout=subprocess.PIPE,
        text=True,
    )


def output_of(program: subprocess.Popen[str]) -> list[str]:
    with program:
        out, _ = program.communicate(timeout=120)
    return out.splitlines()


def workers(cache: Path) -> set[str]:
    """Process ids of the workers that compile into this cache. Other tests have workers too."""
    found = set()
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            command = path.read_bytes()
        except OSError:
            continue
        if b"gossipfl.runtime.compiling" in command and bytes(cache) in command:
            found.add(path.parent.name)
    return found


def test_estimates_are_for_kernels_that_exist() -> None:
    for name in LONG_S:
        module, _, kernel = name.rpartition(".")
        assert hasattr(import_module(f"gossipfl.kernels.{module}"), kernel), name


@pytest.mark.long
def test_programs_that_start_at_once_share_a_compilation(tmp_path: Path) -> None:
    both = [start(tmp_path, *QUICK) for _ in range(2)]
    found = [output_of(program) for program in both]
    assert sorted(int(lines[-1]) for lines in found) == [0, len(QUICK)]
    assert sum(COMPILES in lines for lines in found) == 1


def test_workers_fit_into_the_memory_of_a_container(tmp_path: Path) -> None:
    limit, used = tmp_path / "memory.max", tmp_path / "memory.current"
    limit.write_text("max\n")
    used.write_text(f"{120 * 2**20}\n")
    assert fitting_workers(tmp_path) == fitting_workers(tmp_path / "none")
    limit.write_text(f"{512 * 2**20}\n")
    assert fitting_workers(tmp_path) == 1


@pytest.mark.parametrize(
    ("known", "count"),
    [({}, 1), ({"SC_AVPHYS_PAGES": -1}, 1), ({"SC_PHYS_PAGES": 2**19}, 4)],
)
def test_a_system_that_does_not_name_its_free_memory_compiles(known, count, monkeypatch, tmp_path):
    values = {"SC_PAGE_SIZE": 2**14, **known}

    def sysconf(name: str) -> int:
        if name not in values:
            raise ValueError("unrecognized configuration name")
        return values[name]

    monkeypatch.setattr("os.sysconf", sysconf)
    assert fitting_workers(tmp_path) == count


def test_a_killed_program_leaves_neither_workers_nor_a_lock(tmp_path: Path) -> None:
    program = start(tmp_path, *LONG)
    assert program.stdout is not None
    assert program.stdout.readline().strip() == COMPILES
    until(lambda: bool(workers(tmp_path)))
    with program:
        program.kill()
        assert program.wait() == -signal.SIGKILL
    until(lambda: not workers(tmp_path))
    with (tmp_path / "gossipfl" / "compiling.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)


def until(condition: Callable[[], bool]) -> None:
    deadline_s = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline_s
        time.sleep(0.02)


def test_nothing_is_compiled_in_advance_without_a_writable_cache(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    assert output_of(start(tmp_path / "file", *QUICK)) == ["0"]
