"""Hands the records of a text, such as its JSON lines, to a builder, block by block."""

from collections.abc import Iterator, Sequence

from gossipfl.data.readers.text.blocks import in_blocks
from gossipfl.data.readers.text.builder import Builder
from gossipfl.data.readers.text.objects import Entry, object_blocks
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
    for block in object_blocks(entries, names):
        if wants_new_names and block.has_other_names:
            raise NewName
        for number in block.broken:
            builder.note_broken(number, 0)
        builder.add_objects(block.numbers, block.grid)
