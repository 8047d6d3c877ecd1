"""Relations from a machine's few rows, with the covariances of its siblings as the prior.

The means are always the machine's own, so another set point is no deviation. Its rows also choose
the siblings, and widen each limit by as much as they disagree with them.
"""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.tasks.anomaly_detection.detectors.detector import UNLIMITED
from gossipfl.tasks.anomaly_detection.detectors.relations import (
    EXPLAINED,
    STEPS_MIN,
    TESTS,
    Relations,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import resolution
from gossipfl.tasks.anomaly_detection.siblings.statistics import (
    Statistics,
    cleaned,
    measure_statistics,
    regressions,
    spread,
)

# All siblings together count as much as this number of the machine's own days.
PRIOR_DAYS: Final = 1.0
# The limit of each test of `Relations`, in spreads.
MARGINS: Final = np.array([[14.0], [4.5], [9.0], [2.2]])
# It is at least this multiple of the siblings' peaks. Those of single rows vary more.
PEAK_MARGINS: Final = np.array([[2.5], [1.6], [2.5], [1.6]])
# Each symptom is a chance for a false event. Beyond this number, limits grow with its cube root.
SYMPTOMS: Final = 6
# Without causes, a column is compared with its mean, which is unsure until a day has passed. These
# limits begin this much higher.
FIRST_DAY_FACTOR: Final = 2.0
# A column with less than this share of the siblings' deviation has not shown its size yet.
MOVED: Final = 0.05
# A sibling counts unless it predicts the own rows worse than the best one does by these factors:
# in the mean of the columns, or in one of them.
WORSE_MEAN: Final = 1.5
WORSE_COLUMN: Final = 5.0
# A machine at another level may have other slopes. So spreads grow by this share of the distance.
OFFSET_SHARE: Final = 0.5


@attrs.frozen(kw_only=True, eq=False)
class Prior:
    """used: bool[c], the u columns that both sides know. All other fields have only these.

    rows: f64[n, u], the machine's own.  causes: bool[u].  siblings: those that fit these rows.
    """

    used: Mask
    causes: Mask
    rows: Float64Array
    own: Statistics
    siblings: Sequence[Statistics]

    @property
    def misfit(self) -> float:
        """The factor by which the best sibling predicts the rows worse than they do themselves."""
        best = min(_costs(self.own, sibling, self.causes).mean() for sibling in self.siblings)
        return float(np.exp(best - _costs(self.own, self.own, self.causes).mean()))

    def relations(self) -> Relations:
        """The relations of all c columns. Those that are not used have no limits."""
        share = PRIOR_DAYS / (PRIOR_DAYS + self.own.days)
        days = [sibling.days for sibling in self.siblings]
        theirs = np.average([sibling.covariance for sibling in self.siblings], 0, days)
        covariance = share * theirs + (1 - share) * self.own.covariance
        deviation = np.sqrt(np.diag(covariance))
        weights = regressions(covariance, self.causes)
        count = len(self.used)
        pairs = np.ix_(self.used, self.used)
        correlation = np.eye(count)
        correlation[pairs] = covariance / np.outer(deviation, deviation)
        slopes = np.zeros((count, count))
        slopes[pairs] = weights[1] * deviation[:, None] / deviation
        relations = Relations(
            mean=self.widened(self.own.mean, 0),
            deviation=self.widened(deviation, UNLIMITED**0.5),
            correlation=correlation,
            slopes=slopes,
            intercepts=np.zeros(count),
            limits=np.ones((TESTS, count)),
        )
        spreads = self._spreads(weights, np.sqrt(np.diag(theirs)), share)
        steps = STEPS_MIN * np.array([resolution(column) for column in self.rows.T])
        limits = np.maximum(
            self._margins(spreads[1] / deviation) * spreads.repeat(2, axis=0), steps
        )
        limits /= relations.units[:, self.used].repeat(2, axis=0)
        limits[:, self.causes] = UNLIMITED
        return attrs.evolve(relations, limits=self.widened(limits.clip(0, UNLIMITED), UNLIMITED))

    def widened(self, values: Float64Array, other: float) -> Float64Array:
        """f64[..., c]: values f64[..., u], with `other` in the columns that are not used."""
        whole = np.full((*values.shape[:-1], len(self.used)), float(other))
        whole[..., self.used] = values
        return whole

    def _margins(self, unexplained: Float64Array) -> Float64Array:
        """f64[TESTS, u], in spreads.  unexplained: f64[u], what the causes leave of a deviation."""
        peaks = [sibling.peaks for sibling in self.siblings]
        margins: Float64Array = np.maximum(MARGINS, PEAK_MARGINS * _lower_median(np.array(peaks)))
        unseen = max(0.0, 1 - self.own.days**2)
        margins[2:, unexplained > EXPLAINED] *= FIRST_DAY_FACTOR**unseen
        margins *= max(1, np.count_nonzero(~self.causes) / SYMPTOMS) ** (1 / 3)
        return margins

    def _spreads(
        self, weights: Float64Array, deviation: Float64Array, share: float
    ) -> Float64Array:
        """f64[2, u]: of the residuals in the coming rows.  deviation, share: of the siblings."""
        theirs = np.median([sibling.spreads(weights) for sibling in self.siblings], axis=0)
        centred = self.rows - self.own.mean
        own = spread(centred @ weights)
        # The error of a wrong slope grows with the loads that the machine has yet to meet.
        misfit = own - spread(centred @ regressions(self.own.covariance, self.causes))
        unmet = (deviation / self.own.deviation).clip(1, 1 / MOVED)
        unmet = np.maximum(unmet, unmet[self.causes].max(initial=1))
        own += misfit.clip(0) * (unmet - 1)
        offsets = [np.abs((self.own.mean - sibling.mean) @ weights) for sibling in self.siblings]
        return np.asarray(np.maximum(own, theirs) + OFFSET_SHARE * share * np.min(offsets, axis=0))


def find_prior(
    readings: Float32Array, causes: Mask, days: float, siblings: Sequence[Statistics]
) -> Prior | None:
    """None if no symptom can be compared. See `measure_statistics` for the arguments."""
    own = measure_statistics(readings, causes, days)
    deviations = np.array([sibling.deviation for sibling in siblings])
    usual = np.array([_lower_median(column[column > 0]) for column in deviations.T])
    used = (deviations > 0).mean(axis=0) >= 0.5
    used &= own.deviation > np.where(causes, 0, MOVED * usual)
    if not (used & ~causes).any():
        return None
    whole = [_filled(sibling, own.mean, usual).of_columns(used) for sibling in siblings]
    own = own.of_columns(used)
    fitting = _fitting(own, whole, causes[used])
    rows = cleaned(readings)[:, used]
    return Prior(used=used, causes=causes[used], rows=rows, own=own, siblings=fitting)


def _lower_median(values: Float64Array) -> Float64Array:
    """Along the first axis, or 0 without values. One wild value of two does not raise it."""
    return np.asarray(np.sort(values, axis=0)[(len(values) - 1) // 2] if len(values) else 0.0)


def _filled(sibling: Statistics, mean: Float64Array, deviation: Float64Array) -> Statistics:
    """With these moments in the columns that it lacks."""
    is_known = sibling.deviation > 0
    return attrs.evolve(
        sibling,
        mean=np.where(is_known, sibling.mean, mean),
        deviation=np.where(is_known, sibling.deviation, deviation),
    )


def _costs(own: Statistics, other: Statistics, causes: Mask) -> Float64Array:
    """How badly the other's relations predict each symptom, as a logarithm.

    A spread that is too wide costs as much as one that is too narrow.
    """
    weights = regressions(other.covariance, causes)
    claimed = other.spreads(weights)
    costs: Float64Array = np.log(claimed + own.spreads(weights) ** 2 / claimed)
    return costs[:, ~causes].ravel()


def _fitting(own: Statistics, siblings: Sequence[Statistics], causes: Mask) -> list[Statistics]:
    """The siblings whose relations hold best here."""
    costs = np.array([_costs(own, sibling, causes) for sibling in siblings])
    excess = costs - costs[costs.mean(axis=1).argmin()]
    fits = excess.mean(axis=1) <= np.log(WORSE_MEAN)
    fits &= excess.max(axis=1) <= np.log(WORSE_COLUMN)
    return [siblings[place] for place in np.flatnonzero(fits).tolist()]
