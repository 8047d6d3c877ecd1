"""Chooses the first job of a device, and says when its jobs change."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import trio
from attrs import define

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import TASKS_MAX, Definition, Draft, is_growing
from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.common.inventory import INVENTORY
from gossipfl.errors import ConfigError, DataError, GossipFLError, Untrusted
from gossipfl.jobs.answering.stored import carry_answers
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.job import FurtherJob, Job
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.service import wait_for_any
from gossipfl.runtime.state.carried import carry_model
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.opening import open_store, report_store
from gossipfl.runtime.state.written import (
    begin_inventory,
    delete_folder,
    own_folders,
    written_files,
)

# Seconds between two attempts with rows that did not suit the definition, and the share of the time
# that reading them may take.
RETRY_S: Final = 60.0
READING_SHARE: Final = 0.05
# Seconds in which neighbours get a new definition, before the links end.
PASS_ON_S: Final = 1.0
ADDED_LATER: Final = (
    "Further classes or sensors need no setting: the node that has the cluster's key adds them "
    "while it runs, or says in its log why not. The same sensors under other names need --columns"
)

OpenJob = Callable[[Agreement, Observer], Job]
# Models of dropped tasks that stay on the disk, so that they continue if the task returns.
DROPPED_MAX: Final = TASKS_MAX

# (manifest, where to report findings, folder for the job's files) -> job
_OpenFurther = Callable[[Manifest, Observer, Path], Job]


class FurtherJobs:
    """The further jobs of the newest definition.

    opened: those that can run here. `Definitions.obstacles` has the others.
    """

    def __init__(self, definitions: Definitions, home: Home, open_job: _OpenFurther) -> None:
        """open_job: can block, and raises GossipFLError."""
        self.opened: list[FurtherJob] = []
        self._definitions = definitions
        self._home = home
        self._open_job = open_job
        self._tried: dict[str, bytes] = {}
        self._may_heal: list[str] = []

    @property
    def is_outdated(self) -> bool:
        """Whether the newest definition has other tasks than the last `open` has found."""
        return self._definitions.further != self._tried

    @property
    def may_heal(self) -> bool:
        """Whether other rows could let a job run that does not run now."""
        return bool(self._may_heal)

    def open(self, observer: Observer) -> None:
        """It can block. No agent may run meanwhile."""
        self.close()
        definitions = self._definitions
        self._tried = definitions.further
        self._may_heal = []
        definitions.obstacles = {}
        for task in self._tried:
            own = observer.for_task(task)
            try:
                job = self._open(task, own)
                path = self._home.of_job(job.agreement.id) / self._home.database.name
                store, saved, aside = open_store(path, job.agreement.id)
            except GossipFLError as error:
                definitions.give_up(task, error, observer)
                self._may_heal += [task] if isinstance(error, DataError) else []
            else:
                report_store(store, aside, own)
                saved = carry_model(self._home, store, saved, job.manifest, carry_answers)
                self.opened.append(FurtherJob(task, job, store, saved))
        self._remove_dropped()

    def has_healed(self) -> bool:
        """Whether `open` would now give more jobs. It can block."""
        for task in self._may_heal:
            try:
                self._open(task, Observer())
            except GossipFLError as error:
                self._definitions.obstacles[task] = str(error)
            else:
                return True
        return False

    def close(self) -> None:
        """Save and close their databases. It can block."""
        while self.opened:
            self.opened.pop().store.close()

    def _open(self, task: str, observer: Observer) -> Job:
        first = self._definitions.accepted(self._definitions.newest)
        manifest = _beside(first, decode_manifest(self._tried[task]))
        folder = Home(self._home.of_job(manifest.id)).path
        begin_inventory(folder)
        return self._open_job(manifest, observer, folder)

    def _remove_dropped(self) -> None:
        newest = self._definitions.newest
        if newest is None:  # its file can be damaged
            return
        used = set(map(self._home.of_job, newest.manifest_ids))
        with suppress(OSError):
            dropped = set(filter(_is_of_job, own_folders(self._home.jobs))) - used
            for folder in sorted(dropped, key=lambda each: each.stat().st_mtime)[:-DROPPED_MAX]:
                delete_folder(folder)


def _is_of_job(folder: Path) -> bool:
    """False if only the owner's files are left."""
    return (folder / INVENTORY).exists() or bool(written_files(folder))


