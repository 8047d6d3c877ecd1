"""Home Assistant's value templates, as far as they turn one value of a message into another."""

import re
from functools import lru_cache
from typing import Any, Final

from attrs import frozen

from gossipfl.data.cells.words import MISSING_NUMBERS
from gossipfl.data.records.documents.layouts import LIST_MAX
from gossipfl.data.records.documents.loading import DEPTH_MAX, load_json
from gossipfl.data.records.values import read_value
from gossipfl.sources.mqtt.jinja.evaluation import (
    UNDEFINED,
    Node,
    Unsupported,
    check,
    evaluate,
    nodes_of,
)

# The keys and list indices that lead to a value in a document.
JsonPath = tuple[str | int, ...]

LENGTH_MAX: Final = 1000
# They leave a value as it is, apart from its type and case.
_NEUTRAL: Final = (
    "|float",
    "|default",
    "|is_defined",
    "|string",
    "|trim",
    "|truncate",
    "|lower",
    "|upper",
)
_SAME_WORDS: Final = (*_NEUTRAL[1:], ".strip", ".lower", ".upper", ".split")
_ON_TEXT: Final = ("|replace", ".replace", ".split", ".strip")
_MENTION: Final = re.compile(r"""value_json(?:\.\w+\b(?!\()|\[(?:'[^']+'|"[^"]+"|[0-9]+)\])*""")
_MENTIONS_MAX: Final = 8
_WHOLE: Final = Node("leaf", ("value",))


@frozen
class Template:
    """path: of its value in the payload.

    tree: what it computes from that, or None if it only picks it.
    is_json: whether the payload is read as JSON, and not as a text.
    """

    path: JsonPath = ()
    tree: Node | None = None
    is_json: bool = False

    @property
    def makes_words(self) -> bool:
        """Whether an output can be a word or a truth value that the message does not have."""
        return self.tree is not None and _makes_words(self.tree)

    @property
    def keeps_scale(self) -> bool:
        """Whether it at most rounds, so that the value keeps its unit."""
        *filters, last = _filters(self.tree or _WHOLE)
        return last.kind == "leaf" and all(map(_only_rounds, filters))

    @property
    def edits_text(self) -> bool:
        """Whether it needs the text as it is sent, even if that has several values."""
        return any(node.kind in _ON_TEXT for node in nodes_of(self.tree or _WHOLE))

    @property
    def column_path(self) -> JsonPath:
        """`path`, and below it the part that `split` selects. So each part has its own column."""
        steps: list[str | int] = []
        for node in nodes_of(self.tree or _WHOLE):
            if _is_part(node) and node.parts[1].kind == "constant":
                index = node.parts[1].parts[0]
                is_place = type(index) is int and 0 <= index < LIST_MAX
                steps.insert(0, index if is_place else f"part{index}")
        return (*self.path, *steps)

    def apply(self, leaf: object) -> object:
        """The output for the value at `path`. None if there is none."""
        if self.is_json and not self.path and isinstance(leaf, str):
            leaf = load_json(leaf)
        if self.tree is not None:
            return evaluate(self.tree, leaf)
        return None if leaf is UNDEFINED else leaf

    def pick(self, payload: str) -> object:
        """The value at `path` in a whole payload."""
        found: Any = load_json(payload) if self.path else payload
        for step in self.path:
            within = dict(enumerate(found)) if isinstance(found, list) else found
            found = within.get(step, UNDEFINED) if isinstance(within, dict) else UNDEFINED
        return found

    def render(self, payload: str) -> str:
        """The output for a whole payload, or ""."""
        output = self.apply(self.pick(payload))
        return str(output).strip()[:100] if isinstance(output, str | int | float) else ""


@lru_cache(256)
def read_template(text: str) -> Template | str:
    """The template, or else the part of it that is not supported."""
    if len(text) > LENGTH_MAX:
        return "its length"
    if not text.strip():
        return Template()
    from gossipfl.sources.mqtt.jinja.parser import parse  # Jinja takes 4 MB

    try:
        tree = _unguarded(parse(text))
        check(tree)
    except Unsupported as error:
        return str(error)[:40]
    leaves = {each.parts for each in nodes_of(tree) if each.kind == "leaf"}
    if len(leaves) != 1:
        return "several values" if leaves else "no value"
    ((start, *path),) = leaves
    if len(path) > DEPTH_MAX or any(type(each) is int and each >= LIST_MAX for each in path):
        return "a value that is nested too deeply"
    *filters, last = _filters(tree)
    is_plain = last.kind == "leaf" and all(each.kind in _NEUTRAL for each in filters)
    template = Template(tuple(path), None if is_plain else tree, start == "value_json")
    if len(template.column_path) > DEPTH_MAX:
        return "a value that is nested too deeply"
    return template


def mentioned(text: str) -> list[JsonPath]:
    """The paths of the values in a template that is not supported."""
    found = map(read_template, (f"{{{{{each}}}}}" for each in _MENTION.findall(text[:LENGTH_MAX])))
    paths = dict.fromkeys(each.path for each in found if isinstance(each, Template) and each.path)
    return list(paths)[:_MENTIONS_MAX] or [()]


def _filters(tree: Node) -> list[Node]:
    """The filters from the last to the first, and then what they are applied to."""
    is_filter = tree.kind.startswith("|") and tree.parts
    return [tree, *_filters(tree.parts[0])] if is_filter else [tree]


def _is_part(node: Node) -> bool:
    return node.kind == "item" and node.parts[0].kind == ".split"


def _only_rounds(node: Node) -> bool:
    has_base = len(node.parts) > 2 or node.parts[-1].kind == "base="
    return node.kind in (*_NEUTRAL, "|round") or (node.kind == "|int" and not has_base)


def _unguarded(tree: Node) -> Node:
    """Without the conditions that only ask whether keys exist. A missing key is no reading."""
    while tree.kind == "if" and _is_guard(tree.parts[0]):
        if not any(each.kind == "leaf" for each in nodes_of(tree.parts[1])):
            break  # as in: 'online' if value_json.t is defined else 'offline'
        tree = tree.parts[1]
    return tree


def _is_guard(node: Node) -> bool:
    if node.kind == "and":
        return all(map(_is_guard, node.parts))
    is_present = node.kind == "not" and node.parts[0].kind in ("is none", "is undefined")
    return (
        is_present or node.kind in ("is defined", "is number") or node == ("leaf", ("value_json",))
    )


def _makes_words(node: Node) -> bool:
    kind, parts = node
    if kind == "constant":
        text = str(parts[0]).lower()
        return text not in MISSING_NUMBERS and not isinstance(read_value(text)[0], float)
    if kind in ("if", "and", "or"):
        return any(map(_makes_words, parts[kind == "if" :]))
    if kind in (*_SAME_WORDS, "item") or (kind.endswith("=") and kind[0].isalpha()):
        return _makes_words(parts[0])
    if kind in ("|replace", ".replace", ".get"):
        inserted = [part for part in parts[2:] if not _is_punctuation(part)]
        return any(map(_makes_words, (parts[0], *inserted)))
    if kind in ("table", "list"):
        return any(map(_makes_words, parts[1::2] if kind == "table" else parts))
    if kind == "|iif":
        return len(parts) < 3 or any(map(_makes_words, parts[1:]))
    return kind == "in" or kind.startswith(("is ", "not", "|is_number", "=", "!", "<", ">"))


def _is_punctuation(node: Node) -> bool:
    return node.kind == "constant" and not any(map(str.isalpha, str(node.parts[0])))
