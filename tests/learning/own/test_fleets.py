"""In simulated fleets, devices learn what only one has met, and lose nothing by differing."""

import numpy as np
import pytest

import gossipfl

pytestmark = pytest.mark.long
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 6))]


def own_models(folder, logs, seed):
    """logs: the readings and the targets of each device."""
    names = [f"x{place}" for place in range(logs[0][0].shape[1])]
    lines = [",".join([*names, "y", "device"])]
    for device, log in enumerate(logs):
        for readings, target in zip(*log, strict=True):
            lines.append(",".join(map(str, [*readings.round(4), target, f"d{device}"])))
    path = folder / "fleet.csv"
    path.write_text("\n".join(lines) + "\n")
    division = {"partition": "by-group", "group": "device", "own_validation": 0.1, "held_back": 0}
    course = {"rounds": 300, "evaluate_every": 300, "seed": seed}
    return gossipfl.simulate(path, len(logs), target="y", **division, **course).models


def gearbox(rng):
    """Its play is its own, whatever its many readings."""
    readings = np.exp(rng.normal(0, 0.3, 10) + rng.normal(0, 0.3, (230, 10)))
    return readings, np.full(230, rng.uniform(10, 50))


def compressor(rng):
    """Its power rises with the air, by a factor of its own."""
    readings = rng.normal(size=(230, 4))
    readings[:, 0] = rng.exponential(3, 230)
    return readings, rng.uniform(0.5, 2) * (5 + 2 * readings[:, 0])


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("machine", [gearbox, compressor])
def test_different_devices_with_few_rows_are_about_as_good_as_a_line(tmp_path, machine, seed):
    rng = np.random.default_rng(seed)
    logs = [(x, rng.normal(y, 0.5)) for x, y in (machine(rng) for _ in range(6))]
    models = own_models(tmp_path, [(x[:30], y[:30]) for x, y in logs], seed)
    ratios = []
    for model, (readings, targets) in zip(models, logs, strict=True):
        inputs = np.c_[readings, np.ones(len(readings))]
        line = inputs[30:] @ np.linalg.lstsq(inputs[:30], targets[:30])[0]
        error = np.linalg.norm(model.predict(readings[30:]) - targets[30:])
        ratios.append(error / np.linalg.norm(line - targets[30:]))
    assert np.exp(np.log(ratios).mean()) < 1.3


@pytest.mark.parametrize("seed", SEEDS)
def test_all_pumps_find_a_fault_of_ordinary_readings_that_only_one_has_had(tmp_path, seed):
    rng = np.random.default_rng(seed)

    def pump(count, *states):
        states = rng.choice(states, count)
        load = rng.uniform(2, 10, count)
        centres = np.c_[load, load, np.where(states == "worn", 4, 2)]
        centres[states == "clogged"] = 4, 8, 2
        return rng.normal(centres, 0.4), np.where(states == "ok", "ok", "fault")

    logs = [pump(300, "ok", "worn"), pump(60, "ok", "worn"), pump(300, "ok", "worn", "clogged")]
    for model in own_models(tmp_path, logs, seed):
        for state, least in (("clogged", 0.75), ("ok", 0.9)):
            readings, labels = pump(200, state)
            assert np.mean(model.predict(readings) == labels) > least
