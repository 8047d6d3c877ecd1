"""The front end `scene`, on drawn gates."""

import numpy as np
import pytest

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.cells.plain_words import in_words
from gossipfl.data.datasets.cameras import HEIGHT, WIDTH, Camera, draw_gate
from gossipfl.data.pictures.network import WEIGHTS_SHA256
from gossipfl.sources.front_ends.scene import Scene, difference
from tests.pretrained import network_or_skip, pattern

HOURS = np.arange(0.5, 48, 2.9).tolist()
# Of `pattern(120, 160)` in version 1: the diagonal's zones.
READINGS = [33.09, 18.37, 39.62, 15.54, 42.34, 20.31]


@pytest.fixture
def scene():
    network_or_skip()
    return Scene(parse_source_address("mqtt://127.0.0.1/camera"))


def read(scene, picture):
    return {sensor.name: value for sensor, value in scene.read(picture).items()}


def test_the_version_pins_the_weights():
    assert (Scene.version, WEIGHTS_SHA256) == (
        1,
        "46d2c063b18125884c48937afa4c49e18128869e52e8db96df48bf0a4d7ff697",
    )


def test_a_picture_has_the_readings_of_its_version_whatever_came_before(scene):
    scene.read(draw_gate(0, is_open=True))
    found = [*read(scene, pattern(120, 160)).values()]
    assert len(found) == 18
    assert [*found[:2], *found[8:10], *found[16:]] == pytest.approx(READINGS, abs=0.1)


@pytest.mark.parametrize("size", [(1, 1), (7, 500), (480, 640)])
@pytest.mark.parametrize("level", [0, 255])
def test_a_plain_picture_of_any_size_reads_about_zero(scene, size, level):
    found = read(scene, np.full((*size, 3), level, np.uint8))
    assert [*found.values()] == pytest.approx([0] * 18, abs=3)


def test_stripes_show_in_the_reading_that_names_their_zone_and_direction(scene):
    picture = np.full((96, 96, 3), 128, np.uint8)
    picture[:32, 64:] = np.where(np.arange(32) // 5 % 2, 200, 60)[:, None]
    found = read(scene, picture)
    assert max(found, key=found.get) == "top-right.vertical"
    assert in_words("scene@v1.top-right.vertical") == "the picture changed at the top right"
    assert all(in_words(f"scene@v1.{each}") for each in found)
    assert in_words("scene@v1.level") is None


@pytest.mark.parametrize("site", [0, 1])
def test_an_open_gate_moves_the_centre_further_than_any_light_does(scene, site):
    camera = Camera(site)
    closed, opened = (
        [read(scene, camera.take(view, hour))["centre.vertical"] for hour in HOURS]
        for view in (draw_gate(site, is_open=False), draw_gate(site, is_open=True))
    )
    assert min(closed) - max(opened) > 2 * np.ptp(closed)


@pytest.mark.parametrize("site", [0, 1])
def test_the_difference_marks_the_gate_and_not_the_light(site):
    pytest.importorskip("PIL")
    camera, closed, opened = Camera(site), *(draw_gate(site, is_open=x) for x in (False, True))
    usual = camera.take(closed, 12)
    for hour in HOURS:
        # Infrared changes the contrast between some materials, which marks a few pixels.
        assert (difference(camera.take(closed, hour), usual) > 0.5).mean() < 0.005
        found = difference(camera.take(opened, hour), usual)
        assert found.shape == (HEIGHT, WIDTH)
        assert 0 <= found.min() < found.max() <= 1
        assert found[55:75, 60:100].mean() > 0.5
        assert found[:25].max() < 0.5
