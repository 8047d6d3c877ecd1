"""Events in the history of a cold room, and its comparison with the other rooms of a device."""

import math
import tracemalloc
from pathlib import Path

import attrs
import numpy as np
import pytest

from gossipfl.data.datasets.cold_rooms import DOOR, ICED, ColdRoom
from gossipfl.data.sampling.readings import Readings
from gossipfl.sources.source import Source
from gossipfl.tasks.anomaly_detection.detectors import normal
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.peers import find_difference, typical
from gossipfl.tasks.anomaly_detection.detectors.states import States
from gossipfl.tasks.anomaly_detection.fitting import normal_readings
from gossipfl.tasks.anomaly_detection.online.events import Events, Explained, ScoredRow
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.anomaly_detection.online.stretch import (
    Departure,
    find_departure,
    first_after_pause,
)
from gossipfl.tasks.anomaly_detection.online.thresholds import MACHINES_MAX, Thresholds
from gossipfl.tasks.live.predictions import Faulty, Prediction
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.reading import read
from tests.equipment.cold_room import HEADINGS, START_S, write_rows
from tests.tasks.anomaly_detection.detectors.motor import UTC, schema_of, staying

ROWS, ICED_ROWS = 5 * 1440, 38 * 60


class Room:
    """A machine whose learning phase is over.  iced: number of its last rows that have ice.

    since: number of healthy rows after those.
    """

    def __init__(self, log: Path, iced: int = 0, since: int = 0, rows: int = ROWS) -> None:
        self.log, self._room, self._rows = log, ColdRoom(4, is_standard=True), []
        self._write(rows - iced - since)
        self._write(iced, ICED)
        self._write(since)
        self.model = staying(schema_of(log))
        self.start({})
        found = read(log, schema=self.model.manifest.schema, given=UTC)
        self.readings = Readings(0.0, rows, b"seed")
        self.readings.add(found, log.name)
        examples = Forecasts(found.features, found.targets)
        self.rows.condition.learn(examples, 1.0)
        self.rows.condition.review(examples, rows)

    def start(self, kept: dict) -> None:
        manifest = self.model.manifest
        setup = Setup(manifest, Source(self.log, manifest.schema, UTC), kept)
        self.rows = live_task(manifest).open_predictor(setup)

    def _write(self, count: int, fault: str = "") -> None:
        self._rows += [self._room.step(fault) for _ in range(count)]
        write_rows(self.log, dict(zip(HEADINGS, np.array(self._rows).T, strict=True)))

    def run(self, minutes: int = 0, fault: str = "") -> Prediction:
        self._write(minutes, fault)
        now_s = START_S + 60.0 * len(self._rows)
        self.rows.update(self.model.parameters, None, 1.0, 99, now_s)
        return self.rows.describe(now_s)[0]


@pytest.mark.long
def test_ice_from_before_the_start_is_one_event_until_it_is_removed(tmp_path):
    room = Room(tmp_path / "room.csv", ICED_ROWS, rows=2 * ROWS)
    begun_s, found = START_S + 60 * (2 * ROWS - ICED_ROWS), room.run()
    assert (found.label, {*found.day[:-1]}) == ("unusual", {"unusual"})
    assert begun_s < found.since_s < begun_s + 3 * 3600
    event = room.rows.episodes()[-1]
    # The coil cannot be blamed: a young machine has wider limits against false events, and the
    # coil stays within them. So the ice shows in the power.
    assert (event.column, event.unit, event.until_s) == ("power", "W", None)
    assert event.measured < event.expected - 50
    room.start({"anomalies": room.rows.condition.encode()})
    assert {room.run(20, ICED).since_s for _ in range(8)} == {found.since_s}
    assert room.run(300).label == "normal"
    assert next(each for each in room.rows.episodes() if each.since_s == found.since_s).until_s


