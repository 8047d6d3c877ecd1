"""The options of experiments: how rows are divided among nodes, and what is simulated.

Each field is a flag of the commands and a keyword of the Python functions that take its class.
"""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve, frozen

from gossipfl.cluster.privacy.terms import MIXING_ROUNDS, ROUNDS_A_STEP, STEPS
from gossipfl.common.options import POSITIVE, SHARE, Within, part
from gossipfl.common.toml import setting
from gossipfl.config import FORMAT_KEYS
from gossipfl.errors import OptionError
from gossipfl.lab.notes import note_remarks
from gossipfl.lab.simulation.scenario import Scenario
from gossipfl.protocol.wire.groups import SIZE_MAX, SIZE_MIN
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

if TYPE_CHECKING:  # `--help` loads this file
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.data.preprocessing.arrays import Arrays
    from gossipfl.lab.simulation.attacks.base import Attack
    from gossipfl.lab.simulation.baselines.aggregation import AnyRule
    from gossipfl.lab.simulation.experiment import MakeAlgorithm
    from gossipfl.tasks.manifests import Show
    from gossipfl.topologies.base import Topology

NODES_MAX: Final = 1_000_000
ROUNDS: Final = 150
# For all noised steps, and for the exchanges after them.
PRIVATE_ROUNDS: Final = STEPS * ROUNDS_A_STEP + MIXING_ROUNDS
TOPOLOGY: Final = (
    "Topology: complete, ring, torus, random:4, base:2 and others (see `gossipfl topology list`), "
    "or edges:FILE."
)
SELECTION: Final = (
    "Peer selection, which chooses the neighbour of each exchange: random (the default), "
    "FILE.py:Class, or a plug-in's name."
)


def _as_given(given: Any) -> Any:
    """A name, or the object of a program."""
    return given


def _data(given: Any) -> "Path | Arrays":
    from gossipfl.data.datasets.named import find_file

    return find_file(given) if isinstance(given, str) else given


def share_or_file(given: Any) -> float | Path:
    """A number is a share, any other text the name of a file."""
    try:
        share = float(str(given))
    except ValueError:
        return Path(given)
    if not 0 <= share < 1:
        raise ValueError(f"{share} is not in the range 0<=x<1")
    return share


@frozen(kw_only=True)
class PartitionSpec:
    """A data file, and its division among nodes."""

    data: "Path | Arrays | None" = setting(
        None,
        "File whose rows are divided among the nodes, such as a .csv or .xlsx.  watch: exercises "
        "of ten people with a smartwatch, which gossipfl contains. Also a folder with MNIST, CIFAR "
        "or LEAF as published.",
        metavar="PATH",
        parse=_data,
    )
    partition: str = setting(
        "iid",
        "Rule that divides the rows: iid, dirichlet:ALPHA or shards:K (low: few classes per node), "
        "quantity:ALPHA (low: unequal numbers of rows), feature:SIGMA (features are scaled and "
        "shifted per node) or by-group (a node for each file of a folder, or value of --group).",
    )
    group: str | None = setting(
        None, "Column with the group of each row, for by-group and CSV files."
    )
    test: "Path | Arrays | None" = setting(
        None,
        "File with test rows. Default: a fifth of --data, which no node trains on; in simulations, "
        "the share --held-back.",
        metavar="PATH",
        parse=_data,
    )
    given: frozenset[str] = frozenset()

    @property
    def source(self) -> "Path | Arrays":
        """`data`. Raises ConfigError without it."""
        if self.data is None:
            raise OptionError(
                "say what to learn from: --data FILE, such as a .csv, or --data watch"
            )
        return self.data

    def manifest(
        self, name: str, spec: ModelSpec, cluster: ClusterSpec, show: "Show | None" = None
    ) -> "Manifest":
        """The manifest of a cluster whose nodes have these rows. Raises ConfigError, DataError.

        show: by default, the remarks on the rows are printed.
        """
        from gossipfl.exports.model_files import read_model_file
        from gossipfl.tasks.manifests import continued_manifest, make_manifest

        like = self.source
        if cluster.start is not None:
            start = read_model_file(Path(cluster.start))
            given = spec.given - {*FORMAT_KEYS}
            return continued_manifest(name, start, spec, cluster, given)
        if self.group is not None:
            spec = evolve(spec, without=(*spec.without, self.group))
        return make_manifest(
            name, spec, cluster, like=like, show=show or partial(note_remarks, like)
        )


