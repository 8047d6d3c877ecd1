"""The state of each device follows from what a viewer has received."""

from typing import Any

import pytest
from attrs import evolve

from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.common.time_units import DAY_S
from gossipfl.fleet.metrics import write_metrics
from gossipfl.fleet.quality import describe_score
from gossipfl.fleet.roster import Device, Roster
from gossipfl.fleet.view import Condition, DeviceView
from gossipfl.fleet.vitals import Activity, Exchanges, Trouble, Vitals, encode, to_codes
from gossipfl.tasks.live.predictions import Prediction

NOW_S = 1_800_000_000.0
ATTIC, SHED = b"attic-id", b"shed--id"
WELL = Vitals(activity=Activity.TRAINING, exchanging=Exchanges.GOSSIP, rounds=3, accuracy=0.9)


class Log:
    def __init__(self) -> None:
        self.events: list[tuple[str, Any]] = []

    def emit(self, event_name: str, /, **fields: str | None) -> None:
        self.events.append((event_name, fields["peer"]))


@pytest.fixture
def log() -> Log:
    return Log()


@pytest.fixture
def roster(log: Log) -> Roster:
    found = Roster("home", log)
    found.note_admitted(ATTIC, Device("attic", 1, until_s=NOW_S + 400 * DAY_S))
    found.note_admitted(SHED, Device("shed", 2))
    return found


def send(roster: Roster, member: bytes, vitals: Vitals, now_s: float = NOW_S) -> None:
    roster.note_heard(member, now_s)
    roster.note_vitals(member, encode(to_codes(vitals), {}), now_s)


def show(roster: Roster, name: str, now_s: float = NOW_S) -> DeviceView:
    return next(each for each in roster.view(now_s).devices if each.name == name)


def test_an_admitted_device_that_never_came_waits(roster: Roster) -> None:
    device = show(roster, "shed")
    assert device.condition is Condition.WAITING
    assert "--join shed.join" in device.advice


def test_a_device_is_silent_once_and_back_once(roster: Roster, log: Log) -> None:
    send(roster, ATTIC, WELL)
    for _ in range(2):
        roster.note_silent(ATTIC)
    assert show(roster, "attic").condition is Condition.SILENT
    for _ in range(2):
        roster.note_heard(ATTIC, NOW_S + 60)
    assert show(roster, "attic").condition is Condition.LEARNING
    assert log.events == [
        ("member.joined", "attic"),
        ("member.died", "attic"),
        ("member.revived", "attic"),
    ]


def test_a_neighbour_shows_that_a_device_lives(roster: Roster) -> None:
    send(roster, ATTIC, Vitals(neighbours=(SHED[:4],)))
    assert show(roster, "shed").heard_s == NOW_S
    assert show(roster, "attic").neighbours == ("shed",)


def test_a_neighbour_that_knows_less_revives_no_silent_device(roster: Roster) -> None:
    send(roster, SHED, WELL)
    roster.note_silent(SHED)
    send(roster, ATTIC, Vitals(neighbours=(SHED[:4],)))
    assert show(roster, "shed").condition is Condition.SILENT
    assert roster.silent_among([SHED[:4]]) == [SHED]


@pytest.mark.parametrize("trouble", [each for each in Trouble if each])
def test_every_trouble_has_a_problem_and_advice(roster: Roster, trouble: Trouble) -> None:
    send(roster, ATTIC, Vitals(activity=Activity.TRAINING, troubles=trouble))
    device = show(roster, "attic")
    assert device.condition is Condition.TROUBLED
    assert device.problem.endswith(".")
    assert device.advice.endswith(".")


def test_problems_are_events_with_an_end(roster: Roster, log: Log) -> None:
    send(roster, ATTIC, Vitals(activity=Activity.TRAINING, troubles=Trouble.DISK))
    roster.tell_problems(NOW_S)
    roster.tell_problems(NOW_S)
    send(roster, ATTIC, WELL)
    roster.tell_problems(NOW_S)
    assert log.events[1:] == [("fleet.problem", "attic"), ("fleet.recovered", "attic")]


