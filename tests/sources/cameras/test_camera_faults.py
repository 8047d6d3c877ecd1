"""Which pictures are faults of a camera. All pass through JPEG, as those of a camera do."""

import numpy as np
import pytest

from gossipfl.data.datasets.cameras import Camera, draw_gate
from gossipfl.data.pictures.decoding import decode, load_pillow
from gossipfl.sources.cameras.driver import FROZEN_S, Faults
from gossipfl.sources.live.viewfinder import crop
from tests.sources.cameras.rig import encoded, gate

pytest.importorskip("PIL")
HEIGHT, WIDTH = 240, 320


def taken(levels, noise=0.0, second=0, clock_row=8):
    """levels: anything that broadcasts to the picture. The time is printed into it."""
    from PIL import ImageDraw

    grain = np.random.default_rng(second).normal(0, noise, (HEIGHT, WIDTH, 1))
    pixels = np.broadcast_to(levels + grain, (HEIGHT, WIDTH, 3)).clip(0, 255).astype(np.uint8)
    image = load_pillow().fromarray(pixels)
    ImageDraw.Draw(image).text((8, clock_row), f"Gate 2026-03-01 12:00:{second:03}", "white")
    return decode(encoded(np.array(image), quality=70), 640)


def scene():
    return decode(gate(), 640).repeat(2, axis=0).repeat(2, axis=1)


def fault_of(picture, region=None):
    return Faults().find(picture, crop(picture, region), 0.0)


def test_a_picture_without_detail_is_dark_or_covered_in_spite_of_noise_and_a_clock():
    y, x = np.mgrid[-1 : 1 : HEIGHT * 1j, -1 : 1 : WIDTH * 1j]
    glow = (190 - 60 * (x**2 + y**2))[..., None] * np.array([1, 0.5, 0.4])
    assert fault_of(taken(0)) == "dark"
    assert fault_of(taken(18, noise=8)) == "dark"
    assert fault_of(taken(255)) == "covered"
    assert fault_of(taken(glow, noise=3)) == "covered"


def test_night_fog_and_rain_are_no_faults():
    camera, view = Camera(1), draw_gate(1, is_open=True)
    assert {fault_of(decode(encoded(camera.take(view, x)), 640)) for x in range(0, 96, 5)} == {None}
    assert fault_of(taken(scene() * 0.15, noise=3)) is None


def test_a_plain_region_and_a_lit_dial_in_the_dark_are_no_faults():
    door, dial, region = scene(), np.zeros((HEIGHT, WIDTH, 3)), (0.1, 0.8, 0.3, 1)
    crop(door, region)[:] = 120
    crop(dial, region)[:] = scene()[100:148, 130:194]
    assert fault_of(taken(door), region) is None
    assert fault_of(taken(dial), region) is None


@pytest.mark.parametrize(
    ("noise", "clock_row", "expected"), [(0, 8, "frozen"), (0, 220, "frozen"), (1, 8, None)]
)
def test_a_running_clock_does_not_hide_a_frozen_picture(noise, clock_row, expected):
    faults, seconds = Faults(), range(0, round(FROZEN_S) + 1, 30)
    pictures = [taken(scene(), noise, each, clock_row) for each in seconds]
    found = [faults.find(x, x, at_s) for x, at_s in zip(pictures, seconds, strict=True)]
    assert found == [None, None, None, None, expected]
    live = taken(scene(), 1, 999)
    assert faults.find(live, live, 999) is None
