"""Runs a swarm until it has converged."""

import json
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import trio
from attrs import evolve

from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.listing import escaped
from gossipfl.errors import TrainingFailed
from gossipfl.lab.swarm.absences import Absences, ChurnPlan
from gossipfl.lab.swarm.evaluation import Scores, View, slowest_rounds
from gossipfl.lab.swarm.liveview import POLL_S, ProgressView
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.record import Point, Recorder, Result, list_absent, means_by_rows
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.learning.divergence import LASTING
from gossipfl.protocol.wire.groups import SIZE_MIN
from gossipfl.runtime.eventlog import former_log
from gossipfl.transports.fault_scripts.events import (
    Clock,
    Event,
    Kill,
    OnNodes,
    Pause,
    Restart,
    Resume,
)
from gossipfl.transports.fault_scripts.links import OnLinks
from gossipfl.transports.fault_scripts.script import QUIET, FaultScript

if TYPE_CHECKING:
    from gossipfl.lab.swarm.page import SwarmPage
    from gossipfl.lab.swarm.server_scores import ServerScores

# A smaller relative decrease of the loss does not count as an improvement.
GAIN: Final = 0.01
PATIENCE_ROUNDS: Final = 40
# Seconds after the last round and the last fault, after which a run with a waiting group ends.
STUCK_S: Final = 25.0
# The same for a run in which the training of all nodes fails.
FAILING_S: Final = 10.0
Metrics = dict[str, float]


class Convergence:
    """Observes the mean validation loss. It does not use test rows."""

    def __init__(self, rounds_min: int, rounds_max: int) -> None:
        self._rounds_min = rounds_min
        self._rounds_max = rounds_max
        self._best = float("inf")
        self._best_round = 0

    def reached(self, views: Sequence[View]) -> bool:
        """Whether to stop: after the minimum number of rounds without recent improvement, or at
        the maximum. While a group does not train, a constant loss is no convergence.
        """
        rounds = slowest_rounds(views)
        losses = [view.status.job.validation_loss for view in views]
        known = [loss for loss in losses if loss is not None]
        mean = sum(known) / len(known) if known else float("inf")
        if mean < (1 - GAIN) * self._best:
            self._best = mean
            self._best_round = rounds
        groups = filter(None, (view.status.job.group for view in views))
        if any(each.state != "training" or list_absent(each, views) for each in groups):
            self._best_round = rounds
        if rounds >= self._rounds_max:
            return True
        return rounds >= max(self._rounds_min, self._best_round + PATIENCE_ROUNDS)


async def run_swarm[T](
    swarm: Swarm,
    judge: Scores,
    convergence: Convergence,
    arguments: Sequence[str],
    title: str,
    at_end: Callable[[], Awaitable[T]],
    script: FaultScript = QUIET,
    server: "ServerScores | None" = None,
    page: "SwarmPage | None" = None,
    churn: ChurnPlan | None = None,
) -> tuple[Result, list[View], T]:
    """Start all nodes, observe them until they have converged, and stop them.

    at_end: awaited while the nodes are still running. Its result is returned too.
    script: faults. The run does not end before all of them have happened.
    server: runs the evaluation of an app's server.
    Raises NodeDied, or TrainingFailed if no node can train.
    """
    swarm.prepare(script)
    is_app = isinstance(swarm.manifest, ForeignManifest)
    model_bytes = 4 * swarm.manifest.parameters
    recorder = Recorder(title, model_bytes, judge)
    absences = Absences(swarm.members, churn)
    with ProgressView(title, model_bytes, judge.measure) as live:
        async with swarm.running(*arguments), trio.open_nursery() as nursery:
            if server is not None:
                nursery.start_soon(server.run, swarm.members)
            scoring = nursery.child_tasks
            start_s = trio.current_time()

            def report(event: Event | str) -> None:
                live.print_line(f"{trio.current_time() - start_s:.1f} s: {event}")
                recorder.happened(trio.current_time() - start_s, event)

            def show(views: Sequence[View]) -> None:
                point = recorder.note(trio.current_time() - start_s, views)
                live.show(views, point)
                if page is not None:
                    scores = {node.name: node.score for node in point.nodes}
                    page.show(swarm, [view.status for view in views], scores)

            def warn(text: str) -> None:
                if recorder.warn(text):
                    report(text)

            for error in swarm.left_out:
                warn(f"left out, because {error}")
            nursery.start_soon(run_script, swarm, script, arguments, report)
            rounds = 0
            moved_s = free_s = start_s
            while True:
                await trio.sleep(POLL_S)
                # Before the views, which would lack a node that starts later.
                is_done = nursery.child_tasks <= scoring
                online = await swarm.views()
                views = absences.with_absent(online)
                absences.follow(trio.current_time() - start_s)
                if not (online or absences.are_all_gone):  # they are away, or have just started
                    continue
                show(views)
                lasting, failing = _troubles(views)
                for text in lasting + failing:
                    warn(text)
                before = rounds
                rounds = slowest_rounds(online or views)
                if rounds != before or not is_done:
                    moved_s = trio.current_time()
                still_s = trio.current_time() - moved_s
                if still_s >= FAILING_S and len(failing) == len(views):
                    raise TrainingFailed(f"all nodes fail; {failing[0]}")
                waits = any(_waits(view, has_epochs=is_app) for view in views)
                if is_app and not waits:  # the time of a long epoch is no wait
                    free_s = trio.current_time()
                is_stuck = waits and min(still_s, trio.current_time() - free_s) >= STUCK_S
                if is_app and is_done and not is_stuck:
                    is_stuck = _cannot_begin(views, has_lost_nodes=bool(swarm.left_out))
                has_converged = absences.are_all_gone or convergence.reached(online)
                if (has_converged and is_done) or is_stuck:
                    absences.end()
                    last = await at_end()
                    break
            if is_app:  # only its nodes can evaluate an app
                for failure in await swarm.finish():
                    warn(failure)
                views = await swarm.views() or views
                lasting, _ = _troubles(views)
                for text in lasting:
                    warn(text)
                for view in (each for each in views if each.status.job.metrics_left_out):
                    recorder.warn(view.status.job.describe_left_out())
                show(views)
            if server is not None:
                await server.finish()
            nursery.cancel_scope.cancel()
    if page is not None:
        page.end()
    result = recorder.finish(views)
    if server is not None:
        warnings = tuple(filter(None, (*result.warnings, server.failure)))
        result = evolve(result, server=server.history, warnings=warnings)
    if is_app:
        result = evolve(result, history=read_rounds(swarm.members, result.curve))
    return result, views, last


