"""The list of `gossipfl watch --text` uses the words of the page."""

import json

import attrs
import pytest

from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.common.json_records import from_json
from gossipfl.fleet.releases import HeldRelease, describe_held
from gossipfl.fleet.view import Alarm, Condition, DeviceView, FleetView
from gossipfl.tasks.live.predictions import Prediction

NOW_S = 1.8e9
DAY_S = 86_400


@pytest.mark.parametrize(
    ("condition", "heard_s", "days", "expected"),
    [
        (Condition.LEARNING, 80, 3650, ["now", "10 years"]),
        (Condition.LEARNING, 400, 265, ["7 min ago", "265 days"]),
        (Condition.SILENT, 80, 1, ["80 s ago", "1 day"]),
        (Condition.TROUBLED, 0, -1, ["now", "expired"]),
    ],
)
def test_times_are_easy_to_read(capsys, condition, heard_s, days, expected):
    device = DeviceView(
        name="attic",
        serial=1,
        condition=condition,
        heard_s=NOW_S - heard_s,
        certificate_until_s=NOW_S + days * DAY_S + 9,
    )
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    row = capsys.readouterr().out.strip().splitlines()[-1]
    assert row.split(maxsplit=2)[2].split() == " ".join(expected).split()


@pytest.mark.parametrize(
    ("release", "expected"),
    [
        (HeldRelease(3, "withdrawn", withdraws=2), "release 2 was taken back by the operator"),
        (HeldRelease(2, "rolled-back", adopted=1), "release 1 is in use; release 2 was worse"),
        (HeldRelease(1, "trying", is_settings=True), "settings release 1 is being tested"),
    ],
)
def test_a_release_is_taken_back(capsys, release, expected):
    state = describe_held([release])
    device = DeviceView(name="attic", serial=1, condition=Condition.LEARNING, release_state=state)
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    assert expected in capsys.readouterr().out


def test_a_remark_about_a_device_follows_the_list(capsys):
    remark = "It learns from the others: it has no labels to train on."
    device = DeviceView(name="attic", serial=1, condition=Condition.LEARNING, advice=remark)
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    assert capsys.readouterr().out.splitlines()[-1] == f"attic: {remark}"


def test_machines_follow_the_headline(capsys):
    day = ("ok",) * 86 + (None,) * 2 + ("ok",) * 7 + ("clogged",)
    says = Prediction(target="state", label="clogged", share=0.97, since_s=NOW_S - 600, day=day)
    device = DeviceView(name="pump3", serial=1, condition=Condition.LEARNING, predictions=(says,))
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    well, *shown = capsys.readouterr().out.splitlines()
    assert well == "pump3 is well."
    assert shown[0].startswith("pump3 has state clogged since ")
    assert shown[3].endswith("(97 %)  " + "o" * 43 + " " + "oooc")
    assert shown[4].split() == ["o", "ok", "c", "clogged"]


def test_a_list_of_forecasts_has_no_column_for_the_past(capsys):
    says = Prediction(target="power (kW)", value=0.5, unit="kW")
    device = DeviceView(name="attic", serial=1, condition=Condition.LEARNING, predictions=(says,))
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    assert capsys.readouterr().out.splitlines()[3].split() == ["device", "its", "model", "says"]


def test_hostile_classes_cannot_control_the_terminal(capsys):
    says = Prediction(
        target="\x1b[2Jx", label="\x1b]0;title\x07[red]ok[/red]", share=1, day=("\x1b[2J",)
    )
    device = DeviceView(
        name="pump3",
        serial=1,
        condition=Condition.LEARNING,
        predictions=(says, says),
        alarms=(Alarm(rule="\x1b[2J", since_s=NOW_S),),
    )
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    shown = capsys.readouterr().out
    assert "\x1b" not in shown
    assert "[red]ok[/red]" in shown


def test_an_alarm_without_new_rows_says_so(capsys):
    alarm = Alarm(rule="clogged", since_s=NOW_S - 60, quiet_since_s=NOW_S)
    device = DeviceView(name="pump3", serial=1, condition=Condition.SILENT, alarms=(alarm,))
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    assert "clogged, but no new rows since" in capsys.readouterr().out


def test_the_list_of_a_running_viewer_is_read_whole():
    says = Prediction(target="state", label="ok", day=("ok", None))
    alarm = Alarm(rule="clogged", since_s=NOW_S)
    device = DeviceView(
        name="pump3", serial=1, condition=Condition.LEARNING, predictions=(says,), alarms=(alarm,)
    )
    view = FleetView(cluster="home", now_s=NOW_S, devices=(device,), classes=("ok", "off"))
    answer = json.loads(json.dumps(attrs.asdict(view)))
    assert from_json(FleetView, answer) == view
    del answer["classes"], answer["unshown"], answer["devices"][0]["predictions"]  # an older viewer
    assert from_json(FleetView, answer).devices[0].predictions == ()


def test_the_list_says_which_devices_are_linked(capsys):
    links = {"attic": ("[red]", "bath"), "bath": ("attic",), "shed": ()}
    devices = tuple(
        DeviceView(name=name, serial=1, condition=Condition.LEARNING, neighbours=neighbours)
        for name, neighbours in links.items()
    )
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=devices))
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.strip().splitlines()]
    assert lines[-1] == "Links: [red] to attic; attic to bath."


@pytest.mark.parametrize("count", [1, 5])
def test_the_list_begins_with_problems_and_names_each_device_with_its_own(capsys, count):
    state = {"condition": Condition.TROUBLED, "problem": "It is wet.", "advice": "Dry it."}
    devices = tuple(DeviceView(name=f"pi{number}", serial=1, **state) for number in range(count))
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=devices))
    shown = capsys.readouterr().out
    assert shown.splitlines()[1] == "  Dry it."
    assert all(shown.count(f"{each.name}: It is wet.") == 1 for each in devices)


@pytest.mark.parametrize("width", [20, 30, 40, 60])
def test_a_narrow_terminal_shows_every_word_and_number(capsys, monkeypatch, width):
    device = DeviceView(
        name="vm", serial=1, condition=Condition.LEARNING, error=0.3125, rounds=456, version="0.8.0"
    )
    view = FleetView(cluster="home", now_s=NOW_S, devices=(device,))
    print_fleet(view)
    words = set(capsys.readouterr().out.split())
    monkeypatch.setattr("gossipfl.cli.output.fleet_list.WIDTH", width)
    print_fleet(view)
    assert set(capsys.readouterr().out.split()) == words


@pytest.mark.parametrize(("width", "cells"), [(80, 24), (100, 48), (120, 48)])
def test_a_long_name_does_not_wrap_the_day(capsys, monkeypatch, width, cells):
    monkeypatch.setattr("gossipfl.cli.output.fleet_list.WIDTH", width)
    day = (0.002,) * 32 + (None,) * 32 + (0.003,) * 32
    says = Prediction(target="leak", value=0.002, day=day)
    name = "waterworks-north-building-7-booster-pump-z"
    device = DeviceView(name=name, serial=1, condition=Condition.LEARNING, predictions=(says,))
    print_fleet(FleetView(cluster="home", now_s=NOW_S, devices=(device,)))
    assert "".join(level * (cells // 3) for level in "▁ █") in capsys.readouterr().out