@pytest.mark.parametrize("minutes", [15, 200])
@pytest.mark.long
def test_the_event_of_an_open_door_names_the_door_and_begins_with_it(tmp_path, minutes):
    room = Room(tmp_path / "room.csv")
    room.run()
    room.run(minutes)
    found, event = room.run(30, DOOR), room.rows.episodes()[-1]
    assert found.since_s == event.since_s == START_S + 60 * (ROWS + minutes)
    assert (event.column, event.measured, event.expected) == ("door", 1, 0)


@pytest.mark.parametrize(("second_origin_s", "starts"), [(60, [60]), (900, [60, 900])])
def test_an_event_continues_after_a_pause_if_the_door_has_stayed_open(second_origin_s, starts):
    events = Events()
    door = Explained(0, 1)
    rows = Forecasts(np.zeros((1, 2), np.float32), np.zeros((1, 2), np.float32))
    for time_s, score, origin_s in ((400, 1.1, 60), (460, 0.7, 60), (1260, 1.2, second_origin_s)):
        row = ScoredRow(time_s=time_s, is_anomaly=score >= 1, score=score, column=0, rows=rows)
        events.add([row], lambda _: door, lambda _, since_s=origin_s: (since_s, 1, door))
    assert [event.since_s for event in events.known] == starts
    assert events.present.cause == 1


def test_only_an_unusually_long_departure_from_a_resting_reading_is_a_cause():
    normal = np.zeros((600, 2), np.float32)
    normal[:, 0], normal[np.arange(600) % 100 < 3, 1] = np.arange(600), 1

    def cause(*door: float) -> Departure | None:
        return find_departure(normal, np.array([(999, each) for each in door], np.float32))

    assert cause(0, 0.5, 1, 1, 1) == Departure(column=1, rows=4, rest=0)
    assert cause(0, 0, 1, 1, 1) is cause(0, 1, 1, 1, 1, 0) is cause(1, 1, 1, 1, 1) is None
    assert cause(0, 1, np.nan, 1, 1) == Departure(column=1, rows=4, rest=0)
    assert cause(0, 1, 1, 1, 1, np.nan) is None


def test_a_departure_is_not_traced_across_an_outage():
    assert first_after_pause(np.array([0.0, 60, 36_000, 36_060]), 60) == 2
    assert first_after_pause(np.array([0.0, 60, 180, 240]), 60) == 0


def test_a_history_is_read_without_all_its_windows_in_memory(tmp_path):
    room = Room(tmp_path / "room.csv")
    source = Source(room.log, room.model.manifest.schema, UTC)
    history, rows = source.history(None, math.inf), room.readings.train
    assert history.values.rows.nbytes < history.values[:].nbytes / 3
    known = {each.tobytes() for each in history.values[:]}
    assert all(each.tobytes() in known for each in rows.features)


def test_rows_get_the_same_scores_in_blocks_and_need_little_memory(tmp_path, monkeypatch):
    room = Room(tmp_path / "room.csv", ICED_ROWS)
    rows, known = room.readings.train, room.rows.condition.normal.readings
    lanes = np.tile(
        Forecasts(rows.features, rows.targets).lanes(room.model.manifest.schema), (3, 1)
    )
    tracemalloc.start()
    scores, peak = known.scores(lanes).score, tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 8e6
    monkeypatch.setattr(normal, "BLOCK_ROWS", len(lanes))
    np.testing.assert_allclose(scores, known.scores(lanes).score, rtol=1e-5)


@pytest.mark.long
def test_an_accepted_stretch_can_be_taken_back_after_a_restart(tmp_path):
    room = Room(tmp_path / "room.csv", ICED_ROWS)
    since_s, events = room.run().since_s, room.rows.episodes()
    room.rows.accept(since_s + 60, since_s + 120)
    assert room.rows.episodes() == events[:-1]
    assert room.rows.condition.normal.accepted
    room.start({"anomalies": room.rows.condition.encode()})
    room.rows.take_back(since_s, math.inf)
    assert room.rows.episodes()[-1].since_s == since_s
    assert not room.rows.condition.normal.accepted


