"""The default pace beside an earlier release: the time until nodes have learnt.

Nodes of both versions run for the same time, on the same rows. The accuracy is the mean of their
shared models on test rows, and times count from the start of the processes.
"""

import math
import statistics
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import trio
from attrs import Factory, define

from gossipfl.common.options import read_options
from gossipfl.lab.spec import PartitionSpec
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.lab.swarm.work import Work, data_work
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.spec import ClusterSpec, ModelSpec
from scripts.bench.common.counters import cpu_s, enter_own_namespace
from scripts.bench.common.datasets import pen_digits_files, spambase_files
from scripts.bench.common.figures import Figures, Unavailable, progress, small
from scripts.bench.common.versions import Versions

NODES: Final = small(4, 2)
RUN_S: Final = 1200.0
QUICK_RUN_S: Final = small(60.0, 0.0)
# Between the starts of two clusters, so that they do not compete for the processor.
STAGGER_S: Final = small(60.0, 0.0)
# Each look costs the nodes processor time, so the pause is this share of the time so far.
LOOK_SHARE: Final = 0.07
POINT: Final = 0.01
# The time until an accuracy is reached varies by a third from run to run.
SHARE_MAX: Final = 1.5
LOST_POINTS_MAX: Final = 0.5


@define
class Curve:
    """For each look: its time, and the nodes' mean accuracy and processor seconds."""

    times_s: list[float] = Factory(list)
    accuracies: list[float] = Factory(list)
    used_s: list[float] = Factory(list)

    @property
    def final(self) -> float:
        return statistics.fmean(self.accuracies[-3:])

    def near_s(self, final: float) -> float:
        """When the accuracy was first within a point of this one, or infinity."""
        looks = zip(self.times_s, self.accuracies, strict=True)
        return next((time_s for time_s, accuracy in looks if accuracy >= final - POINT), math.inf)


def compare_learning(figures: Figures, versions: Versions, quick: bool) -> None:
    rows = {"pen-digits": _options_of(*pen_digits_files())}
    if not quick:
        rows |= {"watch": {"data": "watch"}, "spam": _options_of(*spambase_files())}
    curves = {(name, version): Curve() for name in rows for version in versions}

    async def run_all(folder: Path) -> None:
        works = {name: _divide(options, folder / name) for name, options in rows.items()}
        async with trio.open_nursery() as nursery:
            for (name, version), curve in curves.items():
                swarm = _swarm(works[name], folder / f"{name}-{version}", versions[version])
                nursery.start_soon(_follow, swarm, works[name], curve, run_s)
                await trio.sleep(STAGGER_S)

    run_s = QUICK_RUN_S if quick else RUN_S
    _leave_network()
    with tempfile.TemporaryDirectory() as temporary:
        trio.run(run_all, Path(temporary))
    for (name, version), curve in curves.items():
        figures.note(f"learnt-{name}-{version}", [curve.near_s(curve.final)], "s")
        figures.note(f"accuracy-{name}-{version}", [100 * curve.final], "%")
        figures.note(f"processor-{name}-{version}", curve.used_s[-1:], "s")
    for name in rows:
        now, earlier = (curves[name, version] for version in versions)
        earlier_s = earlier.near_s(earlier.final)
        figures.add(f"learnt-{name}", now.near_s(now.final) / earlier_s, "x", "<=", SHARE_MAX)
        figures.add(f"as-good-{name}", now.near_s(earlier.final) / earlier_s, "x", "<=", SHARE_MAX)
        points = 100 * (now.final - earlier.final)
        figures.add(f"accuracy-{name}", points, "points", ">=", -LOST_POINTS_MAX)


def _leave_network() -> None:
    if not enter_own_namespace():
        raise Unavailable("a network namespace")


def _options_of(train: Path, test: Path) -> dict[str, str]:
    return {"data": str(train), "test": str(test)}


def _divide(options: Mapping[str, str], folder: Path) -> Work:
    rows = read_options(PartitionSpec, options)
    work = data_work(NODES, rows, ModelSpec(), ClusterSpec(), folder)
    warm_kernels(manifest=work.manifest)
    return work


def _swarm(work: Work, folder: Path, variables: dict[str, str]) -> Swarm:
    swarm = Swarm(folder, work.manifest, work.sources)
    for number, member in enumerate(swarm.members):
        member.arguments += swarm.network.options(number)
        member.variables = variables
    return swarm


async def _follow(swarm: Swarm, work: Work, curve: Curve, run_s: float) -> None:
    start_s = trio.current_time()
    async with swarm.running():
        while True:
            views = await swarm.views()
            time_s = trio.current_time() - start_s
            accuracy = statistics.fmean(work.scores.score_view(view) or 0.0 for view in views)
            curve.times_s.append(time_s)
            curve.accuracies.append(accuracy)
            curve.used_s.append(statistics.fmean(map(cpu_s, _pids(swarm))))
            rounds = [view.status.job.rounds for view in views]
            progress(
                f"{swarm.directory.name} after {time_s:.0f} s: {100 * accuracy:.1f} %, "
                f"rounds {rounds}, {curve.used_s[-1]:.1f} processor seconds"
            )
            if time_s >= run_s:
                return
            await trio.sleep(min(max(1.0, LOOK_SHARE * time_s), run_s - time_s))


def _pids(swarm: Swarm) -> list[int]:
    return [member.process.pid for member in swarm.members if member.process]
