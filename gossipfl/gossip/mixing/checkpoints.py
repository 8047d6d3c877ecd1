"""Decides when the whole model and all links are written."""

import math
from collections.abc import Callable
from typing import Final

import numpy as np
import trio

from gossipfl import __version__
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.recycling import copy_vector
from gossipfl.config import USUAL_CHECKPOINT_S
from gossipfl.fleet.audit.trail import Terms, Trace, Trail
from gossipfl.gossip.links.peers import MEMBERS, Peers
from gossipfl.gossip.mixing.mixer import Mixer
from gossipfl.gossip.mixing.training import LocalTraining
from gossipfl.learning.models.sizes import PARAMETERS_ADVISED
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.runtime.context import Context
from gossipfl.runtime.state.saved import Kept, ModelCheckpoint, Save

LINKS_INTERVAL_S: Final = 300.0
# By default, a converged model needs this many rounds for a checkpoint. A quick one has 64.
CONVERGED_ROUNDS: Final = 32
ROWS_MAX: Final = 2_000
ROWS_BYTES_MAX: Final = 16_000_000
# Each round of a seed writes a row for every client.
ROWS_A_LINK: Final = 20
# Seconds between two writes to the disk. Until then, everything is in memory. Models of the advised
# size take twice as long as small ones, and then write less than 100 MB a day.
SAVE_S: Final = 900.0
SAVE_MAX_S: Final = 10_800.0
# A young model is saved as soon as it has this multiple of the saved rounds.
SAVE_GROWTH: Final = 1.25
# An app's epochs are expensive, so its size stretches the interval of checkpoints at most so much.
APP_SLOWER_MAX: Final = 4.0
# Seconds between two saves of a long vector, which has no checkpoints in memory.
LONG_SAVE_S: Final = 300.0
# The audit hashes each saved model whole. Of the rounds between, a long vector gives a sample.
TRACE_STRIDE: Final = 1009


def save_interval_s(parameters: int) -> float:
    """Seconds between two writes of a model to the disk. A power cut loses this time."""
    return min(SAVE_MAX_S, SAVE_S * max(1.0, 2 * parameters / PARAMETERS_ADVISED))


def next_save_s(saved_s: float, shortest_s: float, longest_s: float) -> float:
    """When to save again after a save at `saved_s`, both in seconds since a run's first round.

    The intervals double from `shortest_s` to `longest_s`. So a power cut takes at most half of a
    run, however short it is, and a start costs only a few more saves.
    """
    if saved_s >= longest_s:
        return saved_s + longest_s
    doublings = math.floor(math.log2(saved_s / shortest_s)) + 1 if saved_s >= shortest_s else 0
    return min(math.ldexp(shortest_s, doublings), saved_s + longest_s)


