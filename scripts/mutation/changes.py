"""The small changes that can be planted into a Python file."""

import ast
import copy
import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

PAIRS: Final = (
    (ast.Add, ast.Sub),
    (ast.Mult, ast.Div),
    (ast.And, ast.Or),
    (ast.Eq, ast.NotEq),
    (ast.Lt, ast.GtE),
    (ast.Gt, ast.LtE),
    (ast.Is, ast.IsNot),
    (ast.In, ast.NotIn),
)
OPPOSITES: Final = dict(PAIRS) | {second: first for first, second in PAIRS}
FUNCTIONS: Final = {"min": "max", "max": "min", "any": "all", "all": "any"}
# Types and messages change no behaviour.
SKIPPED_FIELDS: Final = ("annotation", "returns", "exc", "msg", "pattern")


@dataclass(frozen=True)
class Change:
    """Replaces the text of one node of a file's syntax tree.

    statement_line: the first line of the innermost statement that has the node.
    """

    path: Path
    statement_line: int
    node: ast.expr | ast.stmt
    text: str

    def apply_to(self, source: bytes) -> bytes:
        lines = source.splitlines(keepends=True)
        node = self.node
        start = len(b"".join(lines[: node.lineno - 1])) + node.col_offset
        end = len(b"".join(lines[: node.end_lineno - 1])) + node.end_col_offset
        text = f"({self.text})" if isinstance(node, ast.expr) else self.text
        return source[:start] + text.encode() + source[end:]

    def __str__(self) -> str:
        return f"{self.path}:{self.node.lineno}: `{ast.unparse(self.node)}` -> `{self.text}`"


def walk(node: ast.AST, line: int = 0) -> Iterator[tuple[int, ast.AST]]:
    """The nodes that can change what a program does, each with the line of its statement."""
    if isinstance(node, ast.stmt):
        line = node.lineno
    yield line, node
    for name, value in ast.iter_fields(node):
        if name in SKIPPED_FIELDS or isinstance(node, ast.JoinedStr):
            continue
        for child in value if isinstance(value, list) else [value]:
            if isinstance(child, ast.AST):
                yield from walk(child, line)


def replacements(node: ast.AST) -> Iterator[str]:
    def with_fields(**fields: object) -> str:
        changed = copy.copy(node)
        vars(changed).update(fields)
        return ast.unparse(changed)

    match node:
        case ast.Compare(ops=[first, *others]):
            yield with_fields(ops=[OPPOSITES[type(first)](), *others])
        case ast.BinOp(op=op) | ast.AugAssign(op=op) | ast.BoolOp(op=op) if type(op) in OPPOSITES:
            yield with_fields(op=OPPOSITES[type(op)]())
        case ast.UnaryOp(op=ast.Not() | ast.Invert() | ast.USub(), operand=operand):
            yield ast.unparse(operand)
        case ast.Constant(value=bool(value)):
            yield repr(not value)
        case ast.Constant(value=int(value) | float(value)):
            yield repr(2 * value + 1)
        case ast.Call(func=ast.Name(id=name)) if name in FUNCTIONS:
            yield with_fields(func=ast.Name(FUNCTIONS[name]))
        case ast.Expr(value=ast.Call() | ast.Await()) | ast.Raise() | ast.Continue() | ast.Break():
            yield "pass"
        case ast.Assign(targets=[ast.Attribute() | ast.Subscript()]):
            yield "pass"


def changed_lines(path: Path, commit: str) -> set[int]:
    """The numbers of the lines that are new since this commit."""
    diff = subprocess.check_output(["git", "diff", "--unified=0", commit, "--", path], text=True)
    lines: set[int] = set()
    for first, count in re.findall(r"(?m)^@@ \S+ \+(\d+)(?:,(\d+))? @@", diff):
        lines.update(range(int(first), int(first) + int(count or 1)))
    return lines


def changes_of(path: Path, since: str | None) -> list[Change]:
    nodes = walk(ast.parse(path.read_bytes()))
    changes = [
        Change(path, line, node, text) for line, node in nodes for text in replacements(node)
    ]
    if since is None:
        return changes
    lines = changed_lines(path, since)
    return [change for change in changes if change.node.lineno in lines]
