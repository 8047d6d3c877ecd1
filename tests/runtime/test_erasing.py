"""Erasing goes by a list of names, so that list must have each file of a state directory."""

import ast
import re
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import pytest

import gossipfl
from gossipfl.runtime.state.erasing import erase
from gossipfl.runtime.state.home import IN_STATE, Home
from gossipfl.runtime.state.settings_file import MARK

PACKAGE = Path(gossipfl.__file__).parent
# How the source spells a state directory.
STATE = r"(\bstate|_state|\bhome\.path|\bHome\(\S*state\)\.path)"
PROTECTIVE = {"privacy.ledger", "protections", "promised"}


def names_in(path: Path) -> Iterator[str]:
    """The constant names that this module appends to a state directory."""
    source = path.read_text()
    if not re.search(f"{STATE} / ", source):
        return
    module = ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)
    constants = vars(import_module(module))
    for node in ast.walk(ast.parse(source)):
        is_path = isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div)
        if not is_path or not re.search(f"{STATE}$", ast.unparse(node.left)):
            continue
        is_of_machine = ast.unparse(node.right).startswith("own_name(")
        term = node.right.args[0] if is_of_machine else node.right
        name = term.value if isinstance(term, ast.Constant) else constants.get(ast.unparse(term))
        if isinstance(name, str):
            yield from (name, f"{name}-pump") if is_of_machine else (name,)


@pytest.mark.long
def test_erasing_knows_each_name_that_the_source_gives(tmp_path):
    home = Home(tmp_path / "state")
    names = {name for path in PACKAGE.rglob("*.py") for name in names_in(path)}
    names |= {path.name for path in vars(home).values() if isinstance(path, Path)} - {"state"}
    assert {"windows-pump", "event-pictures", "knocks", "archive"} <= names
    (home.path / "seat").mkdir()  # as on a gateway
    for name in {*names, "seat/device.key"} - {"seat", IN_STATE}:
        (home.path / name).write_text(MARK)
    erase(home)
    assert {path.name for path in home.path.iterdir()} == PROTECTIVE
