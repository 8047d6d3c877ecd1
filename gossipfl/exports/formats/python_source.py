"""Copies functions of the package into programs that run without it."""

import ast
import inspect
from functools import cache
from importlib import import_module
from typing import Final

# The standard library has what the copied classes use of attrs.
REPLACED: Final = {"from attrs import frozen": "from dataclasses import dataclass as frozen"}


def copy_source(uses: dict[str, str]) -> tuple[str, str]:
    """(imports, definitions) of all that code uses, also indirectly.

    uses: for each module, the code whose names are looked up in it.
    """
    seen = set[tuple[str, str]]()
    found = dict[str, str]()

    def add(module: str, tree: ast.AST) -> None:
        for name in (node.id for node in ast.walk(tree) if isinstance(node, ast.Name)):
            if (module, name) in seen or name not in _statements(module):
                continue
            seen.add((module, name))
            node, text = _statements(module)[name]
            if isinstance(node, ast.ImportFrom) and text.startswith("from gossipfl"):
                add(str(node.module), ast.Name(name))
                continue
            add(module, node)
            assert found.setdefault(name, text) == text, f"{module} has another {name}: rename it"

    for module, code in uses.items():
        add(module, ast.parse(code))
    imports = {text for text in found.values() if text.startswith(("import ", "from "))}
    others = (text for text in dict.fromkeys(found.values()) if text not in imports)
    return "\n".join(sorted(imports)), "\n\n\n".join(others)


@cache
def _statements(module: str) -> dict[str, tuple[ast.stmt, str]]:
    """The statement that defines each name of a module, and its text with the comments above it."""
    source = inspect.getsource(import_module(module))
    end = 0
    found = dict[str, tuple[ast.stmt, str]]()
    for node in ast.parse(source).body:
        text = "\n".join(source.splitlines()[end : node.end_lineno])
        end = node.end_lineno or 0
        if isinstance(node, ast.Import | ast.ImportFrom):
            for alias in list(node.names):
                node.names = [alias]
                text = ast.unparse(node)
                found[alias.asname or alias.name] = node, REPLACED.get(text, text)
        elif isinstance(node, ast.FunctionDef | ast.ClassDef):
            found[node.name] = node, text.strip()
        else:
            stored = (each for each in ast.walk(node) if isinstance(each, ast.Name))
            found |= {n.id: (node, text.strip()) for n in stored if isinstance(n.ctx, ast.Store)}
    return found
