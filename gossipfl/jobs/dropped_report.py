"""Reports the lessons and results that full stores have dropped, and the losses of recordings."""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Final

from gossipfl.common.listing import join_names
from gossipfl.errors import StateError
from gossipfl.fleet.status import DroppedStatus
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.sources.lessons.calls.places import database_path, lessons_path

if TYPE_CHECKING:
    from gossipfl.sources.lessons.results.store import ResultStore

CLASSES_MAX: Final = 20


def report_dropped(job: RunningJob) -> Iterator[DroppedStatus]:
    if not job.context.task:  # all tasks have the same recordings
        yield from _report_recordings(job.context)
    manifest = job.context.job.manifest
    inputs = rows_of(job.training)
    if manifest is None or inputs is None:
        yield from _report_without_model(job.context)
        return
    for machine, rows in inputs.machines.items():
        for store in rows.stores:
            if store.dropped.total:
                yield _describe(store, manifest.schema.target, machine)


def _report_recordings(context: JobContext) -> Iterator[DroppedStatus]:
    for own in map(context.of_machine, context.machines):
        recorder = own.job.recorder
        if recorder is not None and (losses := recorder.losses).until_s:
            yield DroppedStatus(
                target="",
                machine=own.machine,
                kind="recording",
                count=losses.results + losses.rows,
                kept=recorder.rows,
                until_s=losses.until_s,
                classes={},
                note=losses.describe(),
            )


def _report_without_model(context: JobContext) -> Iterator[DroppedStatus]:
    """Such a job opens its store only for a call, so this asks the file."""
    if context.definitions is None or context.job.has_model:
        return
    for targets in context.definitions.targets()[:1]:
        for machine in context.config.machines:
            path = lessons_path(context.config.state, machine, targets)
            if not database_path(path).exists():
                continue
            from gossipfl.sources.lessons.results.store import open_lessons  # most nodes have none

            with suppress(StateError), closing(open_lessons(path, writes=False)) as store:
                if store.has_dropped() and store.count():
                    yield _describe(store, targets, machine)


def _describe(store: "ResultStore", targets: Sequence[str], machine: str) -> DroppedStatus:
    dropped = store.dropped
    return DroppedStatus(
        target=join_names(targets),
        machine=machine,
        kind=store.kind,
        count=dropped.total,
        kept=store.tally.kept,
        until_s=dropped.until_s,
        classes=dict(Counter(dropped.classes).most_common(CLASSES_MAX)),
        note=dropped.describe(store.kind, store.tally.kept),
    )
