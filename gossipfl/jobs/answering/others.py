"""What the other devices of a cluster have met, as far as summaries and statistics show it."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np

from gossipfl.answers.assessing.measuring import ASSUMED_DEVIATIONS, Met
from gossipfl.data.transforms.statistics import COUNT_MIN, OWNER_BYTES, Moments
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.learning.rehearsal.claims import Claim

# Evenly spread readings reach this many deviations.
EVEN_DEVIATIONS: Final = math.sqrt(3)


class Others:
    """Its results have the columns of the cluster."""

    def __init__(
        self, context: JobContext, model: NodeModel, rehearsing: Rehearsing | None
    ) -> None:
        self._context = context
        self._model = model
        self._rehearsing = rehearsing

    @property
    def has_gaps(self) -> bool:
        """See `Elsewhere`."""
        return self._rehearsing is None or self._rehearsing.has_gaps

    @property
    def edition(self) -> object:
        """It changes with the result of `met`."""
        return self._summarised, self._is_described()

    def claims(self) -> Sequence[Claim]:
        """What the device may know from them."""
        return () if self._rehearsing is None else self._rehearsing.claims

    def met(self) -> list[Met]:
        manifest = self._context.job.manifest
        assert manifest is not None
        # Summaries know their tails better than statistics do.
        deviations = EVEN_DEVIATIONS if self._summarised else ASSUMED_DEVIATIONS
        met = list(self._summarised)
        for entry in self._statistics():
            reach = deviations * np.sqrt(entry.variance)
            met.append(Met.around(entry.mean, reach, manifest.schema.width))
        if not self._is_described():
            met.append(Met.unknown(manifest.schema))
        return met

    @property
    def _summarised(self) -> tuple[Met, ...]:
        return () if self._rehearsing is None else self._rehearsing.met

    def _is_described(self) -> bool:
        """Whether own rows and summaries show all that was learnt."""
        manifest = self._context.job.manifest
        if manifest is None or manifest.start is not None or manifest.protection.measures:
            return False
        described = set() if self._rehearsing is None else self._rehearsing.described
        if self._model.has_company and not described:
            return False
        # Unlike `has_company`, statistics outlast a restart.
        return all(entry.owner in described for entry in self._statistics())

    def _statistics(self) -> Iterator[Moments]:
        own = self._context.own_key[:OWNER_BYTES]
        for entry in self._model.training.moments.entries():
            if entry.owner != own and entry.count > COUNT_MIN:  # withdrawn ones have that count
                yield entry
