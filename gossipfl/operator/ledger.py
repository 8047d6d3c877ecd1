"""The operator's list of admitted devices, and of used numbers."""

import hashlib
import json
from pathlib import Path
from typing import Any, Final

from attrs import Factory, asdict, evolve, field, frozen
from attrs.validators import deep_iterable, instance_of

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.stamps import STAMP_BYTES, read_stamp, write_stamp

FILE: Final = "members.json"
BYTES_MAX: Final = 16 * 1024 * 1024
# With several holders of the key, a serial number skips up to this many, by the device's key.
SERIAL_SPREAD: Final = 4096


@frozen
class Member:
    """An admitted device."""

    name: str = field(validator=instance_of(str))
    serial: int = field(validator=instance_of(int))
    public_key: str = field(validator=instance_of(str))
    roles: list[str] = field(validator=deep_iterable(instance_of(str), instance_of(list)))
    revoked: bool = field(default=False, validator=instance_of(bool))


@frozen
class Ledger:
    """members: all devices that were ever admitted, by serial number.

    restored: whether the directory was restored from a backup and not used since.
    numbers_from: lower serial numbers, versions and releases may have been used after the backup.
    signed: the items of an `Archive`, also outdated ones.
    is_shared: whether the mesh has shown something that another holder of the key has signed.
    next_stamp: see `_next_stamp`. Empty for a random one.
    """

    members: list[Member]
    restored: bool = False
    numbers_from: int = 0
    signed: list[bytes] = Factory(list)
    is_shared: bool = False
    next_stamp: bytes = field(default=b"", eq=False)

    @property
    def has_copies(self) -> bool:
        """Whether another directory is known to have had the key."""
        return bool(self.numbers_from) or self.is_shared

    def after(self, last: int) -> int:
        """The next unused number after `last`."""
        return max(last + 1, self.numbers_from)

    def next_serial(self, revoked: frozenset[int], public_key: bytes, now_s: float) -> int:
        """The serial number for a new member. It is higher than all known ones.

        Holders that do not know each other's latest admissions must not count in step.
        """
        serial = self.after(max((*revoked, *(each.serial for each in self.members)), default=0))
        if not self.has_copies:
            return serial
        digest = hashlib.blake2b(public_key, digest_size=4).digest()
        return max(serial, int(now_s)) + int.from_bytes(digest) % SERIAL_SPREAD

    def adding(self, *signed: bytes) -> Ledger:
        return evolve(self, signed=[*self.signed, *signed])

    def replacing(self, old: Member | None, new: Member) -> Ledger:
        """The ledger with `new` instead of `old`, or with `new` added."""
        return evolve(self, members=[*(each for each in self.members if each is not old), new])


def read_ledger(directory: Path, now_s: float) -> Ledger:
    """The ledger of a directory.

    now_s: Unix time. After a restore, numbers continue from here, which is above all used ones.
    Raises StateError.
    """
    path = directory / FILE
    stored = read_bytes(path, BYTES_MAX)
    try:
        content: dict[str, Any] = json.loads(stored)
        (*rows,) = content["members"]
        members = [Member(**row) for row in rows]
        numbers_from = int(content.get("numbers_from", 0))
        (*stamp,) = content.get("stamp") or ()
        signed = [bytes.fromhex(each) for each in content.get("signed", ())]
    except ValueError, TypeError, KeyError:
        raise StateError(f"{path} is damaged: restore a copy") from None
    present = _found(directory)
    next_stamp = _next_stamp(path, stored)
    is_interrupted = bool(next_stamp) and present[:1] == [next_stamp.hex()]
    restored = bool(stamp) and stamp != present and not is_interrupted
    numbers_from = int(now_s) if restored else numbers_from
    is_shared = bool(content.get("is_shared"))
    return Ledger(
        members, restored, numbers_from, signed, is_shared, b"" if restored else next_stamp
    )


def _next_stamp(path: Path, stored: bytes) -> bytes:
    """The stamp that the next write begins with. It fits only this file, and no copy of it.

    So a power cut between stamp and ledger is not taken for a restore, which ends all invitations.
    """
    try:
        changed = b"%d" % system.changed_ns(path)
    except OSError:
        return b""
    return hashlib.blake2b(changed + stored, digest_size=STAMP_BYTES).digest()


def write_ledger(directory: Path, ledger: Ledger) -> None:
    """Write the ledger, with a new stamp by which a restored copy is detected. Raises
    StateError.
    """
    write_stamp(directory, ledger.next_stamp)
    content = {
        "members": [asdict(each) for each in sorted(ledger.members, key=lambda each: each.serial)],
        "numbers_from": ledger.numbers_from,
        "stamp": _found(directory),
        "is_shared": ledger.is_shared,
        "signed": [each.hex() for each in ledger.signed],
    }
    write_private(directory / FILE, json.dumps(content, indent=1).encode())


def _found(directory: Path) -> list[str | int]:
    """The stamp in the form of JSON."""
    stamp = read_stamp(directory)
    return [] if stamp is None else [stamp[0].hex(), stamp[1]]
