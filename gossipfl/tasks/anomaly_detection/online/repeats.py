"""Counts repeated readings across looks, because a sensor can be frozen for longer than a file."""

import math
from copy import deepcopy

import numpy as np

from gossipfl.data.store.recent import Recent
from gossipfl.tasks.anomaly_detection.detectors.frozen import Repeats
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import (
    count_width,
    counted,
)
from gossipfl.tasks.anomaly_detection.readings import Measured


class RunningRepeats:
    """Has the counts from before the rows of the last look and from after them."""

    def __init__(self) -> None:
        self._counted: list[tuple[float, Repeats]] = []  # each with the Unix time of its last row
        self._cuts: list[float] | None = None  # for which the stays were counted

    def before(self, profile: NormalProfile, recent: Recent, first: int) -> Repeats:
        """The repeats before the example at this place."""
        assert isinstance(recent.observed, Measured)
        start = 0
        times = recent.times
        repeats = Repeats(count_width(profile))
        cuts = [] if profile.readings is None else profile.readings.stays.cuts.tolist()
        if cuts != self._cuts:
            self._counted = [(-math.inf, deepcopy(repeats))] * 2
            self._cuts = cuts
        for until_s, counter in self._counted:
            if times is not None and until_s < times[first]:
                start = int((times <= until_s).sum())
                repeats = deepcopy(counter)
        repeats.count(counted(profile, recent.observed.lanes[start:first]))
        if times is not None:
            self._counted[0] = float(np.nextafter(times[first], -math.inf)), deepcopy(repeats)
        return repeats

    def keep(self, until_s: float, repeats: Repeats) -> None:
        """Take what `before` returned, once it has counted the rows up to a Unix time."""
        self._counted[1] = until_s, repeats
