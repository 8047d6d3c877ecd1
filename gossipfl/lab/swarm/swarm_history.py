"""The record of a swarm in the form that the tables and plots of simulations show."""

import math
from collections.abc import Iterable
from statistics import fmean

import numpy as np

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.lab.studies.run_history import History, Quantity, scores_of, spread_of
from gossipfl.lab.swarm.metrics import MEAN, curves_of, server_curves
from gossipfl.lab.swarm.record import Result
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.task import Score


def swarm_history(result: Result, agreement: Agreement) -> History:
    """An app has scores or only losses, both on each node's own rows."""
    points = result.curve
    means = _values(x.mean for x in points)
    worst = _values(x.worst for x in points)
    if isinstance(agreement, Manifest):
        found = scores_of(task_of(agreement.schema).score, means, worst)
    elif any(point.mean is not None for point in points):
        found = scores_of(Score("accuracy"), means, worst, "own rows")
    else:
        found = [Quantity("loss", "loss, mean node", _values(point.loss for point in points))]
    found.append(spread_of([point.consensus_distance for point in points]))
    rounds = [fmean(node.rounds for node in point.nodes) for point in points]
    return History(rounds, [point.sent_bytes / len(point.nodes) for point in points], found)


def history_by_rounds(result: Result) -> History:
    """An app's scores in each round. Bytes and spread are interpolated from the curve."""
    rounds = [each["round"] for each in result.history]
    points = result.curve
    sampled = [0, *(fmean(node.rounds for node in point.nodes) for point in points)]

    def in_rounds(values: Iterable[float]) -> list[float]:
        return list(map(float, np.interp(rounds, sampled, [0, *values])))

    found = []
    means, own = ([each[key] for each in result.history] for key in ("mean", "nodes"))
    for name, curves in curves_of(means, own).items():
        *nodes, mean = (_values(each.values) for each in curves)
        names = [each.name for each in curves[:-1]]
        found.append(Quantity("", f"{name}, {MEAN}", mean, nodes=nodes, names=names))
    for name, scores in server_curves(result).items():
        values = np.interp(rounds, [*scores], [*scores.values()], math.nan, math.nan)
        found.append(Quantity("", f"{name}, server", values.tolist()))
    found.append(spread_of(in_rounds(point.consensus_distance for point in points)))
    return History(rounds, in_rounds(x.sent_bytes / len(x.nodes) for x in points), found)


def _values(values: Iterable[float | None]) -> list[float]:
    return [math.nan if value is None else value for value in values]
