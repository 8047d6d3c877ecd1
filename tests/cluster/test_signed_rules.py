"""The owner's number for missing readings, in a manifest that earlier releases read."""

import msgpack
import pytest

from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema

EARLIER_KEYS = ["kind", "fill", "offset", "marked", "values", "unit"]


@pytest.mark.parametrize("offset", [0.0, 1e9, -1e9])
@pytest.mark.parametrize("reading", [None, 0.0, 50.0])
def test_a_given_fill_is_signed_and_needs_a_new_key_only_beside_an_offset(offset, reading):
    rule = ColumnRule(fill=3.0, offset=offset).filled_with(reading)
    body = Manifest(cluster="home", schema=Schema(columns=("a",), target="y", recipe=[rule])).body
    assert decode_manifest(body).schema.recipe == (rule,)
    (signed,) = msgpack.unpackb(body)["schema"]["recipe"]
    assert (signed["fill"], signed["offset"]) == (rule.fill, offset)
    assert (list(signed) == EARLIER_KEYS) == (reading is None or not offset)