@frozen(kw_only=True)
class SimulationSpec(Scenario):
    """One simulation, except for its number of nodes."""

    rows: PartitionSpec = part(PartitionSpec)
    held_back: float = setting(
        0.15,
        "Share of --data for validation. Without --test, the same share is used for testing. 0: "
        "the nodes are evaluated on their training rows.",
        SHARE,
    )
    baseline: "str | MakeAlgorithm | None" = setting(
        None,
        "Algorithm to simulate: gossip (that of gossipfl, the default), fedavg, alone (no "
        "exchanges), central (all rows on one node), dpsgd, "
        "quasi-global[:MOMENTUM], push-sum, choco[:STEP], "
        "choco-sign[:STEP], deepsqueeze[:STEP], el-local[:FANOUT], el-oracle[:FANOUT], "
        "hegedus[:SHARE], hegedus-parts[:PARTS], hegedus-tokens[:SHARE], "
        "hegedus-tokens-parts[:PARTS], double-squeeze[:RATIO], motef[:STEP], ormandi[:LAMBDA], "
        "seed[:QUORUM], sparse-loco[:SHARE], teleportation[:ACTIVE].",
        metavar="NAME",
        parse=_as_given,
    )
    selection: str | type | None = setting(
        None,
        f"{SELECTION} Other algorithms than gossip ignore it.",
        metavar="NAME",
        parse=_as_given,
    )
    rule: "AnyRule | None" = setting(
        None,
        "Aggregation rule: mean, median, trimmed:SHARE, krum:ATTACKERS, multi-krum:ATTACKERS:KEPT, "
        "a plug-in's name or FILE.py:Class. In synchronous rounds, nodes send whole models to all "
        "neighbours, and merge them by this rule. With --scheme plain or --selection, they "
        "exchange with one at a time, as real nodes do. With --baseline fedavg, the server merges.",
        metavar="NAME",
        parse=_as_given,
    )
    attack: "str | Attack | None" = setting(
        None,
        "Behaviour of the attackers: random, signflip, alie, ipm, dissensus, slowdrift, minmax "
        "(each optionally with :STRENGTH) or labelflip.",
        metavar="NAME",
        parse=_as_given,
    )
    topology: "str | Topology" = setting("random:4", TOPOLOGY, parse=_as_given)
    rounds: int | None = setting(
        None,
        "Number of rounds of a node with mean speed. A round is local training and one exchange.  "
        f"[default: {ROUNDS}, or {PRIVATE_ROUNDS} with --privacy]",
        Within(1),
    )
    churn: float | Path = setting(
        0.0,
        "Share of the time for which each node is offline, or a CSV file with the online times: "
        "node (from 0), from_s, to_s.",
        metavar="SHARE|FILE",
        parse=share_or_file,
    )
    away_s: float = setting(
        10.0, "Mean virtual seconds for which a node is offline, if --churn is a share.", POSITIVE
    )
    faults: Path | None = setting(
        None, "TOML file with faults, as for `gossipfl swarm`, in virtual seconds.", metavar="FILE"
    )
    bytes_per_day: int | None = setting(
        None, "Most bytes that a node sends in 24 virtual hours. Default: no limit."
    )
    max_message_bytes: int | None = setting(
        None, "Longest message of an exchange, in bytes. Deltas shrink to fit. Default: no limit."
    )
    group_size: int | None = setting(
        None,
        "Number of nodes in a group of --secure-aggregation. Groups are larger if it does not "
        "divide the number of nodes.  [default: 4, or 3 to 5]",
        Within(SIZE_MIN, SIZE_MAX),
    )
    learning: ModelSpec = part(ModelSpec)
    cluster: ClusterSpec = part(ClusterSpec)
