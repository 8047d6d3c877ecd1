"""The groups of secure aggregation, as the operator signs them."""

from functools import cached_property
from typing import Any, Final

import attrs

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.summaries.summed import summed_summaries
from gossipfl.errors import ConfigError
from gossipfl.protocol.groups.session import Terms
from gossipfl.protocol.security.certificates import NAME
from gossipfl.protocol.security.fields import check_size, check_whole, pack, unpack
from gossipfl.protocol.security.identity import KEY_BYTES
from gossipfl.protocol.security.revocations import SERIAL_MAX
from gossipfl.protocol.wire.groups import SIZE_MAX, SIZE_MIN

USUAL_SIZE: Final = 4

# Serial number, public key and name, as in the certificate.
Member = tuple[int, bytes, str]
# The first member that the others can reach is the host.
Group = tuple[Member, ...]


def _check_groups(_: object, __: object, groups: Any) -> None:
    if not isinstance(groups, tuple) or not all(isinstance(each, tuple) for each in groups):
        raise ConfigError("groups are lists of devices")
    for group in groups:
        if not SIZE_MIN <= len(group) <= SIZE_MAX:
            raise ConfigError(f"a group has {SIZE_MIN} to {SIZE_MAX} devices, not {len(group)}")
    members = [member for group in groups for member in group]
    for each in members:
        is_triple = isinstance(each, tuple) and len(each) == 3 and isinstance(each[2], str)
        if not is_triple or not NAME.fullmatch(each[2]):
            raise ConfigError("a member is a serial number, a key and a name")
        check_whole("serial", each[0], 1, SERIAL_MAX)
        check_size("key", each[1], KEY_BYTES, KEY_BYTES)
    if len({key for _, key, _ in members}) < len(members):
        raise ConfigError("a device is in one group only")


def _check_serials(_: object, __: object, serials: Any) -> None:
    if not isinstance(serials, tuple):
        raise ConfigError("consent is a list of serial numbers")
    for each in serials:
        check_whole("serial", each, 1, SERIAL_MAX)


@attrs.frozen(slots=False)
class Groups:
    """Disjoint groups. Raises ConfigError for values outside the limits.

    consent: serial numbers of the devices that may have been in another group. The difference of
        two groups' sums shows the devices that are in only one of them. So other devices refuse a
        new group.
    """

    groups: tuple[Group, ...] = attrs.field(validator=_check_groups)
    consent: tuple[int, ...] = attrs.field(default=(), validator=_check_serials)

    @cached_property
    def body(self) -> bytes:
        """The bytes that the operator signs."""
        return pack(self.groups, self.consent)

    def number_of(self, key: bytes) -> int | None:
        """The place of the group that has the device with this public key."""
        found = (at for at, group in enumerate(self.groups) if key in keys_of(group))
        return next(found, None)


def keys_of(group: Group) -> list[bytes]:
    return [key for _, key, _ in group]


def divide(count: int, size: int | None = None) -> list[range]:
    """The devices 0 to `count` - 1 in groups whose sizes differ by at most one.

    A group has fewer than `size` devices only if there are too few, or if it would otherwise have
    more than SIZE_MAX. Raises ConfigError for fewer than SIZE_MIN devices, and for another size.
    size: None for USUAL_SIZE, except that no group is large enough for two. An absent device stops
        its whole group.
    """
    most, size = (SIZE_MAX, size) if size is not None else (2 * SIZE_MIN - 1, USUAL_SIZE)
    if not SIZE_MIN <= size <= SIZE_MAX:
        raise ConfigError(f"a group has {SIZE_MIN} to {SIZE_MAX} devices, not {size}")
    if count < SIZE_MIN:
        raise ConfigError(
            f"secure aggregation needs at least {SIZE_MIN} devices, not {count}: with two, each "
            "could subtract its own update from the sum"
        )
    number = max(count // size, -(-count // most))
    return [range(count * at // number, count * (at + 1) // number) for at in range(number)]


def read_groups(body: bytes) -> Groups:
    """Raises Untrusted if they are not valid."""
    return unpack("groups", body, Groups, ("groups", "consent"))


def neighbours_of(number: int, count: int) -> list[int]:
    """The groups whose hosts link to that of this one: at most six, at three distances."""
    distances = {round(count ** (third / 3)) for third in range(3)}
    return sorted({(number + s * each) % count for each in distances for s in (1, -1)} - {number})


def terms_of(manifest: Agreement) -> Terms:
    if isinstance(manifest, ForeignManifest):
        return Terms(
            manifest.id,
            tuple(spec.shape for spec in manifest.arrays if spec.shared),
            manifest.initial(),
            manifest.with_statistics(manifest.sparse_codec()),
            inputs=0,
            corrects=True,
            allows_idle=True,
            has_epochs=True,
            statistics=manifest.layout.summed,
        )
    assert isinstance(manifest, Manifest)
    model = manifest.model()
    private = set(manifest.split().private.tolist())
    shapes = (tensor.shape for bound in model.bound for tensor in bound.tensors)
    starts = (start for _, start, _ in model.tensors)
    return Terms(
        manifest.id,
        tuple(shape for shape, start in zip(shapes, starts, strict=True) if start not in private),
        manifest.initial(),
        manifest.sparse_codec(),
        manifest.groups if manifest.pools_statistics else 0,
        corrects="noised" not in manifest.protection.rules("updates"),
        allows_idle=manifest.continual,
        layout=summed_summaries(manifest),
    )


def step_size_of(manifest: Agreement, rounds: int) -> float:
    """`Learner.step_size` after these rounds, by the settings alone."""
    if isinstance(manifest, ForeignManifest):
        return float(manifest.corrected)
    assert isinstance(manifest, Manifest)
    steps = manifest.training.local_steps
    is_noised = "noised" in manifest.protection.rules("updates")
    return 0.0 if is_noised else manifest.training.pace(rounds * steps, steps)[1]
