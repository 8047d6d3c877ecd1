"""The demonstration of pumps, with real nodes."""

import trio

from gossipfl.fleet.view import FleetView
from gossipfl.lab.swarm import pumps, watched
from gossipfl.monitoring.page.sentence import describe_fleet


def test_the_others_teach_a_new_pump_what_clogged_means(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(pumps, "LEARN_S", 5.0)
    monkeypatch.setattr(pumps, "INTERVAL_S", 0.3)
    monkeypatch.setattr(watched, "ADDRESS", "127.0.0.1:0")
    shown: list[tuple[FleetView, str]] = []
    sources: dict[str, str] = {}
    demonstration = pumps.PumpsDemonstration(
        tmp_path, 0, lambda *seen: shown.append(seen), sources.__setitem__
    )
    trio.run(demonstration.run, 0.0)
    assert demonstration.is_recognised
    (view,) = (view for view, event in shown if event == pumps.TAUGHT)
    assert "pump3 is clogged since " in describe_fleet(view).replace(" (only a guess)", "")
    assert sources["pump3"].startswith("modbus://127.0.0.1:")
    assert all("off" in each.predictions[0].day for each in view.devices)  # the last day is shown
