"""Reads and writes labels as CSV, such as a maintenance log."""

import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Final, TextIO

from attrs import frozen

from gossipfl.common.files import read_bytes
from gossipfl.common.local_time import local_time
from gossipfl.common.vocabulary.answers import flag_of
from gossipfl.common.vocabulary.conditions import denies_fault, names_verdict
from gossipfl.common.vocabulary.layouts import HEADINGS, places_of
from gossipfl.common.vocabulary.names import key_of
from gossipfl.data.cells.moments import read_parts
from gossipfl.data.cells.spreadsheets import without_marks, write_rows
from gossipfl.data.readers.text.written import read_rows
from gossipfl.errors import ConfigError, DataError, StateError
from gossipfl.monitoring.teaching.times import is_time_of_day, parse_stretch
from gossipfl.tasks.teaching.labels import NORMAL, Label
from gossipfl.tasks.teaching.words import WORD_MAX, clean_word

FILE_MAX: Final = 4 * 1024 * 1024
_EMPTY: Final = frozenset(("", "-", "n/a", "na", "nan", "null"))
_JSON: Final = re.compile(r'\s*[\[{]\s*[\[\]{}"]')
_SLASHED: Final = re.compile(r"\b(\d\d?)[/-](\d\d?)[/-]\d\d")


@frozen
class Logged:
    """One line of a file.  machine: "" if it names none.

    word: "" for a line to skip, which has no word or is not flagged. Its times are not read.
    is_failure: the file has no ends, so the times are the moment or the day of a failure.
    """

    line: int
    machine: str
    word: str
    since_s: float
    until_s: float
    is_failure: bool = False


def write_log(file: TextIO, labels: Iterable[Label]) -> None:
    """Times are local, with their offset from UTC. Labels without times are left out."""

    def text(time_s: float) -> str:
        return local_time(time_s).isoformat()

    rows = [(x.machine, x.word, text(x.since_s), text(x.until_s)) for x in labels if x.until_s]
    write_rows(file, [tuple(HEADINGS), *rows])


def has_fault_columns(path: Path) -> bool:
    """Whether a heading announces the words of faults."""
    try:
        (_, headings), *_ = _rows(path) or [(0, [])]
    except DataError, StateError:  # a workbook, or too large
        return False
    return bool(places_of("word", [key_of(each) for each in headings]))


def read_log(
    path: Path, now_s: float, flagged: str | None = None, known: Collection[str] = ()
) -> list[Logged]:
    """Raises DataError for the first line that is wrong, or StateError.

    flagged: the word for the lines that a column of flags marks, or for all lines if the file has
        neither flags nor words.
    known: names of machines, by which their column is found if no heading fits.
    """
    (_, headings), *rows = _rows(path) or [(0, [])]
    keys = [key_of(each) for each in headings]
    table = [row + [""] * (len(keys) - len(row)) for _, row in rows]
    places = {name: places_of(name, keys) for name in HEADINGS}
    needed = ("word", "start") if flagged is None else ("start",)
    for name in (name for name in needed if not places[name]):
        raise DataError(
            f"{path} has no column '{name}': in its header, give one column a heading such as "
            + ", ".join(HEADINGS[name][0].split()[:4])
        )
    words = _words(path, headings, table, places["word"], flagged)
    taken = {*places["word"], *places["start"], *places["end"]}
    named = places["machine"] or _naming(path, headings, table, known, taken)
    if flagged is not None and not places["word"]:
        _check_all_faulty(path, headings, table, {*taken, *named})
    machines = [row[named[0]] if named else "" for row in table]
    starts, ends = (_times(keys, table, places[name]) for name in ("start", "end"))
    is_failure = not places["end"]
    day_first = _day_first([*starts, *ends])
    found = []
    for (line, _), machine, word, since, until in zip(
        rows, machines, words, starts, ends, strict=True
    ):
        if not word:
            found.append(Logged(line, machine, "", 0.0, 0.0, is_failure))
            continue
        try:
            if not since or not (until or is_failure) or is_time_of_day(since):
                raise ConfigError("give a start with its date" + ", and an end" * (not is_failure))
            since_s, until_s = parse_stretch(since, until or since, now_s, day_first)
            assert since_s is not None
            assert until_s is not None
            found.append(Logged(line, machine, clean_word(word), since_s, until_s, is_failure))
        except ConfigError as error:
            raise DataError(f"{path}, line {line}: {error}. Nothing was imported") from None
    return found


