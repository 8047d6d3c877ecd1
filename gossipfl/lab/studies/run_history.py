"""The evaluations of one run, simulated or real, in the form that tables and plots show."""

import math
from collections.abc import Callable, Mapping, Sequence

from attrs import frozen

from gossipfl.lab.simulation.experiment import Result
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.task import Score

Values = Sequence[float]


@frozen
class Quantity:
    """One measured quantity.

    heading: of its column in tables.  title: of its axis in plots.  "" leaves it out there.
    values: one for each evaluation; NaN where it is unknown.  nodes: the same for single nodes.
    names: of these nodes.  most: the largest possible value.
    """

    heading: str
    title: str
    values: Values
    write: Callable[[float], str] = "{:.3g}".format
    nodes: Sequence[Values] = ()
    names: Sequence[str] = ()
    most: float = math.inf


@frozen
class History:
    """rounds, sent_bytes: the means of the nodes at each evaluation."""

    rounds: Values
    sent_bytes: Values
    quantities: Sequence[Quantity]


# The runs of each setting, one for each random seed.
Histories = Mapping[str, Sequence[History]]


def scores_of(score: Score, means: Values, worst: Values, heading: str = "test") -> list[Quantity]:
    most = 1.0 if score.is_share else math.inf
    return [
        Quantity(heading, f"{score.name}, mean node", means, score.write, most=most),
        Quantity("worst node", f"{score.name}, worst node", worst, score.write, most=most),
    ]


def spread_of(values: Values) -> Quantity:
    return Quantity("spread", "spread of the models", values)


def history_of(result: Result, *, with_validation: bool = True) -> History:
    """with_validation: whether tables show the score on validation rows."""
    score = task_of(result.experiment.manifest.schema).score
    points = result.curve
    tests = [point.average.test for point in points]
    found = scores_of(score, [each.mean for each in tests], [each.worst for each in tests])
    if with_validation:
        values = [point.average.validation.mean for point in points]
        found.insert(0, Quantity("validation", "", values, score.write))
    found.append(spread_of([point.spread for point in points]))
    if points[0].own:
        values = [point.own.mean if point.own else math.nan for point in points]
        found.append(Quantity("own rows", f"{score.name} on own rows", values, "{:.1%}".format))
    return History([x.rounds for x in points], [x.sent_bytes for x in points], found)
