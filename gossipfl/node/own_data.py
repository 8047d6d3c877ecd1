"""Opens the files, recordings and lessons of a device for its local learners."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.config import NodeConfig
from gossipfl.data.cursors.files import data_files
from gossipfl.errors import DataError
from gossipfl.jobs.context import OwnTable
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.job import Job
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.sources.lessons.calls.places import early_results_path, lessons_path, results_path
from gossipfl.sources.lessons.stored_lessons import count_changes
from gossipfl.sources.registry import open_sources
from gossipfl.sources.training_rows import read_machines

if TYPE_CHECKING:
    from gossipfl.sources.live.recorder import Recorder


class DeviceData:
    """The `OwnData` of a real device."""

    def __init__(
        self,
        config: NodeConfig,
        recorders: Mapping[str, "Recorder"],
        definitions: Definitions,
        seed: bytes,
    ) -> None:
        """seed: the random seed of the choice of validation rows."""
        self._config = config
        self._recorders = recorders
        self._definitions = definitions
        self._seed = seed
        # A later definition moves the stored results only when it replaces the agent.
        self._schemas = [each.schema for each in definitions.manifests()]

    def results_path(self, machine: str, targets: Sequence[str]) -> Path:
        for schema in self._schemas:
            if schema.target == targets:
                return results_path(self._config.state, machine, schema)
        return early_results_path(self._config.state, machine, targets)

    def read_times(self, machine: str, since_s: float, until_s: float) -> list[Float64Array]:
        from gossipfl.node.timed_results import read_times

        own = self._config.machines[machine]
        return read_times(own, self._recorders.get(machine), since_s, until_s)

    def read_changes(self) -> object:
        from gossipfl.node.timed_results import TimedResults  # few nodes stand alone

        config = self._config
        changes: list[object] = [recorder.rows for recorder in self._recorders.values()]
        for name, own in config.machines.items():
            paths = (lessons_path(config.state, name, x) for x in self._definitions.targets())
            changes += map(count_changes, paths)
            timed = TimedResults(own, name, self._definitions.targets, lambda: self._schemas)
            changes.append(timed.count_changes())
            if isinstance(own.data, Path) and not own.has_only_calls:
                with suppress(DataError, OSError):
                    changes += data_files(own.data)
        return changes

    def read_tables(self) -> list[OwnTable]:
        # The outlines that can leave the device have an `Offering` of their own.
        from gossipfl.node.offering import Offering

        definitions = self._definitions
        offering = Offering(
            self._config,
            self._recorders,
            targets=lambda: [name for task in definitions.targets() for name in task],
            schemas=lambda: [each.schema for each in definitions.manifests()],
            taught=definitions.targets,
        )
        tables = []
        for name, own in self._config.machines.items():
            rows, lessons = offering.read_all(name)
            for table, are_lessons in ((rows, False), (lessons, True)):
                if table:
                    has_values = offering.gives_values() and not are_lessons
                    tables.append(OwnTable(table, own.format.labels, are_lessons, has_values))
        return tables

    def open_job(self, manifest: Manifest, of_task: bytes | None) -> Job:
        tasks = 1 + len(self._definitions.further)
        config = evolve(self._config, rows_max=max(1, self._config.rows_max // tasks))
        sources = open_sources(config, manifest.schema, self._recorders, is_local=True)
        folder = None if of_task is None else Home(config.state).of_job(of_task)
        rows = read_machines(
            sources,
            config,
            self._seed,
            Observer(),
            may_wait=True,
            folder=folder,
            is_local=True,
            is_early=not self._schemas,
        )
        return Job(manifest, sources, rows, recorders=self._recorders)
