"""The progress of a swarm: a table in a terminal, or single lines in a log."""

import sys
import time
from collections.abc import Sequence
from typing import Final, Self

from rich.box import SIMPLE_HEAD
from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.table import Column, Table
from rich.text import Text

from gossipfl.lab.swarm.evaluation import Measure, View, percent
from gossipfl.lab.swarm.record import NodePoint, Point

POLL_S: Final = 0.5
LINE_INTERVAL_S: Final = 5.0


class LiveTable:
    """A table that changes in place, or a line every few seconds in a log.

    Use it as a context manager.
    """

    def __init__(self, console: Console, first: str = "") -> None:
        self._console = console
        self._live = Live(first, console=console, auto_refresh=False)
        self._line_s = -LINE_INTERVAL_S

    def __enter__(self) -> Self:
        if self._console.is_terminal:
            self._live.start()
        return self

    def __exit__(self, *_: object) -> None:
        if self._console.is_terminal:
            self._live.stop()

    def update(self, table: RenderableType, line: str) -> None:
        """Show the table in a terminal, and the line in a log."""
        if self._console.is_terminal:
            self._live.update(table, refresh=True)
        elif time.monotonic() - self._line_s >= LINE_INTERVAL_S:
            self._line_s = time.monotonic()
            self.print_line(line)

    def print_line(self, line: str) -> None:
        """Print a line that stays visible."""
        self._console.print(line, highlight=False, soft_wrap=True)


class ProgressView(LiveTable):
    def __init__(self, title: str, model_bytes: int, measure: Measure) -> None:
        """measure: how scores are shown."""
        super().__init__(Console(file=sys.stderr, markup=False, emoji=False))
        self._title = title
        self._model_bytes = model_bytes
        self._measure = measure

    def show(self, views: Sequence[View], point: Point) -> None:
        """Show the state of all nodes that respond."""
        summary = self._summary(point)
        self.update(Group(self._table(views, point), Text(summary)), summary)

    def _table(self, views: Sequence[View], point: Point) -> Table:
        # Narrow enough for 80 columns.
        judged = self._measure.own, self._measure.name
        headings = "readings", "rounds", "loss", *judged, "distance", "links", "exchanges", "sent"
        numbers = (Column(each, justify="right") for each in headings)
        table = Table(
            "node", *numbers, title=self._title, box=SIMPLE_HEAD, show_edge=False, padding=0
        )
        for view, look in zip(views, point.nodes, strict=True):
            table.add_row(*self._row(view, look))
        return table

    def _summary(self, point: Point) -> str:
        sent = point.sent_bytes / len(point.nodes)
        measure = self._measure
        mean = measure.text(point.mean)
        worst = measure.text(point.worst)
        quality = f"{measure.name}: mean {mean}, worst node {worst}"
        if point.mean is None and point.loss is not None:
            quality = f"mean loss {point.loss:.4g}"
        parts = (
            f"slowest node in round {point.rounds}",
            f"models differ by {point.consensus_distance:.3f} (0 is identical)",
            quality,
            f"{sent / 1000:.1f} kB sent per node, as much as {sent / self._model_bytes:.1f} models",
        )
        return "; ".join(parts)

    def _row(self, view: View, look: NodePoint) -> list[str]:
        status = view.status
        shown = percent(status.job.accuracy)
        if status.job.accuracy is None and status.job.error is not None:
            shown = f"{status.job.error:.4g}"
        return [
            look.name,
            str(status.samples),
            str(look.rounds),
            "-" if status.loss is None else f"{status.loss:.3f}",
            shown,
            self._measure.text(look.score),
            f"{look.distance:.3f}",
            str(len(status.neighbours)),
            str(look.exchanges),
            f"{look.sent_bytes / 1000:.1f} kB",
        ]
