"""Converts attrs classes to the values of JSON and back. Their annotations are the schema."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from enum import StrEnum
from functools import cached_property
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Any, Final, get_args, get_origin

import attrs

from gossipfl.common.conversion import InvalidValue, Reader

if TYPE_CHECKING:
    from cattrs import Converter

# Metadata of fields. INLINE: the keys of the field's record are keys of its parent, and None has no
# keys. OMIT_NONE: None has no key instead of the value null.
INLINE: Final = {"json": "inline"}
OMIT_NONE: Final = {"json": "omit none"}
_SCALARS: Final = (int, float, str, bool, NoneType)


def to_json(value: object) -> Any:
    """A copy with a dict in place of each record."""
    if value is None or isinstance(value, str | int | float):  # most are, and `attrs.has` is slow
        return value
    if isinstance(value, dict):
        return {key: to_json(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return (list if isinstance(value, list) else tuple)(map(to_json, value))
    if not attrs.has(kind := type(value)):
        return value
    found: dict[str, Any] = {}
    for field in attrs.fields(kind):
        part = to_json(getattr(value, field.name))
        if field.metadata == INLINE:
            found |= part or {}
        elif part is not None or field.metadata != OMIT_NONE:
            found[field.name] = part
    return found


def from_json[T](kind: type[T], value: object) -> T:
    """The value as an instance of `kind`, which can also be `list[X]` or another annotation.

    A missing key gets the default of its field, and an unknown key is ignored. So the writer can
    be of an earlier or a later release. Raises ValueError, which names the key.
    """
    try:
        return _READER.read(kind, value)
    except InvalidValue as error:
        place = f"{error.path.lstrip('.')}: " if error.path else ""
        raise ValueError(f"{place}{error!s:.200}") from None


class _JsonReader(Reader):
    """Also reads inline records and unions, and converts no value to another type."""

    @cached_property
    def converter(self) -> "Converter":
        converter = super().converter
        for kind in _SCALARS:
            converter.register_structure_hook(kind, _read_scalar)
        converter.register_structure_hook_func(_has_alternatives, self._read_union)
        converter.register_structure_hook_factory(_is_sequence, self._sequence_hook)
        return converter

    def _sequence_hook(self, kind: Any) -> Callable[[Any, Any], Any]:
        from cattrs.cols import list_structure_factory

        structure = list_structure_factory(kind, self.converter)
        make = get_origin(kind)

        def read_sequence(value: object, _: object) -> object:
            if not isinstance(value, list | tuple):  # cattrs would take the letters of a text
                raise ValueError(f"{value!r:.40} is not a list")
            return make(structure(value, kind))

        return read_sequence

    def _read_union(self, value: object, union: Any) -> object:
        first, *others = get_args(union)
        for other in others:
            with suppress(InvalidValue):
                return self.read(other, value)
        return self.converter.structure(value, first)

    def _arrange(self, kind: Any, table: Mapping[str, Any]) -> Mapping[str, Any]:
        arranged = dict(table)
        for field in attrs.fields(get_origin(kind) or kind):
            if field.metadata == INLINE:
                inner, *others = get_args(field.type) or (field.type,)
                is_absent = NoneType in others and table.keys().isdisjoint(attrs.fields_dict(inner))
                arranged[field.name] = None if is_absent else table
        return arranged


def _is_sequence(kind: Any) -> bool:
    return get_origin(kind) is list or ... in get_args(kind)


def _has_alternatives(kind: Any) -> bool:
    return get_origin(kind) is UnionType and len({*get_args(kind)} - {NoneType}) > 1


def _read_scalar(value: Any, kind: type) -> object:
    if issubclass(kind, StrEnum) and value in list(kind):
        return kind(value)
    is_flag = isinstance(value, bool) and kind is not bool  # for Python, True is also a number
    if is_flag or not isinstance(value, (int | float) if kind is float else kind):
        raise ValueError(f"{value!r:.40} is not of the type {kind.__name__}")
    return value


_READER: Final = _JsonReader({})
