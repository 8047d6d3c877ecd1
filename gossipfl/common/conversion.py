"""Converts records to and from the plain values of TOML and MessagePack, by their annotations.

cattrs does the same with generated code. A node converts a few records once, and importing cattrs
and generating that code would take a twentieth of its start.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from types import NoneType
from typing import Any, Final, Literal, TypeVar, cast, get_args, get_origin

import attrs

T = TypeVar("T")
Convert = Callable[[Any], Any]
_SCALARS: Final = frozenset((str, bytes, int, float, bool))


class InvalidValue(ValueError):
    """key: the innermost field with the value, or "" if the fields do not fit together."""

    def __init__(self, reason: str, key: str = "") -> None:
        super().__init__(reason)
        self.key = key


class Reader:
    """Builds records from plain values, and ignores keys that are no fields.

    special: the function that reads each of these annotations.
    """

    def __init__(self, special: Mapping[Any, Convert]) -> None:
        self._special = special

    def read(self, kind: type[T], value: object) -> T:
        """The value as an instance of `kind`. Raises InvalidValue for the first mistake."""
        with _blaming(""):
            return cast("T", self._read(kind, value))

    def _read(self, kind: Any, value: Any) -> Any:
        if kind in self._special:
            return self._special[kind](value)
        if kind in _SCALARS:
            return kind(value)
        if kind is Any:
            return value
        origin = get_origin(kind)
        parts = get_args(kind)
        if origin is tuple:
            return tuple(self._read(*entry) for entry in _entries(parts, value))
        if origin is dict:
            return dict(self._read_pairs(parts, _table(value)))
        if origin is Literal:
            if value not in parts:
                raise ValueError(f"{value!r} is not one of {', '.join(map(repr, parts))}")
            return value
        if _is_optional(parts):
            return None if value is None else self._read(parts[0], value)
        return self._read_record(kind, _table(value))

    def _read_pairs(self, parts: tuple[Any, ...], table: Mapping[str, Any]) -> Iterator[Any]:
        key_kind, value_kind = parts
        for key, value in table.items():
            yield self._read(key_kind, key), self._read(value_kind, value)

    def _read_record(self, kind: Any, table: Mapping[str, Any]) -> Any:
        arguments = {}
        for field in attrs.fields(kind):
            if field.name in table:
                with _blaming(field.name):
                    arguments[field.alias] = self._read(field.type, table[field.name])
            elif field.default is attrs.NOTHING:
                raise InvalidValue(f"{field.name} is missing", field.name)
        return kind(**arguments)


class Writer:
    """Turns records into dicts.

    special: the function that writes each of these annotations.
    optional: for a class, the fields that have no key while they have their defaults. Their keys
        follow all others. Signatures depend on this order.
    """

    def __init__(self, special: Mapping[Any, Convert]) -> None:
        self.special = dict(special)
        self.optional: dict[type, Collection[str]] = {}

    def write(self, record: object) -> dict[str, Any]:
        return self._write_record(type(record), record)

    def _write(self, kind: Any, value: Any) -> Any:
        if kind in self.special:
            return self.special[kind](value)
        if kind in _SCALARS or value is None:
            return value
        parts = get_args(kind)
        if get_origin(kind) is tuple:
            entries = [self._write(*entry) for entry in _entries(parts, value)]
            return entries if ... in parts else tuple(entries)
        if _is_optional(parts):
            return self._write(parts[0], value)
        if parts:  # a literal, or a union of plain values
            return list(value) if isinstance(value, tuple) else value
        return self._write_record(kind, value)

    def _write_record(self, kind: Any, record: object) -> dict[str, Any]:
        optional = self.optional.get(kind, ())
        table = {}
        for field in sorted(attrs.fields(kind), key=lambda field: field.name in optional):
            value = getattr(record, field.name)
            if field.name not in optional or value != _default(field, record):
                table[field.name] = self._write(field.type, value)
        return table


def _default(field: Any, record: object) -> Any:
    default = field.default
    if not isinstance(default, cast("type", attrs.Factory)):
        return default
    maker: Any = default
    return maker.factory(record) if maker.takes_self else maker.factory()


@contextmanager
def _blaming(key: str) -> Iterator[None]:
    try:
        yield
    except InvalidValue:
        raise
    except Exception as error:  # converters and validators get values of any type and size
        reason = error.args[0] if error.args else error
        raise InvalidValue(str(reason), key) from error


def _entries(parts: tuple[Any, ...], values: Collection[Any]) -> Iterable[tuple[Any, Any]]:
    """Each entry of a tuple, after its annotation."""
    if ... in parts:
        return ((parts[0], value) for value in values)
    if len(values) != len(parts):
        raise ValueError(f"{values!r} does not have {len(parts)} entries")
    return zip(parts, values, strict=True)


def _table(value: object) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        raise ValueError(f"{value!r:.40} is not a table")
    return value


def _is_optional(parts: tuple[Any, ...]) -> bool:
    return parts[1:] == (NoneType,)