class Checkpoints:
    """Stores the model every few seconds, and the links every few minutes.

    Links hold an anchor each, so they are large, and their journal rows are quick to replay. Models
    above the advised size are stored less often. All this is in memory, and reaches the disk
    seldom, which spares flash cards. Of a long vector, only the model is stored, on the disk.

    before_save: functions by which other services queue their state for each save.
    with_model: the same for state that has to match the stored model.
    """

    def __init__(
        self, context: Context, peers: Peers, training: LocalTraining, mixer: Mixer
    ) -> None:
        self.before_save: list[Callable[[], None]] = []
        self.with_model: list[Callable[[], None]] = []
        self._journal = context.journal
        self._overlay = peers.overlay
        self._training = training
        self._mixer = mixer
        self._run = bytes.fromhex(context.instance)
        self._wall_clock = context.environment.wall_clock
        self._job = context.job
        self._progress = context.progress
        self._trace = Trace()
        slower = max(1.0, context.agreement.parameters / PARAMETERS_ADVISED)
        given_s = context.config.checkpoint_interval_s
        self._interval_s = slower * given_s
        self._converged_rounds = CONVERGED_ROUNDS if given_s == USUAL_CHECKPOINT_S else 0
        self._links_interval_s = slower * LINKS_INTERVAL_S
        self._rows_max = min(ROWS_MAX, ROWS_BYTES_MAX // context.agreement.exchange_bytes)
        self._save_s = save_interval_s(context.agreement.parameters)
        self._is_long = context.agreement.has_long_vector
        if isinstance(context.agreement, ForeignManifest):
            self._interval_s = min(slower, APP_SLOWER_MAX) * given_s
            self._save_s = LONG_SAVE_S if self._is_long else SAVE_S
        self._model_s = self._links_s = self._saved_s = trio.current_time()
        self._links_position = self._journal.position
        self._model_rounds = self._saved_rounds = mixer.replica.rounds
        self._first_round_s = math.inf
        self._save_position = 0

    @property
    def latest_save_s(self) -> float:
        """A time by which a round has to end, so that a power cut loses no more than usual."""
        return self._saved_s + self._save_s + self._interval_s

    def note_round(self, *, has_converged: bool = False) -> None:
        """Write what is due at the end of a round."""
        now_s = trio.current_time()
        replica = self._mixer.replica
        if self._is_long:
            self._trace.add(replica.rounds, replica.parameters[::TRACE_STRIDE].copy())
        else:
            self._write_to_memory(now_s, self._converged_rounds if has_converged else 0)
        self._first_round_s = min(self._first_round_s, now_s)
        first_s = self._first_round_s
        due_s = first_s + next_save_s(self._saved_s - first_s, self._interval_s, self._save_s)
        if replica.rounds >= SAVE_GROWTH * self._saved_rounds and not self._is_long:
            due_s = min(due_s, self._saved_s + self._interval_s)
        if now_s >= due_s:
            self._write_for_save()
            if self._is_long:
                self._save_position = self._journal.put_in_order(Save())
            else:
                self._journal.put(Save())

    async def wait_for_memory(self) -> None:
        """Returns once no save holds copies of a long vector, which training would add to."""
        await self._journal.wait_written(self._save_position)

    def _write_to_memory(self, now_s: float, rounds_min: int) -> None:
        replica = self._mixer.replica
        self._trace.add(replica.rounds, replica.parameters)
        has_rounds = not rounds_min or replica.rounds - self._model_rounds >= rounds_min
        if has_rounds and now_s - self._model_s >= self._interval_s:
            self.write_model()
        rows = self._journal.position - self._links_position
        rows_max = max(self._rows_max, ROWS_A_LINK * self._mixer.links)
        if now_s - self._links_s >= self._links_interval_s or rows >= rows_max:
            self.write_links()

    async def save(self) -> None:
        """Returns once the present model would survive a power cut, or the disk has refused it."""
        self._write_for_save()
        await self._journal.save()

    def _write_for_save(self) -> None:
        self._saved_s = trio.current_time()
        self._saved_rounds = self._mixer.replica.rounds
        self.write_model()
        self.write_members()
        for keep in self.before_save:
            keep()

    def write_model(self) -> None:
        """Queue the whole model in its present state."""
        self._model_s = trio.current_time()
        replica = self._mixer.replica
        self._model_rounds = replica.rounds
        vectors = [replica.parameters, replica.control, replica.average]
        if self._is_long:
            vectors = [copy_vector(replica.parameters), copy_vector(replica.average)]
        checkpoint = ModelCheckpoint(
            position=self._journal.position,
            vectors=vectors if self._is_long else np.stack(vectors),
            rounds=replica.rounds,
            phi=replica.activity.phi,
            gain=replica.guard.gain,
            robust=replica.robust.snapshot() if replica.robust else b"",
            trainer=self._training.learner.snapshot(),
            moments=tuple(entry.encode() for entry in self._training.moments.entries()),
            best=self._training.best.kept,
            trail=self._trail(),
        )
        self._journal.put(checkpoint)
        for keep in self.with_model:
            keep()

    def _trail(self) -> Trail:
        progress = self._progress
        return Trail(
            run=self._run,
            time_s=int(self._wall_clock()),
            rounds=self._mixer.replica.rounds,
            trace=self._trace.value,
            terms=Terms(
                manifest=self._job.agreement.id.hex(),
                release=progress.release,
                settings=progress.settings_release,
                privacy=self._job.agreement.protection.privacy.text,
                version=__version__,
            ),
        )

    def write_links(self) -> None:
        """Queue all links, so that older journal rows can be deleted, and some member records."""
        self._links_s = trio.current_time()
        self._links_position = self._journal.position
        if not self._is_long:
            self._mixer.checkpoint_links()
        self.write_members()

    def write_members(self) -> None:
        records = self._overlay.remember(self._mixer.warmth)
        self._journal.put(Kept(MEMBERS, records, can_wait=True))


def restore_replica(replica: Replica, saved: ModelCheckpoint) -> None:
    """Put a stored model back. Raises StateError when it is damaged."""
    if len(saved.vectors) == 2:  # `saved` stays in memory, so a copy would add to it
        replica.parameters, replica.average = saved.vectors
    else:
        replica.parameters, replica.control, replica.average = np.array(saved.vectors)
    replica.anchored = replica.average
    replica.rounds = saved.rounds
    replica.activity.phi = saved.phi
    replica.guard.gain = saved.gain
    replica.fade(1.0)  # this node has been away
    if replica.robust is not None:
        replica.robust.restore(saved.robust)
