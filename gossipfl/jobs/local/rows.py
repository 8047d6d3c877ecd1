"""Reads and follows a device's rows by its local definition, as a lone node would.

The cluster's job reports what happens to the same files, so all events here are dropped.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final, Self, cast

import numpy as np
import trio
from attrs import evolve

from gossipfl.answers.local.definition import MEASURED_ROWS, Encoding, measure
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset, mixed_rows
from gossipfl.data.results.matching import Result
from gossipfl.data.transforms.statistics import Moments, MomentSet
from gossipfl.gossip.links.mesh import Mesh
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.jobs.concerns import Concerns
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.job import Job
from gossipfl.jobs.local.definer import LocalDefinition
from gossipfl.jobs.training.folder_watcher import FolderWatcher
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.own.history import ROWS_MIN
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.progress import Progress
from gossipfl.runtime.service import run_together
from gossipfl.runtime.state.journal import Journal
from gossipfl.runtime.state.saved import Saved
from gossipfl.sources.training_rows import TrainingRows

# Rows from which rehearsed ones take the readings of local columns.
USUAL_ROWS: Final = 256

LabelsOf = Callable[[str], Sequence[Result]]


class _NoJournal:
    def put(self, _: object) -> None:
        """Each start finds the same in the rows again."""

    def prefixed(self, _: str) -> Self:
        return self


class _GivenScale(Sharing):
    """It never runs, and `measure` replaces the statistics."""

    def use(self, encoding: Encoding) -> None:
        self.moments = MomentSet(encoding.manifest.groups, given=encoding.scale)

    def note_own(self, own: Moments) -> None:
        pass


class LocalReader:
    """job: has the local manifest with the present scales.  progress: is stirred by new rows.

    covered: the number of the cluster's models whose readings the scales cover.
    labels_of: returns the results that follow from the owner's labels of a machine.
    """

    def __init__(
        self,
        context: JobContext,
        mesh: Mesh,
        definition: LocalDefinition,
        job: Job,
        first: Encoding,
    ) -> None:
        """context: of the cluster's job. Use `open`."""
        self.definition = definition
        self.encoding = first
        self.job = evolve(job, agreement=first.manifest)
        self._context = _apart(context, self.job)
        self.progress = self._context.progress
        self._sharing = _GivenScale(self._context, mesh)
        self._sharing.use(first)
        self.labels_of: LabelsOf = lambda _: ()
        self._lock = trio.Lock()
        self._removed = dict.fromkeys(job.rows, 0)
        self.covered = 0
        self.inputs: TrainingData

    @classmethod
    async def open(
        cls,
        context: JobContext,
        mesh: Mesh,
        definition: LocalDefinition,
        covered: Sequence[Encoding],
    ) -> Self | None:
        """None with too few labelled rows. Raises GossipFLError."""
        assert context.own_data is not None
        of_task = context.agreement.id if context.task else None
        job: Job = await context.run_blocking(
            context.own_data.open_job, definition.manifest, of_task
        )
        encoding = await context.run_blocking(_measure, definition, job, covered)
        if encoding is None:
            _close(job)
            return None
        reader = cls(context, mesh, definition, job, encoding)
        reader.covered = len(covered)
        arguments = reader._context, job.rows, encoding.manifest, reader._sharing
        reader.inputs = await context.run_blocking(TrainingData, *arguments)
        return reader

    async def run(self) -> None:
        """Take new rows until cancelled."""
        context = self._context
        watchers = (
            FolderWatcher(
                context.of_machine(name), self.inputs, rows.folder, self.progress, is_second=True
            )
            for name, rows in self.job.rows.items()
            if rows.folder is not None
        )
        await run_together(self.inputs, *watchers)

    def close(self) -> None:
        _close(self.job)

    async def follow_results(self) -> None:
        """Take the lessons, results and labels that were stored since the last call."""
        async with self._lock:
            for name, rows in self.job.rows.items():
                if rows.results_path is not None:
                    # What is read has to reach the rows, even if the caller has gone.
                    with trio.CancelScope(shield=True):
                        await self._follow(name, rows)

    async def _follow(self, name: str, rows: TrainingRows) -> None:
        if (labels := self.labels_of(name)) or rows.stores:
            rows.open_results().labels = labels
        is_edited = rows.readings.removed != self._removed[name]
        joined = await self._context.run_blocking(partial(rows.follow_results, is_edited=is_edited))
        if joined is not None and (joined.parts or joined.additions):
            await self.inputs.relabel(joined, name)
        if joined is not None and joined.waiting:
            assert rows.folder is not None
            awaited = self._context.awaited_classes
            rows.note_unknown(rows.folder.unknown, self._context.observer, awaited)
            self.progress.stir()
        self._removed[name] = rows.readings.removed

    async def measure(self, covered: Sequence[Encoding]) -> Encoding | None:
        """The scales that suit the present rows."""
        return await self.inputs.hold(partial(_measure, self.definition, self.job, covered))

    def encode_with(self, encoding: Encoding, covered: int) -> None:
        """The next `refresh` of the inputs prepares all rows again."""
        self.encoding = encoding
        self.covered = covered
        self.job = evolve(self.job, agreement=encoding.manifest)
        self._sharing.use(encoding)
        self.inputs.use_basis(encoding.manifest.input_basis())

    async def read_usual(self) -> Float32Array:
        """Some raw rows f32[n, features]."""

        def read() -> Float32Array:
            rows = _sample(self.job, USUAL_ROWS)
            assert self.encoding.scale is not None
            return self.encoding.scale.mean[None] if rows is None else rows.features

        return await self.inputs.hold(read)


def _apart(context: JobContext, job: Job) -> JobContext:
    """A context that shares nothing with the cluster's job that could delay or change it."""
    rng = np.random.default_rng(0)
    own: dict[str, Any] = {
        "job": job,
        "saved": Saved(None, {}, []),
        "journal": cast("Journal", _NoJournal()),
        "environment": evolve(context.environment, observer=Observer(), rng=rng),
        "progress": Progress(),
        "bulk": trio.Lock(),
        "definitions": None,
        "privacy": None,
    }
    quiet = evolve(context, **own)
    return evolve(quiet, concerns=Concerns(quiet))


def _sample(job: Job, most: int) -> Dataset | None:
    parts = [rows for each in job.rows.values() for rows in each.readings.kept_once()]
    step = 1 + sum(map(len, parts)) // most
    return mixed_rows(parts, [np.arange(0, len(rows), step) for rows in parts])


def _measure(definition: LocalDefinition, job: Job, covered: Sequence[Encoding]) -> Encoding | None:
    rows = _sample(job, MEASURED_ROWS)
    if rows is None or len(rows) < ROWS_MIN:
        return None
    return measure(definition.manifest, rows, covered, has_pieces=definition.has_pieces)


def _close(job: Job) -> None:
    for rows in job.rows.values():
        for store in rows.stores:
            store.close()
