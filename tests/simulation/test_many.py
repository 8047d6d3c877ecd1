"""Small forms of `scripts/bench/device-costs many`."""

import numpy as np

from scripts.bench.subjects.device_costs.many import day
from scripts.bench.subjects.device_costs.many.definitions import bring_classes
from scripts.bench.subjects.device_costs.many.digits import Digits
from scripts.bench.subjects.device_costs.many.virtual import VirtualFleet


async def test_devices_that_bring_a_class_each_share_definitions(
    autojump_clock, tmp_path, monkeypatch, sized
):
    fleet = VirtualFleet(tmp_path, monkeypatch)
    definitions, waits_s = await bring_classes(fleet, devices=sized(4, 12))
    assert definitions == 3
    assert waits_s[0] <= 2


async def test_an_hour_with_new_rows_and_a_return_costs_less_than_the_start(
    autojump_clock, tmp_path, monkeypatch, sized, rng
):
    digits = rng.integers(5, size=1000)  # those of the first two devices
    rows = Digits(rng.normal(6 * np.eye(5)[digits]).astype(np.float32), digits)
    monkeypatch.setattr(day, "FIRST_ROWS", 90)
    fleet = VirtualFleet(tmp_path, monkeypatch)
    lived = await day.live(fleet, train=rows, test=rows, devices=sized(2, 4), hours=1)
    assert min(lived.accuracies) > 90
    for name in ("bytes", "rounds"):
        assert 0 < lived.hours[0][name] < lived.start[name]
