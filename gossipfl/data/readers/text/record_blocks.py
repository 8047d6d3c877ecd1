"""Hands the records of a text, such as its JSON lines, to a builder, block by block."""

from collections.abc import Iterator, Sequence
from itertools import chain, islice

from gossipfl.data.readers.text.blocks import BLOCK_CHARS, in_blocks, rows_per_block
from gossipfl.data.readers.text.builder import Builder
from gossipfl.data.readers.text.objects import Entry, ObjectGrid
from gossipfl.data.records.cells import Numbered


class NewName(Exception):
    """A record has a name that the first lines lack."""


def add_records(
    builder: Builder, records: Numbered, names: Sequence[str], *, wants_new_names: bool
) -> None:
    """wants_new_names: whether a further name raises NewName. Otherwise it is ignored."""
    known = set(names)
    for block in in_blocks(records, len(names), lambda each: sum(map(len, each[1].values()))):
        if wants_new_names and not all(known.issuperset(record) for _, record in block):
            raise NewName
        for number, record in block:
            if not record:
                builder.note_broken(number, 0)
        numbers = [number for number, record in block if record]
        builder.add_rows(numbers, [[r.get(name, "") for name in names] for _, r in block if r])


def add_objects(
    builder: Builder, entries: Iterator[Entry], names: Sequence[str], *, wants_new_names: bool
) -> None:
    """The same for JSON lines."""
    order = list(names)
    known = set(names)
    for first in entries:
        values: list[object] = []
        lines = []
        numbers = []
        chars = 0
        for number, found, line in chain([first], islice(entries, rows_per_block(len(names)) - 1)):
            if not found:
                builder.note_broken(number, 0)
                continue
            if [*found] == order:
                values += found.values()
            elif wants_new_names and not known.issuperset(found):
                raise NewName
            else:
                values += map(found.get, order)
            lines.append(line)
            numbers.append(number)
            chars += len(line)
            if chars >= BLOCK_CHARS:
                break
        builder.add_objects(numbers, ObjectGrid(names, values, lines))
