"""Decides whether an invitation admits a device, and under which name."""

from collections.abc import Iterable, Sequence
from itertools import chain, count
from typing import Final

from attrs import evolve, field, frozen

from gossipfl.protocol.invitations.messages import Verdict
from gossipfl.protocol.security.certificates import CLOCK_SKEW_S

DEVICES_MAX: Final = 1000
ISSUED_MAX: Final = 64
# Seconds after its expiry for which an invitation still gets an answer.
REMEMBERED_S: Final = 30 * 86_400


@frozen(kw_only=True)
class Issued:
    """What the inviting computer remembers of an invitation. All keys are hexadecimal.

    key: of the handshake.  devices: how many it admits.  used_by: their public keys.
    epoch: see `Roll`.  end: the verdict that has closed it for good, or None.
    roles: of the certificates.  replaces: the name that it gives, or empty.
    replaces_to: the members of that name up to this serial number are the former ones.
    """

    number: int
    key: str = field(repr=False)
    devices: int
    issued_s: float
    expires_s: float
    epoch: int
    used_by: tuple[str, ...] = ()
    end: Verdict | None = None
    roles: tuple[str, ...] = ("peer",)
    replaces: str = ""
    replaces_to: int = 0


@frozen(kw_only=True)
class Roll:
    """The cluster's members by public key. A key that was admitted again is also in `revoked`.

    peers: members with the roles of one invitation.  others: members with any other role.
    successor: the member that has got the name which this invitation gives, or None.
    epoch: changes when the cluster's directory is restored from a backup.
    """

    peers: frozenset[str]
    others: frozenset[str]
    revoked: frozenset[str]
    epoch: int
    successor: str | None = None


def settle(issued: Issued, roll: Roll, now_s: float) -> Issued:
    """Close the invitation if it has ended, so that no change of the clock opens it again."""
    if issued.end is not None:
        return issued
    if len(issued.used_by) >= issued.devices:
        return evolve(issued, end=Verdict.USED)
    if now_s >= issued.expires_s:
        return evolve(issued, end=Verdict.EXPIRED)
    if roll.revoked.intersection(issued.used_by):  # that device could return with a new key
        return evolve(issued, end=Verdict.EXPOSED)
    if roll.epoch != issued.epoch:  # the backup lacks later uses
        return evolve(issued, end=Verdict.RESTORED)
    return issued


def judge(issued: Issued, public_key: str, roll: Roll, now_s: float) -> Verdict:
    """The answer to a device that has proved the secret and this key."""
    is_member = public_key in roll.peers
    if public_key in roll.others:
        return Verdict.OTHER_ROLE
    if public_key in roll.revoked and not is_member:
        return Verdict.REVOKED
    if roll.successor not in (None, public_key):  # that one must not be revoked in turn
        return Verdict.USED
    end = settle(issued, roll, now_s).end
    # A power cut can have interrupted its admission, or the answer can have been lost.
    if public_key in issued.used_by and (is_member or end is not Verdict.WITHDRAWN):
        return Verdict.ADMITTED
    if end is not None:
        return end
    if now_s < issued.issued_s - CLOCK_SKEW_S:
        return Verdict.CLOCK_BEHIND
    return Verdict.ADMITTED


def is_remembered(issued: Issued, now_s: float) -> bool:
    return now_s < issued.expires_s + REMEMBERED_S


def make_room(invitations: Sequence[Issued]) -> list[Issued] | None:
    """Forget the oldest closed invitation if another would not fit. None if all are open."""
    if len(invitations) < ISSUED_MAX:
        return list(invitations)
    oldest = next((issued for issued in invitations if issued.end is not None), None)
    return None if oldest is None else [issued for issued in invitations if issued is not oldest]


def unique_name(proposed: str, taken: Iterable[str]) -> str:
    """The first of NAME, NAME-2, NAME-3 and so on that is free, in any case of its letters."""
    lowered = {name.lower() for name in taken}
    names = chain([proposed], (f"{proposed}-{number}" for number in count(2)))
    return next(name for name in names if name.lower() not in lowered)
