"""The Python names in the manual of the last release can be used as before."""

import importlib
import inspect
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from operator import attrgetter
from pathlib import Path
from typing import Any

import pytest

from gossipfl.plugins import Address, Schema

HERE = Path(__file__).parent
CHECKOUT = HERE.parents[1]
RELEASED: dict[str, dict[str, str | None]] = json.loads(
    (HERE / "frozen/documented.json").read_text()
)


def calls(arguments: str) -> Iterator[tuple[list[str], dict[str, str]]]:
    """Calls that these arguments allow; the value of each argument is its name."""
    positional: list[tuple[str, bool]] = []
    named: list[tuple[str, bool]] = []
    found, spread = positional, False
    for argument in filter(None, arguments.split(", ")):
        if argument.startswith("*"):
            found = named
            spread = spread or argument != "*"
        elif argument != "/":
            found.append((argument.removesuffix("="), not argument.endswith("=")))
    every = {name: name for name, _ in named}
    needed = {name: name for name, required in named if required}
    yield [name for name, required in positional if required], needed
    yield [name for name, _ in positional], every
    if "/" not in arguments and not spread:
        yield [], {name: name for name, _ in positional} | every


def refused(arguments: str, function: Callable[..., Any]) -> str | None:
    """Why the function of today cannot be called with the arguments of then."""
    signature = inspect.signature(function)
    for positional, named in calls(arguments):
        try:
            bound = signature.bind(*positional, **named).arguments
        except TypeError as error:
            return str(error)
        moved = [name for name, value in bound.items() if value in bound and value != name]
        if moved:
            return f"the order of {', '.join(moved)} is another"
    return None


def faults(module: str) -> Iterator[str]:
    """Every way in which a program that uses the module would fail."""
    present = importlib.import_module(module)
    for name, arguments in RELEASED[module].items():
        *owner, member = name.split(".")
        try:
            found = attrgetter(name)(present)
        except AttributeError:
            yield f"{name} is gone"
            continue
        if arguments is None:
            continue
        if owner and not inspect.ismethod(found) and not is_static(present, owner[0], member):
            arguments = f"self, {arguments}" if arguments else "self"
        reason = refused(arguments, found)
        if reason:
            yield f"{name}({RELEASED[module][name]}): {reason}"


def is_static(module: Any, owner: str, member: str) -> bool:
    return isinstance(inspect.getattr_static(getattr(module, owner), member), staticmethod)


@pytest.mark.parametrize("module", RELEASED)
def test_a_released_module_is_used_as_before(module):
    assert list(faults(module)) == []


def test_the_names_in_a_checkout_import_the_package():
    """Each name is a link at the top of the checkout."""
    program = "import node.agent, topologies.ring, transports.tcp"
    done = subprocess.run([sys.executable, "-c", program], cwd=CHECKOUT, check=False)
    assert done.returncode == 0


def test_a_call_that_would_fail_is_named():
    def function(a, c, b=0, *, d):
        """Takes a, b and c in another order than before."""

    assert refused("a, c, b=, *, d", function) is None
    assert refused("a, b, c", function) == "missing a required keyword-only argument: 'd'"
    assert refused("a, b, c, *, d", function) == "the order of c, b is another"
    assert refused("a, c, *, d, e=", function) == "got an unexpected keyword argument 'e'"


def test_documented_fields_are_attributes_of_their_classes():
    """`dir`, `help` and `Mock(spec=...)` find only these."""
    assert {"columns", "target", "classes", "values"} <= {*dir(Schema)}
    assert {"scheme", "host", "port", "path", "user"} <= {*dir(Address)}
