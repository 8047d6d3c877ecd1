"""Records are read and written as by cattrs, with which earlier releases signed manifests."""

from typing import Any, Literal

import attrs
import cattrs
import pytest
from cattrs.gen import make_dict_unstructure_fn, override
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.common.conversion import InvalidValue, Reader, Writer


@attrs.frozen
class Inner:
    count: int
    mark: Literal[".", ","] | None = None


@attrs.frozen
class Outer:
    later: Inner = attrs.Factory(lambda: Inner(0))
    pairs: tuple[tuple[str, int], ...] = ()
    flag: bool = False
    inner: Inner | None = None
    digest: bytes = attrs.field(default=b"", validator=attrs.validators.max_len(4))


INNERS = st.builds(Inner, st.integers(0, 1), st.sampled_from([None, ","]))
OUTERS = st.builds(
    Outer,
    INNERS,
    st.lists(st.tuples(st.text(), st.integers())).map(tuple),
    st.booleans(),
    st.none() | INNERS,
    st.binary(max_size=4),
)


@given(OUTERS)
def test_a_record_has_the_keys_of_cattrs_in_their_order_and_is_read_back(record):
    writer = Writer({})
    writer.optional[Outer] = {"later", "flag"}
    omitted = override(omit_if_default=True)
    write = make_dict_unstructure_fn(Outer, cattrs.Converter(), later=omitted, flag=omitted)
    written = writer.write(record)
    assert list(written.items()) == list(write(record).items())
    assert Reader({}).read(Outer, written) == record


def test_special_functions_apply_at_each_depth():
    written = Writer({int: hex}).write(Outer(pairs=(("a", 16),), inner=Inner(17)))
    assert written["inner"]["count"] == "0x11"
    reader = Reader({int: lambda text: int(text, 16), str: str.upper})
    assert reader.read(Outer, written) == Outer(pairs=(("A", 16),), inner=Inner(17))
    assert reader.read(dict[str, Any], {"a": ["b"]}) == {"A": ["b"]}


@pytest.mark.parametrize(
    ("value", "key", "reason"),
    [
        ([], "", "is not a table"),
        ({"inner": 3}, "inner", "3 is not a table"),
        ({"inner": {}}, "count", "count is missing"),
        ({"inner": {"count": float("inf")}}, "count", "infinity"),
        ({"inner": {"count": 1, "mark": ";"}}, "mark", "';' is not one of"),
        ({"pairs": [["a"]]}, "pairs", "Not enough values"),
        ({"digest": b"too long"}, "", "'digest' must be <= 4"),
    ],
)
def test_a_mistake_names_the_innermost_field(value, key, reason):
    with pytest.raises(InvalidValue, match=reason) as caught:
        Reader({}).read(Outer, value)
    assert caught.value.key == key
