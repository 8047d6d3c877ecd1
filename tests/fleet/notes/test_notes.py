"""Notes say what events mean, sum up repetitions, and show which problems last."""

import re
import time
from fnmatch import fnmatchcase
from functools import cache
from itertools import product
from typing import Any, get_args

import pytest

from gossipfl.cluster.releases.rollout import Phase
from gossipfl.data.readers.text.encoding import scan_file
from gossipfl.fleet.alarm_rules.board import Step
from gossipfl.fleet.alarm_rules.lapse import Turn
from gossipfl.fleet.notes.notes import FIELD_MAX, Note, write_notes
from gossipfl.fleet.notes.sentences import ANOMALY, INTERRUPTED, ROUND, SENTENCES
from gossipfl.protocol.membership.effects import LogEvent
from tests.compatibility.events import events

DAY_S = 86_400
# What notes add to events.
DATED = (ANOMALY, "label.given", "label.corrected", "fault.suspected", "fault.seen")
MADE = {ROUND: {"quality"}} | {name: {"period"} for name in DATED}
MADE["anomaly.changed"] = {"change", "sequel", "period"}
MADE |= {name: {"course"} for name in ("alarm.began", "alarm.ended", "member.died")}
FIELD = re.compile(r"\{(?:first_)?(\w+)\}")
# The names that the source composes.
COMPOSED = {
    "*": {*get_args(LogEvent.__annotations__["event"]), "link.failed", "peer.untrusted"},
    "*.*": {
        f"{subject}.{phase.replace('-', '_')}"
        for subject, phase in product(("release", "settings"), get_args(Phase))
        if phase != "none"
    }
    | {"course.passed", "course.adopted", "groups.passed", "groups.adopted"},
    "alarm.*": {f"alarm.{step.value}" for step in Step},
    "watch.*": {turn.value for turn in Turn} - {"sensor.asked"},
    "silence.*": {"silence.began", "silence.ended"},
    "*.refused": {
        f"{subject}.refused"
        for subject in ("release", "course", "groups", "settings", "revocations", "definition")
    },
    "*.stage_passed": {"release.stage_passed", "settings.stage_passed"},
    "training.*": {"training.rests", "training.resumed"},
}

# Events without a sentence: routine, technical details, and steps whose result has a sentence.
LEFT_OUT = frozenset({
    "alarm.sent",
    "course.adopted", "course.passed", "definition.switching", "groups.adopted", "groups.passed",
    "device.asleep", "device.seeded", "device.settled", "dial.failed",
    "frame.refused", "kernels.compiling", "kernels.mapped", "kernels.warming", "link.declined",
    "link.down", "link.failed", "link.seeded", "link.up", "member.accused_us", "member.cleared",
    "member.moved", "member.suspected", "node.ready", "node.stopping", "page.ready",
    "peer.sighted", "recording.began", "source.listening",
    "relay.opened", "release.fetching", "release.judged", "release.passed", "release.stage_passed",
    "release.waiting", "revocations.adopted", "settings.adopted", "settings.fetching",
    "settings.judged", "settings.passed", "settings.stage_passed", "settings.waiting",
    "status.moved", "training.guarded", "training.started", "viewer.unlinked",
})  # fmt: skip


@cache
def names() -> frozenset[str]:
    """All events that the code can emit."""
    found: set[str] = set()
    for name in events():
        found |= COMPOSED[name] if "*" in name else {name}
    return frozenset(found)


def notes_of(*happened: tuple[float, str, dict[str, Any]]) -> list[Note]:
    log = [{"time_s": time_s, "event": name, **fields} for time_s, name, fields in happened]
    return write_notes(log, lambda time_s: f"day {time_s // DAY_S:.0f}")


def test_every_event_has_a_sentence_or_is_left_out():
    known = (SENTENCES.keys() - {INTERRUPTED}) | LEFT_OUT
    assert names() - known == set(), (
        "add them to SENTENCES in gossipfl/fleet/notes, or to LEFT_OUT here"
    )
    assert known - names() == set(), "nothing emits these any more"
    assert not SENTENCES.keys() & LEFT_OUT


def test_sentences_use_only_fields_that_every_such_event_has():
    emitted = events()
    for name, sentence in SENTENCES.items():
        places = emitted.get(name) or [
            fields for each in emitted if fnmatchcase(name, each) for fields in emitted[each]
        ]
        used = {*FIELD.findall(sentence.text + sentence.advice), *sentence.about, *sentence.sums}
        used -= {"machine_option", *MADE.get(name, ())}
        assert used <= set.union(set(), *places), name