def test_a_certificate_that_ends_soon_is_a_problem(roster: Roster) -> None:
    send(roster, ATTIC, WELL)
    assert show(roster, "attic").condition is Condition.LEARNING
    device = show(roster, "attic", NOW_S + 390 * DAY_S)
    assert device.condition is Condition.TROUBLED
    assert "10 days" in device.problem


def test_a_device_is_alone_once_others_have_been_seen_also_if_they_are_silent(
    roster: Roster,
) -> None:
    alone = Vitals(activity=Activity.TRAINING, exchanging=Exchanges.ALONE)
    send(roster, ATTIC, alone)
    assert show(roster, "attic").condition is Condition.LEARNING
    send(roster, SHED, WELL)
    assert show(roster, "attic").condition is Condition.ALONE
    roster.note_silent(SHED)
    assert show(roster, "attic").condition is Condition.ALONE


def test_revoked_devices_disappear(roster: Roster) -> None:
    roster.note_revoked(frozenset({2}), 0.0)
    assert [each.name for each in roster.view(NOW_S).devices] == ["attic"]


def test_a_revoked_device_leaves_a_mark_in_place_of_its_curve(roster: Roster) -> None:
    send(roster, SHED, WELL)
    assert "shed" in roster.timeline.curves
    roster.note_revoked(frozenset({2}), NOW_S + 60)
    assert roster.timeline.marks[-1] == (NOW_S + 60, "revoked", "shed")
    assert "shed" not in roster.timeline.curves


def test_a_device_that_has_just_joined_is_not_said_to_have_failed(roster: Roster) -> None:
    send(roster, ATTIC, evolve(WELL, neighbours=(SHED[:4],)))
    assert "still trying to reach it" in show(roster, "shed", NOW_S + 5).problem
    assert "may have failed" in show(roster, "shed", NOW_S + 60).advice


def test_a_viewer_continues_after_a_restart(roster: Roster, log: Log) -> None:
    send(roster, ATTIC, WELL)
    roster.note_silent(ATTIC)
    again = Roster("home", log)
    again.restore(roster.encode())
    assert show(again, "attic").condition is Condition.SILENT
    assert show(again, "attic").accuracy == WELL.accuracy
    assert show(again, "attic").trend == (WELL.accuracy,)
    assert show(again, "shed").condition is Condition.WAITING
    again.restore(b"damaged")
    assert len(again) == 2


def restarted(roster: Roster) -> Roster:
    again = Roster("home", Log())
    again.restore(roster.encode())
    return again


def test_stored_values_do_not_show_that_a_device_still_learns(roster: Roster) -> None:
    send(roster, ATTIC, evolve(WELL, neighbours=(SHED[:4],)))
    again = restarted(roster)
    device = show(again, "attic")
    assert (device.condition, device.neighbours) == (Condition.WAITING, ())
    assert "accuracy" not in write_metrics(again.view(NOW_S))
    assert ATTIC in again.quiet(NOW_S + 1, started_s=NOW_S + 1)
    send(again, ATTIC, WELL)
    assert "accuracy" in write_metrics(again.view(NOW_S))
    assert ATTIC not in again.quiet(NOW_S + 1, started_s=NOW_S + 1)


def test_an_old_record_does_not_date_a_device_that_a_neighbour_sees(roster: Roster) -> None:
    send(roster, ATTIC, evolve(WELL, neighbours=(b"barn",)))
    roster.note_admitted(b"barn--id", Device("barn", 3))
    roster.note_signed(b"barn--id", NOW_S - 1.5 * DAY_S)
    device = show(roster, "barn")
    assert (device.heard_s, device.condition) == (NOW_S, Condition.WAITING)
    assert not roster.quiet(NOW_S, started_s=NOW_S + 1)


def test_an_old_record_does_not_date_a_failure(roster: Roster, capsys) -> None:
    roster.note_admitted(b"barn--id", Device("barn", 3))
    roster.note_signed(b"barn--id", NOW_S - 1.5 * DAY_S)
    roster.note_silent(b"barn--id")
    print_fleet(restarted(roster).view(NOW_S))
    text = " ".join(capsys.readouterr().out.split())
    assert text.startswith("barn is silent.")
    assert "barn silent unknown" in text


