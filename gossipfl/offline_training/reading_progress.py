"""Shows in a terminal how many recordings are read."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic
from typing import Final

from gossipfl.common.progress import PROGRESS

EVERY_S: Final = 0.2
CLEAR: Final = "\r\x1b[K"


@contextmanager
def reading_progress() -> Iterator[None]:
    """Keeps one line on standard error up to date, and removes it after the last recording."""
    shown_s = 0.0
    is_shown = False

    def show(done: float, count: int) -> None:
        nonlocal shown_s, is_shown
        if done >= count or monotonic() > shown_s + EVERY_S:
            text = f"reading recording {int(done) + 1:,} of {count:,} ({done / count:.0%})"
            print(CLEAR + text * (done < count), end="", file=sys.stderr, flush=True)
            shown_s = monotonic()
            is_shown = done < count

    token = PROGRESS.set(show if sys.stderr and sys.stderr.isatty() else PROGRESS.get())
    try:
        yield
    finally:
        PROGRESS.reset(token)
        if is_shown:
            show(1, 1)
