"""Chooses the first job of a device, and says when its jobs change."""

from collections.abc import Callable, Sequence
from typing import Final

import trio
from attrs import define

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Definition, Draft, is_growing
from gossipfl.errors import DataError, GossipFLError
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.further import FurtherJobs
from gossipfl.jobs.job import Job
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.service import wait_for_any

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