def _naming(
    path: Path, headings: list[str], table: list[list[str]], known: Collection[str], taken: set[int]
) -> list[int]:
    """The column with names of `known` machines, if there is one.  taken: those with other jobs."""
    names = {*map(str.casefold, known)} - _EMPTY
    hits = {
        at: found
        for at in range(len(headings))
        if at not in taken and (found := names & {row[at].casefold() for row in table})
    }
    # A number can also be that of a line, or a priority.
    sure = [at for at, found in hits.items() if not all(map(str.isdecimal, found))]
    if hits and len(sure) != 1:
        columns = " or ".join(ascii(headings[at][:WORD_MAX]) for at in (sure or [*hits])[:3])
        raise DataError(
            f"the column {columns} of {path} may name machines: give the heading 'machine' to the "
            "column that does, or to a new, empty one"
        )
    return sure


def _times(keys: list[str], table: list[list[str]], places: list[int]) -> list[str]:
    """Joins two columns such as "start date" and "start time"."""
    if not places:
        return [""] * len(table)
    key = keys[places[0]]
    pair = key.replace("time", "date"), key.replace("date", "time")
    if pair[0] == pair[1] or not set(pair) <= set(keys):
        return [row[places[0]] for row in table]
    day, clock = map(keys.index, pair)
    return [
        f"{row[day]} {row[clock]}".strip() if _lacks_day(row[clock]) else row[clock] or row[day]
        for row in table
    ]


def _lacks_day(cell: str) -> bool:
    """Whether it is a time of day, as people type it, or with a zone or a fraction."""
    parts = read_parts(cell)
    return is_time_of_day(cell) or (parts is not None and parts.date is None)


def _words(
    path: Path, headings: list[str], table: list[list[str]], places: list[int], flagged: str | None
) -> list[str]:
    """The word of each line, or "". Flags never become words."""
    values = {at: {row[at].casefold() for row in table} - _EMPTY for at in places}
    named = [at for at in places if None in map(flag_of, values[at])]
    flags = [at for at in places if values[at] and at not in named]
    if flagged is not None:
        if not places:
            return [flagged] * len(table)
        if not flags:
            raise DataError(f"{path} has no column of flags, such as is_fail: leave out the word")
        return [flagged if flag_of(row[flags[0]]) else "" for row in table]
    if flags and not named:
        raise DataError(
            f"the column {headings[flags[0]]!a} of {path} has flags, not words: name the fault of "
            "the flagged lines, as in: gossipfl label 'worn bearing' --import FILE"
        )
    at = (named or places)[0]
    return [_unnamed(headings, row) if row[at].casefold() in _EMPTY else row[at] for row in table]


def _check_all_faulty(
    path: Path, headings: list[str], table: list[list[str]], taken: set[int]
) -> None:
    """Raises DataError if a column with an unknown heading may mark lines as normal."""
    for at, heading in enumerate(headings):
        cells = {row[at].casefold() for row in table} - _EMPTY
        has_flags = {*map(flag_of, cells)} - {True} == {False}
        if at not in taken and (has_flags or any(_unnamed([heading], [x]) for x in cells)):
            raise DataError(
                f"the column {heading[:WORD_MAX]!a} of {path} may mark lines as normal: give it "
                f"the heading '{'is_fail' if has_flags else 'word'}', or delete it"
            )


def _unnamed(headings: list[str], row: list[str]) -> str:
    """NORMAL if a cell of this line without a word says so, else ""."""
    for heading, cell in zip(headings, row, strict=False):
        if denies_fault(cell) or (key_of(cell) == NORMAL and names_verdict(heading)):
            return NORMAL
    return ""


def _rows(path: Path) -> list[tuple[int, list[str]]]:
    """The number and the cells of the header and of each line below it."""
    content = read_bytes(path, FILE_MAX)
    if _JSON.match(content.decode("utf-8-sig", "ignore").replace("\0", "")):
        raise DataError(f"{path} is JSON: save it as CSV with the columns {', '.join(HEADINGS)}")
    rows = read_rows(content, _count_columns)
    return [(row.line, list(map(without_marks, row.cells))) for row in rows]


def _count_columns(headings: Sequence[str]) -> int:
    keys = list(map(key_of, headings))
    return sum(bool(places_of(name, keys)) for name in HEADINGS)


def _day_first(times: Iterable[str]) -> bool | None:
    """Whether 3/4/2026 is in April, if other dates of the file show it."""
    dates = [(int(x[1]), int(x[2])) for x in map(_SLASHED.match, times) if x]
    shown = {first > 12 for first, second in dates if max(first, second) > 12}
    return shown.pop() if len(shown) == 1 else None