def test_a_device_behind_a_neighbour_that_reports_rarely_is_not_silent(roster: Roster) -> None:
    send(roster, ATTIC, evolve(WELL, interval_s=600, neighbours=(SHED[:4],)))
    assert SHED not in roster.quiet(NOW_S + 700)
    assert SHED in roster.quiet(NOW_S + 1300)


@pytest.mark.parametrize(("later_s", "is_silent"), [(30, True), (1.5 * DAY_S, False)])
def test_a_neighbour_ends_only_a_silence_of_long_ago(roster: Roster, later_s, is_silent) -> None:
    send(roster, SHED, WELL)
    roster.note_silent(SHED)
    again = restarted(roster)
    send(again, ATTIC, evolve(WELL, neighbours=(SHED[:4],)), NOW_S + later_s)
    assert again.is_silent(SHED) == is_silent
    assert show(again, "attic").neighbours == (() if is_silent else ("shed",))


def test_the_day_of_a_silent_device_ends_with_a_gap(roster: Roster) -> None:
    says = Prediction(target="state", label="ok", day=("ok",) * 96)
    roster.note_admitted(SHED, Device("shed", 3, heard_s=NOW_S, predictions=(says,)))
    roster.note_silent(SHED)
    assert show(roster, "shed", NOW_S + 3600).predictions[0].day == ("ok",) * 92 + (None,) * 4


def test_a_row_of_2014_keeps_its_date(roster: Roster) -> None:
    for reading_s in (1_402_000_020, NOW_S):
        send(roster, ATTIC, evolve(WELL, reading_s=reading_s))
        assert show(restarted(roster), "attic").reading_s == reading_s


def test_a_device_that_is_admitted_again_outlasts_its_revocation(roster: Roster) -> None:
    roster.note_admitted(SHED, Device("shed", 7))
    roster.note_revoked(frozenset({2}), 0.0)
    assert show(roster, "shed").serial == 7


def test_an_excluded_device_is_reported_once(roster: Roster, log: Log) -> None:
    roster.note_revoked(frozenset({2}), 0.0)
    roster.note_admitted(SHED, Device("shed", 2))  # a member that does not know it yet
    roster.note_revoked(frozenset({2}), 0.0)
    assert len(roster) == 1
    assert [name for name, *_ in log.events].count("link.revoked") == 1


def test_the_error_of_a_chip_is_shown_beside_the_same_as_now_with_its_trend(roster: Roster) -> None:
    send(roster, ATTIC, evolve(WELL, accuracy=None, loss=None, error=0.25, naive_error=0.5))
    assert show(roster, "attic").trend == (0.25,)
    assert describe_score(show(roster, "attic")) == (
        "± 0.250",
        "typical error; repeating the last value has ± 0.500",
    )


def test_the_shown_error_names_the_faulty_rows(roster: Roster) -> None:
    send(roster, ATTIC, evolve(WELL, accuracy=None, error=0.25, faulty_rows=12))
    assert describe_score(show(roster, "attic")) == (
        "± 0.250",
        "typical error; faulty rows left out or limited: 12",
    )


def test_the_list_shows_how_the_error_of_a_chip_falls(roster: Roster, capsys) -> None:
    for minute in range(11):
        error = 1 - minute / 16
        vitals = evolve(WELL, accuracy=None, error=error, naive_error=1.0)
        send(roster, ATTIC, vitals, NOW_S + 60 * minute)
        send(roster, SHED, WELL, NOW_S + 60 * minute)
    print_fleet(roster.view(NOW_S + 600))
    (line,) = (each for each in capsys.readouterr().out.splitlines() if "over the rounds" in each)
    assert line == "attic: error over the rounds: 1, 0.875, 0.75, 0.625, 0.5, 0.375"


@pytest.mark.parametrize(("later_s", "joined"), [(2, []), (6, ["shed"])])
def test_a_device_has_joined_if_it_answers_after_the_first_search(roster, later_s, joined):
    roster.timeline.settled_s = NOW_S + 15
    send(roster, ATTIC, WELL)
    send(roster, SHED, WELL, NOW_S + later_s)
    assert [mark.subject for mark in roster.timeline.marks] == joined
