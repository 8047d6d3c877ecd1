"""The settings by which a log of changes is resampled."""

from datetime import tzinfo

import attrs

from gossipfl.data.cells.words import Names
from gossipfl.data.kinds import Kinds


@attrs.frozen(kw_only=True)
class Resampling:
    """How readings become rows.

    kinds: of columns, by their names in the file. Those of all others are inferred.
    labels: columns that can be classes. Their states keep their names, and are no shares of time.
    zone: in which hours and days begin, for times in UTC. None for the system's.
    for_forecast: whether the rows become the history of a forecast. Then a value is not held beyond
        its usual interval, and later readings of a meter show when it has risen.
    has_future: whether the last rows of a forecast's log can be for times that are still to come.
    """

    kinds: Kinds = ()
    labels: tuple[str, ...] = ()
    zone: tzinfo | None = None
    for_forecast: bool = False
    has_future: bool = False

    def for_sensors(self, names: tuple[str, ...]) -> Resampling:
        """Return a copy that spells its columns as these names do."""
        find = Names(names).find
        kinds = tuple((find(name) or name, kind) for name, kind in self.kinds)
        labels = tuple(find(name) or name for name in self.labels)
        return attrs.evolve(self, kinds=kinds, labels=labels)
