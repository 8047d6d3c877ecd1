"""The microcontrollers of a cluster. Their firmware fixes the model, also while they are off."""

import json
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import read_present, write_private
from gossipfl.errors import StateError
from gossipfl.operator.directory import Operator
from gossipfl.operator.ledger import BYTES_MAX, Member
from gossipfl.protocol.wire.generation import serves_chip
from gossipfl.protocol.wire.releases import GROUPS

if TYPE_CHECKING:
    from gossipfl.node.device import Device

# File in the cluster's directory with the public keys of the members that a gateway has served.
CHIPS: Final = "chips.json"
# Precedes a second entry for each that was served before secure aggregation began. A later one is
# a gateway itself, which takes part in a group.
SINGLE: Final = "single "


def note_served_chips(operator: Operator, device: "Device") -> None:
    """Call `note_chips` with those among the present members."""
    agent = device.agent
    records = (each.record for each in agent.peers.overlay.members) if agent else ()
    pairs = ((each.instance, each.certificate.public_key) for each in records)
    note_chips(operator, [key.hex() for instance, key in pairs if serves_chip(instance, key)])


def note_chips(operator: Operator, keys: Iterable[str]) -> None:
    """Remember these members, by their hexadecimal keys. Raises StateError."""
    known = _read(operator)
    more = known.union(keys)
    if more and not (operator.manifest.has_groups or operator.newest_release(GROUPS)):
        more |= {SINGLE + key.removeprefix(SINGLE) for key in more}
    if more != known:
        write_private(operator.path / CHIPS, json.dumps(sorted(more)).encode())


def chip_names(operator: Operator) -> list[str]:
    """Those that are not revoked. Raises StateError."""
    known = _read(operator)
    return [each.name for each in operator.devices if each.public_key in known]


def protected_learners(operator: Operator) -> list[Member]:
    """The devices that can train with a protection. A group would wait for a chip for ever."""
    known = _read(operator)
    return [each for each in operator.learners if SINGLE + each.public_key not in known]


def outdated_chips(operator: Operator, old: Agreement | None, new: Agreement | None) -> list[str]:
    """The names of the chips whose firmware for `old` cannot run `new`. Raises StateError."""
    names = chip_names(operator)
    if not (names and isinstance(old, Manifest) and isinstance(new, Manifest)):
        return []
    # Clusters without chips do without the gateway's code.
    from gossipfl.microcontrollers.gateway.suitability import needs_new_firmware

    return names if needs_new_firmware(old, new) else []


def _read(operator: Operator) -> set[str]:
    path = operator.path / CHIPS
    try:
        keys: Sequence[object] = json.loads(read_present(path, BYTES_MAX) or "[]")
        return set(map(str, keys))
    except ValueError, TypeError, RecursionError:
        raise StateError(f"{path} is damaged: delete it") from None