def test_problems_end_by_events_that_exist():
    for sentence in SENTENCES.values():
        assert set(sentence.solved_by) <= names()


def test_a_drift_names_what_has_changed_most_and_ends():
    for labels, text in ((0.1, "0.35, most in load."), (0.6, "0.6, most in the target.")):
        fields = {"drift": 0.35, "drift_feature": "load", "label_drift": labels}
        drifted, _ = notes_of((10, "data.drifted", fields), (20, "data.usual", {}))
        assert drifted.text.endswith(text)
        assert drifted.is_solved


def test_repeated_events_of_a_day_become_one_note_at_the_time_of_the_last():
    notes = notes_of(
        (10, "data.arrived", {"file": "a.csv", "rows": 5}),
        (20, "member.joined", {"peer": "attic"}),
        (30, "data.arrived", {"file": "b.csv", "rows": 1000}),
        (DAY_S, "data.arrived", {"file": "c.csv", "rows": 1}),
    )
    assert [(note.day, note.text, note.times) for note in notes] == [
        ("day 0", "attic joined.", 1),
        ("day 0", "Read 1,005 new rows.", 2),
        ("day 1", "Read 1 new row.", 1),
    ]
    assert (notes[1].first_s, notes[1].last_s) == (10, 30)


def test_rounds_become_a_trend():
    rounds = [(0.13, 1), (0.5, 7), (0.91, 30)]
    (note,) = notes_of(
        *((number, "round", {"round": number, "accuracy": share}) for share, number in rounds)
    )
    assert note.text == "Rounds 1 to 30: accuracy 13.0 % at first, 91.0 % at last."
    (note,) = notes_of((0, "round", {"round": 3, "accuracy": None, "error": 0.25}))
    assert note.text == "Rounds 3 to 3: root mean squared error 0.25."


def test_each_reason_for_which_a_program_has_failed_keeps_its_note():
    reasons = enumerate(["a stop", "a power cut", "a stop"])
    notes = notes_of(*((s, "alarm.failed", {"program": "horn", "reason": x}) for s, x in reasons))
    assert sorted(note.times for note in notes) == [1, 2]


def test_an_unusual_event_is_one_note_with_start_end_and_columns(monkeypatch):
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    begun = {"since_s": 3600, "until_s": None, "columns": "pressure", "level": 1.2}
    over = {**begun, "until_s": 7200, "columns": "pressure, flow"}
    (note,) = notes_of((3600, "anomaly.seen", begun))
    assert (note.text, note.is_problem) == ("Unusual since 01:00: pressure.", True)
    (note,) = notes_of((3600, "anomaly.seen", begun), (7300, "anomaly.seen", over))
    assert note.text == "Unusual from 01:00 to 02:00: pressure, flow."
    assert not note.is_problem
    first, second = notes_of(
        (3600, "anomaly.seen", begun), (DAY_S + 60, "anomaly.seen", {**over, "until_s": DAY_S})
    )
    assert not first.is_problem
    assert second.text == "Unusual from yesterday 01:00 to today 00:00: pressure, flow."


@pytest.mark.parametrize(
    ("until_s", "period"),
    [
        (None, "since 1 January 01:00"),
        (3600, "1 January at 01:00"),
        (7200, "from 1 January 01:00 to 02:00"),
        (DAY_S + 7200, "from 1 January 01:00 to 2 January 02:00"),
    ],
)
def test_an_event_of_earlier_days_has_its_dates(monkeypatch, until_s, period):
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    event = {"since_s": 3600, "until_s": until_s, "columns": "power"}
    (note,) = notes_of((12 * DAY_S, "anomaly.seen", event))
    assert note.text == f"Unusual {period}: power."


@pytest.mark.parametrize(("way", "words"), [("frozen", "as missing"), ("lower", "new level")])
def test_only_a_sensor_that_moves_has_a_new_level(way, words):
    (note,) = notes_of((7200, "anomaly.changed", {"since_s": 0, "columns": "air", "way": way}))
    assert [each for each in ("as missing", "new level") if each in note.text] == [words]


def test_a_problem_lasts_until_the_same_peer_is_back():
    attic, shed = {"peer": "attic"}, {"peer": "shed"}
    gone = [(0, "member.died", attic), (1, "member.died", shed)]
    back = (DAY_S, "member.revived", attic)
    first, second, third = notes_of(*gone, back)
    assert (first.text, first.is_problem, first.is_solved) == ("attic is silent.", False, True)
    assert (second.text, second.is_problem) == ("shed is silent.", True)
    assert not third.is_problem
    again = notes_of(*gone, back, (DAY_S + 1, "member.died", attic))
    assert again[-1].is_problem


