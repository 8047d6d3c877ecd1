"""What `status` says about stores of lessons and results: damage, and a lack of room."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

DAMAGE_ADVICE: Final = (
    "Give lost ones again if you can, and replace the card or disk if this recurs. The damaged "
    "file is kept as {copy}. Delete it or move it elsewhere to end this problem."
)
ROOM_ADVICE: Final = "Free some space. Stored ones still teach, but new ones are refused."
_NOTE_ENDING: Final = ".txt"
_NOTE_BYTES_MAX: Final = 1000
# The problem of each store that waits for room. A full disk would not take a note.
_WAITING: Final[dict[Path, str]] = {}


def note_path(copy: Path) -> Path:
    """The file that says what the repair of a damaged file has kept and lost."""
    return copy.with_name(copy.name + _NOTE_ENDING)


def note_lack_of_room(path: Path, problem: str) -> None:
    """path: of a store, resolved.  problem: a sentence, or empty once it has ended."""
    if problem:
        _WAITING[path] = problem
    else:
        _WAITING.pop(path, None)


def store_problems(state: Path) -> Iterator[tuple[str, str]]:
    """Each problem of the stores in a state directory, with its advice."""
    for path, problem in [*_WAITING.items()]:
        if path.parent == state.resolve():
            yield problem, ROOM_ADVICE
    for note in sorted(state.glob(f"*.damaged*{_NOTE_ENDING}")):
        copy = note.with_suffix("")
        with suppress(OSError), note.open("rb") as file:
            problem = file.read(_NOTE_BYTES_MAX).decode(errors="replace").strip()
            if copy.exists():
                yield problem, DAMAGE_ADVICE.format(copy=copy)
