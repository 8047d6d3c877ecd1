"""Outlines the lessons of a machine, so that they count for definitions as its other rows do."""

from collections.abc import Callable, Collection, Sequence
from contextlib import closing, suppress
from pathlib import Path

from attrs import evolve

from gossipfl.config import NodeConfig
from gossipfl.data.cells.words import Names, find_name
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.schema_inference.outline import Outline
from gossipfl.data.table import Table
from gossipfl.errors import StateError
from gossipfl.sources.lessons.calls.places import lessons_path
from gossipfl.sources.lessons.stored_lessons import count_changes


class LessonColumns:
    """targets: returns those of each task of the cluster."""

    def __init__(
        self, config: NodeConfig, machine: str, targets: Callable[[], Collection[Sequence[str]]]
    ) -> None:
        self._config = config
        self._machine = machine
        self._targets = targets

    def _paths(self) -> dict[Path, Sequence[str]]:
        return {lessons_path(self._config.state, self._machine, x): x for x in self._targets()}

    def count_changes(self) -> int:
        """It grows with each lesson and each withdrawal, and is 0 without any. It blocks."""
        return sum(map(count_changes, self._paths()))

    def read(self) -> Table | None:
        """With the cluster's names and units, or None without any. It blocks."""
        if not self.count_changes():
            return None
        from gossipfl.sources.lessons.calls.rows import ROWS_MAX, Cells, LessonRows, as_table
        from gossipfl.sources.lessons.results.store import open_lessons

        rows: list[Cells] = []
        named = [name for name, own in self._config.columns if own]
        for path, targets in self._paths().items():
            named += targets
            lesson_rows = LessonRows(self._config.format, targets)
            # Training reports an error.
            with suppress(StateError), closing(open_lessons(path, writes=False)) as store:
                lesson_rows.reserve(x for part in store.read_parts(ROWS_MAX) for x in part)
                for lessons in store.read_parts(ROWS_MAX):
                    rows += lesson_rows.convert(lessons)
        if not rows:
            return None
        table = as_table(rows)
        disclosed = {*map(Names(table.names).find, named)}
        return table.replaced(evolve(x, is_disclosed=x.name in disclosed) for x in table.columns)


def with_lessons(outline: Outline, taught: Outline) -> Outline:
    """With the columns and the words that only the lessons have."""
    if taught.rows and not outline.rows:
        return taught
    columns = {column.name: column for column in outline.columns}
    for column in taught.columns:
        name = find_name(column.name, columns) or column.name
        known = columns.get(name)
        if known is None or known.form == "empty":
            columns[name] = evolve(column, name=name, known_s=outline.span_s)
        elif known.form == column.form == "words":
            words = tuple(dict.fromkeys((*known.words, *column.words)))
            columns[name] = evolve(known, words=words[:CATEGORIES_MAX])
    return evolve(outline, columns=tuple(columns.values()))
