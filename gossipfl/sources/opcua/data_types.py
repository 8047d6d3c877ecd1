"""Learns a server's enumerations and structures, and decodes their values.

asyncua would generate and run Python code from the server's definitions, so it is not used for it.
It has classes for the structures of the standard, such as 3DVector, and decodes those itself.
"""

import dataclasses
import struct
from collections.abc import Iterable, Iterator
from enum import Enum
from functools import cache
from typing import Any, Final

from asyncua import ua
from asyncua.common.utils import Buffer
from asyncua.ua.ua_binary import from_binary, unpack_uatype

from gossipfl.sources.opcua.session import Session, id_of, value_of

TYPES_MAX: Final = 500
DEPTH_MAX: Final = 8
# Fields and elements that are decoded in one value, including those that are no readings.
FIELDS_MAX: Final = 20_000
_TYPE: Final = ua.VariantType
_STRUCTURE: Final = ua.StructureType
# Built-in types have the numbers 1 to 25. Number, Integer and UInteger follow, then Enumeration.
_BUILT_IN: Final = {
    **{ua.NodeId(at): _TYPE(at) for at in range(1, 26)},
    **{ua.NodeId(at): _TYPE.Variant for at in (26, 27, 28)},
    ua.NodeId(29): _TYPE.Int32,
}
# They describe other values, as an EURange does.
DESCRIPTIONS: Final = (ua.EUInformation, ua.AxisInformation, ua.EnumValueType, ua.Argument)
_NO_FIELDS: Final = (ua.ExtensionObject, ua.DataValue, ua.DiagnosticInfo)
_ERRORS: Final = (ua.UaError, struct.error, ValueError, KeyError, OverflowError, RecursionError)
# A name's ending such as ".motor.speed", the value, and its type.
Leaf = tuple[str, Any, ua.VariantType]


