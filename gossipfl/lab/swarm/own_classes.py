"""The codec, the selection and the rule that all nodes of a swarm get from its options."""

from attrs import evolve, frozen

from gossipfl.common.class_files import split_class_file
from gossipfl.protocol.compression.plugin import check_own_codec
from gossipfl.protocol.coordinator.rules import validate_rule
from gossipfl.protocol.gossip.selection import is_random
from gossipfl.tasks.spec import ClusterSpec


@frozen
class OwnClasses:
    """Each is None for the default.  codec: FILE.py:Class.  rule: the one between peers."""

    codec: str | None = None
    selection: str | None = None
    rule: str | None = None

    @classmethod
    def of(cls, scheme: str, selection: str | None, rule: str | None) -> OwnClasses:
        """Raises ConfigError if one cannot be loaded."""
        check_own_codec(scheme)
        if rule is not None:
            validate_rule(rule)
        codec = scheme if split_class_file(scheme) else None
        return cls(codec, None if is_random(selection) else selection, rule)

    @property
    def features(self) -> set[str]:
        """As the table of conflicts names them."""
        given = {"selection": self.selection, "peer rule": self.rule}
        return {name for name, value in given.items() if value}

    @property
    def flags(self) -> list[str]:
        """Those of `gossipfl node`. A seed beside the nodes has at most the codec."""
        given = {"--scheme": self.codec, "--selection": self.selection, "--rule": self.rule}
        return [f"{flag}={value}" for flag, value in given.items() if value]

    def with_scheme(self, cluster: ClusterSpec) -> ClusterSpec:
        """A rule needs whole models, which replace the default scheme."""
        needs_plain = self.rule is not None and cluster.scheme == "anchored"
        return evolve(cluster, scheme="plain") if needs_plain else cluster
