"""Reads the file of one machine for a model whose columns have the name of another, or none."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from attrs import evolve

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.machines import belongs, is_of_sibling, match_columns
from gossipfl.data.cells.words import Names, find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.device_formats import NodeFormat
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recordings.folder import has_examples
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError


def read_matched[T](
    read: Callable[[FileFormat], T],
    path: Path,
    schema: Schema,
    given: FileFormat,
    machine: str | None = None,
    note: Callable[[str], None] = lambda _: None,
) -> T:
    """What `read` gives with a format in which `room2_air` is the model's `air` or `room1_air`.

    machine: its name, if it has one. Then only its own columns can match under another name.
    given: if it has the settings of a node, these apply, unless the file is not written so.
    Raises what `read` raises, and DataError if the columns of several machines match.
    """
    if not isinstance(given, NodeFormat):
        return _read_renamed(read, path, schema, given, machine or "", note)
    own = given.as_node(path, machine)
    try:
        return _read_renamed(read, path, schema, own, machine or "", note)
    except DataError as refusal:
        if any(each.has(path) for each in given.machines):
            raise
        with suppress(DataError):  # it can be the file of another device
            found = _read_renamed(read, path, schema, given, machine or "", note)
            note(Doubt(f"read without the node's settings, which do not suit it: {refusal}"))
            return found
        raise


def _read_renamed[T](
    read: Callable[[FileFormat], T],
    path: Path,
    schema: Schema,
    given: FileFormat,
    machine: str,
    note: Callable[[str], None],
) -> T:
    known = given.own_names(schema)
    wanted = [name for name, rule in schema.named_rules.items() if rule.kind != "clock"]
    free = [name for name in dict.fromkeys((*wanted, *schema.target)) if name not in known]
    refusal = None
    # A log of all machines also has the columns of that from which the model was made.
    if not any(is_of_sibling(name, machine) for name in free):
        try:
            return read(given)
        except DataError as error:
            refusal = error
    own = [name for name in _names(path, schema, given) if name not in known.values()]
    if any(belongs(name, machine) for name in own):
        shared = {*map(Names(own).find, (x for x in free if not is_of_sibling(x, machine)))}
        own = [name for name in own if belongs(name, machine) or name in shared]
    match = match_columns(free, own)
    if len(match.rivals) > 1:
        raise DataError(
            f"{path}: has the columns of {' and '.join(match.rivals[:4])}; name one with --machine"
        )
    found = {} if {*match.missing} & {*schema.required_columns} else match.found
    renamed = [(name, own) for name, own in found.items() if not find_name(name, [own])]
    if renamed:
        more = ", and so on" if len(renamed) > 1 else ""
        note(f"{renamed[0][1]} is taken for {renamed[0][0]}{more}")
    elif refusal is not None:
        raise refusal
    return read(evolve(given, columns=(*given.columns, *renamed)))


def _names(path: Path, schema: Schema, given: FileFormat) -> tuple[str, ...]:
    """Those of all columns or sensors of a file. () if it cannot be read."""
    from gossipfl.data.resampling.changes import find_roles, sensor_names
    from gossipfl.data.sources import load_written  # arrays need no readers of tables

    with suppress(DataError), file_errors(path):
        if not has_examples(path, schema):
            selection = ExampleBuilder(schema).selection(given)
            table = load_written(path, selection, given)
            roles = find_roles(table.header, selection.target, selection.names)
            return table.header or table.names if roles is None else sensor_names(table, roles)
    return ()
