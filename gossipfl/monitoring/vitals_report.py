"""What a node reports about itself to the viewers of its cluster."""

import math
import shutil
from functools import reduce
from operator import or_
from pathlib import Path
from typing import Final

import trio
from attrs import Factory, define, evolve, frozen

from gossipfl import __version__
from gossipfl.fleet.releases import HeldRelease
from gossipfl.fleet.vitals import (
    NEIGHBOUR_BYTES,
    Activity,
    Exchanges,
    Trouble,
    Vitals,
)
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.rollouts.releases import Releases
from gossipfl.learning.quality import lowest_share
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.machines.troubles import find_troubles
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.releases import MODEL

# Seconds between two readings of the disk and the battery.
DEVICE_S: Final = 60.0
ACTIVITIES: Final = {
    "settling": Activity.STARTING,
    "waiting": Activity.STARTING,
    "training": Activity.TRAINING,
    "following": Activity.FOLLOWING,
    "resting": Activity.RESTING,
    "coordinating": Activity.COORDINATING,
    "recording": Activity.RECORDING,
}


@frozen
class DeviceState:
    """What the operating system knows.

    written_s: Unix time at which the data was last changed.  battery: from 0 to 1.
    """

    disk_free_bytes: int | None = None
    battery: float | None = None
    written_s: float | None = None


@define(eq=False)
class VitalsReport:
    """Collects the vitals of one node."""

    _context: JobContext
    _peers: Peers
    _model: NodeModel
    _releases: Releases
    _machines: Machines
    _device: DeviceState = Factory(DeviceState)
    _read_s: float = -math.inf

    async def read_public(self, reader: Certificate, machine: Machine | None = None) -> Vitals:
        """What `read` returns, as this member may see it."""
        vitals = await self.read(machine)
        if not reader.is_viewer:
            vitals = vitals.without_silences()
        protection = self._context.agreement.protection
        if protection.privacy.has_days and self._context.progress.state in ("waiting", "following"):
            vitals = evolve(vitals, activity=Activity.TRAINING)  # or its first rows would show
        return vitals if protection.is_plain("scores") else vitals.without_rows()

    async def read_for(self, reader: Certificate) -> Vitals:
        """A viewer also gets the first task's predictions, if the device has only one machine."""
        vitals = await self.read_public(reader)
        context = self._context
        is_shown = context.shows_predictions_to(reader) and len(self._machines) == 1
        newest = await self._machines.first.predictions[0].for_others() if is_shown else None
        targets = context.job.task.targets
        if newest is None or targets is None or Trouble.NO_ROWS in vitals.troubles:
            return vitals
        # Imported here, because other nodes need no memory for it.
        from gossipfl.fleet.shown_predictions import with_predictions

        vitals = evolve(vitals, reading_s=newest.row_s)  # the folder is read more rarely
        return with_predictions(vitals, targets, newest.predictions)

    async def read(self, machine: Machine | None = None) -> Vitals:
        """The present vitals, with the problems and rows of one machine or of all."""
        chosen = self._machines.values() if machine is None else [machine]
        contexts = [each.context for each in chosen]
        now_s = trio.current_time()
        if now_s - self._read_s >= DEVICE_S:
            self._read_s = now_s
            self._device = await self._context.run_blocking(self._read_device)
        progress = self._context.progress
        traffic = self._context.traffic.total()
        release = self._releases.status(MODEL)
        mesh = self._peers.mesh
        rounds = self._model.mixer.replica.rounds
        living = mesh.living + mesh.central + mesh.apart
        group = progress.group
        activity = ACTIVITIES[progress.state]
        rests_until = progress.pause.until if progress.pause else None
        if activity is Activity.TRAINING and progress.is_chip("awaited"):
            activity = Activity.RESTING
            rests_until = "its gateway gets a message from it"
        return Vitals(
            version=__version__,
            activity=activity,
            exchanging=Exchanges[progress.mode.name],
            troubles=reduce(or_, (find_troubles(e, rounds) for e in {self._context, *contexts})),
            rounds=rounds,
            exchanges=self._model.mixer.applied + (group.sums if group else 0),
            sent_bytes=traffic.sent_bytes,
            received_bytes=traffic.received_bytes,
            reading_s=max(filter(None, map(self._newest_reading_s, contexts)), default=None),
            accuracy=progress.accuracy,
            error=progress.error,
            naive_error=progress.naive_error,
            loss=progress.validation_loss,
            drift=progress.drift,
            drift_feature=progress.drift_feature,
            release=release.number if release else None,
            release_phase=release.phase if release else None,
            battery=self._device.battery,
            disk_free_bytes=self._device.disk_free_bytes,
            rests_until=rests_until,
            validation_rows=progress.validation_rows,
            faulty_rows=progress.rows_left_out + progress.rows_limited or None,
            weakest_share=lowest_share(progress.hits),
            gain=progress.gain,
            silent_s=max((x.since_s for e in contexts for x in e.progress.silences), default=0.0),
            group=group.state if group else None,
            waits_for=tuple(group.waits_for.items()) if group and group.state == "waiting" else (),
            neighbours=tuple(sorted(each.id[:NEIGHBOUR_BYTES] for each in living)),
        )

    def releases(self) -> tuple[HeldRelease, ...]:
        return self._releases.held()

    def _newest_reading_s(self, context: JobContext) -> float | None:
        """The time of the newest row. Without dates, the time at which it was written or read."""
        called_s = context.job.source.taught.called_s if context.job.source else None
        if context.progress.newest_row_s is not None:  # the clock of a logger can be ahead
            newest_s = max(context.progress.newest_row_s, called_s or 0.0)
            return min(newest_s, self._context.environment.wall_clock())
        times = (self._device.written_s, context.progress.arrived_s, called_s)
        return max((each for each in times if each is not None), default=None)

    def _read_device(self) -> DeviceState:
        """It can block."""
        environment = self._context.environment
        config = self._context.config
        source = self._context.job.source
        battery = environment.read_device(("battery",), environment.wall_clock()).battery
        return DeviceState(
            _free_bytes(config.state),
            None if battery is None else battery / 100,
            None if source is None else source.written_s(),
        )


def _free_bytes(state: Path) -> int | None:
    try:
        return shutil.disk_usage(state).free
    except OSError:
        return None
