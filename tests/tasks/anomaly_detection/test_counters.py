"""A counter is a counter, also if it has restarted while the machine learnt."""

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.tasks.anomaly_detection.detectors.scorer import Scorer
from gossipfl.tasks.anomaly_detection.fitting import fit_profile, normal_readings
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.reading import read
from tests.tasks.anomaly_detection.detectors.motor import UTC, motor, schema_of, staying, write

ROWS = np.arange(1500)


def counting(restarts: tuple[int, ...], jitter: int) -> np.ndarray:
    total = np.cumsum(60 + np.random.default_rng(0).integers(-jitter, jitter + 1, len(ROWS)))
    for row in restarts:
        total[row:] -= total[row]
    return total.astype(float)


def treatment(path, name: str, readings: np.ndarray) -> str:
    schema = schema_of(write(path, motor(len(ROWS), 1) | {name: readings}))
    if name not in schema.row_columns:
        return "left out"
    return "increase" if name in schema.increases else "level"


@pytest.mark.parametrize("name", ["uptime", "R40012"])
@pytest.mark.parametrize("jitter", [0, 2])
@pytest.mark.parametrize("restarts", [(700,), (200, 1300)])
def test_restarts_do_not_make_a_level_of_a_counter(tmp_path, name, jitter, restarts):
    assert treatment(tmp_path / "log.csv", name, counting(restarts, jitter)) != "level"


def test_the_pressure_across_a_filter_that_was_replaced_is_a_level(tmp_path):
    assert treatment(tmp_path / "log.csv", "filter pressure", counting((700,), 2)) == "level"


def test_forecasts_do_not_count_once_an_ignored_input_is_far_from_its_range(tmp_path):
    log = write(tmp_path / "log.csv", motor(len(ROWS), 1) | {"uptime": 60.0 * (ROWS % 200)})
    schema = schema_of(log)
    model: TrainedModel = staying(schema)
    examples = read(log, schema=schema, given=UTC)
    rows = Forecasts(examples.features, examples.targets)
    profile = fit_profile(model, rows, None, readings=normal_readings(schema, rows))
    wrong = rows.errors(model) + 1000
    lanes = rows.lanes(schema)
    assert Scorer(profile).scores(wrong, lanes).is_anomaly.mean() > 0.5
    lanes[:, schema.target.index("uptime")] += 86_400
    assert not Scorer(profile).scores(wrong, lanes).is_anomaly[30:].any()
