"""A bar on a terminal that shows how far the compilation of kernels is."""

import sys
import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from rich.progress import Progress

REPORT_S: Final = 0.5
"""Seconds between two changes of the bar."""


class CompilingBar:
    """A `ReportProgress`. The bar appears with the first report. A notebook gets a line instead."""

    def __init__(self) -> None:
        self._bar: Progress | None = None
        self._is_announced = False
        self._began_s = time.monotonic()

    def close(self) -> None:
        if self._bar is not None:
            self._bar.stop()

    def __call__(self, what: str, kernels: int, about_s: int) -> None:
        # An open bar replaces the stream by one that need not be a terminal.
        if self._bar is None and not sys.stderr.isatty():
            if "ipykernel" in sys.modules and not self._is_announced:
                about = f", about {about_s} s" if about_s else ""
                print(f"{what}{about}", file=sys.stderr, flush=True)
            self._is_announced = True
            return
        if self._bar is None:
            self._bar = _open(what)
        (task,) = self._bar.task_ids
        past_s = time.monotonic() - self._began_s
        if kernels:
            total = past_s + about_s
            left = f"about {about_s} s"
            self._bar.update(task, description=what, total=total, completed=past_s, left=left)
        else:  # another process compiles, and does not say how far it is
            self._bar.update(task, description=what)


def _open(what: str) -> "Progress":
    # Imported here, because programs seldom compile.
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn

    columns = TextColumn("{task.description}"), BarColumn(), TextColumn("{task.fields[left]}")
    bar = Progress(*columns, console=Console(file=sys.stderr), refresh_per_second=4)
    bar.add_task(what, total=None, left="")
    bar.start()
    return bar
