"""Computes the tree of a template for one value, as Home Assistant does.

One difference is intended: the default of a filter never replaces a failed reading.
`float(0)` would turn a dead sensor into 0.
"""

import math
import operator
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

from gossipfl.common.signatures import signature_of

# Stands for a key that a message lacks.
UNDEFINED: Final = object()
# The kinds of nodes whose parts are no nodes.
ENDS: Final = ("constant", "leaf")
_TEXT_MAX: Final = 1000
_ROUNDINGS: Final = {"ceil": math.ceil, "floor": math.floor}
_Number = int | float


class Unsupported(Exception):
    """Its argument names the part of a template that is not understood."""


class Node(NamedTuple):
    """kind: "constant" with its value, "leaf" with its path, or an operation on further nodes.

    A path begins with `value` or `value_json`. Filters begin with "|", methods with ".", and tests
    with "is ". "table" has keys and values in turns, "list" has values, and "item" looks one up.
    An argument with a name has the kind "NAME=".
    """

    kind: str
    parts: tuple[Any, ...]


def _number(value: object) -> _Number:
    """A bounded number, also from a text, which `*` would repeat. Raises ValueError."""
    value = float(value) if isinstance(value, str) else value
    if not isinstance(value, int | float) or not abs(value) < 1e100:
        raise ValueError("no number")
    return value


def _float(value: Any, default: object = None) -> float:
    return _number(float(value))


def _int(value: Any, default: object = None, base: int = 10) -> int:
    if isinstance(value, str) and base != 10:
        return int(value[:_TEXT_MAX], base)
    return value if type(value) is int else int(_float(value))


def _round(value: Any, precision: int = 0, method: str = "common", default: object = 0) -> _Number:
    number = _float(value)
    digits = max(-20, min(int(precision), 20))
    if method in _ROUNDINGS:
        number = _ROUNDINGS[method](number * 10.0**digits) / 10.0**digits
    else:
        number = round(number * 2) / 2 if method == "half" else round(number, digits)
    return number if digits else int(number)


def _is_number(value: Any) -> bool:
    try:
        return math.isfinite(float(value))
    except ValueError, TypeError, OverflowError:
        return False


def _text(value: object) -> str:
    if value is UNDEFINED or isinstance(value, dict | list):
        raise ValueError("no text")
    text = str(value)
    if len(text) > _TEXT_MAX:  # cutting it could cut a number
        raise ValueError("too long")
    return text


def _replace(value: object, old: object, new: object, count: int = -1) -> str:
    return _text(_text(value).replace(_text(old), _text(new), count))


def _split(value: object, sep: str | None = None, maxsplit: int = -1) -> list[str]:
    return _text(value).split(sep, maxsplit)


def _iif(
    value: object, if_true: object = True, if_false: object = False, if_none: object = UNDEFINED
) -> object:
    if value is None or value is UNDEFINED:
        return if_none
    return if_true if value else if_false


def _item(collection: object, key: Any, default: object = UNDEFINED) -> object:
    if key is None or key is UNDEFINED:
        return UNDEFINED
    if isinstance(collection, dict):
        return collection.get(key, default)
    if not isinstance(collection, list):
        raise TypeError("no table")
    return collection[key] if -len(collection) <= key < len(collection) else default


def _arithmetic(operation: Callable[[Any, Any], Any]) -> Callable[[object, object], object]:
    return lambda left, right: _number(operation(_number(left), _number(right)))


_SIGNS: Final[dict[str, Callable[[Any, Any], Any]]] = {
    **{"+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv},
    **{"//": operator.floordiv, "%": operator.mod, "**": math.pow},
}
_OPERATIONS: Final[dict[str, Callable[..., object]]] = {
    **{sign: _arithmetic(operation) for sign, operation in _SIGNS.items()},
    **{"==": operator.eq, "!=": operator.ne, "<": operator.lt, "<=": operator.le},
    **{">": operator.gt, ">=": operator.ge},
    "not": lambda value: not _is_true(value),
    "is defined": lambda value: value is not UNDEFINED,
    "is undefined": lambda value: value is UNDEFINED,
    "is none": lambda value: value is None,
    "is number": lambda value: isinstance(value, int | float),
    "is is_number": _is_number,
    "|is_number": _is_number,
    "|float": _float,
    "|int": _int,
    "|round": _round,
    "|abs": lambda value: abs(_number(value)),
    "|multiply": lambda value, amount, default=None: _float(value) * _number(amount),
    "|add": lambda value, amount, default=None: _float(value) + _number(amount),
    "|bitwise_and": lambda value, mask: _number(value) & _number(mask),  # type: ignore[operator]
    "|bitwise_or": lambda value, mask: _number(value) | _number(mask),  # type: ignore[operator]
    "|default": lambda value, default_value="", boolean=False: value,
    "|is_defined": lambda value: value,
    "|string": _text,
    "|truncate": lambda value, *_: value,  # readings are shorter than any limit
    "|trim": lambda value: _text(value).strip(),
    "|lower": lambda value: _text(value).lower(),
    "|upper": lambda value: _text(value).upper(),
    "|replace": _replace,
    "|iif": _iif,
    ".replace": _replace,
    ".split": _split,
    ".strip": lambda value, chars=None: _text(value).strip(chars),
    ".lower": lambda value: _text(value).lower(),
    ".upper": lambda value: _text(value).upper(),
    ".get": _item,
    "item": _item,
    "in": lambda value, collection: value in collection,
    "table": lambda *parts: dict(zip(parts[::2], parts[1::2], strict=True)),
    "list": lambda *parts: list(parts),
}
_LAZY: Final = (*ENDS, "if", "and", "or")


def nodes_of(tree: Node) -> Iterator[Node]:
    yield tree
    for part in tree.parts if tree.kind not in ENDS else ():
        yield from nodes_of(part)


def check(tree: Node) -> None:
    """Raises Unsupported for an unknown filter or test, and for wrong arguments."""
    for node in nodes_of(tree):
        if node.kind in _LAZY or _is_named(node):
            continue
        try:
            plain, named = _arguments(node, lambda _: None)
            signature_of(_OPERATIONS[node.kind]).bind(*plain, **named)
        except KeyError, TypeError:
            raise Unsupported(node.kind.lstrip("|")) from None


def evaluate(tree: Node, leaf: object) -> object:
    """The output of a checked tree whose leaves are all the same value. None if it fails."""
    try:
        found = _value(tree, leaf)
    except ValueError, TypeError, ArithmeticError:
        return None
    return None if found is UNDEFINED or isinstance(found, dict | list) else found


def _value(node: Node, leaf: object) -> object:
    kind, parts = node
    if kind in ENDS:
        return leaf if kind == "leaf" else parts[0]
    if kind == "if":
        return _value(parts[1 if _is_true(_value(parts[0], leaf)) else 2], leaf)
    if kind in ("and", "or"):
        first = _value(parts[0], leaf)
        return _value(parts[1], leaf) if _is_true(first) == (kind == "and") else first
    plain, named = _arguments(node, lambda part: _value(part, leaf))
    return _OPERATIONS[kind](*plain, **named)


def _arguments(
    node: Node, value_of: Callable[[Node], object]
) -> tuple[list[object], dict[str, object]]:
    named = {each.kind[:-1]: value_of(each.parts[0]) for each in node.parts if _is_named(each)}
    return [value_of(each) for each in node.parts if not _is_named(each)], named


def _is_named(node: Node) -> bool:
    return node.kind.endswith("=") and node.kind not in _OPERATIONS


def _is_true(value: object) -> bool:
    return value is not UNDEFINED and bool(value)
