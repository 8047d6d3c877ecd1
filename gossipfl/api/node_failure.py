"""Keeps the reason for which a node has ended, for later calls."""

import logging
import mmap
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from gossipfl.errors import GossipFLError, StateError, all_errors

REASON_BYTES: Final = 4096


class NodeFailure:
    """Forked children share its memory, so their calls give the reason too."""

    def __init__(self) -> None:
        self._error: BaseException | None = None
        self._memory: mmap.mmap | None = None
        self._pid = 0

    def begin(self) -> None:
        """Forget the reason of an earlier start."""
        self._error = None
        if self._memory is None or self._pid != os.getpid():
            self._memory = mmap.mmap(-1, REASON_BYTES)
            self._pid = os.getpid()
        self._write("")

    def note(self, error: BaseException) -> None:
        """Log the error that ends the node, unless an earlier one has done so."""
        errors = [each for each in all_errors(error) if isinstance(each, Exception)]
        if self._error is not None or not errors:
            return
        is_expected = isinstance(errors[0], GossipFLError)
        cause = str(errors[0]) if is_expected else repr(errors[0])
        self._keep(errors[0], f"an error has ended this node: {cause}")
        trace = None if is_expected else error
        logging.getLogger("gossipfl").error("%s", self.reason, exc_info=trace)

    def note_callback(self, error: BaseException, event: str) -> None:
        """Log an error of `on_event`."""
        if self._error is None:
            reason = f"on_event has raised {error!r}, which has stopped this node"
            self._keep(error, f"{reason}: fix that, and start it again")
        logging.getLogger("gossipfl").error(
            "on_event has failed for the event %s, so the node stops", event, exc_info=error
        )

    @property
    def reason(self) -> str:
        """Empty unless an error has ended the node."""
        if self._memory is None:
            return ""
        return self._memory[:].rstrip(b"\0").decode(errors="ignore")

    def check(self) -> None:
        """Raises StateError if an error has ended the node."""
        if reason := self.reason:
            raise StateError(reason) from self._error

    @contextmanager
    def explaining(self) -> Iterator[None]:
        """The reason replaces a StateError of the block. Another node may still answer there."""
        try:
            yield
        except StateError:
            self.check()
            raise

    def _keep(self, error: BaseException, reason: str) -> None:
        self._error = error
        self._write(reason)

    def _write(self, reason: str) -> None:
        assert self._memory is not None
        encoded = reason.encode(errors="replace")[:REASON_BYTES]
        self._memory[:] = encoded.ljust(REASON_BYTES, b"\0")
