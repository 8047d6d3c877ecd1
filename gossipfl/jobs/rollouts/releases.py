"""Releases in a node: of models, training settings, courses and groups."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

import trio

from gossipfl.common.arrays import Vector
from gossipfl.errors import Untrusted
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.wire.releases import (
    COURSE,
    GROUPS,
    MODEL,
    QUESTION,
    SETTINGS,
    KnownRelease,
    ReleaseMessage,
    ReleaseUpdate,
)
from gossipfl.runtime.parts import PartUnavailable, ServicePart
from gossipfl.runtime.service import run_together

if TYPE_CHECKING:
    from gossipfl.fleet.releases import HeldRelease
    from gossipfl.fleet.status import ReleaseStatus
    from gossipfl.jobs.rollouts.course_track import CourseTrack
    from gossipfl.jobs.rollouts.group_track import GroupTrack
    from gossipfl.jobs.rollouts.model_track import ModelTrack
    from gossipfl.jobs.rollouts.release_track import Track
    from gossipfl.jobs.rollouts.settings_track import SettingsTrack


class Releases:
    """Passes events and messages to the `Track` of their subject, which describes the methods.

    The tracks of models and settings are built for their first release, or if one is stored.
    """

    def __init__(self, context: JobContext, mesh: Mesh, model: NodeModel) -> None:
        self._read_release = context.credentials.read_release
        self._mixer = model.mixer
        self._services = context, mesh, model
        self._linked: dict[Id, Neighbour] = {}
        self.models = ServicePart(context, "releases", self._load_models)
        settings = ServicePart(context, "releases of settings", self._load_settings)
        self._parts: dict[int, ServicePart[Any]] = {MODEL: self.models, SETTINGS: settings}
        if "release" in context.saved.kept:
            self.models.get()
        if "settings" in context.saved.kept:
            settings.get()
        self.courses: CourseTrack | None = None
        if COURSE in context.agreement.first_releases:
            self._parts[COURSE] = ServicePart(context, "courses", self._load_courses)
            self.courses = self._parts[COURSE].get()
        self.groups: GroupTrack | None = None
        if GROUPS in context.agreement.first_releases and not context.task:
            self._parts[GROUPS] = ServicePart(context, "groups", self._load_groups)
            self.groups = self._parts[GROUPS].get()

    def _load_models(self) -> Callable[[], "ModelTrack"]:
        from gossipfl.jobs.rollouts.model_track import ModelTrack

        return partial(self._build, ModelTrack)

    def _load_settings(self) -> Callable[[], "SettingsTrack"]:
        from gossipfl.jobs.rollouts.settings_track import SettingsTrack

        return partial(self._build, SettingsTrack)

    def _load_courses(self) -> Callable[[], "CourseTrack"]:
        from gossipfl.jobs.rollouts.course_track import CourseTrack

        return partial(self._build, CourseTrack)

    def _load_groups(self) -> Callable[[], "GroupTrack"]:
        from gossipfl.jobs.rollouts.group_track import GroupTrack

        return partial(self._build, GroupTrack)

    def _build[T: Track[Any]](self, kind: Callable[[JobContext, Mesh, NodeModel], T]) -> T:
        track = kind(*self._services)
        for neighbour in self._linked.values():
            track.linked(neighbour)
        return track

    @property
    def _tracks(self) -> list["Track[Any]"]:
        return [part.built for part in self._parts.values() if part.built is not None]

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Links may come up once this has started."""
        await run_together(*self._parts.values(), task_status=task_status)

    def linked(self, neighbour: Neighbour) -> None:
        self._linked[neighbour.id] = neighbour
        for track in self._tracks:
            track.linked(neighbour)

    def unlinked(self, neighbour: Neighbour) -> None:
        self._linked.pop(neighbour.id, None)
        for track in self._tracks:
            track.unlinked(neighbour)

    async def handle(self, neighbour: Neighbour, message: ReleaseMessage) -> None:
        subject = MODEL  # only models are sent in parts
        if isinstance(message, KnownRelease | ReleaseUpdate):
            subject = message.subject
        part = self._parts.get(subject)
        if message.number == QUESTION and (part is None or part.built is None):
            await neighbour.send(KnownRelease(0, False, 0, (), subject))  # it loads no track
            return
        with suppress(PartUnavailable):  # after the restart, neighbours announce the release again
            track = await self._need(subject)
            if neighbour.id in self._linked:  # its link can have ended during the import
                await track.handle(neighbour, message)

    async def publish(self, signed: bytes, content: bytes) -> None:
        track = await self._need(self._read_release(signed).subject)
        await track.publish(signed, content)

    async def attend(self) -> None:
        for track in self._tracks:
            await track.attend()

    async def _need(self, subject: int) -> "Track[Any]":
        if subject not in self._parts:
            lacking = "courses" if subject == COURSE else "groups"
            raise Untrusted(f"nodes of this cluster train without {lacking}")
        track: Track[Any] = await self._parts[subject].need()
        return track

    def status(self, subject: int) -> "ReleaseStatus | None":
        track: Track[Any] | None = self._parts[subject].built
        return None if track is None else track.status()

    def held(self) -> tuple["HeldRelease", ...]:
        """The newest release of a model and of settings, if there were any."""
        tracks = (self._parts[subject].built for subject in (MODEL, SETTINGS))
        return tuple(filter(None, (track.held() for track in tracks if track is not None)))

    @property
    def in_use(self) -> Vector | None:
        return None if self.models.built is None else self.models.built.in_use

    @property
    def moves(self) -> bool:
        return self.models.built is not None and self.models.built.moves

    def keeps_from(self, neighbour: Neighbour) -> bool:
        return self.models.built is not None and self.models.built.keeps_from(neighbour)

    def passes_over(self, neighbour: Neighbour) -> bool:
        """Whether to ignore its requests. An exchange that we opened is finished, though."""
        return self.keeps_from(neighbour) and not self._mixer.awaits(neighbour)
