"""Each TFLite operator is computed exactly or refused, whatever its options are."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from gossipfl.errors import ConfigError
from gossipfl.exports.imports import importing
from gossipfl.exports.imports.comparison import compare
from gossipfl.exports.imports.importing import import_model
from gossipfl.exports.imports.tflite_operators import open_table
from tests.exports.formats.models import trained
from tests.exports.imports.test_readers import ABC, MODELS, save_plain

tflite: Any = pytest.importorskip("tflite")
pytest.importorskip("ai_edge_litert")
number_types: Any = pytest.importorskip("flatbuffers.number_types")


def changed(content: bytes) -> Iterator[bytes]:
    """The file with another value for one option, for each that it has."""
    names = {number: name for name, number in vars(tflite.BuiltinOptions).items()}
    graph = tflite.Model.GetRootAs(content, 0).Subgraphs(0)
    for place in range(graph.OperatorsLength()):
        operator = graph.Operators(place)
        if not operator.BuiltinOptionsType():
            continue
        kind = names[operator.BuiltinOptionsType()]
        table = open_table(operator.BuiltinOptions(), kind)._tab
        # The first number of a table is the distance to the list of its fields.
        start = table.Pos - table.Get(number_types.SOffsetTFlags, table.Pos)
        fields = table.Get(number_types.Uint16Flags, start) // 2 - 2
        for field in range(fields):
            if offset := table.Offset(4 + 2 * field):
                other = bytearray(content)
                other[table.Pos + offset] ^= 1
                yield bytes(other)


@pytest.mark.parametrize("name", MODELS)
def test_an_option_is_exact_or_refused(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def compare_strictly(*given: Any, **more: Any) -> tuple[str, ...]:
        try:
            return compare(*given, **more)
        except ConfigError as error:
            raise AssertionError(str(error)) from None

    monkeypatch.setattr(importing, "compare", compare_strictly)
    layers, shape = MODELS[name]
    path, refused = tmp_path / "model.tflite", 0
    save_plain(trained(layers, shape, ABC, standardise="none"), path)
    for content in changed(path.read_bytes()):
        path.write_bytes(content)
        try:
            import_model(path)
        except ConfigError:
            refused += 1
    assert refused
