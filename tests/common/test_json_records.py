"""Records become JSON and come back, and a value of another type is named."""

import json
import re
from enum import StrEnum

import pytest
from attrs import field, frozen

from gossipfl.common.json_records import INLINE, OMIT_NONE, from_json, to_json


class Side(StrEnum):
    LEFT = "left"


@frozen
class Point:
    x: float
    side: Side = Side.LEFT


@frozen
class Named[T]:
    value: T = field(metadata=INLINE)
    name: str | None = field(default=None, metadata=OMIT_NONE)


@frozen
class Shape:
    count: int
    points: list[Named[Point]]
    centre: Point | None = field(metadata=INLINE)
    pairs: dict[str, tuple[int, bool]] | None = None
    mixed: tuple[str | float | None, ...] = ()


SHAPE = Shape(2, [Named(Point(1)), Named(Point(0.5), "b")], Point(3), {"a": (1, True)}, ("a", 1.5))
PLAIN = {
    "count": 2,
    "points": [{"x": 1, "side": "left"}, {"x": 0.5, "side": "left", "name": "b"}],
    "x": 3,
    "side": "left",
    "pairs": {"a": [1, True]},
    "mixed": ["a", 1.5],
}


def test_a_record_becomes_json_and_comes_back():
    assert json.loads(json.dumps(to_json(SHAPE))) == PLAIN
    assert from_json(Shape, PLAIN) == SHAPE
    assert from_json(Shape, PLAIN).points[0].value.side is Side.LEFT


def test_an_inline_record_that_is_none_has_no_keys():
    shape = Shape(0, [], None)
    assert to_json(shape) == {"count": 0, "points": [], "pairs": None, "mixed": ()}
    assert from_json(Shape, to_json(shape)) == shape


def test_missing_keys_get_their_default_and_unknown_ones_are_ignored():
    assert from_json(list[Point], [{"x": 1, "of_a_later_release": 2}]) == [Point(1)]


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ([], "[] is not a table"),
        ({"points": []}, "count is missing"),
        ({"count": 1, "points": [], "side": "left"}, "centre: x is missing"),
        (PLAIN | {"count": None}, "count: None is not of the type int"),
        (PLAIN | {"count": 1.5}, "count: 1.5 is not of the type int"),
        (PLAIN | {"count": True}, "count: True is not of the type int"),
        (PLAIN | {"side": "up"}, "centre.side: 'up' is not of the type Side"),
        (PLAIN | {"points": "ab"}, "points: 'ab' is not a list"),
        (
            PLAIN | {"points": [{"x": 1}, {"x": "1"}]},
            "points[1].value.x: '1' is not of the type float",
        ),
        (
            PLAIN | {"pairs": {"a": [1]}},
            "pairs['a']: Not enough values in [1] to structure as tuple[int, bool]",
        ),
        (PLAIN | {"pairs": {"a": [1, 1]}}, "pairs['a'][1]: 1 is not of the type bool"),
        (PLAIN | {"mixed": [{}]}, "mixed[0]: {} is not of the type str"),
        (
            PLAIN | {"count": "\x1b" + 1000 * "a"},
            f"count: '\\x1b{35 * 'a'} is not of the type int",
        ),
    ],
)
def test_a_wrong_value_is_named(value, message):
    with pytest.raises(ValueError, match=f"^{re.escape(message)}$"):
        from_json(Shape, value)
