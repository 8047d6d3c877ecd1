"""What a machine's anomaly detection keeps across restarts."""

from collections.abc import Sequence
from typing import Any

import attrs

from gossipfl.common.time_units import DAY_S
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.detectors.normal import decode_normal
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile, decode_profile
from gossipfl.tasks.anomaly_detection.online.events import Events
from gossipfl.tasks.anomaly_detection.online.normal_rows import NormalRows, decode_forecasts
from gossipfl.tasks.anomaly_detection.online.phase import ANY_LEARNING, Cause
from gossipfl.tasks.anomaly_detection.online.upkeep import Upkeep
from gossipfl.tasks.anomaly_detection.siblings.tally import Tally
from gossipfl.tasks.live.predictions import Faulty, Stretch


@attrs.define(kw_only=True, eq=False)
class Stored:
    """upkeep: holds the phase, the normal rows and the events.

    share: how much was learnt when the rows were last studied, see `learnt`.
    others: the profiles of other devices. They serve new devices until these know their own,
        and show how a machine has always differed from them.
    faulty: the predictor keeps it up to date.  false_events: see `Sensitivity`.
    """

    upkeep: Upkeep
    share: float = 0.0
    others: Sequence[NormalProfile] = ()
    faulty: Faulty = attrs.Factory(Faulty)
    false_events: float | None = None
    tally: Tally = attrs.Factory(Tally)

    @property
    def learnt(self) -> float:
        """How much of the learning phase is over, from 0 to 1."""
        return self.share if self.upkeep.phase in ANY_LEARNING else 1.0

    def encode(self) -> tuple[Any, ...]:
        """Plain values for `decode_stored`."""
        normal = self.upkeep.normal
        events = self.upkeep.events
        rows = None if normal.rows is None else normal.rows.encode()
        accepted = [forecasts.encode() for forecasts in normal.accepted]
        others = [
            attrs.evolve(profile, statistics=b"").encode()  # `upkeep` has those that count
            for profile in self.others
            if self.learnt < 1 or profile.typical is not None
        ]
        first = self.learnt, rows, others, accepted, events.encode()
        if normal.readings is None:
            return first
        end_s = events.newest_s + DAY_S  # the next run can lack the limit
        beyond = [(since_s, min(until_s, end_s)) for since_s, until_s in self.faulty.beyond]
        entries = {
            "false_events": self.false_events,
            "roles": dict(normal.named),
            "faults": (self.faulty.labelled, beyond),
            "recognised": self.faulty.recognised,
            "tally": attrs.astuple(self.tally),
        }
        return *first, normal.readings.encode(), normal.reviewed, self.upkeep.encode() | entries


def decode_stored(values: Any, schema: Schema) -> Stored:
    """The reverse of `encode`. None, or an unreadable value, gives a new machine."""
    try:
        return _decode(values, schema)
    except ValueError, TypeError, KeyError:
        return Stored(upkeep=Upkeep(schema, NormalRows(), Events()))


def _decode(values: Any, schema: Schema) -> Stored:
    sizes = schema.inputs, len(schema.target)
    learnt, rows, others, accepted, events, *more = values
    normal = NormalRows(
        None if rows is None else decode_forecasts(rows, *sizes),
        tuple(decode_forecasts(forecasts, *sizes) for forecasts in accepted),
    )
    stored = Stored(
        upkeep=Upkeep(schema, normal, Events()),
        share=float(learnt),
        others=[decode_profile(profile, len(schema.target)) for profile in others],
    )
    if stored.share >= 1:
        stored.upkeep.advance(Cause.LEARNT)
    stored.upkeep.events.restore(events, *sizes)
    if not more:
        return stored
    readings, reviewed, entries = more
    normal.readings = decode_normal(readings)
    normal.reviewed = int(reviewed)
    if entries is not None:
        stored.upkeep.restore(entries)
        stored.false_events = entries["false_events"]
        normal.named = dict(entries["roles"])
        labelled, beyond = map(_stretches, entries["faults"])
        recognised = _stretches(entries["recognised"])
        stored.faulty = Faulty(labelled, beyond=beyond, recognised=recognised)
        stored.tally = Tally(*map(int, entries["tally"]))
    return stored


def _stretches(pairs: Any) -> tuple[Stretch, ...]:
    return tuple((since_s, until_s) for since_s, until_s in pairs)
