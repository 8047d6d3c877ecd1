"""The rows that show what is normal on a device, and what follows from them for a model."""

import zlib
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, IndexArray, Mask, pack_floats, unpack_floats
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.dated import DatedRows
from gossipfl.tasks.anomaly_detection.detectors.normal import NormalReadings
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import accept, count_width, observe
from gossipfl.tasks.anomaly_detection.fitting import (
    errors_of,
    fit_profile,
    normal_readings,
    sound_rows,
    with_windows,
)
from gossipfl.tasks.anomaly_detection.readings import example_lanes

# More rows would hardly change the threshold.
ROWS_MAX: Final = 5000
BYTES_MAX: Final = 4 * 1024 * 1024
# Share of the rows on which the model trains. Errors of the others show how well it knows these.
TRAIN_SHARE: Final = 0.8
# Successive rows are kept together, because errors are averaged over a few of them.
STRETCH: Final = 50
# Two or three for each accepted event. The model has learnt the oldest, which are forgotten.
ACCEPTED_MAX: Final = 64


@frozen(eq=False)
class Forecasts:
    """Rows with the inputs of their forecasts.

    features: f32[n, inputs].  targets: f32[n, c], the readings, with NaN for missing ones.
    held: number of rows at the end on which the model does not train.
    repeats: `Observed.repeats` of the last row, if they are scored.
    cause: the column that was blamed for these rows, or -1.
    event_s: Unix time at which their event began, if the owner has accepted it.
    """

    features: Float32Array
    targets: Float32Array
    held: int = 0
    repeats: tuple[int, ...] = ()
    cause: int = -1
    event_s: float | None = None

    def errors(self, model: UsableModel) -> Float32Array:
        """f32[n, c]: measured minus expected readings."""
        return errors_of(model, self)

    def lanes(self, schema: Schema) -> Float32Array:
        """f32[n, w], see `Measured`."""
        return example_lanes(self.features, self.targets, schema)

    def without_windows(self, schema: Schema) -> Forecasts:
        """Only what `lanes` needs, so that copies are small."""
        return Forecasts(self.features[:, -schema.width :], self.targets)

    def take(self, chosen: Mask) -> Forecasts:
        """Some of the rows."""
        held = int(chosen[len(chosen) - self.held :].sum())
        return Forecasts(self.features[chosen], self.targets[chosen], held)

    def held_back(self) -> Forecasts | None:
        """The rows on which the model does not train."""
        start = len(self.targets) - self.held
        return Forecasts(self.features[start:], self.targets[start:]) if self.held else None

    def copy(self) -> Forecasts:
        """Free of the larger arrays that these can be a part of."""
        return attrs.evolve(self, features=self.features.copy(), targets=self.targets.copy())

    def encode(self) -> tuple[Any, ...]:
        """Plain values for `decode_forecasts`. Successive inputs overlap, so they become short."""
        more = (self.repeats, self.cause, self.event_s) if self.repeats or self.event_s else ()
        return len(self.targets), self.held, _pack(self.features), _pack(self.targets), *more


def _pack(vectors: Float32Array) -> bytes:
    return zlib.compress(pack_floats(vectors))


def decode_forecasts(stored: Any, inputs: int, columns: int) -> Forecasts:
    """The reverse of `encode`. Raises ValueError or TypeError for other values."""
    rows, held, *parts = stored[:4]
    repeats, cause, *event_s = stored[4:] or ((), -1)
    if 0 < len(repeats) < columns:
        raise ValueError("repeats of other columns")
    found = []
    for part, width in zip(parts, (inputs, columns), strict=True):
        try:
            content = zlib.decompress(part)
        except zlib.error:
            raise ValueError("damaged") from None
        found.append(unpack_floats(content).reshape(rows, width))
    features, targets = found
    return Forecasts(features, targets, int(held), tuple(map(int, repeats)), int(cause), *event_s)


def choose_normal(readings: Readings) -> Forecasts | None:
    """A sample of all rows, those that the model does not train on last."""
    train = readings.train
    held = readings.held_back
    parts = [
        _sample(rows, share)
        for rows, share in ((train, TRAIN_SHARE), (held, 1 - TRAIN_SHARE))
        if rows is not None and rows.is_labelled
    ]
    if not parts:
        return None
    return Forecasts(
        np.concatenate([part.features for part in parts]),
        np.concatenate([part.targets for part in parts]).astype(np.float32),
        0 if held is None else len(parts[-1]),
    )


