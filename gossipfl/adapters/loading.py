"""Imports the object that "package.module:name" names."""

import importlib
import inspect
import sys
from collections.abc import Callable
from typing import Any, Final

from gossipfl.adapters.context import MissingSetting, NodeContext
from gossipfl.common.listing import join
from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError

ANY_NUMBER: Final = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
CONTEXTS: Final = frozenset(("context", "ctx", "cid"))


def load(spec: str) -> Any:
    """The object. Modules in the current directory have priority. Raises ConfigError."""
    module_name, mark, path = spec.partition(":")
    if not mark or not module_name or not path:
        raise ConfigError(f"{spec!r:.80} is not package.module:name")
    add_current_directory()
    try:
        found: Any = importlib.import_module(module_name)
    except Exception as error:  # an app's module can raise anything during its import
        raise ConfigError(f"cannot import {module_name}: {reason(error)}") from None
    for name in path.split("."):
        if not hasattr(found, name):
            raise ConfigError(f"{module_name} has no {path!r:.80}")
        found = getattr(found, name)
    return found


def add_current_directory() -> None:
    """Add the current directory to the module path, as `python -m` does."""
    if "" not in sys.path:
        sys.path.insert(0, "")


def make(factory: Callable[..., Any], context: NodeContext) -> Any:
    """Call a factory with the context, or without arguments if it takes none.

    A parameter `cid: str`, as in old Flower apps, gets the partition's number. Raises ConfigError
    if the factory fails.
    """
    name = getattr(factory, "__qualname__", factory)
    needed: list[str] = []
    try:
        parameters = list(signature_of(factory).parameters.values())
        needed = [x.name for x in parameters if x.default is x.empty and x.kind not in ANY_NUMBER]
        if not parameters or parameters[0].default is not inspect.Parameter.empty:
            return factory()
        if parameters[0].name == "cid" or parameters[0].annotation is str:
            return factory(str(context.node_config.get("partition-id", context.node_id)))
        return factory(context)
    except Exception as error:  # the app's code can raise anything
        advice = (
            "name a function instead that takes the node's context, such as client_fn(context), "
            f"and returns {name}({', '.join(needed)})"
        )
        if len(needed) > 1:
            raise ConfigError(f"{name} failed: it needs {join(needed)}; {advice}") from None
        is_doubtful = isinstance(factory, type) and not CONTEXTS.issuperset(needed)
        more = f"; if {needed[0]} is not the context, {advice}" if is_doubtful else ""
        raise ConfigError(f"{name} failed: {reason(error)}{more}") from None


def reason(error: Exception) -> str:
    """An exception in an app's code, described in one line."""
    text = (str(error).strip() or "no reason given").splitlines()[0]
    name = "KeyError" if isinstance(error, MissingSetting) else type(error).__name__
    return f"{name}: {text:.300}"
