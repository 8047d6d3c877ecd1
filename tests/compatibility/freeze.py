"""Prints what the importable gossipfl offers, in the form of the files in `frozen/`.

    git archive RELEASE gossipfl | tar -x -C DIRECTORY
    PYTHONPATH=DIRECTORY:. .venv/bin/python tests/compatibility/freeze.py commands

A difference from a frozen file is a fault in gossipfl.  Files are frozen anew at releases only.
Events, modules and statuses of earlier releases stay in their files.
"""

import json
import sys
from typing import Any

from tests.compatibility.answers import answers
from tests.compatibility.command_line import command_line
from tests.compatibility.defaults import defaults
from tests.compatibility.events import events
from tests.compatibility.fifth_release import fifth_release
from tests.compatibility.fourth_release import fourth_release
from tests.compatibility.python_api import documented, module_names
from tests.compatibility.sixth_release import sixth_release
from tests.compatibility.statuses import statuses
from tests.compatibility.third_release import third_release


def named_events() -> dict[str, list[str]]:
    """Event -> the fields that it always has."""
    return {
        name: sorted(set.intersection(*fields))
        for name, fields in sorted(events().items())
        if "*" not in name
    }


SUBJECTS = {
    "answers": (answers, 2),
    "commands": (command_line, 3),
    "defaults": (defaults, 2),
    "documented": (documented, 2),
    "events": (named_events, 1),
    "fifth": (fifth_release, 1),
    "fourth": (fourth_release, 1),
    "modules": (module_names, 0),
    "sixth": (sixth_release, 1),
    "statuses": (statuses, 1),
    "third": (third_release, 1),
}


def as_text(value: Any, depth: int, margin: str = "") -> str:
    """JSON with one line for each entry of the maps down to this depth."""
    if not depth or not value or not isinstance(value, dict):
        return json.dumps(value)
    inner = margin + " "
    entries = (f"{inner}{json.dumps(k)}: {as_text(v, depth - 1, inner)}" for k, v in value.items())
    return "{\n" + ",\n".join(entries) + f"\n{margin}}}"


if __name__ == "__main__":
    walk, depth = SUBJECTS[sys.argv[1]]
    print(as_text(walk(), depth))
