"""What the importable gossipfl makes of the texts, alarms and counters that 0.12.0 stored."""

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from tests.compatibility.nodes import running
from tests.compatibility.seventh_release import STATE, unpack_homes
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.third_release import last_printed

NODES = ("saw1", "saw2", "bench", "oven", "kiln")
# Each is run with --json.
COMMANDS = (
    "predict files/saw.csv --model files/saw2.model",
    "predict files/oven.csv --model files/oven.model",
    "predict files/oven.csv --model files/kiln.model",
)


def unpack(place: Path) -> Path:
    return unpack_homes("twelfth.tar.xz", place.resolve() / "12")


def twelfth_release() -> dict[str, Any]:
    """Maps each command and node to what the tests compare."""
    with TemporaryDirectory(prefix="gossipfl-") as place:
        folder = unpack(Path(place))
        frozen: dict[str, Any] = {command: last_printed(folder, command) for command in COMMANDS}
        for name in NODES:
            with running(folder / name, "node") as node:
                frozen[name] = kept_by(node, folder / name / STATE)
        return frozen
