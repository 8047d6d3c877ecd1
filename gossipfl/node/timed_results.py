"""Writes the results for times into a machine's rows, so that a definition can predict them."""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import closing, suppress
from operator import attrgetter
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.cursors.files import data_files
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.data.results.matching import Result, find_owners, step_of, with_results
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.data.table import Table
from gossipfl.errors import DataError, StateError
from gossipfl.sources.lessons.calls.places import database_path, early_results_path, results_path

if TYPE_CHECKING:
    from gossipfl.sources.lessons.results.store import ResultStore
    from gossipfl.sources.live.recorder import Recorder


class TimedResults:
    """Those of one machine. Its methods block.

    has_labelled: whether the last `label` has written any.
    gives_all_labels: whether the log had no label of its own for these.
    gives_values: whether it has made a first target from numbers. Those of calls are no classes.
    """

    def __init__(
        self,
        config: NodeConfig,
        machine: str,
        taught: Callable[[], Collection[Sequence[str]]],
        schemas: Callable[[], Collection[Schema]],
    ) -> None:
        """taught, schemas: see `Offering`."""
        self.has_labelled = False
        self.gives_all_labels = False
        self.gives_values = False
        self._config = config
        self._machine = machine
        self._taught = taught
        self._schemas = schemas

    def _paths(self) -> Iterator[tuple[Path, Sequence[str]]]:
        """Those of the stores that exist, with their targets."""
        state = self._config.state
        for targets in self._taught():
            own = (each for each in self._schemas() if each.target == targets)
            paths = [results_path(state, self._machine, schema) for schema in own]
            paths.append(early_results_path(state, self._machine, targets))
            yield from ((path, targets) for path in paths if database_path(path).exists())

    def count_changes(self) -> int:
        """It grows with each result and each withdrawal, and is 0 without any."""
        count = 0
        for path, _ in self._paths():
            with suppress(StateError), closing(_open(path)) as store:
                count += store.count_changes()
        return count

    def label(self, table: Table, *, is_private: bool = False) -> Table:
        """The table with the results in the device's columns of the targets.

        is_private: whether noised counts decide if they suffice.
        """
        self.has_labelled = False
        self.gives_all_labels = False
        self.gives_values = False
        for path, targets in self._paths():
            with suppress(DataError, StateError):  # training reports it
                table = self._label(table, path, targets, is_private)
        return table

    def _label(self, table: Table, path: Path, targets: Sequence[str], is_private: bool) -> Table:
        given = self._config.format
        timeline = order(table)
        times = timeline.unix_times(given.zone)
        if times is None or not len(times):
            return table
        results = _read_results(path, times)
        owners = find_owners(times, results)
        if not (owners >= 0).any():
            return table
        names = [dict(given.columns).get(name) or name for name in targets]
        own = table.find(names[0])
        self.gives_all_labels = own is None or bool(own.missing.all())
        if self.gives_all_labels and not self._schemas():
            cells = [results[owner].values[0] for owner in owners[owners >= 0]]
            texts = sum(isinstance(cell, str) for cell in cells)
            is_class = texts > (len(cells) / 2 if is_private else 0)
            # A first definition from fewer would have no scale. Other devices can add a class.
            are_few = len(cells) < LESSONS_MIN or not (is_class or len({*cells}) > 1)
            if are_few and not is_private:
                return table
            self.gives_values = not is_class
        self.has_labelled = True
        return with_results(timeline.table, names, results, owners)


def _open(path: Path) -> "ResultStore":
    from gossipfl.sources.lessons.results.store import open_timed_only  # most nodes have none

    return open_timed_only(path, writes=False)


def _read_results(path: Path, times: Float64Array) -> list[Result]:
    """Those that can be for these rows, the latest last."""
    reach_s = step_of(times)
    with closing(_open(path)) as store:
        results = store.find_timed(times[0] - reach_s, times[-1] + reach_s)
    return sorted(results, key=attrgetter("given_s"))


def read_times(
    config: NodeConfig, recorder: "Recorder | None", since_s: float, until_s: float
) -> list[Float64Array]:
    """The ascending Unix times of each file of a machine that can have rows of this stretch.

    It blocks. A file that cannot be read has none.
    """
    from gossipfl.sources.live.day import day_name

    folder = config.data if recorder is None else recorder.folder
    if not isinstance(folder, Path):
        return []
    first = day_name(since_s - DAY_S)
    last = day_name(until_s + 2 * DAY_S)
    paths = []
    with suppress(DataError):
        paths = [path for path, _ in data_files(folder)]
    found = []
    for path in paths:
        if recorder is None or not is_recorded(path.name) or first <= path.name <= last:
            with suppress(DataError):
                found.append(order(open_file(path, config.format)).unix_times(config.format.zone))
    return [np.asarray(times) for times in found if times is not None]
