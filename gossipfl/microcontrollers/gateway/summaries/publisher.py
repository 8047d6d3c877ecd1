"""Stores the summaries of a chip, and publishes them as those of its node."""

import math
from itertools import combinations
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.coarse import FLOAT32_MAX, round_moments
from gossipfl.errors import RemoteProtocolError
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.remembering import secret_rng
from gossipfl.learning.rehearsal.claims import ERROR_MAX
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.memory import ALIKE, PAST_MAX
from gossipfl.learning.rehearsal.publishing import choose_published, topics_of
from gossipfl.learning.rehearsal.summary import NO_CLASS, ROWS_MIN, Summary, distance, summarise
from gossipfl.protocol.devices.messages import NO_SUMMARY, FromDevice, Hello, Offer, SummaryPart
from gossipfl.protocol.devices.uploads import Uploads
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, TOPICS_MAX
from gossipfl.runtime.state.saved import OWN_SUMMARIES, Kept

# The newest uploaded samples of a class that are summarised. It bounds the time in the event loop.
UPLOADED_MAX: Final = 256
# Within this `distance`, two summaries of values describe the same readings.
OVERLAPPING: Final = 1.5
# The leaves of a chip's regression tree.
VALUE_GROUPS: Final = 8
# Rounds between two passes, for each message of a pass. A full ring of samples keeps its count, so
# only a pass finds a new class in it.
PAUSE_ROUNDS: Final = 15
FLOAT_BYTES: Final = 4


