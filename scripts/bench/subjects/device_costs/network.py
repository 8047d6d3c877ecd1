"""Measures real nodes that have learnt: bytes of a day, and times to recover.

Run it as scripts/bench/device-costs network [--quick] [--only PART].
It needs root, 4 GB and 35 minutes.

Each node has a network namespace, mDNS, default settings and a part of the digits. All clusters run
at the same time, since they are mostly idle. The bytes of a day are those of whole IP packets in 20
minutes, times 72. mDNS has not reached its longest pause by then, so later days cost less.
"""

import math
import statistics
import tempfile
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

import trio
from attrs import frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.time_units import DAY_S
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.parts import make_parts
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.learning.models.sequential import perceptron
from gossipfl.tasks.reading import infer_schema
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import Figures, make_parser, need, progress, small
from scripts.bench.common.versions import variables_of, warm
from scripts.bench.subjects.device_costs.ethernet import Ethernet

PARTS: Final = ("day", "recovery", "strangers")
LEARN_S: Final = 780.0
WATCH_S: Final = 1200.0
SPLIT_S: Final = 240.0
PATIENCE_S: Final = 300.0
# With five nodes, each half has all the links that it wants.
HALF: Final = small(5, 1)
LIMIT: Final = 100_000
# Nodes, their flags, and the target in MB.
DAYS: Final = {
    "alone": (1, (), 0.5),
    "lan": (5, (), 1.5),
    "battery": (5, ("--preset", "battery"), 0.3),
    "limited": (3, ("--bytes-per-day", str(LIMIT)), LIMIT / 1e6),
}


@frozen
class Scenarios:
    """scale: of all waits."""

    figures: Figures
    scale: float

    async def measure_day(self, kind: str, task_status: trio.TaskStatus[None]) -> None:
        count, flags, target = DAYS[kind]
        network = Ethernet(count)
        with self._swarm(network, count) as swarm:
            async with swarm.running(*flags):
                task_status.started()
                await trio.sleep(self.scale * LEARN_S)
                before = statistics.mean(map(network.sent_bytes, range(count)))
                await trio.sleep(self.scale * WATCH_S)
                after = statistics.mean(map(network.sent_bytes, range(count)))
                status = await swarm.members[0].ask("status")
                progress(
                    f"{kind}: {status['rounds']} rounds, {status['exchanges']} "
                    f"exchanges, {network.sent_bytes(0)} bytes, budget {status.get('budget')}"
                )
        daily = (after - before) * DAY_S / (self.scale * WATCH_S)
        self._add(f"day-{kind}", daily / 1e6, "MB", target)

    async def measure_recovery(self, task_status: trio.TaskStatus[None]) -> None:
        last = 2 * HALF
        network = Ethernet(last + 1, twice_plugged=0)
        with self._swarm(network, last + 1) as swarm:
            newcomer = swarm.members.pop()
            left = swarm.members[:HALF]
            right = swarm.members[HALF:]
            async with swarm.running():
                task_status.started()
                await trio.sleep(self.scale * LEARN_S)
                network.move(range(HALF, last), "apart")
                await trio.sleep(self.scale * SPLIT_S)
                heal = partial(network.move, range(HALF, last), "whole")
                self._add("halves", await _until_exchange(heal, left, right), "s", 120)

                await trio.sleep(self.scale * SPLIT_S)
                pull = partial(network.pull_cable, 0)
                self._add("cable", await _until_exchange(pull, left[:1], swarm.members), "s", 10)

                await trio.sleep(self.scale * SPLIT_S / 4)
                swarm.members.append(newcomer)
                await swarm.start(newcomer)
                self._add("newcomer", await _until(partial(_has_exchanged, newcomer)), "s", 15)

    async def measure_meeting(self, task_status: trio.TaskStatus[None]) -> None:
        """Two halves that have begun apart."""
        network = Ethernet(4, apart=(2, 3))
        with self._swarm(network, 4) as swarm:
            async with swarm.running():
                task_status.started()
                await trio.sleep(self.scale * LEARN_S)
                join = partial(network.move, (2, 3), "whole")
                waited_s = await _until_exchange(join, swarm.members[:2], swarm.members[2:])
                self._add("strangers", waited_s, "s", 120)

    def _add(self, name: str, value: float, unit: str, target: float) -> None:
        progress(f"{name}: {value:.3g} {unit}")
        self.figures.add(name, value, unit, "<=", target)

    @contextmanager
    def _swarm(self, network: Ethernet, count: int) -> Iterator[Swarm]:
        train, test = digits_files()
        schema = infer_schema(train)
        manifest = Manifest(cluster="digits", schema=schema, layers=perceptron((32,)))
        with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as name:
            folder = Path(name)
            shares = max(count, 5)
            parts = make_parts(
                train, test, schema, "dirichlet:0.5", shares, None, folder / "parts", seed=0
            )
            swarm = Swarm(folder, manifest, from_files(parts.files[:count]), network)
            for member in swarm.members:
                member.variables = variables_of(ROOT)
            yield swarm


async def _has_exchanged(member: Member) -> bool:
    await member.wait_for_answer()
    return bool((await member.ask("status"))["exchanges"])


async def _until_exchange(
    event: Callable[[], None], ours: Sequence[Member], theirs: Sequence[Member]
) -> float:
    """Seconds from the event to an exchange between these two sets of nodes."""
    names = {member.name for member in theirs}

    async def count() -> set[tuple[str, str, int]]:
        return {
            (member.name, neighbour["name"], neighbour["exchanges"])
            for member in ours
            for neighbour in (await member.ask("status"))["neighbours"]
            if neighbour["name"] in names and neighbour["exchanges"]
        }

    async def has_changed() -> bool:
        return bool(await count() - before)

    event()
    before = await count()
    return await _until(has_changed)


async def _until(condition: Callable[[], Awaitable[bool]]) -> float:
    began_s = trio.current_time()
    with trio.move_on_after(small(PATIENCE_S, 3.0)):
        while not await condition():  # noqa: ASYNC110
            await trio.sleep(0.5)
        return trio.current_time() - began_s
    return math.inf


async def _run(scenarios: Sequence[Callable[..., Awaitable[None]]]) -> None:
    async with trio.open_nursery() as nursery:
        for scenario in scenarios:
            await nursery.start(scenario)  # in turn, because a start needs the processor


def main() -> None:
    parser = make_parser(__doc__, "a tenth of the time, in which the nodes have not learnt yet")
    parser.add_argument("--only", choices=PARTS, action="append", help="run only these parts")
    arguments = parser.parse_args()
    need("ip", "nsenter", "unshare", root=True)
    warm({"now": variables_of(ROOT)})
    figures = Figures()
    scenarios = Scenarios(figures, scale=small(0.1, 0.001) if arguments.quick else 1.0)
    chosen: list[Callable[..., Awaitable[None]]] = []
    parts = arguments.only or PARTS
    if "day" in parts:
        chosen += [partial(scenarios.measure_day, kind) for kind in list(DAYS)[: small(None, 1)]]
    if "recovery" in parts:
        chosen.append(scenarios.measure_recovery)
    if "strangers" in parts:
        chosen.append(scenarios.measure_meeting)
    trio.run(_run, chosen)
    figures.finish()