class Types:
    def __init__(self) -> None:
        self._known: dict[ua.NodeId, Any] = dict(_BUILT_IN)  # or a definition, class or supertype
        self._encodings: dict[ua.NodeId, ua.NodeId] = {}
        self._left = 0

    async def learn(self, session: Session, ids: Iterable[ua.NodeId]) -> None:
        """Raises PeerError."""
        while new := list({*ids} - self._known.keys())[: max(0, TYPES_MAX - len(self._known))]:
            ids = []
            answers = await session.read(new, ua.AttributeIds.DataTypeDefinition)
            for id, answer in zip(new, answers, strict=True):
                found = value_of(answer)
                if standard := _standard_classes().get(id):
                    found = standard
                elif isinstance(found, ua.StructureDefinition):
                    self._encodings[found.DefaultEncodingId] = id
                    ids += [each.DataType for each in found.Fields or ()]
                else:
                    (parents,) = await session.children([id], ua.NodeClass.DataType, up=True)
                    parent = id_of(parents[0]) if parents else None
                    ids += [parent] if parent else []
                    # Sets of options have such a definition too, but are plain integers.
                    is_plain = parent != ua.NodeId(29) and parent in _BUILT_IN
                    if is_plain or not isinstance(found, ua.EnumDefinition):
                        found = parent
                self._known[id] = found

    def named(self, id: ua.NodeId | None, value: Any, type: ua.VariantType) -> tuple[Any, Any]:
        """An enumeration's number becomes its name."""
        definition = self._known.get(id)
        if not isinstance(definition, ua.EnumDefinition) or type != _TYPE.Int32:
            return value, type
        names = (e.Name or e.DisplayName.Text for e in definition.Fields or () if e.Value == value)
        return f"{next(names, None) or f'state {value}'}", _TYPE.LocalizedText

    def fields(self, id: ua.NodeId | None, value: Any) -> list[Leaf] | None:
        """None if the structure does not fit a definition of the server or the standard."""
        self._left = FIELDS_MAX
        try:
            return list(self._unpack("", id, value, 0))
        except _ERRORS:
            return None

    def _unpack(self, name: str, id: ua.NodeId | None, value: Any, depth: int) -> Iterator[Leaf]:
        if not isinstance(value, ua.ExtensionObject):
            yield from self._walk(name, value, _TYPE.ExtensionObject, depth)
            return
        if value.Body is None:
            raise ValueError
        data = Buffer(value.Body)
        yield from self._decode(name, self._encodings.get(value.TypeId, id), data, depth)
        if len(data):
            raise ValueError

    def _walk(self, name: str, value: Any, type: ua.VariantType, depth: int) -> Iterator[Leaf]:
        """The leaves of what asyncua has decoded."""
        self._left -= 1
        if depth > DEPTH_MAX or self._left < 0:
            raise ValueError
        if isinstance(value, ua.Variant):
            yield from self._walk(name, value.Value, value.VariantType, depth + 1)
        elif isinstance(value, list):
            for at, each in enumerate(value):
                yield from self._walk(f"{name}.{at}", each, type, depth + 1)
        elif isinstance(value, Enum):
            yield name, value.name, _TYPE.LocalizedText
        elif isinstance(value, ua.ExtensionObject) and value.TypeId in self._encodings:
            yield from self._unpack(name, None, value, depth + 1)
        elif hasattr(value, "data_type") and not isinstance(value, (*DESCRIPTIONS, *_NO_FIELDS)):
            for field in dataclasses.fields(value):
                part = getattr(value, field.name)
                yield from self._walk(f"{name}.{field.name}", part, _type_of(field), depth + 1)
        else:
            yield name, value, type

    def _decode(self, name: str, id: Any, data: Buffer, depth: int) -> Iterator[Leaf]:
        kind = self._known.get(id)
        self._left = self._left - 1
        if kind is None or depth > DEPTH_MAX or self._left < 0:
            raise ValueError
        if isinstance(kind, ua.NodeId):
            yield from self._decode(name, kind, data, depth + 1)
        elif isinstance(kind, ua.EnumDefinition):
            yield name, *self.named(id, unpack_uatype(_TYPE.Int32, data), _TYPE.Int32)
        elif isinstance(kind, ua.StructureDefinition):
            for field in _present(kind, data):
                if field.ValueRank > 1:
                    raise ValueError
                own = f"{name}.{field.Name}"
                count = unpack_uatype(_TYPE.Int32, data) if field.ValueRank == 1 else 1
                for at in range(count):
                    part = f"{own}.{at}" if field.ValueRank == 1 else own
                    yield from self._decode(part, field.DataType, data, depth + 1)
        elif isinstance(kind, _TYPE):
            yield from self._walk(name, unpack_uatype(kind, data), kind, depth)
        else:
            yield from self._walk(name, from_binary(kind, data), _TYPE.ExtensionObject, depth)


@cache
def _standard_classes() -> dict[ua.NodeId, type]:
    """By their data types. Abstract ones, such as Vector, have no fields."""
    found = {getattr(x, "data_type", None): x for x in ua.extension_objects_by_typeid.values()}
    return {id: x for id, x in found.items() if id and dataclasses.fields(x)}


def _type_of(field: dataclasses.Field[Any]) -> ua.VariantType:
    """asyncua annotates fields with texts such as "list[ua.Double]" or "ua.ExpandedNodeIdField"."""
    name = str(field.type).rpartition(".")[2].rstrip("]'>").removesuffix("Field")
    name = getattr(getattr(ua, name, None), "__name__", name)  # ua.Duration is ua.Double
    return _TYPE.__members__.get(name, _TYPE.ExtensionObject)


def _present(definition: ua.StructureDefinition, data: Buffer) -> list[ua.StructureField]:
    fields = list(definition.Fields or ())
    if definition.StructureType == _STRUCTURE.Structure:
        return fields
    mask = unpack_uatype(_TYPE.UInt32, data)
    if definition.StructureType == _STRUCTURE.Union:
        return fields[mask - 1 : mask] if mask else []
    if definition.StructureType != _STRUCTURE.StructureWithOptionalFields:
        raise ValueError
    bits = (mask >> at & 1 for at in range(len(fields)))
    return [each for each in fields if not each.IsOptional or next(bits)]
