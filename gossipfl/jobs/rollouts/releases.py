"""Releases in a node: of models, training settings, courses and groups."""

from typing import TYPE_CHECKING, Any

import trio

from gossipfl.cluster.releases.distribution import ReleaseMessage
from gossipfl.errors import Untrusted
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.rollouts.model_track import ModelTrack
from gossipfl.jobs.rollouts.release_track import Track
from gossipfl.jobs.rollouts.settings_track import SettingsTrack
from gossipfl.protocol.wire.releases import (
    COURSE,
    GROUPS,
    MODEL,
    SETTINGS,
    KnownRelease,
    ReleaseUpdate,
)
from gossipfl.runtime.service import run_together

if TYPE_CHECKING:
    from gossipfl.jobs.rollouts.course_track import CourseTrack
    from gossipfl.jobs.rollouts.group_track import GroupTrack


class Releases:
    """Passes events and messages to the `Track` of their subject, which describes the methods."""

    def __init__(self, context: JobContext, mesh: Mesh, model: NodeModel) -> None:
        self._read_release = context.credentials.read_release
        self._mixer = model.mixer
        self.models = ModelTrack(context, mesh, model)
        self.settings = SettingsTrack(context, mesh, model)
        self._tracks: dict[int, Track[Any]] = {MODEL: self.models, SETTINGS: self.settings}
        self.courses: CourseTrack | None = None
        if COURSE in context.agreement.first_releases:
            from gossipfl.jobs.rollouts import course_track  # few clusters need it

            self._tracks[COURSE] = self.courses = course_track.CourseTrack(context, mesh, model)
        self.groups: GroupTrack | None = None
        if GROUPS in context.agreement.first_releases and not context.task:
            from gossipfl.jobs.rollouts import group_track

            self._tracks[GROUPS] = self.groups = group_track.GroupTrack(context, mesh, model)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Links may come up once this has started."""
        await run_together(*self._tracks.values(), task_status=task_status)

    def linked(self, neighbour: Neighbour) -> None:
        for track in self._tracks.values():
            track.linked(neighbour)

    def unlinked(self, neighbour: Neighbour) -> None:
        for track in self._tracks.values():
            track.unlinked(neighbour)

    async def handle(self, neighbour: Neighbour, message: ReleaseMessage) -> None:
        match message:
            case KnownRelease() | ReleaseUpdate():
                await self._find(message.subject).handle(neighbour, message)
            case _:  # only models have parts
                await self.models.handle(neighbour, message)

    async def publish(self, signed: bytes, content: bytes) -> None:
        await self._find(self._read_release(signed).subject).publish(signed, content)

    async def attend(self) -> None:
        for track in self._tracks.values():
            await track.attend()

    def _find(self, subject: int) -> Track[Any]:
        if subject not in self._tracks:
            lacking = "courses" if subject == COURSE else "groups"
            raise Untrusted(f"nodes of this cluster train without {lacking}")
        return self._tracks[subject]

    @property
    def moves(self) -> bool:
        return self.models.moves

    def keeps_from(self, neighbour: Neighbour) -> bool:
        return self.models.keeps_from(neighbour)

    def passes_over(self, neighbour: Neighbour) -> bool:
        """Whether to ignore its requests. An exchange that we opened is finished, though."""
        return self.keeps_from(neighbour) and not self._mixer.awaits(neighbour)
