"""Lists of a large fleet begin with the devices that need attention, and fold the others."""

import json
import re
import sys

import pytest
from attrs import evolve

from gossipfl.cli import cluster
from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.fleet.folding import LISTED_MAX, fold_devices
from gossipfl.fleet.view import Alarm, Condition, DeviceView, FleetView, sort_devices
from gossipfl.monitoring.page.feed import Feed
from gossipfl.operator.directory import Operator
from gossipfl.protocol.security.identity import DeviceKey
from tests.simulation.cluster import MANIFEST

NOW_S = 1.8e9
ALARMS = (Alarm(rule="clogged", since_s=NOW_S),)


def fleet_of(count: int) -> FleetView:
    """The last three need attention."""
    devices = [
        DeviceView(name=f"pump-{x}", serial=x, condition=Condition.LEARNING) for x in range(count)
    ]
    devices[-1] = evolve(devices[-1], alarms=ALARMS)
    devices[-2] = evolve(devices[-2], condition=Condition.SILENT, problem="It is off.")
    devices[-3] = evolve(devices[-3], condition=Condition.TROUBLED, problem="Its disk is full.")
    return FleetView(cluster="home", now_s=NOW_S, devices=sort_devices(devices))


def numbers_in(output: str) -> list[int]:
    return [*dict.fromkeys(map(int, re.findall(r"pump-(\d+)", output)))]


def test_no_device_that_needs_attention_is_folded():
    devices = fleet_of(200).devices
    assert fold_devices(devices[::-1]).listed[:4] == ("pump-199", "pump-198", "pump-197", "pump-0")
    assert not fold_devices(devices[:LISTED_MAX]).folded
    assert not fold_devices(evolve(x, condition=Condition.ALONE) for x in devices).folded
    assert len(fold_devices(evolve(x, hides_alarms=True) for x in devices).folded) == 180
    fan = evolve(devices[0], name="fan", device="pump-150")
    assert fold_devices([*devices, fan]).listed[0] == "pump-150"


def test_the_page_gets_all_devices_and_the_names_to_fold():
    news = json.loads(Feed().encode(fleet_of(200)))
    assert len(news["devices"]) == 200
    assert news["folded"] == news["order"][LISTED_MAX:]


@pytest.mark.parametrize(("is_terminal", "count"), [(True, LISTED_MAX), (False, 200)])
def test_watch_folds_only_on_a_terminal(capsys, monkeypatch, is_terminal, count):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    print_fleet(fleet_of(200))
    output = capsys.readouterr().out
    assert len(numbers_in(output)) == count
    assert ("180 more" in output) == is_terminal


@pytest.mark.parametrize(
    ("is_terminal", "view", "expected"),
    [
        (True, fleet_of(24), [23, 22, 24, 21, *range(16)]),  # the viewer does not know the last
        (True, None, [*range(25)]),
        (False, fleet_of(24), [*range(25)]),
    ],
)
def test_cluster_show_folds_only_devices_that_are_known_to_be_well(
    tmp_path, capsys, monkeypatch, is_terminal, view, expected
):
    operator = Operator.create(tmp_path / "home", MANIFEST)
    for number in range(25):
        operator.admit(f"pump-{number}", DeviceKey(bytes([number]) * 32).public, ("peer",))
    monkeypatch.setattr(cluster, "ask_fleet", lambda _: view)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    cluster.show.callback(None, str(operator.path))
    assert numbers_in(capsys.readouterr().out) == expected


def test_cluster_show_folds_no_viewer_and_no_revoked_device(tmp_path, capsys, monkeypatch):
    operator = Operator.create(tmp_path / "home", MANIFEST)
    for number, role in enumerate(["peer"] * 22 + ["viewer"]):
        operator.admit(f"pump-{number}", DeviceKey(bytes([number]) * 32).public, (role,))
    operator.revoke("pump-21")
    monkeypatch.setattr(cluster, "ask_fleet", lambda _: fleet_of(21))
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    cluster.show.callback(None, str(operator.path))
    output = capsys.readouterr().out
    assert numbers_in(output)[LISTED_MAX:] == [21, 22]
    assert "And 1 more" in output


def test_watch_names_a_folded_device_with_a_weak_class(capsys, monkeypatch):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    view = fleet_of(30)
    *others, last = view.devices
    print_fleet(evolve(view, devices=(*others, evolve(last, weakest_share=0.1))))
    assert "pump-26: The model misses most rows" in capsys.readouterr().out
