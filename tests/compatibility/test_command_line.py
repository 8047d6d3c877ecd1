"""A command line that the release took is taken today."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.compatibility.command_line import command_line

RELEASED = json.loads((Path(__file__).parent / "frozen" / "commands.json").read_text())


@pytest.fixture(scope="module")
def today() -> dict[str, Any]:
    return command_line()


def refused_argument(number: int, before: dict[str, Any], now: list[dict[str, Any]]) -> str | None:
    if number >= len(now):
        return f"argument {number + 1} is gone"
    if now[number]["values"] not in (before["values"], -1):
        return f"argument {number + 1} takes another number of values"
    if now[number]["required"] and not before["required"]:
        return f"argument {number + 1} may no longer be left out"
    return None


def refused_option(name: str, before: dict[str, Any], now: dict[str, Any] | None) -> str | None:
    if now is None:
        return f"{name} is gone"
    if now["values"] != before["values"]:
        return f"{name} takes {now['values']} values, not {before['values']}"
    if before.get("repeats") and not now.get("repeats"):
        return f"{name} may no longer be repeated"
    lost = set(before.get("choices", ())) - set(now.get("choices", before.get("choices", ())))
    return f"{name} no longer takes {', '.join(sorted(lost))}" if lost else None


def newly_required(before: dict[str, Any], now: dict[str, Any]) -> list[str]:
    """What a released command line could leave out and today's may not."""
    needed = [name for name, option in now["options"].items() if option.get("required")]
    faults = [
        f"{name} has to be given"
        for name in needed
        if not before["options"].get(name, {}).get("required")
    ]
    added = now["arguments"][len(before["arguments"]) :]
    return faults + ["a new argument has to be given" for each in added if each["required"]]


def faults(before: dict[str, Any], now: dict[str, Any]) -> list[str]:
    """Every way in which a released command line would fail now."""
    found = [
        refused_argument(number, argument, now["arguments"])
        for number, argument in enumerate(before["arguments"])
    ] + [
        refused_option(name, option, now["options"].get(name))
        for name, option in before["options"].items()
    ]
    return [fault for fault in found if fault] + newly_required(before, now)


@pytest.mark.parametrize("command", RELEASED)
def test_a_released_command_takes_what_it_took(command, today):
    assert command in today, "the command is gone"
    assert faults(RELEASED[command], today[command]) == []


def test_what_would_break_a_script_is_named():
    flag, value = {"values": 0}, {"values": 1}
    before = {
        "arguments": [{"values": 1, "required": False}],
        "options": {"--fast": flag, "--to": value, "--kind": {"values": 1, "choices": ["a", "b"]}},
    }
    now = {
        "arguments": [{"values": 1, "required": True}],
        "options": {
            "--to": flag,
            "--kind": {"values": 1, "choices": ["a", "c"]},
            "--new": {"values": 1, "required": True},
        },
    }
    assert faults(before, before) == []
    assert faults(before, now) == [
        "argument 1 may no longer be left out",
        "--fast is gone",
        "--to takes 0 values, not 1",
        "--kind no longer takes b",
        "--new has to be given",
    ]


@pytest.mark.parametrize("days", [["--history", "2"], ["--history=0.5"]])
def test_history_with_a_number_still_counts_days(days, refused, tmp_path):
    (tmp_path / "log.csv").write_text("load,heat\n1,2\n")
    assert "--history DAYS are for addresses" in refused("train", "log.csv", *days)
