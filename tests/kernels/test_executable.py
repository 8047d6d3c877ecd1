"""Running kernels in a service that is denied executable memory."""

import os
import platform
import subprocess
import sys
from pathlib import Path

import pytest

import tests.starts.confined
from gossipfl.kernels.toolchain import executable, presence
from gossipfl.kernels.toolchain.presence import DISABLED
from tests.kernels.test_native import MOVED, ONE, start
from tests.starts.confined import CALLS

pytestmark = [
    pytest.mark.skipif(DISABLED, reason="nothing is compiled"),
    pytest.mark.skipif(
        sys.platform != "linux" or platform.machine() not in CALLS, reason="seccomp is Linux's"
    ),
]
CONFINED = tests.starts.confined.__file__
CHOSEN = ONE.replace("kernels.entry_points", "kernels.engine")
WHY = CHOSEN + "from gossipfl.kernels.toolchain import presence; print(presence.MISSING)"
HOW = ONE + "from gossipfl.kernels.toolchain import executable; print(len(executable.mapped) > 0)"


def confined(program: str, place: Path) -> str:
    """The output of a program in a process that cannot make memory executable."""
    done = subprocess.run(
        [sys.executable, CONFINED, "--deny-executable", sys.executable, "-c", program],
        env={
            **os.environ,
            "PYTHONPATH": os.pathsep.join(sys.path),
            "NUMBA_CACHE_DIR": str(place),
        },
        capture_output=True,
        text=True,
        check=True,
    )
    return done.stdout.strip()


@pytest.mark.long
def test_numpy_runs_until_the_cache_is_filled_and_then_kernels_run_from_files(
    tmp_path: Path,
) -> None:
    assert confined(WHY, tmp_path) == f"{MOVED}\n{executable.NO_COMPILING}"
    start(ONE, NUMBA_CACHE_DIR=str(tmp_path)).communicate()
    assert confined(WHY, tmp_path) == MOVED
    assert confined(HOW, tmp_path) == f"{MOVED}\nTrue"

    with pytest.raises(subprocess.CalledProcessError) as failed:
        confined(ONE.replace("advance", "difference"), tmp_path)
    assert executable.NO_COMPILING in failed.value.stderr


def test_code_is_mapped_from_disk_if_memory_files_are_not_available(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(executable, "_CLOSE_ON_EXEC", -1)  # flags that the system refuses
    monkeypatch.setattr(executable, "mapped", [])  # or later tests could not compile
    library = executable.ctypes.CDLL(None, use_errno=True)
    start = executable.place(4096, lambda _: b"before")
    executable._map_file(library, start, b"after!")
    assert executable.ctypes.string_at(start, 6) == b"after!"


def test_the_reference_twins_run_if_no_file_can_be_mapped(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> str:
        raise PermissionError(1, executable.NO_CODE)

    monkeypatch.setattr(executable, "place", refuse)
    monkeypatch.setattr(presence, "obstacle", executable.obstacle.__wrapped__)
    assert presence._missing() == executable.NO_CODE
