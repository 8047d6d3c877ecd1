"""Rows give the same events however they arrive: at once, one by one, or across restarts."""

import attrs
import numpy as np
import pytest

from gossipfl.tasks.live.predictions import Faulty
from tests.tasks.anomaly_detection.plant import DAY, DAY_S, Plant, plant

HISTORY = 8 * DAY
JUDGED = 3 * DAY
# A clear deviation of each column.
SIZES = {"water": 3.0, "power": 12.0, "flow": 14.0, "pressure": 1.0}
KINDS = ("pulses", "offset", "frozen", "ramp")
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 16))]


def faulty_rows(seed: int) -> dict:
    """Rows with two faults of random column, time, length and size. They can overlap."""
    rng = np.random.default_rng(seed)
    rows = plant(HISTORY, JUDGED, seed)
    for number, column in enumerate(rng.permutation([*SIZES])[:2]):
        start = number * DAY + rng.integers(5, DAY)
        readings = rows[column][start : start + rng.integers(40, 130)]
        size = SIZES[column] * rng.uniform(0.8, 2) * rng.choice([-1, 1])
        match KINDS[(2 * seed + seed // 2 + number) % len(KINDS)]:
            case "pulses":
                readings += size * (np.arange(len(readings)) % 20 < 8)
            case "offset":
                readings += size
            case "frozen":
                readings[:] = readings[0]
            case "ramp":
                readings += np.linspace(0, 2 * size, len(readings))
    return rows


def answer(machine: Plant) -> list[dict]:
    events = machine.condition.events.known
    fields = "since_s", "until_s", "cause", "way", "begun_s", "score", "expected", "measured"
    return [{name: getattr(event, name) for name in fields} for event in events]


def assert_same(machine: Plant, other: Plant) -> None:
    assert answer(other)
    assert answer(machine) == [pytest.approx(event, abs=1e-2) for event in answer(other)]
    assert machine.changed == other.changed


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_events_do_not_depend_on_how_rows_arrive(tmp_path, seed, sized):
    rows = faulty_rows(seed)

    def judge(name: str, cuts, *, restarts: bool = False) -> Plant:
        machine = Plant(tmp_path / f"{name}.csv", HISTORY / DAY, seed)
        for part in np.split(np.arange(JUDGED), cuts):
            machine.append({column: readings[part] for column, readings in rows.items()})
            if restarts:
                machine.restart()
        return machine

    at_once = judge("at once", [])
    cuts = np.unique(np.random.default_rng(seed).integers(1, JUDGED, sized(12, 25)))
    assert_same(judge("restarted", cuts, restarts=True), at_once)
    # The first fault begins within a day.
    singly = np.arange(1, sized(DAY + DAY // 2, JUDGED))
    assert_same(judge("one by one", singly), at_once)


@pytest.mark.long
def test_a_node_without_alarms_judges_all_rows_that_it_has_missed(tmp_path, monkeypatch):
    monkeypatch.setattr("gossipfl.tasks.live.rows.EXAMPLES_MAX", DAY)
    watching, silent = (Plant(tmp_path / f"{name}.csv", HISTORY / DAY) for name in "ab")
    silent.backlog.is_open = False
    for machine in (watching, silent):
        machine.append(faulty_rows(0))
    assert_same(silent, watching)


@pytest.mark.long
def test_a_fault_that_gets_its_word_each_day_is_not_learnt(tmp_path):
    machine = Plant(tmp_path / "plant.csv")
    faulty = Faulty()
    for _ in range(5):
        stretch = machine.now_s, machine.now_s + DAY_S / 8
        machine.run(1 / 8, water=4)
        faulty = attrs.evolve(faulty, recognised=(*faulty.recognised, stretch))
        machine.rows.faulty = faulty
        machine.run(7 / 8)
    assert (machine.blamed, machine.changed) == (["water"] * 5, [])
