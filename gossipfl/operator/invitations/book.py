"""The invitations in the operator's directory. Each change holds that directory's lock."""

import json
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from attrs import asdict, evolve, field, frozen
from nacl.bindings import randombytes

from gossipfl.common.files import read_bytes, write_private
from gossipfl.errors import ConfigError, StateError
from gossipfl.operator.directory import PEER, Operator
from gossipfl.operator.ledger import BYTES_MAX, Ledger, Member, write_ledger
from gossipfl.operator.places import cluster_flag
from gossipfl.protocol.invitations import rules
from gossipfl.protocol.invitations.messages import Verdict, write_knock
from gossipfl.protocol.invitations.passing import digest_of
from gossipfl.protocol.invitations.rules import Issued, Roll
from gossipfl.protocol.invitations.text import ADDRESS, ADDRESSES_MAX, SECRET_BYTES, Invitation
from gossipfl.protocol.security.fields import check_size
from gossipfl.protocol.security.identity import KEY_BYTES

FILE: Final = "invitations.json"
# Seconds after the last expiry for which members still pass devices on, which then learn of it.
ANNOUNCED_S: Final = 86_400


@frozen
class Outcome:
    """The verdict on a device, with its name and certificate if it is admitted."""

    verdict: Verdict
    name: str = ""
    certificate: bytes = field(default=b"", repr=False)


@frozen
class Offer:
    """role: see `Invitation`.  roles: of the certificates.  former: the member that is replaced."""

    role: str = PEER
    roles: tuple[str, ...] = (PEER,)
    former: Member | None = None


PLAIN: Final = Offer()


class Book:
    """Issues, withdraws and redeems invitations. All methods block, and raise StateError."""

    def __init__(self, operator: Operator, wall_clock: Callable[[], float] = time.time) -> None:
        self.operator = operator
        self._wall_clock = wall_clock
        self._path = operator.path / FILE

    def issue(
        self, devices: int, valid_s: float, addresses: Sequence[str] = (), offer: Offer = PLAIN
    ) -> tuple[Issued, Invitation]:
        """Store a new invitation. Raises ConfigError if too many are open."""
        operator = self.operator
        invitation = Invitation(
            cluster_id=operator.cluster_id,
            secret=randombytes(SECRET_BYTES),
            addresses=tuple(filter(ADDRESS.fullmatch, addresses))[:ADDRESSES_MAX],
            role=offer.role,
            replaces=offer.former is not None,
        )
        with operator.locked():
            ledger = operator.ledger
            if ledger.restored:  # until it is written, its epoch follows the clock
                write_ledger(operator.path, ledger)
            earlier = self._settle(ledger)
            kept = rules.make_room(earlier)
            if kept is None:
                raise ConfigError(f"{len(earlier)} invitations are open: withdraw one first")
            now_s = self._wall_clock()
            issued = Issued(
                number=earlier[-1].number + 1 if earlier else 1,
                key=invitation.key.hex(),
                devices=devices,
                issued_s=now_s,
                expires_s=now_s + valid_s,
                epoch=ledger.numbers_from,
                roles=offer.roles,
                replaces="" if offer.former is None else offer.former.name,
                replaces_to=0 if offer.former is None else offer.former.serial,
            )
            self._write([*kept, issued])
        return issued, invitation

    def current(self) -> list[Issued]:
        """All invitations, the oldest first. Those that have ended are closed for good."""
        with self.operator.locked():
            return self._settle(self.operator.ledger)

    def remembered(self) -> list[Issued]:
        """Those that get an answer. Strangers cause this call, so it neither locks nor writes."""
        now_s = self._wall_clock()
        return [issued for issued in self._read() if rules.is_remembered(issued, now_s)]

    def announcement(self) -> tuple[str, float]:
        """The arguments of `OwnKnocks.replace`. Closed invitations count, for their refusals."""
        remembered = self.remembered()
        knocks = (write_knock(bytes.fromhex(issued.key)) for issued in remembered)
        last_s = max((issued.expires_s for issued in remembered), default=0.0)
        return b"".join(map(digest_of, knocks)).hex(), last_s + ANNOUNCED_S

    def names(self, issued: Issued) -> list[str]:
        """Those of the devices that it has admitted."""
        members = self.operator.members
        names = {each.public_key: each.name for each in members if not _is_former(each, issued)}
        return [names[key] for key in issued.used_by if key in names]

    def has_issued(self) -> bool:
        """Whether there ever was an invitation, even one that is forgotten."""
        try:
            return self._path.exists()
        except OSError as error:
            raise StateError(f"cannot read {self._path}: {error.strerror}") from None

    def withdraw(self, number: int) -> Issued:
        """Raises ConfigError if there is no such invitation."""
        with self.operator.locked():
            for issued in self._read():
                if issued.number == number:
                    self._replace(evolve(issued, end=Verdict.WITHDRAWN))
                    return issued
        command = f"gossipfl cluster invite --list{cluster_flag(self.operator.path)}"
        raise ConfigError(f"there is no invitation {number}; see `{command}`")

    def redeem(self, key: str, public_key: bytes, proposed_name: str) -> Outcome:
        """Admit a device that has proved the invitation's `key` and its own, if the rules allow."""
        return self.redeem_all(key, {public_key: proposed_name})[public_key]

    def redeem_all(self, key: str, proposals: Mapping[bytes, str]) -> dict[bytes, Outcome]:
        """`redeem` for several public keys and their names, with the writes of one admission."""
        operator = self.operator
        with operator.locked():
            stored = ledger = operator.ledger
            issued = next((each for each in self._settle(ledger) if each.key == key), None)
            if issued is None:  # forgotten during the handshake
                return dict.fromkeys(proposals, Outcome(Verdict.WITHDRAWN))
            # The uses are stored first. After a power cut, only these devices can complete them.
            outcomes = self._use(issued, proposals, _roll_of(ledger, issued))
            for public_key, proposed in proposals.items():
                if outcomes[public_key].verdict is not Verdict.ADMITTED:
                    continue
                device = public_key.hex()
                name = issued.replaces or _name_for(device, proposed, ledger)
                for former in sorted({each.name for each in _displaced(ledger, issued, device)}):
                    operator.revoke_locked(former)
                    stored = ledger = operator.ledger
                ledger, certificate = operator.enter(ledger, name, public_key, issued.roles)
                outcomes[public_key] = Outcome(Verdict.ADMITTED, name, certificate)
            if ledger is not stored:
                write_ledger(operator.path, ledger)
        return outcomes

    def _use(
        self, stored: Issued, public_keys: Iterable[bytes], roll: Roll
    ) -> dict[bytes, Outcome]:
        """Judge the devices in turn, and store the places that they take."""
        issued = stored
        outcomes = {}
        for public_key in public_keys:
            device = public_key.hex()
            verdict = rules.judge(issued, device, roll, self._wall_clock())
            outcomes[public_key] = Outcome(verdict)
            if verdict is not Verdict.ADMITTED:
                continue
            if issued.replaces:
                roll = evolve(roll, successor=device)
            if device not in issued.used_by:
                issued = evolve(issued, used_by=(*issued.used_by, device))
        if issued is not stored:
            self._replace(issued)
        return outcomes

    def _settle(self, ledger: Ledger) -> list[Issued]:
        stored = self._read()
        now_s = self._wall_clock()
        settled = [rules.settle(issued, _roll_of(ledger, issued), now_s) for issued in stored]
        if settled != stored:
            self._write(settled)
        return settled

    def _replace(self, changed: Issued) -> None:
        self._write([changed if old.key == changed.key else old for old in self._read()])

    def _read(self) -> list[Issued]:
        if not self.has_issued():
            return []
        try:
            content = json.loads(read_bytes(self._path, BYTES_MAX))
            # While a node runs, another cluster can take the place of its directory.
            if content["cluster"] != self.operator.cluster_id.hex():
                return []
            return [_decode(row) for row in content["invitations"]]
        except ValueError, TypeError, KeyError, OverflowError, ConfigError:
            raise StateError(f"{self._path} is damaged: delete it, and invite again") from None

    def _write(self, invitations: Sequence[Issued]) -> None:
        rows = [asdict(issued) for issued in invitations]
        content = {"cluster": self.operator.cluster_id.hex(), "invitations": rows}
        write_private(self._path, json.dumps(content, indent=1).encode())


