"""`gossipfl journal` reads the log of a node that runs, has stopped, or has a read-only disk."""

import json
import time

import pytest
from click.testing import CliRunner

from gossipfl.cli.main import gossipfl
from gossipfl.errors import StateError

NOON_S = time.mktime((2026, 12, 18, 12, 0, 0, 0, 0, -1))
DAY_S = 86_400


@pytest.fixture
def state(tmp_path):
    """Three days of a log, with a line that a power cut has ended."""
    found = [
        (NOON_S, "member.joined", {"peer": "attic"}),
        (NOON_S + DAY_S, "member.joined", {"peer": "shed"}),
        (NOON_S + 9 * DAY_S, "data.refused", {"file": "new.csv", "reason": "it is empty"}),
    ]
    lines = [json.dumps({"time_s": at, "event": name, **more}) for at, name, more in found]
    (tmp_path / "events.jsonl.1").write_text(lines[0] + "\n")
    (tmp_path / "events.jsonl").write_text("\n".join([*lines[1:], lines[0][:30]]))
    (tmp_path / "events.jsonl").chmod(0o400)
    tmp_path.chmod(0o500)
    yield str(tmp_path)
    tmp_path.chmod(0o700)


def run(*arguments: str) -> str:
    result = CliRunner().invoke(gossipfl, ["journal", *arguments], catch_exceptions=False)
    assert result.exit_code == 0
    return result.output


def test_notes_are_grouped_by_day_and_problems_have_a_remedy(state):
    assert run("--state", state) == (
        "Friday, 18 December 2026\n"
        "  12:00   attic joined.\n"
        "\n"
        "Saturday, 19 December 2026\n"
        "  12:00   shed joined.\n"
        "\n"
        "Sunday, 27 December 2026\n"
        "  12:00 ! new.csv cannot be used: it is empty.\n"
        "          Correct the file. The node then reads it again.\n"
    )


def test_days_without_events_do_not_count(state):
    notes = json.loads(run("--state", state, "--days", "2", "--json"))
    assert [(note["day"], note["is_problem"]) for note in notes] == [
        ("2026-12-19", False),
        ("2026-12-27", True),
    ]


def test_the_gateway_is_found_where_there_is_no_node(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    log = tmp_path / ".gossipfl" / "gateway" / "events.jsonl"
    log.parent.mkdir(parents=True)
    log.write_text(json.dumps({"time_s": NOON_S, "event": "gateway.stopped"}) + "\n")
    assert "12:00   The gateway stopped and stored its state." in run()


def test_repetitions_and_the_end_of_a_problem_are_shown(tmp_path):
    names = ["discovery.quiet", "discovery.quiet", "link.up"]
    events = [{"time_s": NOON_S + 60 * i, "event": name} for i, name in enumerate(names)]
    (tmp_path / "events.jsonl").write_text("".join(json.dumps(each) + "\n" for each in events))
    shown = "  12:01   The node had no neighbours. (2 times since 12:00; has ended)\n"
    assert run("--state", str(tmp_path)).endswith(shown)


def test_a_folder_without_a_log_is_named(tmp_path):
    with pytest.raises(StateError, match="Name the directory"):
        run("--state", str(tmp_path))


def test_the_end_of_an_alarm_is_said_once(tmp_path):
    alarm = {"time_s": NOON_S, "peer": "m", "rule": "unusual"}
    lines = (json.dumps({**alarm, "event": name}) + "\n" for name in ("alarm.began", "alarm.ended"))
    (tmp_path / "events.jsonl").write_text("".join(lines))
    assert run("--state", str(tmp_path)).count("has ended") == 1


def test_the_silence_of_a_revoked_device_has_not_ended_and_needs_no_remedy(tmp_path):
    names = "member.died", "link.revoked"
    lines = (json.dumps({"time_s": NOON_S, "peer": "m", "event": name}) + "\n" for name in names)
    (tmp_path / "events.jsonl").write_text("".join(lines))
    assert "12:00   m is silent.\n  12:00   m was excluded" in run("--state", str(tmp_path))


def test_one_row_is_singular(tmp_path):
    event = {"time_s": NOON_S, "event": "data.unknown_class", "label": "off", "rows": 1}
    (tmp_path / "events.jsonl").write_text(json.dumps(event) + "\n")
    assert "the class off, found in 1 row." in run("--state", str(tmp_path))
