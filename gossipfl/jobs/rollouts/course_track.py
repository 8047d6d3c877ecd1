"""Courses of private training: this node checks each one, and makes its steps."""

from functools import partial
from typing import TYPE_CHECKING, Final, Literal

import numpy as np

from gossipfl.cluster.privacy.course import Course
from gossipfl.cluster.privacy.earlier_rows import note_first_rows
from gossipfl.cluster.privacy.learner import PrivateLearner
from gossipfl.cluster.privacy.ledger import OF_BACKUP
from gossipfl.cluster.privacy.spending import RowBudget, Traces, reader_of
from gossipfl.cluster.releases.courses import CourseBounds, came_with_definition
from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import Keys
from gossipfl.errors import DataError, StateError, Untrusted
from gossipfl.gossip.links.mesh import Mesh
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.rollouts.release_track import Track
from gossipfl.jobs.training.local_training import rows_of

if TYPE_CHECKING:
    from gossipfl.fleet.status import CourseStatus

# If more of a node's partners are revoked, it makes no steps. Their noise would not cancel.
REVOKED_MAX: Final = 1 / 3

State = Literal["none", "other", "refused", "running", "paused", "ended"]


class CourseTrack(Track[Course]):
    """The courses of one job. A seed only forwards them.

    The operator releases a course for the first task, and all further tasks follow it.
    """

    subject = "course"

    def __init__(self, context: JobContext, mesh: Mesh, model: NodeModel) -> None:
        super().__init__(CourseBounds(context.agreement.id), context, mesh, model)
        self._terms = context.agreement.protection.privacy
        self._credentials = context.credentials
        self._own_key = context.own_key
        self._random_bytes = context.environment.random_bytes
        self._run_blocking = context.run_blocking
        self._learner = model.training.private
        self._inputs = rows_of(model.training)
        self._records = context.privacy
        self._context = context
        if self._records is not None and not context.task:
            self._records.course = None  # it can be that of a former agent
        self._opened: tuple[int, Course] | None = None
        self._course: Course | None = None
        self._problem: str | None = None
        self._partners: frozenset[int] = frozenset()

    async def attend(self) -> None:
        """Begin a new course, and pause if too many partners are revoked. Between two rounds."""
        await super().attend()
        records = self._records
        if self._learner is None or records is None:
            return
        number = 0 if self._context.task else self._rollout.number
        if number > (records.course[0] if records.course else 0):
            course = self._rollout.value()
            assert course is not None
            records.course = number, course
            release = self._rollout.release
            records.is_by_hand = release is not None and not came_with_definition(release)
        if records.course is not None and self._opened is not records.course:
            self._opened = records.course
            await self._open(self._learner, *records.course)
        if self._course is not None:
            self._learner.is_paused = self._state() == "paused"

    async def _open(self, learner: PrivateLearner, number: int, course: Course) -> None:
        """Take part in the course, unless it breaks the promise or does not list this device."""
        former = self._problem
        self._course = None
        self._problem = None
        self._partners = frozenset()
        try:
            await self._run_blocking(course.check, self._terms)
            if course.seat_of(self._own_key) is None or self._has_made_batches():
                learner.end()
                self._observer.emit("course.missed", course=number)
                return
            assert self._inputs is not None
            rows, keys = await self._inputs.copy_with_keys()
            await self._run_blocking(self._begin, learner, course, rows, keys)
        except (Untrusted, StateError, DataError) as error:
            learner.end()
            self._problem = str(error)
            if isinstance(error, StateError):  # the disk may accept it in the next round
                self._opened = None
            if self._problem != former:
                self._observer.emit("course.refused", reason=self._problem)
            return
        self._course = course
        self._partners = frozenset(serial for serial, _ in course.partners_of(self._own_key))
        self._observer.emit("course.began", course=number, members=len(course.members))

    def _has_made_batches(self) -> bool:
        """Its rows are spent then, and a course would add only noise to its model."""
        assert self._records is not None
        batches = self._records.book.account.count_batches()
        return self._context.agreement.has_batches and batches > 0

    def _begin(
        self, learner: PrivateLearner, course: Course, rows: Dataset | None, keys: Keys
    ) -> None:
        """Choose the rows, and store them before the first step.

        A device without labels has none. It still adds its noise, which cancels that of others.
        """
        records = self._records
        context = self._context
        manifest = self._context.job.manifest
        assert records is not None
        inputs = self._inputs
        assert manifest is not None
        assert inputs is not None
        # A redefined first task gets a course of its own, because releases name their manifest.
        own_id = course.id_for(manifest.id) if context.task else course.id
        used = records.rows
        name = own_id.hex()
        noise = course.noise_of(
            self._own_key, partial(self._credentials.agree, purpose=own_id), self._random_bytes
        )
        chosen = used.rows_of(name)
        reader = reader_of(manifest.schema, is_defined=context.begins_early)
        if chosen is None:
            with records.book.lock:
                note_first_rows(records, reader, Traces.of(rows).spans)
                inputs.keep_lessons()
                used.update({f"{name} count": np.array([inputs.places], np.uint64)})
                used.enter(name, keys)
        else:  # after a restart
            places = np.flatnonzero(np.isin(keys, chosen))
            if chosen.size and not places.size:
                raise DataError("the rows of this training run are gone: it waits for the next run")
            rows = rows.take(places) if rows and places.size else None
            keys = keys[places]
        budget = RowBudget(
            records,
            course=name,
            reader=reader,
            most=self._terms.budget,
            each=course.cost,
            steps_max=course.steps,
        )
        traces = Traces.of(rows, keys, inputs.find_repeated(rows))
        budget.use(traces, partial(inputs.find_twins, rows, reader))
        is_restored = any(x.course.startswith(OF_BACKUP) for x in records.book.account.entries)
        has_only_spent_rows = rows is not None and budget.last_step_of(1) == budget.steps
        # The shared noise of a repeated step would reveal what it has hidden the first time.
        if is_restored and has_only_spent_rows and not budget.is_spent:
            raise DataError("this training run can be older than the restore, so it is left out")
        count = used.rows_of(f"{name} count")  # a stored course can lack it
        learner.begin_course(budget, noise, rows, 0 if count is None else int(count[0]))

    @property
    def _revoked(self) -> int:
        """The number of partners that will not return."""
        return len(self._partners & self._credentials.revocations.serials)

    def _state(self) -> State:
        if self._rollout.number == 0:
            return "none"
        if self._course is None or self._learner is None:
            return "refused" if self._problem else "other"
        if self._learner.has_ended or not self._learner.is_in_course:
            return "ended"
        return "paused" if self._revoked > REVOKED_MAX * len(self._partners) else "running"

    def course_status(self) -> "CourseStatus":
        """The state of the current course, also if there is none."""
        from gossipfl.fleet.status import CourseStatus

        course = self._course
        return CourseStatus(
            number=self._rollout.number,
            state=self._state(),
            problem=self._problem,
            members=len(course.members) if course else None,
            partners=len(self._partners),
            revoked=self._revoked,
            betrayed_epsilon=round(course.betrayed_epsilon, 2) if course else None,
        )
