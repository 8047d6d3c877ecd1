"""The options that have no effect on an algorithm, such as the topology on FedAvg."""

from typing import Final

from attrs import fields_dict

from gossipfl.lab.simulation.scenario import Conditions

GRAPH: Final = frozenset({"topology", "renew_s", "repair_s"})
WEIGHTS: Final = frozenset({"mixing"})
COMPRESSION: Final = frozenset({"keep_ratio", "scheme"})
RESENDING: Final = frozenset({"resend_s"})
LINKS: Final = frozenset(fields_dict(Conditions))
DEVICES: Final = frozenset({"partition", "churn", "away_s", "faults", "speed_spread"})

_WITHOUT_GRAPH: Final = GRAPH | WEIGHTS | COMPRESSION | RESENDING
_RANDOM_WALK: Final = WEIGHTS | COMPRESSION | RESENDING
UNUSED: Final = {
    "gossip": WEIGHTS,
    "alone": _WITHOUT_GRAPH | LINKS,
    "central": _WITHOUT_GRAPH | LINKS | DEVICES,
    "seed": GRAPH | WEIGHTS,
    **dict.fromkeys(("double-squeeze", "sparse-loco"), GRAPH | WEIGHTS | RESENDING),
    **dict.fromkeys(("fedavg", "push-sum", "teleportation"), _WITHOUT_GRAPH),
    **dict.fromkeys(("el-local", "el-oracle"), _WITHOUT_GRAPH),
    **dict.fromkeys(("hegedus", "hegedus-parts", "ormandi"), _RANDOM_WALK),
    **dict.fromkeys(("hegedus-tokens", "hegedus-tokens-parts"), _RANDOM_WALK),
    **dict.fromkeys(("dpsgd", "quasi-global", "choco-sign", "rule"), COMPRESSION | RESENDING),
    **dict.fromkeys(("choco", "deepsqueeze", "motef"), RESENDING),
}


def unused_options(algorithm: object, scheme: str) -> frozenset[str]:
    """algorithm, scheme: as in `Experiment`. A program's own algorithm can use any other option."""
    name = algorithm.partition(":")[0] if isinstance(algorithm, str) else ""
    unused = UNUSED.get(name, frozenset())
    if name != "gossip":
        return unused | {"selection"}
    return unused | {"keep_ratio"} if scheme == "plain" else unused