def _troubles(views: Sequence[View]) -> tuple[list[str], list[str]]:
    """Sentences on the nodes that train despite a trouble, and on those that cannot train."""
    lasting = []
    failing = []
    for status in (view.status for view in views):
        job = status.job
        if job.trouble and job.trouble.startswith(LASTING):
            lasting.append(escaped(f"{status.name}: {job.trouble}"))
        elif job.trouble:
            text = f"{status.name} cannot train in round {job.rounds + 1}: {job.trouble}"
            failing.append(escaped(text))
    return lasting, failing


def _waits(view: View, *, has_epochs: bool) -> bool:
    """Such a node has no rounds until some group has trained. A long epoch is no reason to stop."""
    group = view.status.job.group
    if group is None or group.state not in ("waiting", "finished"):
        return False
    return not has_epochs or bool({*group.waits_for.values()} - {"silent"})


def _cannot_begin(views: Sequence[View], *, has_lost_nodes: bool) -> bool:
    """Whether each group of an app lacks a node, or has too few with rows."""
    present = {view.status.name for view in views}
    for group in (view.status.job.group for view in views):
        if group is None or group.sums or not group.members:
            return False
        with_rows = [name for name in group.members if group.waits_for.get(name) != "no_rows"]
        is_incomplete = has_lost_nodes and not present.issuperset(group.members)
        if len(with_rows) >= SIZE_MIN and not is_incomplete:
            return False
    return True


async def run_script(
    swarm: Swarm, script: FaultScript, arguments: Sequence[str], report: Callable[[Event], None]
) -> None:
    """Returns when all events have happened and all restarted nodes respond.

    arguments: flags with which nodes are started. report: called with each event when it happens.
    """

    async def do(member: Member, event: OnNodes) -> None:
        match event:
            case Kill():
                await member.kill()
            case Pause():
                member.pause()
            case Resume():
                member.resume()
            case Clock():
                member.jump(event.jump_s)
            case Restart():
                await member.stop()
                await swarm.start(member, *arguments)
                waiting.start_soon(member.wait_for_answer)

    start_s = trio.current_time()
    async with trio.open_nursery() as waiting:
        for event in script.events:
            await trio.sleep_until(start_s + event.at_s)
            report(event)
            if isinstance(event, OnLinks):
                await swarm.network.apply(event)
            elif isinstance(event, OnNodes):
                async with trio.open_nursery() as nursery:
                    for number in event.nodes:
                        nursery.start_soon(do, swarm.members[number], event)


def read_rounds(members: Sequence[Member], curve: Sequence[Point]) -> list[dict[str, Any]]:
    """For each round, the scores of the nodes that have made it, and their means by rows.

    They come from the nodes' events, because the curve is sampled by time, and misses rounds.
    The list ends with the slowest node, because later means would be of the faster ones only.
    """
    rows = defaultdict[str, dict[str, int]](dict)
    for look in (look for point in curve for look in point.nodes):
        rows[look.name] |= {"loss": look.weight, "accuracy": look.weight} | look.metric_rows
    rounds = defaultdict[int, dict[str, Metrics]](dict)
    for member in members:
        for log in former_log(member.events), member.events:
            for number, scores in _scores(log):
                rounds[number][member.name] = scores
    return [
        {"round": number, "mean": means_by_rows((nodes[x], rows[x]) for x in nodes), "nodes": nodes}
        for number, nodes in sorted(rounds.items())
        if number <= curve[-1].rounds
    ]


def _scores(log: Path) -> Iterator[tuple[int, Metrics]]:
    with suppress(FileNotFoundError), log.open(encoding="utf-8") as lines:
        for line in lines:
            with suppress(ValueError):  # a node that was killed can leave half a line
                if (event := json.loads(line))["event"] == "round":
                    usual = {"loss": event["validation_loss"], "accuracy": event["accuracy"]}
                    known = {name: x for name, x in usual.items() if x is not None}
                    yield event["round"], known | event.get("metrics", {})
