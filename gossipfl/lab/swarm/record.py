"""The record of a swarm's run: evaluations, faults and results."""

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence
from statistics import fmean
from typing import Any, Final

from attrs import asdict, field, frozen

from gossipfl.common.listing import join
from gossipfl.fleet.groups import GroupStatus
from gossipfl.lab.swarm.evaluation import (
    Evaluator,
    OwnAccuracies,
    Scores,
    View,
    consensus_distance,
    distances_from_mean,
    slowest_rounds,
)
from gossipfl.transports.fault_scripts.events import Event

# An app can put new words into each error.
WARNINGS_MAX: Final = 20


@frozen(kw_only=True)
class NodePoint:
    """The state of one node at one time.

    score: None if it cannot be measured. distance: distance of its model from the mean of all.
    rounds, exchanges, sent_bytes: since the start. loss: on the node's own validation rows, if
        known. metrics: those of an app by name, and the rows on which each was measured.
    weight: of its score and loss in means: the rows of an app's evaluation, otherwise 1.
    """

    name: str
    score: float | None
    distance: float
    rounds: int
    exchanges: int
    sent_bytes: int
    loss: float | None = None
    metrics: dict[str, float] = field(factory=dict)
    metric_rows: dict[str, int] = field(factory=dict)
    weight: int = 1


@frozen(kw_only=True)
class Point:
    """The state of the swarm at one time.

    time_s: seconds since all nodes were running. rounds: see `slowest_rounds`.
    nodes: the nodes that responded. Sums are over these; mean and worst are over those with a
        score.
    metrics: those of an app, see `weighted_metrics`.
    """

    time_s: float
    rounds: int
    mean: float | None
    worst: float | None
    consensus_distance: float
    sent_bytes: int
    nodes: tuple[NodePoint, ...]
    metrics: dict[str, float] = field(factory=dict)

    @property
    def loss(self) -> float | None:
        """The weighted mean of the nodes' losses."""
        return weighted_mean((node.loss for node in self.nodes), self.nodes)


def weighted_mean(values: Iterable[float | None], nodes: Iterable[NodePoint]) -> float | None:
    """The mean of those of the nodes' values that are known, or None."""
    known = [(x, node.weight) for x, node in zip(values, nodes, strict=False) if x is not None]
    return fmean(*zip(*known, strict=True)) if known else None


def weighted_metrics(nodes: Iterable[NodePoint]) -> dict[str, float]:
    """The mean of each metric over the nodes that have it, weighted by their rows."""
    return means_by_rows((node.metrics, node.metric_rows) for node in nodes)


def means_by_rows(reports: Iterable[tuple[dict[str, float], dict[str, int]]]) -> dict[str, float]:
    """reports: of each node, its values by name and their rows."""
    found = defaultdict[str, list[tuple[float, int]]](list)
    for values, rows in reports:
        for name, value in values.items():
            found[name].append((value, rows.get(name, 1)))
    return {name: fmean(*zip(*pairs, strict=True)) for name, pairs in found.items()}


@frozen(kw_only=True)
class FaultRecord:
    time_s: float
    what: str


@frozen(kw_only=True)
class GroupRecord:
    """A group of secure aggregation at the end of a run.

    sums: the most that one of its running processes has received. A waiting group has rounds too,
        but does not train in them.
    waits_for: the reason for each device, as in `gossipfl status --json`.
    """

    members: tuple[str, ...]
    host: str | None
    sums: int
    waits_for: dict[str, str]


@frozen(kw_only=True)
class Result:
    """The result of a run.

    names, scores, sent_bytes, rounds: of the nodes that were running at the end. Scores are the
        accuracy or R squared on test rows; None if they cannot be measured.
    links: pairs of names that had a link at the end.
    errors: for a regression, the root mean square error of each value in its own unit, by node.
    curve: the states during the run. faults: the faults that happened.
    groups: those with a running node.
    warnings: on nodes that failed, and metrics that are left out.
    history: of an app, see `read_rounds`.
    server: the round and the scores of each evaluation by an app's server.
    """

    title: str
    names: tuple[str, ...]
    scores: tuple[float | None, ...]
    sent_bytes: tuple[int, ...]
    rounds: tuple[int, ...]
    model_bytes: int
    links: tuple[tuple[str, str], ...] = ()
    faults: list[FaultRecord] = field(factory=list)
    curve: list[Point] = field(factory=list)
    errors: dict[str, tuple[float, ...]] = field(factory=dict)
    groups: tuple[GroupRecord, ...] = ()
    warnings: tuple[str, ...] = ()
    history: list[dict[str, Any]] = field(factory=list)
    server: list[dict[str, Any]] = field(factory=list)

    def describe_groups(self) -> list[str]:
        """A line for each group. Hosts send much more than the mean of all nodes."""
        sent = dict(zip(self.names, self.sent_bytes, strict=True))
        lines = []
        for group in self.groups:
            parts = [f"{group.sums} sums" if group.sums else "it has not trained"]
            if group.host is not None and group.host in sent:
                parts.append(f"its host {group.host} sent {sent[group.host] / 1000:.1f} kB")
            parts += [
                f"waits for {name} ({why.replace('_', ' ')})"
                for name, why in group.waits_for.items()
            ]
            lines.append(f"group of {join(group.members)}: {', '.join(parts)}")
        return lines

    def quality(self, judged: str) -> str:
        """The scores at the end in one line, or the losses if there are no scores.

        judged: what was measured, as text.
        """
        scores = _known(self.scores)
        if self.errors:
            errors = ", ".join(
                f"{fmean(each):.4g} in {name} (worst node {max(each):.4g})"
                for name, each in self.errors.items()
            )
            return (
                f"{judged}: root mean squared error {errors}; "
                f"R squared {fmean(scores):.3f}, worst node {min(scores):.3f}"
            )
        last = self.curve[-1].nodes if self.curve else ()
        is_weighted = len({look.weight for look in last if look.loss is not None}) > 1
        mean = "weighted mean" if is_weighted else "mean"
        if scores:
            score = weighted_mean(self.scores, last) if is_weighted else fmean(scores)
            return (
                f"{judged}: {mean} {score:.1%}, worst node {min(scores):.1%}, "
                f"best {max(scores):.1%}"
            )
        losses = _known(look.loss for look in last)
        if not losses:
            return f"{judged}: no node has evaluated its model; give the app an evaluation"
        return (
            f"{judged}: no accuracy is measured; {mean} loss {self.curve[-1].loss:.4g}, "
            f"worst node {max(losses):.4g}, best {min(losses):.4g}"
        )

    def as_json(self) -> str:
        return json.dumps(asdict(self), indent=1)


