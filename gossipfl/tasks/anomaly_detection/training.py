"""Measures and calibrates the normal profile of a file, as a node does with its history."""

from pathlib import Path
from types import MappingProxyType
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.store.recent import EXAMPLES_BYTES_MAX, read_recent
from gossipfl.learning.training_fields import UNITS
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.anomaly_detection.calibration import (
    CALIBRATED_S,
    Peaks,
    calibrate,
    first_peaks,
    with_relations,
)
from gossipfl.tasks.anomaly_detection.dated import DatedRows
from gossipfl.tasks.anomaly_detection.detectors.detector import FORECASTS, SILENT
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.fitting import (
    find_faults,
    fit_profile,
    layout_of,
    normal_readings,
    with_windows,
    without_faults,
)
from gossipfl.tasks.anomaly_detection.readings import example_lanes, scored_names
from gossipfl.tasks.anomaly_detection.roles import named_roles
from gossipfl.tasks.anomaly_detection.slow_logs import FORECAST_ROWS, forecasts_count, memory_days
from gossipfl.tasks.fitter import Fitter
from gossipfl.tasks.reports import Assessment
from gossipfl.tasks.sensitivity import Sensitivity

UNITS_MIN: Final = 8
# About the largest number of parameters of the default model.
PARAMETERS: Final = 5000


def calibrated_profile(
    model: TrainedModel,
    readings: Dataset,
    held: Dataset | None,
    path: Path | None,
    given: FileFormat,
    sensitivity: Sensitivity,
) -> NormalProfile:
    """readings: the sound examples of the file.  held: those that were not used in training.

    Raises ConfigError for the role of an unknown column.
    """
    schema = model.manifest.schema
    named = named_roles(schema, sensitivity)
    normal = normal_readings(schema, readings, named=named)
    rows = None if path is None or normal is None else _last_days(model, path, given)
    peaks = Peaks()
    days = None
    if normal is None or rows is None or rows.span_s < CALIBRATED_S:
        profile = fit_profile(model, readings, held, readings=normal)
    else:
        lanes = example_lanes(readings.features, readings.targets.astype(np.float32), schema)
        layout = layout_of(schema, lanes, named)
        profile = fit_profile(model, readings, held, readings=with_relations(normal, lanes, layout))
        kept, is_rare, _ = find_faults(schema, rows.lanes, layout, 0)
        sound = kept & ~with_windows(is_rare, schema)
        peaks = first_peaks(profile, model, rows, sound, layout)
        days = rows.span_s / DAY_S
    columns = len(scored_names(schema))
    factors = calibrate(peaks, columns, sensitivity.false_events, days).factors
    if (
        normal is not None
        and len(readings) < FORECAST_ROWS
        and not forecasts_count(schema.step_s, days)
    ):
        factors[FORECASTS] = SILENT
    return profile.scaled(factors)


def _last_days(model: TrainedModel, path: Path, given: FileFormat) -> DatedRows | None:
    days = memory_days(model.manifest.schema.step_s)
    recent = read_recent(
        path,
        NextRowBuilder(model.manifest.schema),
        given,
        model.row_scale,
        is_enough=lambda times: bool(np.ptp(times) >= days * DAY_S),
        most=EXAMPLES_BYTES_MAX,
    )
    rows = DatedRows.of(recent)
    return rows and rows.before(np.inf, days)


class AnomalyFitter(Fitter):
    """Learns from the rows without faults, and then measures what is normal."""

    # With these settings, forecasts find more events (scripts/bench/anomaly-detection).
    tuned_training = MappingProxyType(
        {"learning_rate": 0.01, "momentum": 0.9, "batch_size": 32, "local_steps": 10}
    )

    @property
    def default_units(self) -> int:
        """Models for wide rows are smaller."""
        most = PARAMETERS // (self.schema.inputs + 1 + self.schema.outputs)
        return max(UNITS_MIN, min(UNITS, most))

    def usable_rows(self, readings: Dataset) -> Dataset:
        return without_faults(readings, self.schema)

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> tuple[TrainedModel, Assessment | None]:
        path = data if isinstance(data, Path) else None
        profile = calibrated_profile(model, readings, held, path, given, sensitivity)
        return attrs.evolve(model, state=profile), None
