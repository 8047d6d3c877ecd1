"""The `Source` of a node that has only calls."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import ClassVar

from attrs import evolve

from gossipfl.common.files import write_private
from gossipfl.config import NodeConfig
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.preprocessing.named_rows import own_inputs
from gossipfl.data.readers.recorded import TIME
from gossipfl.data.results.matching import Result
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.sources.lessons.calls.places import (
    CHANGING,
    LOCAL_ENDING,
    SHARED_ENDING,
    lessons_path,
    write_time,
)
from gossipfl.sources.lessons.calls.rows import ROWS_MAX, LessonRows, as_csv, heading_of
from gossipfl.sources.source import ReadNewest, Source
from gossipfl.sources.taught import OF_PAGE


class CallSource(Source):
    """Training gets its lessons as on any node. Charts, alarms and predictions read a copy.

    That file has the cluster's names and units. So the owner's settings apply only to calls.
    """

    is_live: ClassVar[bool] = True
    has_log: ClassVar[bool] = False

    def __init__(
        self, config: NodeConfig, schema: Schema, machine: str, *, is_local: bool = False
    ) -> None:
        assert isinstance(config.data, Path)
        path = lessons_path(config.data, machine, schema.target, schema.windowing.horizon)
        ending = LOCAL_ENDING if is_local else SHARED_ENDING
        super().__init__(path.with_name(path.name + ending), schema)
        self._given = config.format
        self.follow_format(config.format)
        inputs = own_inputs(schema, self.format).items()
        self._headings = [heading_of(name, rule.unit) for name, rule in inputs]
        texts = [name for name, rule in inputs if rule.values]
        self._rows = LessonRows(self.own_format, schema.target, self._headings, texts)
        self._copied: set[float] = set()  # the times of lessons
        self._span: tuple[float, float] | None = None  # of these

    def follow_format(self, given: FileFormat) -> None:
        self.format = FileFormat(time_zone=given.time_zone, known=given.known)
        self.__dict__.pop("own_format", None)

    @cached_property
    def own_targets(self) -> tuple[str, ...]:
        own = self._given.own_names(self.schema)
        return tuple(own.get(name) or name for name in self.schema.target)

    @cached_property
    def own_format(self) -> FileFormat:
        given = self._given.after(KnownFormat(texts=self.format.known.texts))
        return evolve(given, columns=tuple(self._given.own_names(self.schema).items()))

    @property
    def known(self) -> KnownFormat:
        """With the codes that the owner's settings state."""
        return evolve(self.own_format, known=self.format.known).known_for(self.schema)

    def fresh(self) -> list[str]:
        return []

    def read(self, name: str) -> Arrival | None:
        return None

    @property
    def oldest_s(self) -> float | None:
        return self._span and self._span[0]

    @property
    def newest_s(self) -> float | None:
        return self.taught.called_s or (self._span and self._span[1])

    def note_lessons(self, changed: Sequence[Result], read_newest: ReadNewest) -> None:
        is_withdrawal = not all(lesson.values for lesson in changed)
        with CHANGING, suppress(OSError, StateError):  # each start makes the copy again
            if is_withdrawal or not 0 < len(self._copied) < 2 * ROWS_MAX:
                self._copied = set()
                self._span = None
                header = as_csv([[TIME, *self._headings]])
                write_private(self.recording, [header, *self._copy(read_newest(ROWS_MAX))])
            else:
                with self.recording.open("ab") as file:
                    file.write(b"".join(self._copy([changed])))

    def _copy(self, parts: Iterable[Sequence[Result]]) -> list[bytes]:
        """The lines of the lessons that the file lacks, by their times."""
        lines = {}
        for lessons in parts:
            new = [each for each in lessons if each.readings and each.since_s not in self._copied]
            for lesson, row in zip(new, self._rows.convert(new), strict=True):
                time_s = lesson.since_s
                lines[time_s] = as_csv([[write_time(time_s), *map(row.get, self._headings)]])
                oldest_s, newest_s = self._span or (time_s, time_s)
                self._span = min(oldest_s, time_s), max(newest_s, time_s)
                if time_s >= newest_s:
                    self.taught.ends_with_typed = lesson.id.startswith(OF_PAGE)
        self._copied.update(lines)
        return [lines[time_s] for time_s in sorted(lines)]
