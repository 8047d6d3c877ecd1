"""Runs the device for MicroPython with this Python, on computers that lack MicroPython.

    python -m gossipfl.lab.swarm.python_device HOST PORT FOLDER INPUTS CLASSES [CODE [TEST-ROWS]]

It replaces the functions that only MicroPython has.
"""

import __future__

import gc
import resource
import runpy
import socket
import sys
import time
from importlib.machinery import FileFinder, SourceFileLoader
from pathlib import Path
from types import CodeType
from typing import Any, Final

import gossipfl.microcontrollers

PROCESS: Final = (
    Path(gossipfl.microcontrollers.__path__[0]) / "firmware" / "micropython" / "process.py"
)


class _Socket(socket.socket):
    def readinto(self, room: bytearray) -> int:
        return self.recv_into(room)


class _Loader(SourceFileLoader):
    """Does not evaluate annotations: the device imports their names only for type checkers."""

    def source_to_code(  # type: ignore[override]
        self, data: Any, path: Any, *, _optimize: int = -1
    ) -> CodeType:
        flags = __future__.annotations.compiler_flag
        code: CodeType = compile(
            data, path, "exec", flags=flags, dont_inherit=True, optimize=_optimize
        )
        return code

    def path_stats(self, path: Any) -> Any:
        raise OSError("cached bytecode may evaluate annotations")


def main() -> None:
    """Run the device until it is killed."""
    replaced: dict[Any, dict[str, Any]] = {
        gc: {
            "threshold": lambda _: None,
            "mem_alloc": lambda: 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss,
        },
        socket: {"socket": _Socket},
        time: {
            "ticks_ms": lambda: time.monotonic_ns() // 1_000_000,
            "ticks_diff": lambda later, earlier: later - earlier,
            "sleep_ms": lambda pause_ms: time.sleep(pause_ms / 1000),
        },
    }
    for module, functions in replaced.items():
        for name, function in functions.items():
            setattr(module, name, function)
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    sys.path_hooks.insert(0, FileFinder.path_hook((_Loader, [".py"])))
    sys.path.insert(0, str(PROCESS.parent))
    runpy.run_path(str(PROCESS))


if __name__ == "__main__":
    main()