def _decode(row: dict[str, Any]) -> Issued:
    check_size("key", bytes.fromhex(row["key"]), KEY_BYTES, KEY_BYTES)
    return Issued(
        number=int(row["number"]),
        key=row["key"],
        devices=int(row["devices"]),
        issued_s=float(row["issued_s"]),
        expires_s=float(row["expires_s"]),
        epoch=int(row["epoch"]),
        used_by=tuple(map(str, row["used_by"])),
        end=None if row["end"] is None else _decode_end(row["end"]),
        roles=tuple(map(str, row.get("roles", [PEER]))),
        replaces=str(row.get("replaces", "")),
        replaces_to=int(row.get("replaces_to", 0)),
    )


def _decode_end(number: int) -> Verdict:
    if not Verdict.USED <= number <= Verdict.RESTORED:
        raise ValueError("this verdict closes no invitation")
    return Verdict(number)


def _roll_of(ledger: Ledger, issued: Issued) -> Roll:
    """Without the members that the invitation replaces, so their keys can use it too."""
    members = [member for member in ledger.members if not _is_former(member, issued)]
    admitted = [member for member in members if not member.revoked]
    roles = list(issued.roles)
    successors = (member.public_key for member in admitted if member.name == issued.replaces)
    return Roll(
        peers=frozenset(member.public_key for member in admitted if member.roles == roles),
        others=frozenset(member.public_key for member in admitted if member.roles != roles),
        revoked=frozenset(member.public_key for member in members if member.revoked),
        epoch=ledger.numbers_from,
        successor=next(successors, None),
    )


def _is_former(member: Member, issued: Issued) -> bool:
    return member.name == issued.replaces and member.serial <= issued.replaces_to


def _displaced(ledger: Ledger, issued: Issued, public_key: str) -> Iterator[Member]:
    """The certificates that a replacement ends: the name's, and the device's of another name."""
    for member in ledger.members if issued.replaces else ():
        is_renamed = member.public_key == public_key and member.name != issued.replaces
        if not member.revoked and (is_renamed or _is_former(member, issued)):
            yield member


def _name_for(public_key: str, proposed: str, ledger: Ledger) -> str:
    """Names of revoked devices count as taken, so that no newcomer passes for one of them."""
    for member in ledger.members:
        if member.public_key == public_key and not member.revoked:
            return member.name
    return rules.unique_name(proposed, (member.name for member in ledger.members))
