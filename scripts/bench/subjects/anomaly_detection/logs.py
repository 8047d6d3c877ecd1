"""Logs of real machines, and the folders that hold them.

A set is a folder with machines of one kind:

    MACHINE.csv.gz   the column `time` (ISO 8601; UTC unless it names a zone), then numbers
    set.json         {"learn_days": 14}: these first days are history, and the others are judged
    faults.csv       machine,word,start,end; only if faults are known
"""

import csv
import gzip
import io
import json
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import numpy as np
from attrs import evolve, frozen

HOUR_S: Final = 3600
DAY_S: Final = 24 * HOUR_S
WEEK_S: Final = 7 * DAY_S
ENDING: Final = ".csv.gz"


class LogError(Exception):
    """A set cannot be read or obtained. The text says why."""


@frozen
class Fault:
    """A known fault, from the time of its first row to that of its last row."""

    word: str
    start_s: float
    end_s: float


@frozen(eq=False)
class Log:
    """The rows of one machine.

    times_s: Unix time of each row, ascending.  values: rows x columns, NaN for an empty cell.
    first_judged: index of the first row after the days to learn from.
    """

    name: str
    columns: tuple[str, ...]
    times_s: np.ndarray
    values: np.ndarray
    first_judged: int = 0
    faults: tuple[Fault, ...] = ()

    def __len__(self) -> int:
        return len(self.times_s)

    @property
    def step_s(self) -> float:
        """The median time between two rows."""
        return float(np.median(np.diff(self.times_s)))

    def row_at(self, time_s: float) -> int:
        """The index of the first row at or after this time."""
        return int(np.searchsorted(self.times_s, time_s))

    def learning(self, days: float) -> Log:
        """The same log with this many days to learn from."""
        return evolve(self, first_judged=self.row_at(self.times_s[0] + days * DAY_S))

    def part(self, start: int, end: int | None = None) -> Log:
        """A log of these rows only, with the faults that overlap them."""
        times_s = self.times_s[start:end]
        return evolve(
            self,
            times_s=times_s,
            values=self.values[start:end],
            first_judged=min(max(self.first_judged - start, 0), len(times_s)),
            faults=tuple(
                each
                for each in self.faults
                if each.start_s <= times_s[-1] and each.end_s >= times_s[0]
            ),
        )

    def header(self) -> str:
        return _csv_text([("time", *self.columns)])

    def lines(self, start: int = 0, end: int | None = None) -> str:
        """These rows as CSV, without the header."""
        rows = zip(self.times_s[start:end].tolist(), self.values[start:end].tolist(), strict=True)
        return "".join(
            f"{time_text(time_s)},{','.join(f'{x:.15g}' if x == x else '' for x in row)}\n"
            for time_s, row in rows
        )

    def write(self, path: Path, start: int = 0, end: int | None = None) -> Path:
        """Writes these rows as a CSV file, and returns its path."""
        path.write_text(self.header() + self.lines(start, end), encoding="utf-8")
        return path


@frozen
class LogSet:
    """Machines of one kind, in the order of their files' names."""

    name: str
    learn_days: float
    logs: tuple[Log, ...]


def time_text(time_s: float) -> str:
    return datetime.fromtimestamp(time_s, UTC).replace(tzinfo=None).isoformat(" ")


def unix_time(text: str) -> float:
    moment = datetime.fromisoformat(text)
    return (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()


def find_sets(folder: Path) -> dict[str, Path]:
    """The sets by name. `folder` is one set, or contains sets. Raises LogError if there is none."""
    marks = [folder / "set.json", *sorted(folder.glob("*/set.json"))]
    found = {each.parent.resolve().name: each.parent for each in marks if each.exists()}
    if not found:
        raise LogError(f"neither {folder} nor a folder in it has a file set.json")
    return found


def read_set(folder: Path, learn_days: float | None = None) -> LogSet:
    """Reads a set. With `learn_days`, it needs no set.json. Raises LogError."""
    path = folder / "set.json"
    try:
        if learn_days is None:
            learn_days = float(json.loads(path.read_text())["learn_days"])
        path = folder / "faults.csv"
        faults = _read_faults(path) if path.exists() else {}
        logs = []
        for path in sorted(folder.glob(f"*{ENDING}")):
            log = _read_log(path)
            logs.append(evolve(log, faults=tuple(faults.get(log.name, ()))).learning(learn_days))
    except KeyError as error:
        raise LogError(f"{path} lacks {error}") from None
    except (OSError, EOFError, ValueError, TypeError) as error:
        raise LogError(f"{path}: {error}") from None
    if not logs:
        raise LogError(f"{folder} has no file MACHINE{ENDING}")
    return LogSet(folder.resolve().name, learn_days, tuple(logs))


def write_set(folder: Path, logs: LogSet) -> None:
    """Stores a set. set.json comes last, so that an interrupted call leaves no valid set."""
    folder.mkdir(parents=True, exist_ok=True)
    for log in logs.logs:
        packed = gzip.compress((log.header() + log.lines()).encode(), 3, mtime=0)
        (folder / f"{log.name}{ENDING}").write_bytes(packed)
    faults = [
        (log.name, each.word, time_text(each.start_s), time_text(each.end_s))
        for log in logs.logs
        for each in log.faults
    ]
    if faults:
        text = _csv_text([("machine", "word", "start", "end"), *faults])
        (folder / "faults.csv").write_text(text, encoding="utf-8")
    (folder / "set.json").write_text(json.dumps({"learn_days": logs.learn_days}) + "\n")


def _read_log(path: Path) -> Log:
    text = gzip.decompress(path.read_bytes()).decode("utf-8-sig")
    rows = [row for row in csv.reader(text.splitlines()) if row]
    if len(rows) < 3 or rows[0][0] != "time":
        raise ValueError("a log needs `time` as its first column, and at least two rows")
    header, *rows = rows
    if any(len(row) != len(header) for row in rows):
        raise ValueError(f"not every row has {len(header)} cells")
    times_s = np.array([unix_time(row[0]) for row in rows])
    if (np.diff(times_s) < 0).any():
        raise ValueError("the rows are not in the order of their times")
    values = np.array([[float(cell or "nan") for cell in row[1:]] for row in rows])
    return Log(path.name.removesuffix(ENDING), tuple(header[1:]), times_s, values)


def _read_faults(path: Path) -> dict[str, list[Fault]]:
    found: dict[str, list[Fault]] = {}
    for row in csv.DictReader(path.read_text(encoding="utf-8-sig").splitlines()):
        fault = Fault(row["word"], unix_time(row["start"]), unix_time(row["end"]))
        found.setdefault(row["machine"], []).append(fault)
    return found


def _csv_text(rows: Iterable[Sequence[str]]) -> str:
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows(rows)
    return text.getvalue()