class Survey:
    """Requests the summaries of a chip, one message in each round, and validates them.

    Passes through the groups of one chip. A request is repeated until it is answered.
    """

    def __init__(self, *, inputs: int, classes: int, values: int, message_max: int) -> None:
        """classes, values: their numbers, of which one is 0."""
        self.message_max = message_max
        self._inputs = inputs
        self._values = values
        room = (message_max - 1 - SummaryPart.LAYOUT.size) // FLOAT_BYTES
        self._size = 2 * inputs + values * (1 + inputs)
        self._room = room if values else room // 2 * 2
        self._parts = math.ceil(self._size / self._room)
        groups = min(classes, NO_SUMMARY // self._parts)
        if values and self._parts == 1:
            groups = VALUE_GROUPS
        self._messages = groups * self._parts
        self._next = 0
        self._received: list[Float32Array] = []
        self._paused_rounds = 0
        self._samples = 0

    @property
    def wanted(self) -> int:
        """The number of the message to request, or NO_SUMMARY."""
        return self._next if self._next < self._messages else NO_SUMMARY

    def note_round(self, samples: int) -> None:
        """Begins the next pass after the pause, or when the chip's samples have doubled."""
        if self._next == 0:
            self._samples = samples
        if self.wanted != NO_SUMMARY:
            return
        self._paused_rounds += 1
        if samples >= 2 * self._samples or self._paused_rounds >= PAUSE_ROUNDS * self._messages:
            self._next = 0
            self._paused_rounds = 0

    def take(self, part: SummaryPart) -> Summary | None:
        """The summary that this part completes.

        Raises RemoteProtocolError for an invalid part. The pass then goes on with the next group.
        """
        if part.number != self.wanted:
            return None
        group, place = divmod(part.number, self._parts)
        earlier = self._received
        self._received = []
        self._next = (group + 1) * self._parts
        if part.count < ROWS_MIN:
            return None
        if len(part.content) != FLOAT_BYTES * min(self._room, self._size - place * self._room):
            raise RemoteProtocolError("a summary has a wrong length")
        received = [*earlier, np.frombuffer(part.content, "<f4")]
        if len(received) == self._parts:
            return self._read(group, part.count, np.concatenate(received))
        self._received = received
        self._next = part.number + 1
        return None

    def _read(self, group: int, count: int, numbers: Float32Array) -> Summary | None:
        moments, laws = np.split(numbers, [2 * self._inputs])
        exact_mean, exact_variance = moments.reshape(-1, 2).T
        if not np.isfinite(numbers).all() or (exact_variance < 0).any():
            raise RemoteProtocolError("a summary is not finite, or has a negative variance")
        mean, variance = round_moments(exact_mean, exact_variance)
        if not variance.any():  # only extremes have differed, so the mean is a sample
            return None
        table = laws.reshape(self._values, 1 + self._inputs).astype(np.float64)
        level = table[:, 0] + table[:, 1:] @ (mean.astype(np.float64) - exact_mean)
        slopes = table[:, 1:] * np.sqrt(variance)
        if (np.abs(np.c_[level, slopes]) > FLOAT32_MAX).any():
            raise RemoteProtocolError("the values of a summary are out of range")
        return Summary(
            label=NO_CLASS if self._values else group,
            count=1 << (count.bit_length() - 1),
            mean=mean,
            variance=variance,
            loadings=np.zeros((0, self._inputs), np.float32),
            level=level.astype(np.float32),
            slopes=slopes.astype(np.float32),
        )


class ChipSummaries:
    """Follows the messages of one chip.  job: of its node."""

    def __init__(self, job: RunningJob) -> None:
        context = job.context
        assert context.job.manifest is not None
        self._job = job
        self._manifest = context.job.manifest
        self._environment = context.environment
        self._codec = SummaryCodec(self._manifest.schema)
        self._name = f"chip {self._codec.task}/{OWN_SUMMARIES}"
        stored = context.saved.kept.get(self._name) or ()
        self._memory = ChipMemory(self._codec, stored, context.config.forget_before_s)
        self._survey: Survey | None = None
        self._uploaded = 0
        is_plain = context.agreement.protection.is_plain("summaries")
        is_allowed = is_plain and job.summaries.travels and context.config.share_summaries
        self._is_on = is_allowed and not self._manifest.schema.chip_forecast
        if len(self._memory.times_s) < len(stored):
            self._store()
        self._publish()

    @property
    def wanted(self) -> int:
        """See `Survey`."""
        return NO_SUMMARY if self._survey is None else self._survey.wanted

    def note(self, message: FromDevice, uploads: Uploads | None) -> None:
        """Takes a message that was not refused. Raises RemoteProtocolError."""
        if not self._is_on:
            return
        match message:
            case Hello(parameters_max=0) if uploads is not None:  # it follows each upload
                self._keep(self._summarise_uploads(uploads))
            case Hello():
                self._open_survey(message.message_max)
            case Offer() if self._survey is not None:
                self._survey.note_round(message.samples)
            case SummaryPart() if self._survey is not None:
                self._keep([self._survey.take(message)])

    def _open_survey(self, message_max: int) -> None:
        """A pass outlasts greetings, because each deep sleep ends with one."""
        schema = self._manifest.schema
        if self._survey is None or self._survey.message_max != message_max:
            self._survey = Survey(
                inputs=schema.inputs,
                classes=len(schema.classes),
                values=0 if schema.classes else schema.values,
                message_max=message_max,
            )

    def _summarise_uploads(self, uploads: Uploads) -> list[Summary | None]:
        if uploads.wanted < self._uploaded + ROWS_MIN:
            return []
        inputs = self._manifest.schema.inputs
        readings = uploads.features[:, :inputs].astype(np.float64)
        if self._manifest.standardises:
            # The chip's own scale is unknown. The cluster's gives the readings that it teaches.
            moments = self._job.sharing.moments
            if not (moments.entries() or self._manifest.has_given_scale):
                return []
            scale = moments.scale()
            inverses = np.resize(scale.inverse_deviation, inputs)
            readings /= np.where(inverses > 0, inverses, np.inf)
            readings += np.resize(scale.mean, inputs)
        self._uploaded = uploads.wanted
        features = np.clip(readings, -FLOAT32_MAX, FLOAT32_MAX).astype(np.float32)
        rng = secret_rng(self._environment)
        summaries = []
        for label in np.unique(uploads.labels):
            rows = features[uploads.labels == label]
            newest = rows[-UPLOADED_MAX:]
            summaries.append(summarise(newest, newest[:, :0], int(label), len(rows), rng))
        return summaries

    def _keep(self, summaries: list[Summary | None]) -> None:
        now_s = self._environment.wall_clock()
        news = [self._memory.add(summary, now_s) for summary in summaries if summary is not None]
        if any(news):
            self._store()
            self._publish()

    def _store(self) -> None:
        self._job.context.journal.put(Kept(self._name, self._memory.encode(), can_wait=True))

    def _publish(self) -> None:
        own = [*self._memory.times_s] if self._is_on else []
        chosen = choose_published(self._codec, own, (), CONTENT_MAX)
        topics = topics_of(self._codec, chosen, TOPICS_MAX)
        self._job.summaries.publish(self._codec.encode(chosen), topics, self._codec)


class ChipMemory:
    """Decides which summaries of a chip are kept. They outlast the samples in its ring.

    times_s: the Unix time of each summary, oldest first.
    """

    def __init__(self, codec: SummaryCodec, stored: Any, since_s: float) -> None:
        """stored: a result of `encode`.  since_s: earlier summaries are dropped."""
        self._codec = codec
        self.times_s: dict[Summary, float] = {}
        for content, time_s in stored:
            if time_s >= since_s:
                self.times_s |= dict.fromkeys(codec.decode(content), time_s)

    def encode(self) -> list[tuple[bytes, float]]:
        return [(self._codec.encode([summary]), time_s) for summary, time_s in self.times_s.items()]

    def add(self, new: Summary, now_s: float) -> bool:
        """Returns whether it is news. Many versions of the same rows would reveal their mean."""
        rivals = [old for old in self.times_s if old.label == new.label]
        if any(self._stands_for(old, new) for old in rivals):
            return False
        for old in rivals:
            if self._replaces(new, old):
                del self.times_s[old]
        self.times_s[new] = now_s
        if new.label == NO_CLASS and len(self.times_s) > PAST_MAX:
            older, _ = min(combinations(self.times_s, 2), key=lambda pair: distance(*pair))
            del self.times_s[older]
        return True

    def _stands_for(self, old: Summary, new: Summary) -> bool:
        lacks_column = np.isnan(old.mean).any()
        if lacks_column or new.count > old.count or distance(old, new) > ALIKE:
            return False
        return new.label != NO_CLASS or self._has_same_law(old, new)

    def _replaces(self, new: Summary, old: Summary) -> bool:
        if new.label != NO_CLASS or distance(old, new) <= ALIKE:
            return True
        return distance(old, new) <= OVERLAPPING and not self._has_same_law(old, new)

    def _has_same_law(self, old: Summary, new: Summary) -> bool:
        deviations = [deviation for _, deviation in self._codec.schema.target_scale] or [1.0]
        errors = old.values_at(new.mean[None])[0] - new.level.astype(np.float64)
        return bool((np.abs(errors) <= ERROR_MAX / 2 * np.array(deviations)).all())