def _beside(first: Agreement, further: Agreement) -> Manifest:
    """The further manifest. Raises ConfigError or Untrusted if both cannot run on one device."""
    for one, other in ((first, further), (further, first)):
        if lost := one.protection.lost_in(other.protection):
            raise Untrusted(f"one of the tasks has {lost}: ask the operator for another definition")
    if not (isinstance(first, Manifest) and isinstance(further, Manifest)):
        raise ConfigError("a cluster with a model of another framework has only one task")
    return further


@define(eq=False)
class DefinedJobs:
    """The job of the newest definition, or the job without a model if that cannot be opened."""

    _definitions: Definitions
    _open_job: OpenJob  # can block, and raises GossipFLError
    _open_without_model: OpenJob
    # The job with which the device has started. It is used once, if its agreement is in force.
    _opened: Job | None = None
    _tried: Definition | None = None
    _has_switched: bool = False
    may_heal: bool = False

    @property
    def manifest_id(self) -> bytes:
        """The id of the agreement for which `open` was last called. It owns the database."""
        return self._definitions.joined.id if self._tried is None else self._tried.manifest_id

    @property
    def is_outdated(self) -> bool:
        """Whether the newest definition has another first task, or switches growth."""
        definitions = self._definitions
        grew = is_growing(definitions.joined, self._tried)
        return definitions.manifest_id != self.manifest_id or definitions.grows != grew

    def open(self, observer: Observer, open_job: OpenJob | None = None) -> Job:
        """It can block. No agent may run meanwhile, because the job reads the privacy ledger.

        open_job: replaces the usual one. Raises GossipFLError like `give_up`.
        """
        definitions = self._definitions
        opened = self._opened
        self._opened = None
        self._has_switched |= opened is None and self._tried != definitions.newest
        self._tried = definitions.newest
        if opened is not None and opened.agreement.id == self.manifest_id:
            return opened
        try:
            job = (open_job or self._open_job)(self._agreement(), observer)
        except GossipFLError as error:
            job = self.give_up(error, observer)
            self.may_heal = isinstance(error, DataError)
            return job
        definitions.obstacle = ""
        self.may_heal = False
        return job

    def give_up(self, error: GossipFLError, observer: Observer) -> Job:
        """Report why the definition cannot be used. Returns the job without a model.

        Raises the error for a viewer, which has nothing to record, and at a start with the model of
        the join file.
        """
        definitions = self._definitions
        is_of_join_file = not isinstance(definitions.starting, Draft)
        if self._tried is None or (is_of_join_file and not self._has_switched):
            raise error
        job = self._open_without_model(definitions.without_model, observer)
        if job.is_viewer:
            raise error
        definitions.obstacle = reason = self._explain(error)
        observer.emit("definition.unusable", number=self._tried.ordinal, reason=reason)
        return job

    def _explain(self, error: GossipFLError) -> str:
        may_be_added = isinstance(error, DataError) and self._definitions.grows
        return f"{error}. {ADDED_LATER}" if may_be_added else str(error)

    def has_healed(self) -> bool:
        """Whether `open` would now give a job with a model. It can block."""
        try:
            self._open_job(self._agreement(), Observer())
        except GossipFLError as error:
            self._definitions.obstacle = self._explain(error)
            return False
        return True

    def _agreement(self) -> Agreement:
        return self._definitions.accepted(self._tried)


async def wait_for_change(
    definitions: Definitions, choices: Sequence[DefinedJobs | FurtherJobs], run: RunBlocking
) -> None:
    """Returns when `open` of one of the choices would give other jobs."""
    retry_s = trio.current_time() + RETRY_S
    while not any(each.is_outdated for each in choices):
        failed = [each for each in choices if each.may_heal]
        if failed and (start_s := trio.current_time()) >= retry_s:
            if any([await run(each.has_healed) for each in failed]):
                return
            retry_s = start_s + max(RETRY_S, (trio.current_time() - start_s) / READING_SHARE)
            continue  # a definition may have come meanwhile
        if not (failed or definitions.refused.is_set()):
            await wait_for_any(definitions.changed.wait, definitions.refused.wait)
            continue
        with trio.move_on_after(RETRY_S):
            await definitions.changed.wait()
        await definitions.store_again()
    await trio.sleep(PASS_ON_S)
