"""Writes what the importable gossipfl offers into the files in `frozen/`.

    python -m tests.compatibility.freeze [SUBJECT ...]

`scripts/release` runs this. Between releases, a difference from a frozen file is a fault in
gossipfl. The answers on a release's stored state, such as `sixth`, are only frozen if named.
"""

import json
import sys
from pathlib import Path
from typing import Any

from tests.compatibility.answers import answers
from tests.compatibility.command_line import command_line
from tests.compatibility.defaults import defaults
from tests.compatibility.eighth_release import eighth_release
from tests.compatibility.eleventh_release import eleventh_release
from tests.compatibility.events import events
from tests.compatibility.fifth_release import fifth_release
from tests.compatibility.fourth_release import fourth_release
from tests.compatibility.ninth_release import ninth_release
from tests.compatibility.python_api import documented
from tests.compatibility.seventh_release import seventh_release
from tests.compatibility.sixth_release import sixth_release
from tests.compatibility.statuses import statuses
from tests.compatibility.tenth_release import tenth_release
from tests.compatibility.third_release import third_release
from tests.compatibility.thirteenth_release import thirteenth_release
from tests.compatibility.twelfth_release import twelfth_release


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
    "eighth": (eighth_release, 1),
    "eleventh": (eleventh_release, 1),
    "events": (named_events, 1),
    "fifth": (fifth_release, 1),
    "fourth": (fourth_release, 1),
    "ninth": (ninth_release, 1),
    "seventh": (seventh_release, 1),
    "sixth": (sixth_release, 1),
    "statuses": (statuses, 1),
    "tenth": (tenth_release, 1),
    "third": (third_release, 1),
    "thirteenth": (thirteenth_release, 1),
    "twelfth": (twelfth_release, 1),
}
OF_EACH_RELEASE = ("answers", "commands", "defaults", "documented", "events", "statuses")
FROZEN = Path(__file__).parent / "frozen"


def as_text(value: Any, depth: int, margin: str = "") -> str:
    """JSON with one line for each entry of the maps down to this depth."""
    if not depth or not value or not isinstance(value, dict):
        return json.dumps(value)
    inner = margin + " "
    entries = (f"{inner}{json.dumps(k)}: {as_text(v, depth - 1, inner)}" for k, v in value.items())
    return "{\n" + ",\n".join(entries) + f"\n{margin}}}"


def freeze(subject: str) -> None:
    walk, depth = SUBJECTS[subject]
    path = FROZEN / f"{subject}.json"
    path.write_text(as_text(walk(), depth) + "\n")


if __name__ == "__main__":
    for name in sys.argv[1:] or OF_EACH_RELEASE:
        freeze(name)
