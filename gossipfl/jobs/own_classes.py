"""Checks the codec, the rule and the selection of a node's settings against its cluster."""

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.config import CLASS_KEYS, NodeConfig


def check_own_classes(config: NodeConfig, agreement: Agreement) -> None:
    """Raises ConfigError if one cannot be loaded, or if it does not suit the cluster."""
    if not any(getattr(config, key) for key in CLASS_KEYS):
        return
    # Few nodes need these.
    from gossipfl.protocol.compression.plugin import check_own_codec
    from gossipfl.protocol.coordinator.rules import validate_rule
    from gossipfl.protocol.gossip.selection import is_random
    from gossipfl.tasks.conflicts import check

    features = agreement.protection.features
    if agreement.scheme == "plain" or isinstance(agreement, Draft):  # a draft exchanges nothing
        features.add("scheme=plain")
    if config.rule:
        features.add("peer rule")
        validate_rule(config.rule)
    if not is_random(config.selection):
        features.add("selection")
    check_own_codec(config.scheme)
    check(features)
