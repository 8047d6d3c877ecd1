"""Recognises and follows the files of results in a node's folder."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.data.cursors.files import scan
from gossipfl.data.preprocessing.named_rows import own_inputs
from gossipfl.data.readers.endings import is_text
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.appended import complete_size
from gossipfl.data.readers.text.reader import begin_text
from gossipfl.data.results.lines import names_in
from gossipfl.data.results.matching import Result
from gossipfl.data.results.reader import ResultFile, combine
from gossipfl.data.sources import load_one
from gossipfl.data.table import Table
from gossipfl.errors import DataError
from gossipfl.sources.result_values import check_value
from gossipfl.sources.source import Source

_HEAD_BYTES: Final = 2**15
_COMPARED_FILES: Final = 8


def open_result_file(path: Path, source: Source) -> ResultFile | None:
    """None if it has no results. It blocks. Raises DataError."""
    given = source.own_format
    rules = own_inputs(source.schema, given)
    # A laboratory can repeat a text of the log, such as the product.
    inputs = [name for name, rule in rules.items() if rule.kind != "category"] or [*rules]
    file = ResultFile(path, source.own_targets, given)
    return file if file.is_for(inputs, _first_rows(source)) else None


def _first_rows(source: Source) -> Iterator[Table]:
    """Of the largest files, which the source may not have read yet."""
    with file_errors(source.path):
        stamps = scan(source.path)
    selection = Selection(target=source.own_targets[0])
    for name in sorted(stamps, key=lambda name: -stamps[name].size)[:_COMPARED_FILES]:
        path = source.path / name
        with suppress(DataError), file_errors(path):
            if is_text(path):
                size = complete_size(path, min(_HEAD_BYTES, stamps[name].size))
                yield begin_text(path, selection, source.format, size=size)[0]
            else:
                yield load_one(path, selection, source.format)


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
        self._lines: dict[ResultFile, list[Result]] = {}
        self._late_lines: list[Result] = []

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

    def _read(self, file: ResultFile, machines: Sequence[str]) -> list[Result]:
        source = self._source
        name = file.path.name
        try:
            reading = file.read(source.clock, machines, bool(source.schema.classes))
        except DataError as error:
            source.note_verdict(name, str(error), is_refused=True)
            return []
        if reading.questions and not reading.results:
            source.note_verdict(name, reading.questions[0], is_refused=True)
            return []
        source.note_verdict(name, reading.summary, is_refused=False)
        source.warnings += [
            f"{text}. Until then, that teaches nothing" for text in reading.questions
        ]
        return self._checked(name, reading.results)

    def _checked(self, name: str, lines: Sequence[Result]) -> list[Result]:
        checked = []
        reason = ""
        for line in lines:
            try:
                units = line.units or ("",) * len(line.values)
                values = [
                    None if cell is None else check_value(cell, self._source, place, units[place])
                    for place, cell in enumerate(line.values)
                ]
                checked.append(line._replace(values=tuple(values)))
            except DataError as error:
                reason = str(error)
        if reason:
            count = len(lines) - len(checked)
            fate = "wait for their class" if self._source.schema.classes else "are left out"
            self._source.warnings.append(f"{name}: {count} results {fate}: {reason}")
        return checked
