"""Reads the settings in the pyproject.toml of a Flower app.

https://flower.ai/docs/framework/how-to-configure-pyproject-toml.html
"""

import ast
import importlib.util
from collections.abc import Iterator, Mapping
from itertools import product
from pathlib import Path
from typing import Any, Final

import attrs
from attrs import frozen

from gossipfl.adapters.context import SETTINGS_MAX, NodeContext, Settings
from gossipfl.adapters.loading import add_current_directory
from gossipfl.adapters.server_settings import Server, parse, refuse_protection
from gossipfl.common.files import read_start
from gossipfl.common.toml import read_toml
from gossipfl.errors import ConfigError

CONFIG: Final = "[tool.flwr.app.config]"
SOURCE_MAX: Final = 16 * 2**20


@frozen
class Project:
    """settings: the run config.  server: "package.module:name" of the ServerApp, or ""."""

    settings: Settings
    server: str


def with_project_settings(source: str, context: NodeContext) -> NodeContext:
    """The context, with the app's settings as defaults of the run config. Raises ConfigError.

    source: "package.module:name" of the app, which is not imported.
    """
    _refuse_other_package(source)
    refuse_protection(_sources(source, find_project(source).server))
    settings, server = _read_server(source, context.run_config)
    return attrs.evolve(context, run_config=server.config(1, True) | settings, sent=server.config)


def server_differences(source: str, given: Settings) -> list[str]:
    """See `Server.differences`. Raises ConfigError."""
    return [*_read_server(source, given)[1].differences()]


def _read_server(source: str, given: Settings) -> tuple[Settings, Server]:
    project = find_project(source)
    settings = {**project.settings, **given}
    return settings, Server(next(_sources(project.server), ""), settings, given)


def _refuse_other_package(source: str) -> None:
    """Raises ConfigError if the package is missing, and the current directory has another app."""
    path = Path("pyproject.toml")
    if _places(_package(source)) or not path.is_file():
        return
    named = _table(read_toml(path), "tool", "flwr", "app", "components").get("clientapp")
    if isinstance(named, str) and _package(named) != _package(source):
        raise ConfigError(
            f"cannot import {_package(source)!r:.80}; pyproject.toml names the app {named!r:.80}"
        )


def find_project(source: str) -> Project:
    """The project whose components are in the package of `source`, or an empty one."""
    package = _package(source)
    for directory in _directories(package):
        path = directory / "pyproject.toml"
        if path.is_file():
            app = _table(read_toml(path), "tool", "flwr", "app")
            components = {key: str(name) for key, name in _table(app, "components").items()}
            if package in map(_package, components.values()):
                settings = dict(_scalars(_table(app, "config"), path))
                if len(settings) > SETTINGS_MAX:
                    raise ConfigError(f"{path}: {CONFIG} has more than {SETTINGS_MAX} settings")
                return Project(settings, components.get("serverapp", ""))
    return Project({}, "")


def _package(source: str) -> str:
    return source.partition(":")[0].partition(".")[0]


def _directories(package: str) -> list[Path]:
    """The folder of a package or module, and the one above it if that is called src."""
    places = _places(package)
    if not places:
        return []
    beside = Path(places[0]).parent
    return [beside, beside.parent] if beside.name == "src" else [beside]


def _places(module: str) -> list[str]:
    """The folders of a package, or the file of a module. [] if it is not found."""
    add_current_directory()
    try:
        spec = importlib.util.find_spec(module) if module else None
    except ValueError, ImportError:  # __main__ has no spec
        return []
    if spec is None:
        return []
    return [*(spec.submodule_search_locations or ()), *([spec.origin] if spec.origin else ())]


def _sources(*apps: str) -> Iterator[str]:
    """The texts of the apps' modules, and then of those modules of the project that they import.

    Nothing is imported, because a device can lack packages that only the server needs.
    """
    roots = [root for app in apps for root in _directories(_package(app))]
    waiting = [*product(roots, (app.partition(":")[0] for app in apps))]
    # Imports are not followed into libraries.
    own = [root for root in roots if not root.name.endswith("-packages")]
    seen = set[Path]()
    for root, module in waiting:
        stem = root.joinpath(*module.split("."))
        for path in filter(Path.is_file, {Path(f"{stem}.py"), stem / "__init__.py"} - seen):
            seen.add(path)
            yield (text := read_start(path, SOURCE_MAX, ConfigError).decode("utf-8-sig", "replace"))
            for node in ast.walk(parse(text)):
                if isinstance(node, ast.Import | ast.ImportFrom):
                    above = getattr(node, "module", None) or ""
                    level = getattr(node, "level", 0)
                    names = [above, *(f"{above}.{each.name}" for each in node.names)]
                    names = [name for name in names if _package(name.strip(".")) != "gossipfl"]
                    waiting += product(path.parents[level - 1 : level] or own, names)


def _table(content: Mapping[str, Any], *path: str) -> Mapping[str, Any]:
    """The table at this path, or an empty one."""
    for key in path:
        found = content.get(key)
        content = found if isinstance(found, Mapping) else {}
    return content


def _scalars(
    table: Mapping[str, Any], path: Path, above: str = ""
) -> Iterator[tuple[str, bool | int | float | str]]:
    """Settings in inner tables are named "table.key", as in Flower."""
    for key, value in table.items():
        if isinstance(value, Mapping):
            yield from _scalars(value, path, f"{above}{key}.")
        elif isinstance(value, bool | int | float | str):
            yield f"{above}{key}", value
        else:
            raise ConfigError(f"{path}: {CONFIG} {above}{key} is no text, number, true or false")
