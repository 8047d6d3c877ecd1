"""Finds variables and their units: below a path of browse names, or by their ids."""

import re
from collections import Counter
from collections.abc import Sequence
from typing import Final

from asyncua import ua
from attrs import evolve, frozen

from gossipfl.common.listing import first_names
from gossipfl.data.records.keys import unit_of_key
from gossipfl.errors import Unreachable
from gossipfl.sources.live.driver import Sink
from gossipfl.sources.opcua.loop import Refused
from gossipfl.sources.opcua.session import CHILDREN_MAX, Session, id_of, value_of
from gossipfl.sources.opcua.settings import NamedNode
from gossipfl.sources.opcua.units import PROPERTIES, SHARED_PROPERTIES, unit_in

NODES_MAX: Final = 10_000
DEPTH_MAX: Final = 12
NAME_MAX: Final = 100
_OBJECTS: Final = ua.NodeId(ua.ObjectIds.ObjectsFolder)
_PROPERTY: Final = ua.NodeId(ua.ObjectIds.HasProperty)
_NO_NODE: Final = ua.NodeId("?", 0)  # each server answers that it is unknown
_NARROW: Final = "name a folder in the address, as in opc.tcp://HOST/FOLDER"


@frozen
class Variable:
    """has_parts: whether variables below it can hold its elements or fields.

    unit_id: of the property that states its unit.
    """

    name: str
    id: ua.NodeId
    unit: str = ""
    has_parts: bool = False
    is_property: bool = False
    type: ua.NodeId | None = None
    unit_id: ua.NodeId | None = None


@frozen
class _Found:
    path: tuple[str, ...]
    id: ua.NodeId
    is_variable: bool
    is_property: bool = False


async def browse(session: Session, path: Sequence[str], sink: Sink) -> list[Variable]:
    """A variable that can be reached in several ways is named after the shortest one."""
    root = await _follow(session, path)
    level = [root]
    seen = {root.id}
    variables: list[Variable] = []
    units: dict[ua.NodeId, ua.NodeId] = {}
    is_cut = False
    for _ in range(DEPTH_MAX + 1):
        below: list[_Found] = []
        for at in range(0, len(level), 100):  # in steps, so that few references are in memory
            parents = level[at : at + 100]
            answers = await session.children([each.id for each in parents])
            for parent, references in zip(parents, answers, strict=True):
                is_cut |= len(references) > CHILDREN_MAX
                units |= _unit_nodes(parent.id, references)
                children = _children(parent, references, sink)
                if parent.is_variable:
                    name = ".".join(parent.path) or path[-1]
                    variables.append(
                        Variable(name, parent.id, "", bool(children), parent.is_property)
                    )
                for child in children:
                    is_cut |= len(seen) >= NODES_MAX
                    if child.id not in seen and len(seen) < NODES_MAX:
                        seen.add(child.id)
                        below.append(child)
        level = below
    if not variables:
        raise Unreachable(await _what_else(session, root.id))
    if is_cut or level:
        sink.warn(f"only {NODES_MAX} nodes in {DEPTH_MAX} levels are searched; {_NARROW}")
    return await _described(session, _distinct(variables, sink), units)


async def _what_else(session: Session, node: ua.NodeId) -> str:
    """What a node without variables has instead."""
    (notifier,) = await session.read([node], ua.AttributeIds.EventNotifier)
    (children,) = await session.children([node])
    (methods,) = await session.children([node], ua.NodeClass.Method)
    told = ["the server shows no variables here"]
    if isinstance(flags := value_of(notifier), int) and flags & 1:
        told.append(
            "This node sends events, which are not read. Name the variable that causes the alarm "
            "or holds its state, or pipe a program that prints the events into `--data -`"
        )
    for kind, found in (
        ("methods, which are never called", methods),
        ("objects without readings", children),
    ):
        if found:
            told.append(f"It has {kind}: {first_names(sorted(repr(_name(e)) for e in found), 12)}")
    told.append(
        "Without a path, `gossipfl data show` lists all variables. If some are absent, check that "
        "the PLC publishes them and that this user may browse, or name them with node=NAME=ID"
    )
    return ". ".join(told)


