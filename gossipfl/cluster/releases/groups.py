"""The groups of secure aggregation, as releases."""

from attrs import frozen

from gossipfl.cluster.groups import Groups, read_groups
from gossipfl.cluster.releases.bounds import Bounds
from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.release import SALT_BYTES, Release
from gossipfl.protocol.wire.releases import GROUPS


@frozen
class GroupBounds(Bounds[Groups]):
    """Requirements for groups. Each node checks the consent for itself."""

    subject = GROUPS
    takes_time = False

    def check(self, release: Release) -> None:
        super().check(release)
        read_groups(release.settings)

    def read(self, release: Release, content: Content) -> Groups:
        return read_groups(release.settings)


def compose_groups(number: int, manifest_id: bytes, groups: Groups) -> Release:
    """Raises ConfigError if they are too many."""
    salt = bytes(SALT_BYTES)
    body = groups.body
    return Release(number=number, manifest_id=manifest_id, salt=salt, subject=GROUPS, settings=body)
