"""Keeps the text of a workbook or a compressed file for later readers; see `parsing_once`."""

from collections.abc import Callable, Collection
from pathlib import Path
from typing import Final

from attrs import frozen

from gossipfl.data.readers.shared_parses import BYTES_MAX, present_parses
from gossipfl.data.readers.text.reuse import checksum_of

# The other half is left for the parsed columns.
TEXT_BYTES_MAX: Final = BYTES_MAX // 2
# Writes a text file into the given folder. Returns it, and a note for the user or "".
Convert = Callable[[Path], tuple[Path, str]]


@frozen
class _KeptText:
    """size: of the original file."""

    size: int
    sheet: str | None
    likely: Collection[str]
    content: bytes
    note: str

    @property
    def memory_bytes(self) -> int:
        return len(self.content)

    def suits(self, size: int, sheet: str | None, likely: Collection[str]) -> bool:
        # The likely names only matter if there was a choice among sheets, which has a note.
        has_same_choice = not self.note or self.likely == likely
        return self.size == size and self.sheet == sheet and has_same_choice


def convert_once(
    path: Path,
    folder: Path,
    convert: Convert,
    sheet: str | None = None,
    likely: Collection[str] = (),
) -> tuple[Path, str]:
    """The result of `convert(folder)`, which is only called again if the bytes of `path` change.

    sheet, likely: what `convert` uses to choose among the sheets of a workbook.
    """
    parses = present_parses()
    if parses is None:
        return convert(folder)
    size = path.stat().st_size
    key = checksum_of(path, size)
    kept = parses.find(key)
    if isinstance(kept, _KeptText) and kept.suits(size, sheet, likely):
        text = folder / "table"
        text.write_bytes(kept.content)
        return text, kept.note
    text, note = convert(folder)
    if text.stat().st_size <= TEXT_BYTES_MAX and checksum_of(path, size) == key:
        parses.keep(key, _KeptText(size, sheet, likely, text.read_bytes(), note))
    return text, note
