"""Recognises the files of results in a node's folder."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.data.cursors.files import scan
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.named_rows import own_inputs
from gossipfl.data.readers.common_format import load_head
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.results.reader import ResultFile
from gossipfl.data.table import Table
from gossipfl.errors import DataError
from gossipfl.sources.folder import Folder

_COMPARED_FILES: Final = 8


def open_result_file(
    path: Path, source: Folder, targets: Sequence[str], given: FileFormat
) -> ResultFile | None:
    """None if it has no results. It blocks. Raises DataError."""
    rules = own_inputs(source.schema, given)
    # A laboratory can repeat a text of the log, such as the product.
    inputs = [name for name, rule in rules.items() if rule.kind != "category"] or [*rules]
    file = ResultFile(path, targets, given)
    return file if file.is_for(inputs, _first_rows(source, targets[0])) else None


def _first_rows(source: Folder, target: str) -> Iterator[Table]:
    """Of the largest files, which the source may not have read yet."""
    with file_errors(source.path):
        stamps = scan(source.path)
    selection = Selection(target=target)
    for name in sorted(stamps, key=lambda name: -stamps[name].size)[:_COMPARED_FILES]:
        path = source.path / name
        with suppress(DataError), file_errors(path):
            yield load_head(path, selection, source.format)
