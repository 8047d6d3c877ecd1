"""Scripts that read JSON from commands, or events from a log, find every key of the release."""

import json
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import pytest

from gossipfl.cli.output.plain import print_json
from gossipfl.lab.swarm.demo import Proof, WearablesReport
from tests.compatibility.answers import COMMANDS, printed, unpack_for_commands
from tests.compatibility.events import events

FROZEN = Path(__file__).parent / "frozen"
ANSWERS = json.loads((FROZEN / "answers.json").read_text())
EVENTS = json.loads((FROZEN / "events.json").read_text())


def missing(before: Any, now: Any, place: str = "") -> Iterator[str]:
    """Keys of `before` that are not in `now`, as in neighbours[].name."""
    if isinstance(before, list):
        yield from missing(before[0], now[0] if isinstance(now, list) else None, f"{place}[]")
    elif isinstance(before, dict):
        there = now if isinstance(now, dict) else {}
        for key, value in before.items():
            name = f"{place}.{key}".removeprefix(".")
            yield from missing(value, there[key], name) if key in there else [name]


@pytest.fixture(scope="module")
def today(tmp_path_factory) -> dict[str, Any]:
    folder = unpack_for_commands(tmp_path_factory.mktemp("answers"))
    return {name: printed(folder, *arguments) for name, arguments in COMMANDS.items()}


@pytest.mark.long
@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_prints_every_key_that_it_had(command, today):
    assert list(missing(ANSWERS[command], today[command])) == []


def test_the_demo_reports_every_figure_that_it_did(capsys):
    """Without running it, which takes half a minute."""
    figures = {
        **dict.fromkeys(("mesh", "lone"), (0.5, 0.75)),
        **dict.fromkeys(("pooled", "mesh_s"), 0.5),
        **dict.fromkeys(("model_bytes", "exported_bytes", "rounds", "memory_bytes"), 100),
        "sent_bytes": (100, 200),
    }
    proof = {"files": {"a": "b"}, "links": 2, "ciphers": ("c",), "doors": 1, "stranger_bytes": 0}
    print_json(WearablesReport(**figures, proof=Proof(**proof)))
    report = json.loads(capsys.readouterr().out)
    assert list(missing({**figures, "proof": proof}, report)) == []


def test_every_event_has_the_name_and_the_fields_that_it_had():
    today = events()

    def is_emitted(name: str, fields: set[str]) -> bool:
        if name in today:
            return all(fields <= found for found in today[name])
        patterns = [
            found for pattern in today if fnmatchcase(name, pattern) for found in today[pattern]
        ]
        return any(fields <= found for found in patterns)

    assert [name for name, fields in EVENTS.items() if not is_emitted(name, set(fields))] == []


def test_a_key_that_is_gone_is_named():
    before = {"name": None, "links": [{"peer": None, "age": None}], "release": {"number": None}}
    now = {"name": None, "links": [{"peer": None}], "release": None, "more": None}
    assert list(missing(before, now)) == ["links[].age", "release.number"]
