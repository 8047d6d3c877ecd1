"""The invitations that this device answers, as it announces them to its neighbours."""

from contextlib import suppress
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.files import read_present, write_private
from gossipfl.errors import StateError
from gossipfl.protocol.invitations.passing import (
    AWAITED_MAX_S,
    DIGEST_BYTES,
    DIGESTS_MAX,
    Awaited,
    Call,
    read_call,
)

FILE: Final = "knocks"
_TIME_BYTES: Final = 8
_DIGESTS_BYTES_MAX: Final = DIGESTS_MAX * DIGEST_BYTES


class OwnKnocks:
    """Holds no secret. It outlasts a restart, so the node needs no operator's code to announce.

    permit: with which a viewer asks members to call a seed. Empty without the cluster's key.
    """

    def __init__(self, state: Path | None = None) -> None:
        self.changed = trio.Event()
        self.permit = b""
        self._path = None if state is None else state / FILE
        self._stored = b""
        self._call: Call | None = None
        self._awaited = Awaited(0, 0)
        with suppress(StateError):  # the next invitation writes it anew
            if self._path is not None:
                self._stored = read_present(self._path, _TIME_BYTES + _DIGESTS_BYTES_MAX)

    def digests(self, now_s: float) -> bytes:
        """The body of an announcement.  now_s: Unix time."""
        digests = self._stored[_TIME_BYTES:]
        is_current = now_s < int.from_bytes(self._stored[:_TIME_BYTES])
        return digests if is_current and len(digests) % DIGEST_BYTES == 0 else b""

    def take_call(self) -> Call | None:
        """The seed that is to be called, once."""
        call = self._call
        self._call = None
        return call

    def replace(self, digests: str = "", until_s: float = 0.0, seed: str = "") -> dict[str, str]:
        """A query of the status socket.  digests: hexadecimal.  until_s: Unix time.

        seed: the address at which a seed waits with the last of these invitations.
        """
        try:
            stored = int(until_s).to_bytes(_TIME_BYTES) + bytes.fromhex(digests)
            self._call = read_call(stored[-DIGEST_BYTES:] + str(seed).encode())
        except ValueError, TypeError, OverflowError:
            return {"error": "name digests in hexadecimal, and a Unix time"}
        self._stored = stored[: _TIME_BYTES + _DIGESTS_BYTES_MAX]
        with suppress(StateError):  # on a full disk, they hold until the node stops
            if self._path is not None:
                write_private(self._path, self._stored)
        self._note_change()
        return {}

    def awaited(self, now_s: float) -> Awaited | None:
        """The newest notice of any member, while it or one that it has ended can last."""
        since_s = self._awaited.since_s
        return self._awaited if since_s and now_s < since_s + AWAITED_MAX_S else None

    def awaits_devices(self, now_s: float) -> bool:
        """Whether invited devices can still complete a training run."""
        notice = self._awaited
        return notice.lasts_s > 0 and now_s < notice.since_s + notice.lasts_s

    def await_devices(self, now_s: float, lasts_s: float) -> None:
        """Replace the notice by one of this device."""
        since_s = max(int(now_s), self._awaited.since_s + 1)
        self._awaited = Awaited(since_s, max(0, int(lasts_s)))
        self._note_change()

    def take_awaited(self, notice: Awaited, now_s: float) -> None:
        """Keep a neighbour's notice if it is newer. One from the future could not be replaced."""
        if self._awaited < notice and notice.since_s < now_s + AWAITED_MAX_S:
            self._awaited = notice
            self._note_change()

    def _note_change(self) -> None:
        self.changed.set()
        self.changed = trio.Event()
