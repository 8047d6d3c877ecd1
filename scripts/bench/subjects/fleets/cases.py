"""Takes rows away from devices, and measures their errors alone and together."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import numpy as np
from attrs import Factory, asdict, astuple, define, evolve, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.lab.gains.cases import (
    Holdouts,
    every_second,
    train_alone,
    train_pooled,
    train_together,
    with_newcomers,
)
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.gains.protected import with_protection
from gossipfl.tasks.forecasting.forecasts import forecast
from gossipfl.tasks.forecasting.holdout import ForecastHoldout
from gossipfl.tasks.holdout import Holdout
from gossipfl.tasks.spec import ClusterSpec
from scripts.bench.common.figures import progress
from scripts.bench.subjects.fleets.cloud import cloud_errors
from scripts.bench.subjects.fleets.rival import rival_errors

# Errors that differ by less are equal: 2 points for classes, and 2 % for values.
MARGIN: Final = 0.02
FAR_MARGIN: Final = 0.1
# Of wrong classes. Below it, a single test row would change a ratio by a tenth.
LEAST: Final = 0.05
# So that forecasts begin at all hours of the day.
ORIGINS_APART: Final = 13
# A column with no more values than this is a code or a flag, and has no ranges.
CODES_MAX: Final = 10


@frozen(eq=False)
class AlwaysYoung(ForecastHoldout):
    """Each forecast knows only as many steps as the device has learnt from."""

    def losses(self, model: TrainedModel) -> Float64Array:
        series = self.series
        steps = self.schema.ahead
        errors = []
        for end in range(self.first, len(series) - steps, ORIGINS_APART):
            history = series.part(end - self.first, end)
            if np.isfinite(history.values).all():
                errors.append(forecast(model, history).values - series.values[end : end + steps])
        squares = np.square(errors).ravel()
        return squares[np.isfinite(squares)]


def with_gap(holdout: Holdout, place: int) -> Holdout:
    """The same test, without the earlier rows of a condition that it has. Unchanged if too little
    would remain. Of three or more classes one is lacking, by the device's place in the fleet.
    """
    earlier = holdout.earlier
    if len(holdout.schema.classes) > 2:
        present = np.intersect1d(earlier.targets, holdout.later.targets)
        if len(present) <= 2:
            return holdout
        is_kept = earlier.targets != present[place % len(present)]
    else:
        is_kept = _is_outside_range(holdout)
    if len(np.unique(earlier.targets[is_kept])) < 2:
        return holdout
    return evolve(holdout, earlier=earlier.take(np.flatnonzero(is_kept)))


def _is_outside_range(holdout: Holdout) -> Mask:
    """The median of the later rows divides the most telling input. The larger side is kept."""
    features = holdout.earlier.features
    targets = holdout.earlier.targets.ravel()
    fits = np.zeros(features.shape[1])
    for place, column in enumerate(features.T):
        if len(np.unique(column)) > CODES_MAX and np.ptp(targets):
            fits[place] = abs(np.corrcoef(column, targets)[0, 1])
    telling = fits.argmax()
    is_above = features[:, telling] > np.median(holdout.later.features[:, telling])
    return np.asarray(is_above == (is_above.mean() > 0.5))


def always_young(holdout: Holdout, days: int) -> Holdout:
    assert isinstance(holdout, ForecastHoldout)
    short = holdout.shortened(days * holdout.series.per_day)
    return AlwaysYoung(**asdict(short, recurse=False))


def error_ratio(errors: Float64Array, others: Float64Array, *, is_share: bool) -> float:
    """One ratio for the errors of all devices, f64[devices]."""
    if is_share:
        return float(np.maximum(errors.mean(), LEAST)) / max(others.mean(), LEAST)
    return float(np.exp(np.log(errors / others).mean()))


def train_lone_node(fleet: Fleet, holdout: Holdout, rounds: int) -> TrainedModel:
    """The model with which the device's node answers if it never has a neighbour.

    It is simulated as the cluster is, so the two differ only in the neighbours.
    """
    (model,) = train_together(fleet, [holdout], rounds)
    return model


@frozen
class Errors:
    """f64[devices] each.

    alone: see `train_lone_node`.  train: of `gossipfl train`.  cloud: see cloud.py.
    rival, ridge, trees: see rival.py.
    """

    names: Sequence[str]
    is_share: bool
    alone: Float64Array
    together: Float64Array
    pooled: Float64Array
    train: Float64Array
    cloud: Float64Array
    rival: Float64Array
    ridge: Float64Array
    trees: Float64Array

    @property
    def beside_rival(self) -> Errors:
        """The same, with the rival in the place of the lone node."""
        return evolve(self, alone=self.rival)

    def ratio(self, errors: Float64Array) -> float:
        """These errors divided by those alone."""
        return error_ratio(errors, self.alone, is_share=self.is_share)

    def worse(self, errors: Float64Array) -> int:
        """Number of devices that are worse off with these errors than alone."""
        change = errors - self.alone if self.is_share else errors / self.alone - 1
        return int((change > MARGIN).sum())

    def far_worse(self, errors: Float64Array) -> int:
        """The same for a ratio to the error alone that exceeds 1 by more than FAR_MARGIN."""
        pairs = zip(errors[:, None], self.alone[:, None], strict=True)
        return sum(error_ratio(*pair, is_share=self.is_share) > 1 + FAR_MARGIN for pair in pairs)

    def of(self, names: Sequence[str]) -> Errors:
        """Those of some devices."""
        kept = [self.names.index(name) for name in names]
        _, _, *columns = astuple(self, recurse=False)
        return Errors(names, self.is_share, *(each[kept] for each in columns))


@define
class Measurer:
    """Trains each holdout alone only once, for all cases.

    has_controls: whether to train on pooled rows. Otherwise these errors are NaN.
    cloud, rival: the Python that fits these models. Without it, their errors are NaN.
    privacy: the terms of the cluster. Lone nodes and rivals stay unprotected.
    """

    fleet: Fleet
    rounds: int
    has_controls: bool = True
    cloud: Path | None = None
    rival: Path | None = None
    privacy: str | None = None
    _apart: dict[Holdout, tuple[float, ...]] = Factory(dict)

    def everyone(self, holdouts: Holdouts) -> Errors:
        """All devices have these rows."""
        self._measure_apart(holdouts)
        return self._collect(dict(self._run(holdouts, [*holdouts])))

    def every_second(self, short: Holdouts) -> Errors:
        """Every second device has these rows and is judged. Two runs judge all."""
        self._measure_apart(short)
        found = dict[str, tuple[float, ...]]()
        for judged in every_second(short):
            holdouts = with_newcomers(self.fleet.holdouts, short, judged)
            found.update(self._run(holdouts, judged))
        return self._collect(found)

    def _run(
        self, holdouts: Holdouts, judged: Sequence[str]
    ) -> Iterator[tuple[str, tuple[float, ...]]]:
        parts = [*holdouts.values()]
        progress(f"together and pooled, {sum(each.rows for each in parts):,} rows")
        together = train_together(self._cluster_of(holdouts), parts, self.rounds)
        pooled = train_pooled(self.fleet, parts) if self.has_controls else [None] * len(parts)
        cloud = cloud_errors(self.cloud, parts) if self.cloud else [np.nan] * len(parts)
        for place, (name, holdout) in enumerate(holdouts.items()):
            if name in judged:
                alone, train, *rivals = self._apart[holdout]
                errors = (self._error(holdout, each[place]) for each in (together, pooled))
                yield name, (alone, *errors, train, cloud[place], *rivals)

    def _cluster_of(self, holdouts: Holdouts) -> Fleet:
        if self.privacy is None:
            return self.fleet
        fleet = evolve(self.fleet, holdouts=holdouts)
        return with_protection(fleet, ClusterSpec(privacy=self.privacy))

    def _measure_apart(self, holdouts: Holdouts) -> None:
        new = [holdout for holdout in holdouts.values() if holdout not in self._apart]
        if not new:
            return
        progress(f"{len(new)} devices alone")
        trained = {holdout: train_alone(self.fleet, holdout) for holdout in new}
        rivals = rival_errors(self.rival, self.fleet, trained) if self.rival else {}
        for holdout, model in trained.items():
            lone = train_lone_node(self.fleet, holdout, self.rounds)
            errors = self._error(holdout, lone), self._error(holdout, model)
            self._apart[holdout] = *errors, *rivals.get(holdout, [np.nan] * 3)

    def _error(self, holdout: Holdout, model: TrainedModel | None) -> float:
        if model is None:
            return np.nan
        loss = float(holdout.losses(model).mean())
        return loss if self.fleet.manifest.schema.classes else loss**0.5

    def _collect(self, found: Mapping[str, tuple[float, ...]]) -> Errors:
        names = sorted(found)
        columns = np.array([found[name] for name in names]).T
        return Errors(names, bool(self.fleet.manifest.schema.classes), *columns)
