"""Unites a backup with what this computer knows, so that a restore undoes nothing."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from attrs import evolve

from gossipfl.cluster.draft import open_definition
from gossipfl.cluster.releases.envelope import decode_file
from gossipfl.cluster.releases.release import open_release
from gossipfl.errors import GossipFLError, Untrusted
from gossipfl.operator.directory import CHOICES, DEFINITION, RELEASES
from gossipfl.operator.ledger import Member
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.revocations import RevocationList, open_revocations, split_lists

KEY: Final = "authority.key"
REVOCATIONS: Final = "revocations"
# No command changes these files, so one that differs from the backup is damaged.
_CONSTANT: Final = (KEY, "cluster.key", "manifest", "start")

Files = Mapping[str, bytes]


def merge_files(present: Files, saved: Files, authority: bytes) -> dict[str, bytes]:
    """Each file of both directories. Of signed ones, the newer counts, and else the present one."""

    def definition_number(signed: bytes) -> int:
        return open_definition(signed, authority).number

    def release_number(file: bytes) -> int:
        return open_release(decode_file(file)[0], authority).number

    def is_newer(name: str, number_of: Callable[[bytes], int]) -> bool:
        return _number(saved.get(name), number_of) > _number(present.get(name), number_of)

    taken = [*_CONSTANT, *(name for name in RELEASES.values() if is_newer(name, release_number))]
    if is_newer(DEFINITION, definition_number):
        taken += [DEFINITION, CHOICES]
    return {**saved, **present, **{name: saved[name] for name in taken if name in saved}}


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


def merge_members(lists: Iterable[Sequence[Member]], revoked: frozenset[int]) -> list[Member]:
    """Each device of these lists once, as the first list that has it describes it."""
    members: dict[tuple[int, str], Member] = {}
    for member in (member for listed in lists for member in listed):
        is_revoked = member.revoked or member.serial in revoked
        members.setdefault((member.serial, member.public_key), evolve(member, revoked=is_revoked))
    return sorted(members.values(), key=lambda member: member.serial)


def _number(content: bytes | None, number_of: Callable[[bytes], int]) -> int:
    """-1 for a missing or damaged file."""
    with suppress(GossipFLError):
        if content is not None:
            return number_of(content)
    return -1