def recent_normal(rows: DatedRows, sound: Mask, least: int = STRETCH) -> Forecasts | None:
    """A sample of those sound rows bool[n] that follow a sound one. None if they are few."""
    places = np.flatnonzero(sound[1:] & sound[:-1] & rows.measured.has_window[1:]) + 1
    if len(places) < least:
        return None
    places = places[_stretches(len(places), rows.examples[:1].shape[1], 1.0)]
    return Forecasts(rows.examples[rows.places[places - 1]], rows.measured.inputs[places])


def _sample(rows: Dataset, share: float) -> Dataset:
    return rows.take(_stretches(len(rows), rows.features.shape[1], share))


def _stretches(rows: int, inputs: int, share: float) -> IndexArray:
    """Stretches of this number of rows, spread evenly if there are many.  share: of ROWS_MAX."""
    most = share * min(ROWS_MAX, BYTES_MAX // (4 * inputs))
    if rows <= most:
        return np.arange(rows)
    starts = np.linspace(0, rows - STRETCH, max(1, int(most) // STRETCH)).astype(np.int64)
    places: IndexArray = (starts[:, None] + np.arange(STRETCH)).reshape(-1)
    return places[(places >= 0) & (places < rows)]


@attrs.define(eq=False)
class NormalRows:
    """rows: of the last weeks, or of the learning phase.

    accepted: the first and the most anomalous rows of each event that the owner called normal,
        or that has become a lasting change.
    readings: what is normal for the readings themselves, after the learning phase.
    reviewed: number of rows that the device had when `readings` were measured.
    named: see `named_roles`.
    """

    rows: Forecasts | None = None
    accepted: tuple[Forecasts, ...] = ()
    readings: NormalReadings | None = None
    reviewed: int = 0
    named: Mapping[str, str] = attrs.Factory(dict)

    def accept(self, events: Sequence[Forecasts]) -> None:
        """Rows like these are normal from now on."""
        self.accepted = (*self.accepted, *events)[-ACCEPTED_MAX:]

    def review(self, schema: Schema, rows: Forecasts, spacing: float) -> None:
        """Measure `readings` on these rows, without their faults.

        spacing: number of rows for which each one stands.
        """
        kept = sound_rows(schema, rows, spacing * schema.step_s, self.named)[0]
        if has_faults := not kept.all():
            rows = rows.without_windows(schema).take(kept)
        self.readings = normal_readings(schema, rows, spacing, self.named) or self.readings
        if has_faults and self.readings is not None and self.rows is not None:
            is_anomaly = self.readings.scores(self.rows.lanes(schema)).is_anomaly
            if not (left_out := with_windows(is_anomaly, schema)).all():
                self.rows = self.rows.take(~left_out)

    def measure(
        self, model: UsableModel, others: Sequence[NormalProfile], *, is_new: bool
    ) -> NormalProfile:
        """The normal profile of the errors of this model, before any calibration.

        It is measured again for each model, so that a merge with a neighbour does not change how
        anomalous the same rows are.

        others: the profiles of other devices.  is_new: whether their errors count, too.
        Raises ValueError without rows.
        """
        if self.rows is None:
            raise ValueError("no normal rows")
        held = self.rows.held_back()
        return fit_profile(model, self.rows, held, others if is_new else (), self.readings)

    def with_accepted(
        self,
        profile: NormalProfile,
        model: UsableModel,
        without: Collection[float] = (),
        brief: Collection[float] = (),
    ) -> NormalProfile:
        """The profile if the accepted rows are normal, too.

        without, brief: `event_s` of those that are left out, and of those that must not last.
        """
        schema = model.manifest.schema
        for each in (x for x in self.accepted if x.event_s not in without):
            repeats = np.zeros((len(each.targets), count_width(profile)), np.int64)
            repeats[:, : len(each.repeats)] = each.repeats[: repeats.shape[1]]
            rows = observe(profile, each.errors(model), each.lanes(schema), repeats)
            is_brief = each.event_s in brief
            profile = accept(profile, rows, each.cause, schema.windowing.length, is_brief=is_brief)
        return profile
