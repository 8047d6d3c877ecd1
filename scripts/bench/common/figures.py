"""The form of every benchmark: its options, its progress, its figures and its exit status.

With --smoke, a benchmark takes the path of --quick with the tiny sizes that `small` selects. That
shows in seconds whether it works. Its figures mean nothing then, and are not judged.
"""

import argparse
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from statistics import fmean
from typing import Final, Literal

from attrs import define, field, frozen

from scripts.bench.common.record import LATEST, PUBLISHED, Measured, record

# Known before the options are read, so that constants can depend on it. Child processes inherit it.
# The variable names a folder for this run only, so that no stored result replaces a computation.
SMOKE_FOLDER: Final = "GOSSIPFL_BENCH_SMOKE"
if "--smoke" in sys.argv and SMOKE_FOLDER not in os.environ:
    _folder = tempfile.TemporaryDirectory(prefix="gossipfl-smoke-")
    os.environ[SMOKE_FOLDER] = _folder.name
SMOKE: Final = SMOKE_FOLDER in os.environ
RECORD: Final = "--record"


class Unavailable(Exception):
    """This machine lacks the program or the right that a benchmark needs. The text names it."""

    STATUS: Final = 77  # as of a skipped test in Automake


@frozen
class Figure:
    """A measured value and its target."""

    name: str
    value: float
    unit: str
    relation: Literal["<=", ">="]
    target: float

    @property
    def met(self) -> bool:
        if self.relation == "<=":
            return self.value <= self.target
        return self.value >= self.target

    def __str__(self) -> str:
        verdict = "met" if self.met else "short"
        value = f"{self.value:.4g}"
        if SMOKE:
            return f"figure {self.name} {value} {self.unit} not judged"
        return (
            f"figure {self.name} {value} {self.unit} target {self.relation} "
            f"{self.target:g} {verdict}"
        )


@define
class Figures:
    """Collects figures. They are printed together at the end, where they are easy to find."""

    prefix: str = ""  # of all names
    _found: list[Figure] = field(factory=list)
    _measured: dict[str, Measured] = field(factory=dict)

    def add(
        self,
        name: str,
        value: float,
        unit: str,
        relation: Literal["<=", ">="],
        target: float,
        *,
        runs: int = 1,
    ) -> None:
        """Adds a figure with a target.  runs: how many runs or random seeds are behind it."""
        name = self.prefix + name
        self._found.append(Figure(name, value, unit, relation, target))
        self._measured[name] = Measured([value], unit, runs)

    def add_mean(
        self,
        name: str,
        values: Sequence[float],
        unit: str,
        relation: Literal["<=", ">="],
        target: float,
    ) -> None:
        """Adds the mean of several runs with a target. Each run's value is recorded."""
        self._found.append(Figure(self.prefix + name, fmean(values), unit, relation, target))
        self.note(name, values, unit)

    def note(self, name: str, values: Sequence[float], unit: str, *, runs: int = 0) -> None:
        """Prints and records a figure without a target. By default, each value is of one run."""
        name = self.prefix + name
        print(name, *(f"{value:.6g}" for value in values), unit, flush=True)
        self._measured[name] = Measured(values, unit, runs or len(values))

    def __iter__(self) -> Iterator[Figure]:
        return iter(self._found)

    def finish(self, *, is_repeatable: bool = False) -> None:
        """Prints and records all figures, and exits: with status 1 if one misses its target.

        is_repeatable: whether another call gives the same values, so that it is no further run.
        """
        for figure in self._found:
            print(figure, flush=True)
        if not SMOKE and sys.argv[0].startswith("scripts/bench/"):
            command = [word for word in sys.argv if word != RECORD]
            path = PUBLISHED if RECORD in sys.argv else LATEST
            record(path, command, self._measured, replaces=is_repeatable)
        sys.exit(not SMOKE and not all(figure.met for figure in self._found))


def progress(message: str) -> None:
    """Prints a line to standard error."""
    print(f"... {message}", file=sys.stderr, flush=True)


Measure = Callable[[Figures, bool], None]  # its second argument is --quick


def small[T](usual: T, smoke: T) -> T:
    """A size: the usual one, or the tiny one of --smoke."""
    return smoke if SMOKE else usual


def need(*programs: str, root: bool = False) -> None:
    """Raises Unavailable unless these programs are installed, and the user is root if wanted."""
    path = os.pathsep.join([*os.get_exec_path(), "/usr/sbin"])
    missing = [name for name in programs if shutil.which(name, path=path) is None]
    missing += ["root"] if root and os.geteuid() != 0 else []
    if missing:
        raise Unavailable(", ".join(missing))


def make_parser(about: str, quick: str) -> argparse.ArgumentParser:
    """A parser with the options that all benchmarks have.  quick: what --quick does."""
    parser = argparse.ArgumentParser(
        prog=sys.argv[0],
        description=about,
        epilog="Exits with status 1 if a figure misses its target.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,  # SMOKE knows only the whole word
    )
    parser.add_argument("--quick", action="store_true", help=quick)
    parser.add_argument(
        "--smoke",
        action="store_true",
        dest="quick",
        help="tiny inputs and no downloads, to see in seconds that it works; judges no figure",
    )
    parser.add_argument(
        RECORD,
        action="store_true",
        help="add the figures to docs/measurements/figures.json, not build/bench/figures.json",
    )
    return parser


def measure_part(name: str, measure: Callable[[], None]) -> None:
    """Runs one part of a benchmark. With --smoke, it is left out if this machine cannot run it."""
    progress(f"part {name}")
    try:
        measure()
    except Unavailable as error:
        if not SMOKE:
            raise
        progress(f"left out: {name} needs {error}")


def measure_parts(about: str, parts: Mapping[str, Measure]) -> None:
    """The command line of a benchmark with parts. Runs all, or the one that --only names."""
    parser = make_parser(about, "smaller tasks: about a minute each")
    parser.add_argument("--only", choices=parts, help="run only this part")
    arguments = parser.parse_args()
    figures = Figures()
    for name in [arguments.only] if arguments.only else parts:
        measure_part(name, partial(parts[name], figures, arguments.quick))
    figures.finish()
