"""Follows the files of results in a node's folder."""

from collections.abc import Iterator, Sequence

from gossipfl.data.results.lines import names_in
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.results.reader import Reading, ResultFile, combine
from gossipfl.errors import DataError
from gossipfl.sources.lessons.result_values import NEIGHBOURS, check_value
from gossipfl.sources.source import Source


def machine_names(source: Source) -> tuple[str, ...]:
    """What a file of results can call the source's machine, the most reliable name first."""
    of_logs = {names_in(source.path / name) for name in source.log_names}
    shared = of_logs.pop() if len(of_logs) == 1 else (source.path.name,)
    return (*source.format.machine_names, *shared)


class ResultFiles:
    """Reads each file again when it changes, or when the log gives it another meaning."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._meaning: object = None
        self._lines: dict[ResultFile, Reading] = {}
        self._late_lines: list[Result] = []

    @property
    def withdrawn(self) -> list[Result]:
        """See `Reading`. As of the last call of `changed`."""
        return [line for reading in self._lines.values() for line in reading.withdrawn]

    def changed(self) -> list[Result] | None:
        """All results of files and of late lines in logs, or None if they are as before."""
        source = self._source
        files = dict(sorted(source.result_files.items()))
        late_lines = source.late_lines
        clock = source.clock
        machines = machine_names(source) if files else ()
        meaning = clock.offset_s, clock.is_daily, machines
        known = self._lines if meaning == self._meaning else {}
        is_same = known is self._lines and [*known] == [*files.values()]
        if is_same and late_lines == self._late_lines:
            return None
        self._meaning = meaning
        self._late_lines = late_lines
        self._lines = {
            file: known[file] if file in known else self._read(file, machines)
            for file in files.values()
        }
        results, questions = combine({name: self._lines[file] for name, file in files.items()})
        source.warnings += questions
        return [*self._checked("the log", late_lines), *results]

    def _read(self, file: ResultFile, machines: Sequence[str]) -> Reading:
        source = self._source
        name = file.path.name
        try:
            reading = file.read(source.clock, machines, bool(source.schema.classes))
        except DataError as error:
            source.note_verdict(name, str(error), is_refused=True)
            return Reading([], "", [])
        if reading.questions and not reading.results:
            source.note_verdict(name, reading.questions[0], is_refused=True)
            return reading
        source.note_verdict(name, reading.summary, is_refused=False)
        source.warnings += [
            f"{text}. Until then, that teaches nothing" for text in reading.questions
        ]
        return reading._replace(results=self._checked(name, reading.results))

    def _checked(self, name: str, lines: Sequence[Result]) -> list[Result]:
        checked = []
        reason = ""
        for number, line in enumerate(lines):
            try:
                units = line.units or ("",) * len(line.values)
                values = list(line.values)
                for place, cell in enumerate(line.values):
                    if cell is not None:
                        others = _values_around(lines, number, place)
                        values[place] = check_value(cell, self._source, place, units[place], others)
                checked.append(line._replace(values=tuple(values)))
            except DataError as error:
                reason = str(error)
        if reason:
            count = len(lines) - len(checked)
            fate = "wait for their class" if self._source.schema.classes else "are left out"
            self._source.warnings.append(f"{name}: {count} results {fate}: {reason}")
        return checked


def _values_around(lines: Sequence[Result], number: int, place: int) -> Iterator[Cell]:
    for line in lines[max(0, number - NEIGHBOURS) : number + NEIGHBOURS]:
        yield from line.values[place : place + 1]