@pytest.mark.long
def test_a_healthy_room_is_unusual_only_while_a_fault_is_sure(tmp_path):
    room = Room(tmp_path / "room.csv")
    assert room.run().label == "normal"
    room.rows.faulty = Faulty(since_s=START_S + 60.0 * ROWS)
    assert room.run(5).label == "unusual"
    room.rows.faulty = Faulty()
    assert room.run(1).label == "normal"


@pytest.mark.long
def test_hours_of_ice_late_in_the_first_history_are_an_event(tmp_path):
    room = Room(tmp_path / "room.csv", 8 * 60, since=20 * 60)
    begun_s, found = START_S + 60 * (ROWS - 28 * 60), room.run()
    assert (found.label, {*found.day[:-1]}) == ("normal", {"normal", "unusual"})
    assert any(begun_s < each.since_s < begun_s + 3 * 3600 for each in room.rows.episodes())


@pytest.mark.long
def test_labelled_rows_are_unlearnt_until_their_label_is_withdrawn(tmp_path):
    room = Room(tmp_path / "room.csv", 12 * 60, since=ROWS - 36 * 60)
    iced = Forecasts(room.readings.train.features, room.readings.train.targets)
    lanes = iced.lanes(room.model.manifest.schema)[27 * 60 : 35 * 60]

    def share_of_anomalies(*labelled: tuple[float, float]) -> float:
        room.rows.faulty = Faulty(labelled)
        room.run()
        states = attrs.evolve(room.rows.condition.normal.readings, relations=None)
        return states.scores(lanes).is_anomaly.mean()

    assert share_of_anomalies() < 0.05
    assert share_of_anomalies((START_S + 26 * 3600, START_S + 36 * 3600)) > 0.5
    room.start({"anomalies": room.rows.condition.encode()})
    assert share_of_anomalies() < 0.05


def test_healthy_rooms_of_different_sizes_find_no_fault_in_each_other(tmp_path):
    def states_of(seed: int) -> States:
        room = ColdRoom(seed)
        columns = np.array([room.step() for _ in range(ROWS)]).T
        log = write_rows(tmp_path / f"{seed}.csv", dict(zip(HEADINGS, columns, strict=True)))
        return normal_readings(schema := schema_of(log), read(log, schema=schema, given=UTC)).states

    own, *others = map(states_of, (1, 2, 3))
    assert find_difference(own, [*map(typical, others)]) is None


@pytest.mark.parametrize("jitter", [0, 2e-5])
def test_the_usual_readings_for_other_devices_hide_a_constant_position(tmp_path, jitter):
    room = ColdRoom(1)
    columns = dict(zip(HEADINGS, np.array([room.step() for _ in range(1440)]).T, strict=True))
    log = write_rows(tmp_path / "room.csv", columns)
    rows = read(log, schema=(schema := schema_of(log)), given=UTC)
    rows.targets[:, 0] = np.random.default_rng(0).normal(48.137154, jitter, len(rows))
    states = normal_readings(schema, rows).states
    assert np.abs(states.known[0].mean[0] - 48.137154) < 1e-4
    assert (np.abs(typical(states)[:, 0] - 48.137154) > 1e-3).all()


def profile(threshold: float) -> NormalProfile:
    ones = np.ones(2, np.float32)
    return NormalProfile(centre=ones, size=ones, threshold=threshold, rows=100)


def test_the_machines_of_a_device_and_of_its_neighbours_are_each_others_others():
    here, there = Thresholds(2), Thresholds(2)
    messages = [here.update(profile(place + 1), place) for place in range(MACHINES_MAX + 1)]
    assert messages[0] == profile(1).encode()  # as released nodes expect it
    assert [each.threshold for each in here.others(1)][:2] == pytest.approx([1, 3])
    for message in filter(None, 2 * messages):
        there.receive(b"pi1", message)
    assert len({each.threshold for each in there.others(0)}) == len(there.others(0)) == MACHINES_MAX
