"""Anomalies and teaching on the readings of drawn cameras, which no setting was chosen on."""

from itertools import permutations

import attrs
import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.config import NodeConfig
from gossipfl.data.cells.plain_words import in_words
from gossipfl.data.pictures.weights import WEIGHTS_SHA256
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.sources.live.source import LiveSource
from tests.pretrained import network_or_skip
from tests.sources.front_ends.drawn_gates import FIRST_SITE, is_during, record, words
from tests.tasks.anomaly_detection import plant
from tests.tasks.anomaly_detection.detectors.motor import blamed, learn, motor, write

STEP_S, HISTORY_H = 900, 52
DAY, NIGHT = (58, 61), (71, 74)


@pytest.fixture(scope="module")
def gates():
    """A dark gate and a pale one, through three days and nights with shadows, fog and rain."""
    network_or_skip()
    sites = FIRST_SITE, FIRST_SITE + 1
    return [record(site, (0, 79), STEP_S, (DAY, NIGHT)) for site in sites]


@pytest.mark.long
def test_each_gate_teaches_the_other_at_noon_what_it_recognises_by_day_and_by_night(gates):
    for teacher, pupil in permutations(gates):
        shown = words(teacher, pupil, DAY, HISTORY_H)
        # These are all words of three days, so the closed gate gets none.
        assert [
            (x.is_sure, is_during(x, DAY, STEP_S), is_during(x, NIGHT, STEP_S)) for x in shown
        ] == [
            (True, True, False),
            (True, False, True),
        ]


@pytest.mark.long
@pytest.mark.parametrize("site", [0, 1])
def test_an_open_gate_is_an_event_in_plain_words_and_light_and_weather_are_none(
    gates, site, tmp_path, monkeypatch
):
    def rows(first, count, _):
        part, found = slice(first, first + count), gates[site]
        time = (plant.START_S + found.times[part]).astype("datetime64[s]")
        return {"time": time, **dict(zip(found.names, found.values[part].T, strict=True))}

    monkeypatch.setattr(plant, "plant", rows)
    camera = plant.Plant(tmp_path / "gate.csv", days=26 / 24)
    for _ in range(13):
        camera.run(4 / 24)
    assert (np.sort([*camera.seen]) - plant.START_S).tolist() == [3600 * DAY[0], 3600 * NIGHT[0]]
    assert [*map(in_words, camera.blamed)] == ["the picture changed at the centre"] * 2


@pytest.mark.parametrize(("prefix", "fog_is_unusual"), [("scene@v1.", False), ("zone.", True)])
def test_the_first_fog_is_unusual_in_no_camera_and_hides_no_fault_of_another_sensor(
    prefix, fog_is_unusual, tmp_path
):
    def rows(seed):
        noise = np.random.default_rng(seed).normal(60, 0.5, (2, 900))
        return motor(900, seed) | {f"{prefix}top.vertical": noise[0], centre: noise[1]}

    centre = f"{prefix}centre.vertical"
    model, later = learn(write(tmp_path / "first.csv", rows(0))), rows(1)
    for name in f"{prefix}top.vertical", centre:
        later[name][100:500] -= 6
    later["pressure"][320:380] *= 1.5
    later[centre][700:710] -= 30
    found = blamed(model, write(tmp_path / "later.csv", later))
    assert any(found[100:300]) == fog_is_unusual
    if not fog_is_unusual:
        assert ({*found[325:380]}, {*found[700:710]}) == ({"pressure"}, {centre})
        alone = blamed(learn(write(tmp_path / "motor.csv", motor(900, 0))), tmp_path / "later.csv")
        assert np.flatnonzero(found != alone).tolist() == [*range(700, 710)]


def test_the_definition_of_cameras_names_the_weights_and_a_node_with_others_refuses_it(tmp_path):
    schema = Schema(columns=(f"yard.scene@v{Scene.version}.top.vertical",), target="air")
    body = Manifest(cluster="yards", schema=schema).body
    assert WEIGHTS_SHA256.encode() in body
    other = attrs.evolve(schema, weights="0" * 64)
    decoded = decode_manifest(Manifest(cluster="yards", schema=other).body).schema
    LiveSource(NodeConfig(state=tmp_path), decode_manifest(body).schema, None, "")
    with pytest.raises(ConfigError, match=r"need the network '0{16}'.*install the version"):
        LiveSource(NodeConfig(state=tmp_path), decoded, None, "")
    plain = Manifest(cluster="yards", schema=Schema(columns=("bands@v1.level",), target="air"))
    assert b"weights" not in plain.body.replace(b"class_weights", b"")
