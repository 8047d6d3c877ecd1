"""Reads edge lists from CSV files with two columns, JSON and GraphML.

JSON: a list of pairs, or an object with the list `links` or `edges`, whose items have `source` and
`target`. The object can also have `nodes` with `id`, as in NetworkX's node-link data.
GraphML (graphml.graphdrawing.org): the ids of `node` and the ends of `edge` are read, everything
else is ignored.
Links have both directions, also those of a directed graph. Ids that are whole numbers are node
numbers, starting at 0.
"""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Final
from xml.parsers import expat

from gossipfl.common.files import read_start
from gossipfl.errors import ConfigError
from gossipfl.topologies.base import Topology
from gossipfl.topologies.edge_list import EdgeList
from gossipfl.topologies.members import padded
from gossipfl.topologies.named import EDGES, parse_topology

FILE_BYTES_MAX: Final = 8 * 1024 * 1024
IDS_MAX: Final = 10_000
EDGES_MAX: Final = 200_000
ID_MAX: Final = 64
_GRAPHML: Final = "http://graphml.graphdrawing.org/xmlns "
_HEADER: Final = re.compile(
    r"(?i)(source|from|src)([ _]?(node|id|name))?,(target|to|dst|destination)\2?"
)
# "Node A,Node B" can also be the names of two devices.
_NUMBERED_HEADER: Final = re.compile(r"(?i)((?:node|device|member|vertex|id)[ _]?)[a1],\1[b2]")

# Ids that the file lists besides its edges, and the edges.
Found = tuple[list[str], list[tuple[str, str]]]


def read_topology(text: str, seed: int = 0) -> Topology:
    """Like `parse_topology`, and also for edges:FILE. Raises ConfigError."""
    if text.startswith(EDGES):
        return read_edges(text.removeprefix(EDGES))
    return parse_topology(text, seed)


def read_edges(name: str | Path) -> EdgeList:
    """The graph in a file.

    Raises ConfigError, which names the file, the place and the remedy.
    """
    path = Path(name)
    parse = _PARSERS.get(path.suffix.lower())
    if parse is None:
        raise ConfigError(f"{path}: an edge list must be a .csv, .json or .graphml file")
    content = read_start(path, FILE_BYTES_MAX + 1, ConfigError)
    if len(content) > FILE_BYTES_MAX:
        raise ConfigError(
            f"{path} is too large: an edge list has at most {FILE_BYTES_MAX >> 20} MiB"
        )
    try:
        return _graph(*parse(content))
    except ValueError as error:
        raise ConfigError(f"{path}: {error}") from None


def _graph(nodes: list[str], edges: list[tuple[str, str]]) -> EdgeList:
    if not edges:
        raise ValueError("it contains no edges; write one per line, such as: 0,1")
    if len(edges) > EDGES_MAX:
        raise ValueError(f"{len(edges)} edges; at most {EDGES_MAX} are read")
    graph = EdgeList(edges, nodes)
    if len(graph.ids) > IDS_MAX:
        raise ValueError(f"{len(graph.ids)} nodes; at most {IDS_MAX} are read")
    return graph


def _id(value: Any) -> str:
    """The member id for a value in the file. Numbers are padded like those of nodes.

    Raises ValueError.
    """
    if isinstance(value, int) and not isinstance(value, bool) and value >= 0:
        value = str(value)
    if not isinstance(value, str) or not value.strip() or len(value) > ID_MAX:
        raise ValueError(
            f"{str(value)[:40]!r} is not an id: write 1 to {ID_MAX} characters, or a number"
        )
    text = value.strip()
    if not text.isprintable():
        raise ValueError(f"the id {text!r} has characters that cannot be shown")
    return padded(text)


def _edge(one: Any, other: Any) -> tuple[str, str]:
    ends = _id(one), _id(other)
    if ends[0] == ends[1]:
        raise ValueError(f"an edge from {ends[0]!r} to itself: leave it out")
    return ends


