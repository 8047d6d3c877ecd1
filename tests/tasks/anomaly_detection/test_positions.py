"""The usual readings that neighbours get do not show where a machine is."""

import numpy as np

from gossipfl.tasks.anomaly_detection.fitting import fit_profile, normal_readings
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.reading import read
from tests.tasks.anomaly_detection.detectors.motor import UTC, motor, schema_of, staying, write


def test_a_robot_in_a_cluster_of_buses_sends_only_its_region(tmp_path):
    rng = np.random.default_rng(0)
    of_bus = motor(1500, 1) | {"longitude": rng.normal(-0.1, 0.05, 1500)}
    log = write(tmp_path / "log.csv", of_bus)
    schema = schema_of(log)
    examples = read(log, schema=schema, given=UTC)
    rows = Forecasts(examples.features, examples.targets)
    place = schema.target.index("longitude")
    rows.targets[:, place] = rng.normal(-0.127758, 2e-4, len(rows.targets))
    profile = fit_profile(staying(schema), rows, None, readings=normal_readings(schema, rows))
    assert np.all(profile.typical[:, place] == -0.25)
    assert profile.typical.dtype == np.float32
