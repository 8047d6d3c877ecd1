"""Baselines by name, as experiments and the command line write them."""

import math
from collections.abc import Callable
from typing import Final

from attrs import frozen

from gossipfl.cluster.agreement import NO_SETUP, CodecSetup
from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.baselines.aggregation import PREFIX, Aggregation, checked_rule
from gossipfl.lab.simulation.baselines.alone import ALONE, CENTRAL, Alone
from gossipfl.lab.simulation.baselines.choco import Choco
from gossipfl.lab.simulation.baselines.deepsqueeze import DeepSqueeze
from gossipfl.lab.simulation.baselines.double_squeeze import DoubleSqueeze
from gossipfl.lab.simulation.baselines.dpsgd import DPSGD
from gossipfl.lab.simulation.baselines.epidemic import Epidemic
from gossipfl.lab.simulation.baselines.fedavg import FedAvg
from gossipfl.lab.simulation.baselines.hegedus import Hegedus, Partitioned, Subsample
from gossipfl.lab.simulation.baselines.motef import MoTEF
from gossipfl.lab.simulation.baselines.ormandi import Ormandi
from gossipfl.lab.simulation.baselines.push_sum import PushSum
from gossipfl.lab.simulation.baselines.quasi_global import QuasiGlobal
from gossipfl.lab.simulation.baselines.sign import SignCodec
from gossipfl.lab.simulation.baselines.sparse_loco import SparseLoCo
from gossipfl.lab.simulation.baselines.teleportation import Teleportation
from gossipfl.lab.simulation.baselines.tokens import TokenAccounts
from gossipfl.lab.simulation.caching_codec import CachingCodec
from gossipfl.lab.simulation.checks import number_of
from gossipfl.lab.simulation.coordinated import Coordinated
from gossipfl.lab.simulation.world import Algorithm
from gossipfl.protocol.compression import Codec


@frozen
class Compression:
    """Makes the codecs of a run."""

    manifest: Manifest
    setup: CodecSetup

    def codec(self) -> Codec:
        return CachingCodec(self.manifest.make_codec(self.setup))

    def signs(self) -> Codec:
        return CachingCodec(SignCodec(self.manifest.parameters, self.manifest.ranges))


Make = Callable[[Compression, float], Algorithm]

PLAIN: Final[dict[str, Callable[[], Algorithm]]] = {
    "fedavg": FedAvg,
    "dpsgd": DPSGD,
    "push-sum": PushSum,
}
# Name -> (function that makes the algorithm with a number, default number).
TUNED: Final[dict[str, tuple[Make, float]]] = {
    "choco": (lambda made, step: Choco(made.codec(), step), 0.1),
    "choco-sign": (lambda made, step: Choco(made.signs(), step), 0.5),
    "deepsqueeze": (lambda made, step: DeepSqueeze(made.codec(), step), 0.1),
    "double-squeeze": (
        lambda made, ratio: DoubleSqueeze(made.codec(), made.manifest.keep_ratio, ratio),
        2,
    ),
    "el-local": (lambda _, fanout: Epidemic(int(fanout), oracle=False), 4),
    "el-oracle": (lambda _, fanout: Epidemic(int(fanout), oracle=True), 4),
    "hegedus": (lambda _, share: Hegedus(Subsample(share)), 1),
    "hegedus-parts": (lambda _, parts: Hegedus(Partitioned(int(parts))), 10),
    "hegedus-tokens": (lambda _, share: TokenAccounts(Subsample(share)), 1),
    "hegedus-tokens-parts": (lambda _, parts: TokenAccounts(Partitioned(int(parts))), 10),
    "motef": (lambda made, step: MoTEF(made.codec(), step), 0.1),
    "ormandi": (lambda _, regularisation: Ormandi(regularisation), 1e-4),
    "quasi-global": (lambda _, momentum: QuasiGlobal(momentum), 0.9),
    "seed": (lambda made, quorum: Coordinated(made.manifest, quorum, made.setup), 0.5),
    "sparse-loco": (lambda made, kept: SparseLoCo(made.codec(), kept), 0.95),
    "teleportation": (lambda _, active: Teleportation(int(active)), 4),
}
SERVER: Final = "fedavg:"
HELP: Final = (
    "fedavg, alone, central, dpsgd, quasi-global[:MOMENTUM], push-sum, choco[:STEP], "
    "choco-sign[:STEP], "
    "deepsqueeze[:STEP], double-squeeze[:RATIO], motef[:STEP], sparse-loco[:SHARE], "
    "teleportation[:ACTIVE], seed[:QUORUM], "
    "el-local[:FANOUT], el-oracle[:FANOUT], hegedus[:SHARE], hegedus-parts[:PARTS], "
    "hegedus-tokens[:SHARE], hegedus-tokens-parts[:PARTS] or ormandi[:LAMBDA]"
)


def make_baseline(text: str, manifest: Manifest, setup: CodecSetup = NO_SETUP) -> Algorithm:
    """The algorithm that `text` names: a form of HELP, or "rule:" or "fedavg:" and an aggregation
    rule.

    Raises ConfigError.
    """
    if text.startswith(PREFIX):
        return Aggregation(checked_rule(text.removeprefix(PREFIX)))
    if text.startswith(SERVER):
        return FedAvg(checked_rule(text.removeprefix(SERVER)))
    if text in (ALONE, CENTRAL):
        return Alone()
    if text in PLAIN:
        return PLAIN[text]()
    name, colon, number = text.partition(":")
    if name not in TUNED:
        raise ConfigError(f"algorithm {text[:40]!r} is unknown: write gossip, {HELP}")
    make, default = TUNED[name]
    if not math.isfinite(value := number_of(number) if colon else default):
        raise ConfigError(f"algorithm {text[:40]!r}: write a number after the colon")
    return make(Compression(manifest, setup), value)
