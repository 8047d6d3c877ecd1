"""Merges what the mesh or a backup knows into the operator's directory, and signs what follows.

All signatures here are deterministic, so that two holders of the key do not answer each other for
ever.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from attrs import evolve, frozen

from gossipfl.cluster.archive import Archive
from gossipfl.cluster.draft import (
    KIND,
    NUMBER_BYTES,
    NUMBER_MAX,
    Definition,
    open_definition,
    prevailing,
)
from gossipfl.cluster.lineage import seal_choices, sign_lineage, unseal_choices
from gossipfl.cluster.releases.envelope import FILE_MAX, decode_file, encode_file
from gossipfl.cluster.releases.release import open_release
from gossipfl.common.files import read_present, write_private
from gossipfl.common.time_units import DAY_S
from gossipfl.errors import GossipFLError, Untrusted
from gossipfl.operator.definitions.released_settings import note_adoption
from gossipfl.operator.directory import (
    CHOICES,
    DEFINITION,
    RELEASES,
    SIGNED_BYTES_MAX,
    VALID_DAYS,
    VIEWER,
    Operator,
)
from gossipfl.operator.ledger import Member, write_ledger
from gossipfl.protocol.security import certificates
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.security.revocations import (
    RevocationList,
    open_revocations,
    split_lists,
)
from gossipfl.protocol.security.signed import SIGNATURE_BYTES
from gossipfl.protocol.wire.releases import GROUPS

# Days before its end from which a certificate is renewed. Warnings begin much later.
RENEW_DAYS: Final = 90
KEY: Final = "authority.key"
REVOCATIONS: Final = "revocations"
# No command changes these files, so one that differs from the backup is damaged.
_CONSTANT: Final = (KEY, "cluster.key", "manifest", "start")

Files = Mapping[str, bytes]


@frozen
class Signed:
    """All that the authority has signed, as far as one side knows.  items: those of an archive."""

    revocations: tuple[bytes, ...]
    definition: Definition | None
    items: tuple[bytes, ...]


def merge(operator: Operator, mesh: Signed, now_s: float) -> Signed:
    """Bring the directory up to date. Returns all that it then has. Raises StateError.

    Each file is complete by itself, and the next call finishes what a power cut has interrupted.
    """
    with operator.locked():
        ledger = operator.ledger
        archive = operator.archive(ledger)
        ours = operator.definition
        if ours is not None and archive.newest is None and not ledger.is_shared:
            # It was signed here, and has no lineage yet.
            choices = read_present(operator.path / CHOICES, SIGNED_BYTES_MAX)
            sealed = seal_choices(operator.authority, choices)
            archive.add(sign_lineage(operator.authority, ours.edition, (), sealed))
        for item in mesh.items:
            archive.add(item)
        stored = read_present(operator.path / REVOCATIONS, SIGNED_BYTES_MAX)
        open_revocations(stored, authority=operator.authority.public)  # damage is reported
        signed_list = merge_revocations((stored, *mesh.revocations), operator.authority, 0)
        signed_list = _with_late_viewers(operator, signed_list, archive, ledger.members)
        if signed_list != stored:
            write_private(operator.path / REVOCATIONS, signed_list)
        revoked = open_revocations(signed_list, authority=operator.authority.public).serials
        definition = _merge_definition(operator, archive, mesh.definition)
        _renew_due(operator, archive, revoked, now_s)
        members = merge_members([ledger.members, map(member_of, archive.certificates)], revoked)
        has_learnt = len(members) > len(ledger.members) or definition != ours
        merged = evolve(
            ledger,
            members=members,
            signed=sorted(archive.items.values()),
            is_shared=ledger.is_shared or has_learnt,
        )
        if merged != evolve(ledger, signed=sorted(ledger.signed)):
            write_ledger(operator.path, merged)
    return Signed((signed_list,), definition, tuple(archive.items.values()))


def _with_late_viewers(
    operator: Operator, signed_list: bytes, archive: Archive, known: Iterable[Member]
) -> bytes:
    """Also revokes the viewers that become known after the revocation of their node."""
    revocations = open_revocations(signed_list, authority=operator.authority.public)
    settled = revocations.serials | {member.serial for member in known}
    learnt = (each for each in archive.certificates if each.serial not in settled)
    late = [each.serial for each in learnt if operator.has_ended(each)]
    return operator.authority.revoke(revocations, *late) if late else signed_list


def merge_release(operator: Operator, signed: bytes, *, is_adopted: bool) -> None:
    """Store a release that members have, without its model, if it is newer. Raises StateError."""
    authority = operator.authority.public
    release = open_release(signed, authority)
    path = operator.path / RELEASES[release.subject]
    file = encode_file(signed, b"")
    with operator.locked():
        present = operator.manifest.id
        stored = read_present(path, FILE_MAX)
        is_newer = _rank(file, authority, present) > _rank(stored, authority, present)
        if is_newer:
            write_private(path, file)
        note_adoption(operator, release, is_adopted=is_adopted)
    if is_newer and release.subject == GROUPS:
        from gossipfl.operator.releases.grouping import note_sent  # few clusters have groups

        note_sent(operator)


def merge_files(present: Files, other: Files, authority: bytes) -> dict[str, bytes]:
    """Each file of both sides. Of signed ones, the newer counts, and else the present one."""
    taken = [*_CONSTANT]
    ours = _definition_in(present, authority)
    if prevailing(ours, _definition_in(other, authority)) != ours:
        taken += [DEFINITION, CHOICES]
    for name in RELEASES.values():
        if _rank(other.get(name, b""), authority) > _rank(present.get(name, b""), authority):
            taken.append(name)
    return {**other, **present, **{name: other[name] for name in taken if name in other}}


def _definition_in(files: Files, authority: bytes) -> Definition | None:
    with suppress(Untrusted):
        return open_definition(files.get(DEFINITION, b""), authority)
    return None


def _rank(file: bytes, authority: bytes, manifest_id: bytes = b"") -> tuple[int, ...]:
    """Of a release; the lowest for a damaged one. Numbers can begin again with each manifest."""
    with suppress(GossipFLError):
        signed, model = decode_file(file)
        release = open_release(signed, authority)
        return release.manifest_id == manifest_id, release.number, bool(model)
    return ()


def merge_revocations(files: Iterable[bytes], authority: Authority, version_from: int) -> bytes:
    """One signed list with the revocations of all files. Damaged and foreign ones are ignored.

    version_from: no device has a list of this version or a higher one.
    """
    lists: dict[RevocationList, bytes] = {}
    for file in files:
        with suppress(Untrusted):
            for signed in split_lists(file):
                lists[open_revocations(signed, authority=authority.public)] = signed
    united = RevocationList()
    for revocations in lists:
        united = united.uniting(revocations)
    if united in lists:
        return lists[united]
    return authority.revoke(evolve(united, version=max(united.version, version_from)))


def merge_members(lists: Iterable[Iterable[Member]], revoked: frozenset[int]) -> list[Member]:
    """Each device of these lists once, as the first list that has it describes it."""
    members: dict[tuple[int, str], Member] = {}
    for member in (member for listed in lists for member in listed):
        is_revoked = member.revoked or member.serial in revoked
        members.setdefault((member.serial, member.public_key), evolve(member, revoked=is_revoked))
    return sorted(members.values(), key=lambda member: member.serial)


def member_of(certificate: Certificate) -> Member:
    roles = [VIEWER] if certificate.is_viewer else list(certificate.roles)
    return Member(certificate.name, certificate.serial, certificate.public_key.hex(), roles)


def _merge_definition(
    operator: Operator, archive: Archive, theirs: Definition | None
) -> Definition | None:
    ours = operator.definition
    winner = prevailing(ours, theirs)
    if winner is None:
        return None
    editions = [each.edition for each in (ours, theirs, *archive.lineages) if each is not None]
    rivals = {each for each in editions if each[0] == winner.number}
    if len(rivals) > 1 and winner.edition == max(editions) and winner.number < NUMBER_MAX:
        # Rival definitions share this number, so the winner gets a higher one.
        winner = _renumbered(operator, winner, winner.number + 1)
    _continue_lineage(operator, archive, winner)
    lineage = archive.newest
    if lineage is not None and lineage.edition == winner.edition:
        choices = unseal_choices(operator.authority, lineage.choices)
        path = operator.path / CHOICES
        if choices and read_present(path, SIGNED_BYTES_MAX) != choices:
            write_private(path, choices)
    if winner != ours:
        write_private(operator.path / DEFINITION, winner.signed)
    return winner


def _renumbered(operator: Operator, definition: Definition, number: int) -> Definition:
    tasks = definition.signed[SIGNATURE_BYTES + NUMBER_BYTES :]
    signed = operator.authority.sign(KIND, number.to_bytes(NUMBER_BYTES, "big") + tasks)
    return open_definition(signed, operator.authority.public)


def _continue_lineage(operator: Operator, archive: Archive, definition: Definition) -> None:
    """A winner that was signed again keeps its options, which can arrive after it."""
    lineage = archive.newest
    if lineage is None or definition.number == 1:
        return
    if _renumbered(operator, definition, definition.number - 1).edition == lineage.edition:
        earlier = (*lineage.earlier, lineage.edition)
        archive.add(sign_lineage(operator.authority, definition.edition, earlier, lineage.choices))


def _renew_due(operator: Operator, archive: Archive, revoked: frozenset[int], now_s: float) -> None:
    """A certificate for less than the usual time is the owner's decision, and so it ends."""
    for old in archive.certificates:
        is_usual = old.not_after_s - old.not_before_s >= VALID_DAYS * DAY_S
        is_due = now_s >= old.not_after_s - RENEW_DAYS * DAY_S
        if is_usual and is_due and old.serial not in revoked:
            renewed = certificates.encode(_extended(old, now_s))
            archive.add(operator.authority.sign(certificates.KIND, renewed))


def _extended(old: Certificate, now_s: float) -> Certificate:
    """Devices never believe a clock before the start of their certificate, and the clock here can
    be wrong. So the start moves by only one second, which marks the later edition.
    """
    overdue_days = max(0, int(now_s - old.not_after_s) // DAY_S)
    not_after_s = old.not_after_s + 1 + int((overdue_days + VALID_DAYS) * DAY_S)
    return evolve(old, not_before_s=old.not_before_s + 1, not_after_s=not_after_s)
