"""Converts attrs classes to and from the plain values of TOML and MessagePack.

cattrs reads them. The writer is our own, because signatures depend on the order of its keys.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import cached_property, partial
from operator import eq
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, Literal, get_args, get_origin

import attrs

if TYPE_CHECKING:
    from cattrs import Converter

Convert = Callable[[Any], Any]
_SCALARS: Final = frozenset((str, bytes, int, float, bool))


class InvalidValue(ValueError):
    """A plain value that does not fit its annotation.

    path: the names of fields and the indices that lead to the value, as in ".points[1].x".
    key: the innermost field, or "" if the fields do not fit together.
    """

    def __init__(self, reason: str, path: str, key: str) -> None:
        super().__init__(reason)
        self.path = path
        self.key = key


class Reader:
    """Builds attrs classes from plain values, and ignores keys that are no fields.

    special: the function that reads each of these annotations.
    """

    def __init__(self, special: Mapping[Any, Convert]) -> None:
        self._special = {bool: bool, **special}  # cattrs would use the function of int

    def read[T](self, kind: type[T], value: object) -> T:
        """Return the value as an instance of `kind`. Raises InvalidValue for the first mistake."""
        converter = self.converter
        try:
            return converter.structure(value, kind)
        except Exception as error:  # converters and validators get values of any type and size
            raise _first_mistake(error) from error

    @cached_property
    def converter(self) -> "Converter":
        from cattrs import Converter  # many commands read nothing

        converter = Converter()
        converter.register_structure_hook_factory(attrs.has, partial(self._record_hook, converter))
        converter.register_structure_hook_func(_is_literal, _read_literal)
        for kind, convert in self._special.items():
            hook = partial(_without_annotation, convert)
            if isinstance(kind, type):
                converter.register_structure_hook(kind, hook)
            else:
                converter.register_structure_hook_func(partial(eq, kind), hook)
        return converter

    def _record_hook(self, converter: "Converter", kind: Any) -> Callable[[Any, Any], Any]:
        structure = converter.gen_structure_attrs_fromdict(kind)

        def read_record(value: object, _: object) -> object:
            if not isinstance(value, Mapping):  # cattrs would give a list all defaults
                raise ValueError(f"{value!r:.40} is not a table")
            return structure(self._arrange(kind, value), kind)

        return read_record

    def _arrange(self, kind: Any, table: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return the table with a key for each field. Subclasses read other layouts."""
        return table


def _is_literal(kind: Any) -> bool:
    return get_origin(kind) is Literal


def _read_literal(value: object, kind: Any) -> object:
    """The message of cattrs would show the value whole, and with its control characters."""
    if value not in get_args(kind):
        raise ValueError(f"{value!r:.40} is not one of {', '.join(map(repr, get_args(kind)))}")
    return value


def _without_annotation(convert: Convert, value: object, _: object) -> object:
    return convert(value)


def _first_mistake(error: Exception) -> InvalidValue:
    """Follow the nested exception groups of cattrs, whose notes name fields and indices."""
    from cattrs import AttributeValidationNote, IterableValidationNote

    path = ""
    key = ""
    is_missing = False
    while isinstance(error, ExceptionGroup):
        error = error.exceptions[0]
        for note in getattr(error, "__notes__", ()):
            if isinstance(note, AttributeValidationNote):
                key = note.name
                path += f".{key}"
                is_missing = isinstance(error, KeyError) and error.args == (key,)
            elif isinstance(note, IterableValidationNote):
                path += f"[{note.index!r:.40}]"
    if is_missing:
        return InvalidValue(f"{key} is missing", path.removesuffix(f".{key}"), key)
    return InvalidValue(str(error.args[0] if error.args else error), path, key)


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
            if field.name not in optional or value != _default(field):
                table[field.name] = self._write(field.type, value)
        return table


def _default(field: Any) -> Any:
    is_made = hasattr(field.default, "factory")
    return field.default.factory() if is_made else field.default


def _entries(parts: tuple[Any, ...], values: Collection[Any]) -> Iterable[tuple[Any, Any]]:
    """Each entry of a tuple, after its annotation."""
    if ... in parts:
        return ((parts[0], value) for value in values)
    return zip(parts, values, strict=True)


def _is_optional(parts: tuple[Any, ...]) -> bool:
    return parts[1:] == (NoneType,)