class Recorder:
    def __init__(self, title: str, model_bytes: int, judge: Scores) -> None:
        self._title = title
        self._model_bytes = model_bytes
        self._judge = judge
        self._is_own = isinstance(judge, OwnAccuracies)
        self._curve: list[Point] = []
        self._faults: list[FaultRecord] = []
        self._warnings: list[str] = []
        # By node, the last count of each of its processes, which count from 0.
        self._sent = defaultdict[str, list[int]](lambda: [0])

    def note(self, time_s: float, views: Sequence[View]) -> Point:
        """Record the state of all nodes that respond."""
        scores = [self._judge.score_view(view) for view in views]
        known = _known(scores)
        models = [view.parameters for view in views]
        looks = tuple(map(self._look, views, scores, distances_from_mean(models), strict=False))
        point = Point(
            time_s=round(time_s, 3),
            rounds=slowest_rounds(views),
            mean=weighted_mean(scores, looks),
            worst=min(known, default=None),
            consensus_distance=consensus_distance(models),
            sent_bytes=sum(look.sent_bytes for look in looks),
            nodes=looks,
            metrics=weighted_metrics(looks),
        )
        self._curve.append(point)
        return point

    def happened(self, time_s: float, event: Event | str) -> None:
        self._faults.append(FaultRecord(time_s=round(time_s, 3), what=str(event)))

    def warn(self, text: str) -> bool:
        """Returns whether the warning is kept: each only once, and up to WARNINGS_MAX."""
        is_new = text not in self._warnings and len(self._warnings) < WARNINGS_MAX
        self._warnings += [text] * is_new
        return is_new

    def finish(self, views: Sequence[View]) -> Result:
        """The result of the run, with the last state of the nodes."""
        last = self._curve[-1].nodes
        return Result(
            title=self._title,
            names=tuple(look.name for look in last),
            scores=tuple(look.score for look in last),
            sent_bytes=tuple(look.sent_bytes for look in last),
            rounds=tuple(look.rounds for look in last),
            model_bytes=self._model_bytes,
            links=_links(views),
            faults=self._faults,
            curve=self._curve,
            errors=self._errors(views),
            groups=_groups(views),
            warnings=tuple(self._warnings),
        )

    def _errors(self, views: Sequence[View]) -> dict[str, tuple[float, ...]]:
        if not isinstance(self._judge, Evaluator):
            return {}
        found = [self._judge.errors_view(view) for view in views]
        return {name: tuple(each[name] for each in found) for name in found[0]}

    def _look(self, view: View, score: float | None, distance: float) -> NodePoint:
        status = view.status
        sent = self._sent[view.status.name]
        if status.traffic.sent_bytes < sent[-1]:
            sent.append(0)
        sent[-1] = status.traffic.sent_bytes
        return NodePoint(
            name=status.name,
            score=score,
            distance=distance,
            rounds=status.job.rounds,
            exchanges=status.job.exchanges,
            sent_bytes=sum(sent),
            loss=status.job.validation_loss,
            metrics=status.job.metrics,
            metric_rows=status.job.metric_rows,
            weight=max(1, status.job.validation_rows or 1) if self._is_own else 1,
        )


def _known(values: Iterable[float | None]) -> list[float]:
    return [value for value in values if value is not None]


def list_absent(group: GroupStatus, views: Sequence[View]) -> list[str]:
    """The members that do not run. The status of a group names them only after a while."""
    running = {view.status.name for view in views}
    return [name for name in group.members if name not in running]


def _groups(views: Sequence[View]) -> tuple[GroupRecord, ...]:
    reports = defaultdict[tuple[str, ...], list[GroupStatus]](list)
    for view in views:
        if (group := view.status.job.group) and group.members:
            reports[tuple(group.members)].append(group)
    return tuple(
        GroupRecord(
            members=members,
            host=next((each.host for each in found if each.host), None),
            sums=max(each.sums for each in found),
            waits_for=dict.fromkeys(list_absent(found[0], views), "unreachable")
            | {name: why for each in found for name, why in each.waits_for.items()},
        )
        for members, found in reports.items()
    )


def _links(views: Sequence[View]) -> tuple[tuple[str, str], ...]:
    """The links that both ends report."""
    near = {view.status.name: {n.name for n in view.status.neighbours} for view in views}
    return tuple(
        (one, other)
        for one in near
        for other in near
        if one < other and other in near[one] and one in near[other]
    )
