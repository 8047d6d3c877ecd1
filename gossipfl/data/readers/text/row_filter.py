"""Keeps the rows that `--where` names, such as those of one meter or one room."""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Mask
from gossipfl.data.cells.words import Names, clean_text, unquoted
from gossipfl.data.format import FileFormat
from gossipfl.errors import DataError, TooFewRows

SHOWN_MAX: Final = 8


@frozen
class RowFilter:
    """For each column in `--where`: its place in a row, its name, and its allowed texts."""

    wanted: tuple[tuple[int, str, frozenset[str]], ...] = ()

    def __bool__(self) -> bool:
        return bool(self.wanted)

    def keeps(self, cells: Sequence[str]) -> bool:
        return all(_key(cells[place]) in texts for place, _, texts in self.wanted)

    def keeps_all(self, texts_of: Callable[[int], Sequence[str]], count: int) -> Mask:
        """`keeps` for `count` rows.  texts_of: gives the cells of the column at a place."""
        is_kept = np.ones(count, np.bool_)
        for place, _, texts in self.wanted:
            cells = texts_of(place)
            allowed = {cell for cell in set(cells) if _key(cell) in texts}
            is_kept &= np.fromiter(map(allowed.__contains__, cells), np.bool_, count)
        return is_kept

    def no_rows(self, source: str, sample: Sequence[Sequence[str]]) -> TooFewRows:
        """The error for a file without such rows.  sample: its first rows."""
        asked = (f"{name}={'|'.join(sorted(texts))[:80]}" for _, name, texts in self.wanted)
        seen = dict.fromkeys(clean_text(row[at]) for at, _, _ in self.wanted for row in sample)
        shown = ", ".join(repr(text[:40]) for text in list(seen)[:SHOWN_MAX])
        return TooFewRows(
            f"{source}: no row has {' and '.join(asked)}; correct --where (first rows: {shown})"
        )


def find_filter(names: Iterable[str], given: FileFormat, source: str) -> RowFilter:
    """The filter for rows with these columns. Raises DataError if one is missing."""
    names = list(names)
    find = Names(names).find
    texts = dict[str, set[str]]()
    for asked, text in given.where:
        name = find(asked)
        if name is None:
            shown = ", ".join(repr(each[:40]) for each in names[:SHOWN_MAX] if each)
            raise DataError(f"{source}: no column {asked[:40]!r} among {shown}; correct --where")
        texts.setdefault(name, set()).add(_key(text))
    return RowFilter(tuple((names.index(n), n, frozenset(each)) for n, each in texts.items()))


def _key(cell: str) -> str:
    return unquoted(clean_text(cell)).casefold()
