"""Releases of one subject: the core decides, this file stores, sends and reports."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, ClassVar, Final

import trio

from gossipfl.cluster.releases.bounds import Bounds
from gossipfl.cluster.releases.comparison import Comparison
from gossipfl.cluster.releases.distribution import Distribution, Effect
from gossipfl.cluster.releases.reports import THOUSAND, Report
from gossipfl.cluster.releases.rollout import Rollout, Step
from gossipfl.common.listing import first_names
from gossipfl.errors import Untrusted
from gossipfl.fleet.releases import HeldRelease, describe_effect
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.protocol.membership.effects import Send
from gossipfl.protocol.membership.records import id_of
from gossipfl.protocol.wire.releases import SETTINGS, ReleaseMessage
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.runtime.state.saved import Kept, Saved

if TYPE_CHECKING:
    from gossipfl.fleet.status import ReleaseStatus, StageStatus

INTERVAL_S: Final = 1.0
VOTERS_SHOWN: Final = 8


class Track[T]:
    """Passes events to the core's `Rollout` and `Distribution`, and performs their effects.

    subject: prefix of event names, and of names in the store.
    """

    subject: ClassVar[str]

    def __init__(
        self, bounds: Bounds[T], context: JobContext, mesh: Mesh, model: NodeModel
    ) -> None:
        credentials = context.credentials
        self._mesh = mesh
        self._journal = context.journal
        self._progress = context.progress
        self._observer = context.observer
        self._shows_count = context.agreement.protection.is_plain("row count")
        manifest = context.job.manifest
        self._has_classes = manifest is not None and bool(manifest.schema.classes)
        self._sign = credentials.sign_report
        self._rollout = Rollout(id_of(context.own_key), bounds)
        self._restore(credentials, context.saved)
        self._distribution = Distribution(
            self._rollout,
            credentials.read_release,
            credentials.read_report,
            model.mixer.affords,
            context.rng,
        )
        self._reported = self._where()
        self._kept = self._to_keep()
        self._changed = trio.Event()
        self._nursery: trio.Nursery | None = None
        self._definitions = None if context.task else context.definitions
        self._tell_device()

    def _tell_device(self) -> None:
        rollout = self._rollout
        if self._definitions is not None and rollout.number:
            is_adopted = rollout.phase in ("passed", "adopted")
            self._definitions.note_release(rollout.subject, rollout.signed, is_adopted=is_adopted)

    def _restore(self, credentials: DeviceCredentials, saved: Saved) -> None:
        known = saved.kept.get(self.subject, ())
        content = saved.kept.get(f"{self.subject}-model", b"")
        former, former_content = saved.kept.get(f"{self.subject}-former", ((), b""))
        read = credentials.read_release, credentials.read_report
        try:
            self._rollout.restore(former, former_content, *read)
            self._rollout.restore(known, content, *read)
        except Untrusted as error:
            self._observer.emit(f"{self.subject}.refused", reason=str(error))

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Links may come up once this has started."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            task_status.started()
            try:
                await self._watch()
            finally:
                self._nursery = None  # later effects are dropped

    async def _watch(self) -> None:
        while True:
            fetching = self._rollout.phase == "fetching"
            with trio.move_on_after(INTERVAL_S if fetching else float("inf")):
                await self._changed.wait()
            self._changed = trio.Event()
            self._perform(self._distribution.tick(trio.current_time()))
            self._keep()
            await trio.sleep(INTERVAL_S)  # so that many reports are written at once

    def linked(self, neighbour: Neighbour) -> None:
        self._perform(self._distribution.linked(neighbour.id, trio.current_time()))

    def unlinked(self, neighbour: Neighbour) -> None:
        """A link has ended, and no other has taken its place."""
        self._distribution.unlinked(neighbour.id)

    async def handle(self, neighbour: Neighbour, message: ReleaseMessage) -> None:
        """Process one message; its answer is sent before the next one is read.

        Raises Untrusted or RemoteProtocolError for messages that no correct node sends.
        """
        effects = self._distribution.receive(neighbour.id, message, trio.current_time())
        answers = [e for e in effects if isinstance(e, Send) and e.to == neighbour.id]
        self._perform(effect for effect in effects if effect not in answers)
        self._note()
        for answer in answers:
            await neighbour.send(answer.message)

    async def publish(self, signed: bytes, content: bytes) -> None:
        """Adopt a release from the operator. Raises Untrusted unless it is new."""
        self._perform(self._distribution.publish(signed, content))
        self._note()
        await trio.lowlevel.checkpoint()

    async def attend(self) -> None:
        """Try, judge, adopt or undo what is due. Call it between two rounds."""
        if not self._rollout.number:
            return
        step = self._rollout.step(trio.current_time())
        if step == "try":
            await self._try()
        elif step == "judge":
            await self._judge()
        elif step is not None and self._is_quiet():
            self._move(step)
            self._keep()
            self._perform(self._distribution.announce_adoption())
        self._note()

    async def _try(self) -> None:
        """Continue the trial on which the judgement will rest. Only settings need one."""

    async def _judge(self) -> None:
        """Evaluate on the validation rows, and `_report` the result.

        Private training runs are not judged, so their track leaves this empty.
        """

    def _is_quiet(self) -> bool:
        """Whether this is the moment to adopt or undo. Only models must not mix meanwhile."""
        return True

    def _move(self, step: Step) -> None:
        """Adopt or undo, and note it. All that this queues for the disk is one transaction."""
        self._rollout.note_done(step)

    def _report(self, comparison: Comparison | None) -> None:
        finding = self._rollout.note_judged(comparison, trio.current_time())
        if finding is not None:
            self._perform(self._distribution.report(self._sign(finding)))

    def held(self) -> HeldRelease | None:
        """What viewers get of the newest release; None without one."""
        rollout = self._rollout
        if rollout.release is None:
            return None
        reports = sorted(rollout.reports, key=lambda each: each.name)
        last_stage = max((each.finding.stage for each in reports), default=0)
        votes = [
            f"{verb} by {first_names(names, VOTERS_SHOWN)}"
            for verb, is_worse in (("accepted", False), ("found worse", True))
            if (names := [each.name for each in reports if each.finding.worse == is_worse])
        ]
        effect = self._describe_effect(rollout.reports.of_stage(last_stage))
        return HeldRelease(
            number=rollout.number,
            phase=rollout.phase,
            is_settings=rollout.subject == SETTINGS,
            withdraws=rollout.release.withdraws,
            adopted=rollout.adopted,
            votes="; ".join(filter(None, [*votes, effect])),
            voters=len(reports),
        )

    def _median_change(self, reports: Iterable[Report]) -> float | None:
        changes = sorted(report.finding.change for report in reports) if self._shows_count else []
        return changes[len(changes) // 2] / THOUSAND if changes else None

    def _describe_effect(self, reports: Iterable[Report]) -> str:
        is_share = self._has_classes or self._progress.accuracy is not None
        return describe_effect(self._median_change(reports), is_share=is_share)

    def status(self) -> "ReleaseStatus | None":
        """State of the newest release; None without one."""
        rollout = self._rollout
        release = rollout.release
        if release is None:
            return None
        from gossipfl.fleet.status import ReleaseStatus

        return ReleaseStatus(
            number=release.number,
            phase=rollout.phase,
            withdraws=release.withdraws or None,
            adopted=rollout.adopted or None,
            slice=rollout.slice + 1 if release.stages else None,
            used=rollout.in_use is not None or rollout.phase == "adopted",
            bytes=release.size,
            fetched_bytes=len(rollout.content.encode()),
            judge_s=release.judge_s,
            stages=[self._stage(number) for number in range(len(release.stages))],
        )

    def _stage(self, number: int) -> "StageStatus":
        from gossipfl.fleet.status import StageStatus

        rollout = self._rollout
        assert rollout.release is not None
        stage = rollout.release.stages[number]
        reports = rollout.reports.of_stage(number)
        worse = sorted(each.name for each in reports if each.finding.worse)
        return StageStatus(
            quorum=stage.quorum,
            alarm=stage.alarm,
            reports=len(reports),
            worse=worse,
            median_change=self._median_change(reports),
            effect=self._describe_effect(reports),
            passed=len(reports) >= stage.quorum and len(worse) < stage.alarm,
        )

    def _where(self) -> tuple[int, str, int]:
        rollout = self._rollout
        stage = rollout.reports.stage if rollout.release else 0
        return rollout.number, rollout.phase, stage

    def _note(self) -> None:
        """Report and store changes."""
        if not self._rollout.number:
            return
        self._changed.set()
        if self._rollout.phase in ("trying", "passed"):
            self._progress.trials.add(self.subject)
        else:
            self._progress.trials.discard(self.subject)
        found = self._where()
        known = self._reported
        if found == known:
            return
        self._reported = found
        (number, phase, stage) = found
        if (number, phase) != known[:2]:
            self._progress.announce_public("there is a release")
            self._tell_device()
            self._keep()
            self._observer.emit(f"{self.subject}.{phase.replace('-', '_')}", release=number)
        if number == known[0] and stage > known[2] and phase != "rolled-back":
            self._observer.emit(f"{self.subject}.stage_passed", release=number, stage=stage)

    def _keep(self) -> None:
        """Store what has changed."""
        for name, value in self._to_keep().items():
            if value != self._kept[name]:
                self._kept[name] = value
                self._journal.put(Kept(name, value))

    def _to_keep(self) -> dict[str, object]:
        return {
            f"{self.subject}-model": self._rollout.content_bytes(),
            f"{self.subject}-former": self._rollout.former_snapshot(),
            self.subject: self._rollout.snapshot(),
        }

    def _perform(self, effects: Iterable[Effect]) -> None:
        """Start each effect in the background, so that one slow peer delays nothing else."""
        for effect in effects:
            neighbour = self._mesh.reach(effect.to if isinstance(effect, Send) else effect.by)
            if neighbour is None or self._nursery is None:
                continue
            if isinstance(effect, Send):
                self._nursery.start_soon(_send, neighbour, effect)
            else:
                self._observer.emit(
                    f"{self.subject}.refused", peer=neighbour.name, reason=effect.reason
                )


async def _send(neighbour: Neighbour, effect: Send) -> None:
    with neighbour.ended_by_errors():  # the next link starts with what the peer lacks
        await neighbour.send(effect.message)
