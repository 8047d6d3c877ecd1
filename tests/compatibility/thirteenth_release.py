"""What the importable gossipfl makes of the running means, lots and positions of 0.13.0."""

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from tests.compatibility.nodes import running
from tests.compatibility.seventh_release import STATE, unpack_homes
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.third_release import last_printed

NODES = ("oven1", "oven2", "dryer", "mower")
# Each is run with --json.
COMMANDS = (
    "predict files/oven.csv --model files/oven.model",
    "predict files/oven.csv --model files/oven2.model",
    "predict files/mower.csv --model files/mower.model",
)


def unpack(place: Path) -> Path:
    return unpack_homes("thirteenth.tar.xz", place.resolve() / "13")


def thirteenth_release() -> dict[str, Any]:
    """Maps each command and node to what the tests compare."""
    with TemporaryDirectory(prefix="gossipfl-") as place:
        folder = unpack(Path(place))
        frozen: dict[str, Any] = {command: last_printed(folder, command) for command in COMMANDS}
        for name in NODES:
            with running(folder / name, "node") as node:
                frozen[name] = kept_by(node, folder / name / STATE)
        return frozen
