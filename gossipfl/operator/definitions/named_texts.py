"""Says which columns of texts are named, and leaves the others out of a protected model.

Under a protection, not even the opaque name of an unnamed text may reach the members.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

from attrs import evolve

from gossipfl.config import NodeConfig
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.survey import is_flag, used_words
from gossipfl.data.format import FileFormat
from gossipfl.data.schema_inference.columns import with_cluster_names
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.data.schema_inference.outline import Outline
from gossipfl.data.table import Table
from gossipfl.errors import DataError
from gossipfl.tasks.draft_options import Declared, Options
from gossipfl.tasks.spec import ModelSpec


def named_by_owner(machines: Iterable[NodeConfig]) -> set[str]:
    """The columns that --columns names for all these machines."""
    return set.intersection(*({name for name, own in each.columns if own} for each in machines))


def named_by_operator(spec: ModelSpec, options: Options) -> list[str]:
    """The columns that a command with --like names: as targets, inputs, or with their texts."""
    renamed = (name for name, own in spec.format.columns if own)
    return [*spec.target, *spec.column, *renamed, *Declared.of(options).states]


def is_protected(options: Options) -> bool:
    return bool(options.get("privacy") or options.get("secure_aggregation"))


def without_texts(outline: Outline, named: Collection[str]) -> Outline:
    """With its other columns of texts as free text, which no model reads."""
    columns = []
    for column in outline.columns:
        if column.form == "words" and not find_name(column.name, named):
            column = evolve(column, form="text", words=())
        columns.append(column)
    return evolve(outline, columns=tuple(columns))


def unnamed_texts(path: Path, given: FileFormat, target: str, named: Collection[str]) -> list[str]:
    """The columns of a file whose texts a model would contain, although they are not named."""
    with suppress(DataError):  # it is no table, or the proposal names the problem
        table = read_example(path, given, target)
        texts = (each for each in table.columns if each.kind == "words" and each.name)
        hidden = (x.name for x in texts if not (x.is_disclosed or is_flag(used_words(x))))
        return [name for name in hidden if not find_name(name, named)]
    return []


def read_example(path: Path, given: FileFormat, target: str) -> Table:
    """The columns that the proposal finds, with the cluster's names. Raises DataError."""
    own = dict(given.columns).get(target) or target
    written = open_file(path, given, targets=(own,) if own else ())
    return with_cluster_names(written, given)[0]
