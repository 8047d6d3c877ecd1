"""Limits the times that are reported for a word. It does not decide which word fits."""

from collections.abc import Iterable, Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import key_of
from gossipfl.tasks.live.predictions import Episode
from gossipfl.tasks.teaching.labels import Label, Recognised
from gossipfl.tasks.teaching.windows import Floats

# A pause of the rows is longer than these seconds, and than this number of the steps beside it.
PAUSE_S = 3600.0
PAUSE_STEPS = 5
# Outside an unusual event, a fault begins at most this long before its word fits.
LEAD_MAX_S: Final = DAY_S


def runs_of(times: Floats) -> list[tuple[float, float]]:
    """The first and the last time of the rows between each two pauses."""
    if not len(times):
        return []
    steps = np.r_[np.inf, np.diff(times), np.inf]
    beside = np.minimum(steps[:-2], steps[2:])
    lasts = np.flatnonzero(steps[1:-1] > np.maximum(PAUSE_S, PAUSE_STEPS * beside))
    firsts = times[np.r_[0, lasts + 1]]
    ends = times[np.r_[lasts, -1]]
    return list(zip(firsts.tolist(), ends.tolist(), strict=True))


def earliest_start(shown_s: float, episodes: Iterable[Episode]) -> float:
    """The limit for the estimated start of a fault whose word fits from this time on."""
    starts = (each.since_s for each in episodes if (each.until_s or np.inf) >= shown_s)
    return min([shown_s - LEAD_MAX_S, *starts])


def as_labelled(found: Iterable[Recognised], labels: Sequence[Label]) -> tuple[Recognised, ...]:
    """A stretch that overlaps labels with its word has their times. One that lasts stays open.

    labels: those of its machine, in order.
    """
    kept = dict[tuple[float, str], Recognised]()
    for each in found:
        until_s = each.until_s or np.inf
        parts = [
            evolve(each, since_s=label.since_s, until_s=label.until_s)
            for label in labels
            if label.since_s < until_s and each.since_s < label.until_s
            if key_of(label.word) == key_of(each.word)
        ] or [each]
        if each.until_s is None:
            parts[-1] = evolve(parts[-1], until_s=None)
        kept |= {(part.since_s, part.word): part for part in parts}
    return tuple(kept[key] for key in sorted(kept))
