"""Modules, functions, classes and arguments that programs may use of the importable gossipfl."""

import inspect
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import gossipfl
import gossipfl.plugins.checks

Api = dict[str, dict[str, str | None]]
# A plug-in receives instances of these classes, and never calls their constructors.
MADE_BY_GOSSIPFL = ("Address", "Schema", "Sink")
CHECKS = ("check_codec", "check_front_end", "check_rule", "check_source", "check_task")


def documented() -> Api:
    """Lists what the public modules offer, which is all that documents name.

    Module -> name -> arguments as in "text, rows=, *, seed="; None for what is not called.
    """
    checks = {name: arguments(getattr(gossipfl.plugins.checks, name)) for name in CHECKS}
    return {
        "gossipfl": _offered(gossipfl),
        "gossipfl.plugins": _for_plugins(),
        "gossipfl.plugins.checks": checks,
    }


def _for_plugins() -> dict[str, str | None]:
    """These classes have internal members, too. Only those in the reference are promised."""
    page = Path(gossipfl.__path__[0]).parent / "docs/reference/plugins.md"
    words = set(re.findall(r"\w+", " ".join(re.findall(r"`([^`\n]+)`", page.read_text("utf-8")))))
    members = {}
    for name, text in _offered(gossipfl.plugins).items():
        if name in MADE_BY_GOSSIPFL:
            members[name] = None
        elif "." not in name or name.partition(".")[2] in words:
            members[name] = text
    return members


def _offered(module: ModuleType) -> dict[str, str | None]:
    members: dict[str, str | None] = {}
    for name in module.__all__:
        value = getattr(module, name)
        is_error = inspect.isclass(value) and issubclass(value, Exception)
        has_signature = callable(value) and not (is_error and "__init__" not in vars(value))
        members[name] = arguments(value) if has_signature else None
        if inspect.isclass(value):
            members |= {f"{name}.{member}": text for member, text in _members(value)}
    return dict(sorted(members.items()))


def _members(kind: type[Any]) -> Iterator[tuple[str, str | None]]:
    """Methods and properties, also those of private base classes."""
    for base in kind.__mro__:
        if base is kind or base.__name__.startswith("_"):
            for name, value in vars(base).items():
                if name.startswith("_"):
                    continue
                if isinstance(value, classmethod | staticmethod):
                    yield name, arguments(getattr(kind, name))
                elif inspect.isfunction(value):
                    yield name, arguments(value).partition("self")[2].removeprefix(", ")
                elif isinstance(value, property) or hasattr(value, "attrname"):
                    yield name, None


def arguments(function: Callable[..., Any]) -> str:
    """Names and kinds, without types and the values of defaults."""
    parameters = [
        each.replace(annotation=each.empty, default=each.empty if each.default is each.empty else 0)
        for each in inspect.signature(function).parameters.values()
    ]
    text = str(inspect.Signature(parameters))
    return text[1:-1].replace("=0", "=")
