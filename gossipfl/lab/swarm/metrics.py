"""The metrics of a swarm's app as curves, a table and lines: of each node, and over all."""

from collections.abc import Sequence
from typing import Final

from gossipfl.lab.plots.charts import Curve
from gossipfl.lab.swarm.record import Result

MEAN: Final = "weighted mean"
SERVER: Final = "The server's evaluation of the mean of all nodes"
# An app can return new names in each round.
CURVES_MAX: Final = 64
Values = dict[str, float]


def metric_curves(result: Result) -> dict[str, list[Curve]]:
    """By metric, a curve for each node and then the mean, with a value for each point."""
    points = result.curve
    nodes = [{look.name: look.metrics for look in point.nodes} for point in points]
    return curves_of([point.metrics for point in points], nodes)


def curves_of(means: Sequence[Values], own: Sequence[dict[str, Values]]) -> dict[str, list[Curve]]:
    """The same from the means at each place of the curves, and each node's values there."""
    nodes = sorted({node for each in own for node in each}, key=lambda node: (len(node), node))
    names = dict.fromkeys(name for each in reversed(means) for name in each)
    return {
        name: [
            *(Curve(node, [each.get(node, {}).get(name) for each in own]) for node in nodes),
            Curve(MEAN, [each.get(name) for each in means], strong=True),
        ]
        for name in list(names)[:CURVES_MAX]
    }


def metric_table(result: Result) -> list[list[str]]:
    """The last values: headings, a row for each node, and the mean. Empty without metrics."""
    last = result.curve[-1]
    rows = [*((look.name, look.metrics) for look in last.nodes), (MEAN, last.metrics)]
    cells = [
        [node, *(f"{found[name]:.4g}" if name in found else "-" for name in last.metrics)]
        for node, found in rows
    ]
    return [["node", *last.metrics], *cells] if last.metrics else []


def metric_lines(result: Result) -> list[str]:
    """A line for each metric, with its last values."""
    last = result.curve[-1]
    lines = []
    for name, mean in last.metrics.items():
        values = [look.metrics[name] for look in last.nodes if name in look.metrics]
        lines.append(f"{name}: {MEAN} {mean:.4g}, nodes {min(values):.4g} to {max(values):.4g}")
    return lines


def server_table(result: Result) -> list[list[str]]:
    """The scores of the server's evaluation: headings, and a row for each round. It can be []."""
    names = list(server_curves(result))
    rows = [["round", *names]] if names else []
    for entry in result.server:
        scores = entry["scores"]
        cells = [f"{scores[name]:.4g}" if name in scores else "-" for name in names]
        rows.append([str(entry["round"]), *cells])
    return rows


def server_curves(result: Result) -> dict[str, dict[int, float]]:
    """By name and round, the scores of the server's evaluation."""
    curves: dict[str, dict[int, float]] = {}
    for entry in result.server:
        for name, value in entry["scores"].items():
            curves.setdefault(name, {})[entry["round"]] = value
    return dict(list(curves.items())[:CURVES_MAX])


def server_lines(result: Result) -> list[str]:
    """`server_table` as text."""
    rows = server_table(result)
    if not rows:
        return []
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return [f"{SERVER}:", *("  ".join(map(str.rjust, row, widths, strict=False)) for row in rows)]
