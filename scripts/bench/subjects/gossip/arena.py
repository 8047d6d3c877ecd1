"""Gossip schemes, run under the same conditions, scored, and shown as Markdown tables.

The target is FedAvg's final accuracy with the same data split and random seed, minus one point. The
final accuracy is the mean of the evaluations in the last 40 rounds. gossipfl is scored by the
running mean over rounds, which nodes predict with. Every other scheme is scored by its running mean
or its current models, whichever is better.

The bytes of a scheme are what a node has sent on average when the mean accuracy first reaches the
target. They are the encoded frames plus 20 bytes each for length, counter and tag. FedAvg's bytes
are the sum of both directions.
"""

import math
import statistics
from collections.abc import Sequence
from typing import Any, Literal

from attrs import field, frozen

from gossipfl.lab.simulation.measurement import Point
from gossipfl.protocol.gossip.allowance import Limits
from scripts.bench.common.figures import small
from scripts.bench.subjects.gossip.runs import Record, Run, load_record

PARTITIONS = {"iid": "iid", "dirichlet": "dirichlet:0.3"}
NODES = 16
EVERY = 5
ROUNDS = 300
FINAL_ROUNDS = 40
POINT = 0.01

# The models that nodes predict with, by which gossipfl is scored.
OURS = ("average",)

Held = Literal["validation", "test"]

KEEP = 0.01


@frozen
class Scheme:
    """One row of a table.

    settings, world, training: changed settings of the manifest, of the experiment and of the
        training.
    """

    name: str
    algorithm: str = "gossip"
    settings: dict[str, Any] = field(factory=dict)
    world: dict[str, Any] = field(factory=dict)
    training: dict[str, Any] = field(factory=dict)

    @property
    def is_ours(self) -> bool:
        """Whether this is gossipfl's scheme, with or without a seed."""
        return self.algorithm in ("gossip", "seed") and self.settings.get("scheme") != "plain"


FEDAVG = Scheme("FedAvg, both ways", "fedavg")


def anchored(keep_ratio: float) -> Scheme:
    """gossipfl's scheme."""
    return Scheme(f"anchored, {keep_ratio:.1%}", settings={"keep_ratio": keep_ratio})


def limited(most: int) -> Scheme:
    """gossipfl's scheme with a limit on the size of messages."""
    settings = {"keep_ratio": KEEP}
    world = {"limits": Limits(max_message_bytes=most)}
    return Scheme(f"anchored, at most {most} bytes", "gossip", settings, world)


@frozen
class Outcome:
    """The result of one scheme with one random seed.

    kilobytes, rounds: until the target. Infinite if it was not reached.
    """

    final: float
    worst: float
    kilobytes: float
    rounds: float
    frame_bytes: float
    total_kilobytes: float


@frozen(kw_only=True)
class Arena:
    """FedAvg and other schemes under the same conditions.

    training: changed training settings, for all schemes.
    world: changed settings of the experiment, for all schemes.
    """

    title: str
    task: str
    partition: str
    schemes: Sequence[Scheme]
    seeds: Sequence[int]
    nodes: int = NODES
    rounds: int = ROUNDS
    every: int = EVERY
    training: dict[str, Any] = field(factory=dict)
    world: dict[str, Any] = field(factory=dict)

    def run(self, scheme: Scheme, seed: int) -> Run:
        return Run(
            task=self.task,
            algorithm=scheme.algorithm,
            partition=self.partition,
            nodes=self.nodes,
            rounds=small(self.rounds, 2),
            seed=seed,
            every=small(self.every, 2),
            settings=scheme.settings,
            training={**self.training, **scheme.training},
            world={**self.world, **scheme.world},
        )

    def runs(self) -> list[Run]:
        """All runs that `judge` needs."""
        return [self.run(scheme, seed) for scheme in (FEDAVG, *self.schemes) for seed in self.seeds]

    def judge(self, held: Held = "test") -> dict[str, list[Outcome]]:
        """The outcomes of each scheme by name, one per random seed. FedAvg is the first."""
        return {
            scheme.name: [self._outcome(scheme, seed, held) for seed in self.seeds]
            for scheme in (FEDAVG, *self.schemes)
        }

    def _outcome(self, scheme: Scheme, seed: int, held: Held) -> Outcome:
        central = load_record(self.run(FEDAVG, seed))
        target = final(central.curve, _kinds(FEDAVG), held) - POINT
        record = load_record(self.run(scheme, seed))
        point = _reached(scheme, record, target, held)
        return Outcome(
            final=final(record.curve, _kinds(scheme), held),
            worst=final(record.curve, _kinds(scheme), held, "worst"),
            kilobytes=point.sent_bytes / 1000 if point else math.inf,
            rounds=point.rounds if point else math.inf,
            frame_bytes=record.sent_bytes * self.nodes / record.frames,
            total_kilobytes=record.sent_bytes / 1000,
        )


def final(
    curve: Sequence[Point], kinds: Sequence[str], held: Held = "test", part: str = "mean"
) -> float:
    """Accuracy in the last rounds, of the mean node or, if `part` is "worst", of the worst one."""
    last_s = curve[-1].time_s
    looks = [point for point in curve if point.time_s > last_s - FINAL_ROUNDS]
    return max(
        statistics.mean(getattr(getattr(getattr(look, kind), held), part) for look in looks)
        for kind in kinds
    )


def _kinds(scheme: Scheme) -> Sequence[str]:
    """The kinds of models by which a scheme can be scored."""
    return OURS if scheme.is_ours else ("average", "current")


def _reached(scheme: Scheme, record: Record, target: float, held: Held) -> Point | None:
    """The first evaluation in which the mean accuracy reaches the target."""
    for point in record.curve:
        if any(getattr(getattr(point, kind), held).mean >= target for kind in _kinds(scheme)):
            return point
    return None


def mean(outcomes: Sequence[Outcome], name: str) -> float:
    """The mean over random seeds. Infinite if one of them did not reach the target."""
    return statistics.mean(getattr(each, name) for each in outcomes)


HEAD = "| scheme | bytes a message | kB to target (by seed) | rounds | final | worst node |"


def table(arena: Arena) -> str:
    """A title, and one row per scheme."""
    lines = [f"### {arena.title}", "", HEAD, "|---|---|---|---|---|---|"]
    return "\n".join(lines + [_row(*item) for item in arena.judge().items()])


def _row(name: str, outcomes: Sequence[Outcome]) -> str:
    by_seed = ", ".join(number(each.kilobytes) for each in outcomes)
    return _line(
        [
            name,
            f"{mean(outcomes, 'frame_bytes'):.0f}",
            f"{number(mean(outcomes, 'kilobytes'))} ({by_seed})",
            number(mean(outcomes, "rounds")),
            f"{mean(outcomes, 'final'):.4f}",
            f"{mean(outcomes, 'worst'):.4f}",
        ]
    )


def _line(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"


def number(value: float) -> str:
    """A number with thousands separators, or a dash if it is infinite."""
    return f"{value:,.0f}" if math.isfinite(value) else "-"