def test_a_revoked_device_at_the_door_is_no_problem():
    (note,) = notes_of((0, "peer.untrusted", {"reason": "certificate of shed is revoked"}))
    assert not note.is_problem
    (note,) = notes_of((0, "peer.untrusted", {"reason": "certificate of shed has expired"}))
    assert note.is_problem


def test_a_run_without_an_end_was_interrupted_after_its_last_event():
    start = {"name": "attic", "cluster": "home", "resumed_rounds": 0}
    run = [(0, "node.starting", start), (5, "round", {"round": 1})]
    texts = [note.event for note in notes_of(*run, (60, "data.opened", {}), (61, *run[0][1:]))]
    assert texts.count(INTERRUPTED) == 1
    stopped = notes_of(*run, (6, "node.stopped", {}), (60, "data.opened", {}))
    assert INTERRUPTED not in [note.event for note in stopped]


@pytest.mark.parametrize("value", ["a\x1b[2Jb", "a\u202eb", "a\nb", "x" * 10_000, {"a": 1}, None])
def test_names_cannot_control_the_terminal(value):
    (note,) = notes_of((0, "member.joined", {"peer": value}))
    assert note.text.isprintable()
    assert len(note.text) < FIELD_MAX + 100


def test_another_encoding_is_no_problem(tmp_path):
    file = tmp_path / "readings.csv"
    file.write_text("Zeit;Außen\n1;2\n", "cp1252")
    warning = f"{file.name}: {scan_file(file).doubt}"
    (note,) = notes_of((0, "data.warning", {"warning": warning}))
    assert not note.is_problem
    (note,) = notes_of((0, "data.warning", {"warning": "2 rows are no numbers"}))
    assert note.is_problem


def test_an_ignored_model_is_a_problem_until_it_is_useful():
    refused = (0, "exchange.refused", {"peer": "attic", "reason": "it is bad"})
    assert notes_of(refused)[0].is_problem
    first, _ = notes_of(refused, (9, "exchange.recovered", {"peer": "attic"}))
    assert (first.is_problem, first.is_solved) == (False, True)


def test_a_lasting_change_is_told_with_its_day_and_no_event_lasts_from_a_time_to_itself():
    tuesday_s = time.mktime((2026, 12, 22, 14, 5, 0, 0, 0, -1))
    fields = {"since_s": tuesday_s, "columns": "flow, power"}
    brief, change = notes_of(
        (tuesday_s + 900, ANOMALY, fields | {"until_s": tuesday_s}),
        (tuesday_s + 2 * DAY_S, "anomaly.changed", fields | {"way": "higher"}),
    )
    assert brief.text == "Unusual at 14:05: flow, power."
    assert change.text.startswith("flow has been higher since Tuesday 14:05. The node now takes")


@pytest.mark.parametrize("step", ["kernels.warming", "data.opened", "app.opened"])
def test_a_node_that_opens_its_model_after_its_start_had_no_power_cut(step):
    start = {"name": "attic", "cluster": "home", "resumed_rounds": 0}
    run = [(0, "node.starting", start), (1, step, {}), (2, "node.ready", {})]
    assert INTERRUPTED not in [note.event for note in notes_of(*run)]
    notes = notes_of(*run, (60, step, {}), (61, "node.starting", start))
    assert [note.event for note in notes].count(INTERRUPTED) == 1


def test_a_node_without_other_members_is_not_said_to_lack_neighbours():
    def text_for(reason: str) -> str:
        event = {"event": "fallback.switched", "time_s": 0.0, "mode": "alone", "reason": reason}
        (note,) = write_notes([event], str)
        return note.text

    assert text_for("no other member is online") == (
        "The node now learns alone, until another device of its cluster is online."
    )
    assert text_for("1 of 2 neighbours for 15.0 s").endswith("without enough neighbours.")


def test_each_failure_of_a_device_has_a_note_with_the_time_of_its_mark():
    events = [
        {"event": "member.died", "time_s": 90.0 + start_s, "peer": "attic", "since_s": start_s}
        for start_s in (1_700_000_000, 1_700_000_600)
    ]
    notes = write_notes(events, lambda _: "today")
    hours = [time.strftime("%H:%M", time.localtime(each["since_s"])) for each in events]
    assert [each.text for each in notes] == [f"attic is silent, last seen {x}." for x in hours]