def _parse_csv(content: bytes) -> Found:
    from gossipfl.data.readers.text.written import read_rows  # other topologies do not need it

    rows = [row for row in read_rows(content, _count_names) if not row.text.startswith("# ")]
    for row in rows:
        if len(row.cells) < 2 or any(row.cells[2:]):
            raise ValueError(
                f"line {row.line} has {len(row.cells)} columns: write two ids per line, such as 0,1"
            )
    pairs = [row.cells[:2] for row in rows]
    if pairs and _is_header(pairs[0], pairs[1:], rows[0].line):
        del pairs[0]
    return [], [_edge(*pair) for pair in pairs]


def _count_names(cells: Sequence[str]) -> int:
    return 2 if _HEADER.fullmatch(",".join(cells[:2])) else 0


def _is_header(first: Sequence[str], below: Sequence[Sequence[str]], line: int) -> bool:
    """Whether the first line names the columns. Raises ValueError if it can also be an edge."""
    if _count_names(first):
        return True
    degrees = Counter(id for pair in below for id in pair)
    if not below or any(id in degrees for id in first) or all(map(str.isdecimal, first)):
        return False
    if all(map(str.isdecimal, degrees)):
        return True
    numbered = _NUMBERED_HEADER.fullmatch(",".join(first))
    if numbered and not any(id.startswith(numbered[1]) for id in degrees):
        return True
    if max(degrees.values()) == 1:  # all edges are separate pairs
        return False
    raise ValueError(
        f"line {line} can be a header, or an edge that no other edge touches: "
        "begin the file with the header source,target"
    )


def _parse_json(content: bytes) -> Found:
    try:
        plain = json.loads(content)
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    if isinstance(plain, list):
        return [], [_edge(*_check_pair(each)) for each in plain]
    if not isinstance(plain, dict):
        raise ValueError('write a list of pairs, as in [["0", "1"], ["1", "2"]]')
    links = _list(plain.get("links", plain.get("edges")), "links")
    nodes = _list(plain.get("nodes", []), "nodes")
    return (
        [_id(_key(node, "id")) for node in nodes],
        [_edge(_key(link, "source"), _key(link, "target")) for link in links],
    )


def _check_pair(pair: Any) -> Iterable[Any]:
    if not isinstance(pair, list) or len(pair) != 2:
        raise ValueError(f"{str(pair)[:40]} is not an edge: write two ids in brackets")
    return pair


def _list(value: Any, name: str) -> list[Any]:
    if not isinstance(value, list):
        raise ValueError(f"it needs the list {name!r}")
    return value


def _key(value: Any, key: str) -> Any:
    if not isinstance(value, dict) or key not in value:
        raise ValueError(f"{str(value)[:40]} has no {key!r}")
    return value[key]


def _parse_graphml(content: bytes) -> Found:
    nodes: list[str] = []
    edges: list[tuple[str, str]] = []

    def start(name: str, attributes: dict[str, str]) -> None:
        kind = name.removeprefix(_GRAPHML)
        if kind == "node":
            nodes.append(_id(_key(attributes, "id")))
        elif kind == "edge":
            edges.append(_edge(_key(attributes, "source"), _key(attributes, "target")))

    parser = expat.ParserCreate(namespace_separator=" ")
    parser.StartElementHandler = start
    parser.EntityDeclHandler = _refuse_entities
    try:
        parser.Parse(content, True)
    except expat.ExpatError as error:
        raise ValueError(f"it is not valid XML: {error}") from None
    return nodes, edges


def _refuse_entities(*_: object) -> None:
    """Refuses entity declarations, because a few nested ones can expand to gigabytes."""
    raise ValueError("it declares XML entities, which are not accepted: remove them")


_PARSERS: Final[dict[str, Callable[[bytes], Found]]] = {
    ".csv": _parse_csv,
    ".json": _parse_json,
    ".graphml": _parse_graphml,
}