async def look_up(session: Session, nodes: Sequence[NamedNode], sink: Sink) -> list[Variable]:
    """For servers that cannot be browsed. Units are found where browsing works."""
    (namespaces,) = await session.read([ua.NodeId(ua.ObjectIds.Server_NamespaceArray)])
    uris = value_of(namespaces)
    variables = []
    for node in nodes:
        index = node.namespace
        if isinstance(index, str) and isinstance(uris, list) and index in uris:
            index = uris.index(index)
        try:
            variables.append(Variable(node.name, ua.NodeId.from_string(f"ns={index};{node.id}")))
        except ua.UaError, ValueError:
            variables.append(Variable(node.name, _NO_NODE))
    units: dict[ua.NodeId, ua.NodeId] = {}
    try:
        answers = await session.children([each.id for each in variables])
    except Refused:
        answers = []
    for variable, references in zip(variables, answers, strict=False):
        units |= _unit_nodes(variable.id, references)
    return await _described(session, _distinct(variables, sink), units)


async def _follow(session: Session, path: Sequence[str]) -> _Found:
    found = _Found((), _OBJECTS, False)
    place = "Objects"
    for at, part in enumerate(path):
        (references,) = await session.children([found.id])
        # Other programs write 2:Plant. The number is that of a namespace, and can change.
        names = (part, re.sub(r"^[0-9]+:", "", part))
        matches = {id_of(each): each for each in references if _name(each) in names} or {
            id_of(each): each for each in references if _name(each).lower() == names[1].lower()
        }
        if len(matches) > 1:
            matches = {
                key: each
                for key, each in matches.items()
                if part == f"{each.BrowseName.NamespaceIndex}:{_name(each)}"
            }
            if len(matches) != 1:
                raise Unreachable(
                    f"{place} has several {part!r}; write NAMESPACE:NAME, as in 2:Plant"
                )
        if matches:
            key, match = matches.popitem()
            found = _Found((), key, match.NodeClass == ua.NodeClass.Variable)
            place = part
        elif found.id != _OBJECTS or at > 1 or names[1] not in ("Root", "Objects"):
            known = first_names(sorted(repr(_name(each)) for each in references), 12) or "nothing"
            raise Unreachable(f"{place} has no {part!r}; correct the path. It has {known}")
    return found


def _name(reference: ua.ReferenceDescription) -> str:
    return (reference.BrowseName.Name or "")[:NAME_MAX]


def _children(
    parent: _Found, references: Sequence[ua.ReferenceDescription], sink: Sink
) -> list[_Found]:
    children = []
    # Sorted, because servers answer in any order, and names must be the same in each run.
    for reference in sorted(references, key=_name):
        name = _name(reference)
        is_property = reference.ReferenceTypeId == _PROPERTY
        is_variable = reference.NodeClass == ua.NodeClass.Variable
        child = _Found((*parent.path, name), id_of(reference), is_variable, is_property)
        if (is_property and parent.is_variable) or getattr(reference.NodeId, "ServerIndex", 0):
            continue
        is_standard = child.id.NamespaceIndex == 0 and reference.BrowseName.NamespaceIndex == 0
        if parent.id == _OBJECTS and is_standard and name in ("Server", "Aliases", "Locations"):
            sink.leave_out(name, "describes the server")
        elif name.startswith("_") and not is_variable:  # such as Kepware's _System, _Statistics
            sink.leave_out(".".join(child.path), "a folder of the server itself")
        else:
            children.append(child)
    return children


def _unit_nodes(
    variable: ua.NodeId, references: Sequence[ua.ReferenceDescription]
) -> dict[ua.NodeId, ua.NodeId]:
    """The property with the unit, for the variable and for the parts that share it."""
    found = next((each for each in references if _name(each) in PROPERTIES), None)
    if found is None:
        return {}
    parts = [id_of(each) for each in references if each.ReferenceTypeId != _PROPERTY]
    return dict.fromkeys([variable, *parts * (_name(found) in SHARED_PROPERTIES)], id_of(found))


def _distinct(variables: Sequence[Variable], sink: Sink) -> list[Variable]:
    counts = Counter(each.name for each in variables)
    for name in (name for name, count in counts.items() if count > 1):
        sink.leave_out(name, "several variables have this name; read them with node=NAME=ID")
    return [each for each in variables if counts[each.name] == 1]


async def _described(
    session: Session, variables: Sequence[Variable], units: dict[ua.NodeId, ua.NodeId]
) -> list[Variable]:
    stated = map(value_of, await session.read(list(units.values())))
    texts = dict(zip(units, map(unit_in, stated), strict=True))
    types = await session.read([each.id for each in variables], ua.AttributeIds.DataType)
    return [
        evolve(
            each,
            unit=unit if isinstance(unit := texts.get(each.id), str) else unit_of_key(each.name),
            unit_id=units.get(each.id),
            type=type if isinstance(type, ua.NodeId) else None,
        )
        for each, type in zip(variables, map(value_of, types), strict=True)
    ]
