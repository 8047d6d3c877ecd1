"""Revokes a device, and signs that all members drop its summaries. See `FORGET_KEY`."""

from gossipfl.cluster.archive import FORGET_KEY
from gossipfl.errors import ConfigError
from gossipfl.operator.directory import PEER, Operator, admissions_of
from gossipfl.operator.ledger import write_ledger
from gossipfl.operator.places import cluster_flag
from gossipfl.protocol.security import certificates


def forget(operator: Operator, device: str | int, known: bytes | None = None) -> bytes:
    """Like `Operator.revoke`, with the order to forget.

    device: its name or its serial number. Raises ConfigError if several devices had the name.
    """
    with operator.locked():
        serial = device if isinstance(device, int) else _serial_of(operator, device)
        serials = admissions_of(operator.members, serial)
        signed = operator.revoke_serials(operator.ledger, serials, known)
        orders = [_sign_order(operator, number) for number in sorted(serials)]
        write_ledger(operator.path, operator.ledger.adding(*orders))
    return signed


def _serial_of(operator: Operator, name: str) -> int:
    """After a replacement, the name alone could revoke the successor by mistake."""
    newest = {member.public_key: member for member in operator.members if member.name == name}
    if not newest:
        show = f"gossipfl cluster show{cluster_flag(operator.path)}"
        raise ConfigError(f"no device named {name} is admitted; see `{show}`")
    if len(newest) > 1:
        choices = " or ".join(
            f"--serial {member.serial} ({'revoked' if member.revoked else 'a member'})"
            for member in newest.values()
        )
        raise ConfigError(f"several devices have had the name {name}: give {choices} instead")
    (member,) = newest.values()
    return member.serial


def _sign_order(operator: Operator, serial: int) -> bytes:
    """All holders of the key sign the same bytes."""
    order = certificates.Certificate(
        cluster_id=operator.cluster_id,
        name=f"forgotten-{serial}",
        roles=(PEER,),
        public_key=FORGET_KEY,
        serial=serial,
        not_before_s=0,
        not_after_s=0,
    )
    return operator.authority.sign(certificates.KIND, certificates.encode(order))
