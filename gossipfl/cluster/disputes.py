"""What the owner is told when two holders of the signing key have decided differently."""

from collections.abc import Callable, Iterable, Iterator
from itertools import combinations

from attrs import frozen

from gossipfl.cluster.archive import Archive
from gossipfl.protocol.security.certificates import Certificate


@frozen
class Dispute:
    """problem, advice: one or two sentences each."""

    problem: str
    advice: str


def find_disputes(archive: Archive, revoked: frozenset[int]) -> list[Dispute]:
    """All members with the same archive and revocations find the same ones."""
    members = [each for each in archive.certificates if each.serial not in revoked]
    # The viewers of two computers with one host name do no harm.
    devices = [each for each in members if not each.is_viewer]
    disputes = [_same_name(*pair) for pair in _pairs(devices, lambda each: each.name)]
    disputes += [_same_serial(*pair) for pair in _pairs(members, lambda each: each.serial)]
    if archive.lost is not None:
        disputes.append(
            Dispute(
                "Two holders of the signing key have defined the cluster without knowing of each "
                "other. One definition has lost.",
                "`gossipfl cluster show` has the one that counts. Run `gossipfl cluster define`, "
                "with the change that it lacks or without any.",
            )
        )
    return disputes


def _pairs(
    members: Iterable[Certificate], shared: Callable[[Certificate], object]
) -> Iterator[tuple[Certificate, Certificate]]:
    """The first two different devices with each value of `shared`."""
    groups: dict[object, dict[bytes, Certificate]] = {}
    for member in members:
        groups.setdefault(shared(member), {}).setdefault(member.public_key, member)
    for group in groups.values():
        if pair := next(combinations(group.values(), 2), None):
            yield pair


def _same_name(first: Certificate, second: Certificate) -> Dispute:
    return Dispute(
        f"Two devices were admitted as {first.name}. Number {first.serial} keeps the name, and "
        f"number {second.serial} lost it.",
        f"Run `gossipfl cluster revoke --serial {second.serial}`, and admit that device under "
        f"another name. If it replaces the other one, revoke number {first.serial} instead.",
    )


def _same_serial(first: Certificate, second: Certificate) -> Dispute:
    return Dispute(
        f"{first.name} and {second.name} were both admitted with the number {first.serial}, so a "
        "revocation excludes both.",
        f"Run `gossipfl cluster revoke {first.name}`, and admit both again.",
    )
