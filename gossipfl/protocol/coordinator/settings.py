"""Settings of a seed's coordinator. Each field is a flag of `gossipfl seed` and a key of its
TOML file.
"""

from attrs import frozen
from attrs.validators import ge, gt, in_, le

from gossipfl.common.toml import setting
from gossipfl.errors import ConfigError
from gossipfl.protocol.coordinator.names import NAMES, RULES, Name


def _check_rule(_: object, __: object, value: str) -> None:
    if value != "mean":  # a usual seed loads the engine only after it has read its settings
        from gossipfl.protocol.coordinator.rules import validate_rule

        validate_rule(value)


@frozen(kw_only=True)
class CoordinatorSettings:
    """The coordinator works in rounds. With `buffer`, it makes a step after a number of updates
    instead.

    That is FedBuff (Nguyen et al. 2022, arXiv:2106.06639). Raises ValueError for values outside the
    limits, and ConfigError for an unknown rule.
    """

    rule: str = setting(
        "mean",
        f"Rule that combines the updates of a round: {RULES}, a plug-in's name, or FILE.py:Class. "
        "Rules other than mean need a cluster with --trust open.",
        _check_rule,
    )
    optimizer: Name = setting(
        "average",
        f"Optimizer that applies the result to the model: {', '.join(NAMES)}.",
        in_(NAMES),
    )
    learning_rate: float = setting(
        1.0,
        "Learning rate of the optimizer. 1: plain averaging. About 0.01 suits adam and yogi.",
        gt(0),
        le(100),
    )
    tau: float = setting(
        0.001, "Term of adam and yogi that damps parameters with small updates (tau).", gt(0), le(1)
    )
    clip_norm: float = setting(
        0.0, "Largest norm of an update; longer ones are scaled down. 0 disables it.", ge(0)
    )
    cohort: int = setting(
        0,
        "Number of updates that end a round. 0: those of all clients that received its model.",
        ge(0),
    )
    over_selection: float = setting(
        0.3, "Share of additional clients that receive the model, with --cohort.", ge(0), le(10)
    )
    quorum: float = setting(
        0.5, "Share of a round's updates that is enough after --deadline-s.", gt(0), le(1)
    )
    deadline_s: float = setting(
        30.0,
        "Seconds from a round's first update until --quorum is enough. After twice this time the "
        "round ends in any case.",
        gt(0),
    )
    buffer: int = setting(
        0, "Number of updates per step, without rounds (FedBuff). 0: rounds.", ge(0)
    )
    staleness_max: int = setting(
        20, "Largest age, in rounds, of the model that an update started from.", ge(0)
    )
    samples_max: int = setting(
        10_000_000, "Reject updates that claim more samples than this.", ge(1)
    )
    clients_max: int = setting(1024, "Largest number of clients.", ge(1), le(100_000))

    def check_trust(self, trust: str) -> None:
        """Raises ConfigError for a rule that does not work with the cluster's updates.

        With trust "closed", clients send a small part of an update's entries, each client others.
        An entry that most clients did not send is 0 for a median, and the model hardly moves.
        """
        if trust != "open" and self.rule != "mean":
            raise ConfigError(
                f"rule {self.rule!r} needs complete updates, which clients send only in clusters "
                "that were created with --trust open: use the rule mean"
            )
