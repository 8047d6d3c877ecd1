"""Reads the settings of a Flower app, from its pyproject.toml and its server.

https://flower.ai/docs/framework/how-to-configure-pyproject-toml.html
"""

import ast
import importlib.util
import re
from collections.abc import Iterable, Iterator, Mapping
from itertools import product
from pathlib import Path
from typing import Any, Final

import attrs
from attrs import frozen

from gossipfl.adapters.context import SETTINGS_MAX, NodeContext, Settings
from gossipfl.adapters.loading import add_current_directory
from gossipfl.adapters.source_values import SourceValues
from gossipfl.common.files import read_start
from gossipfl.common.listing import first_names
from gossipfl.common.toml import read_toml
from gossipfl.errors import ConfigError
from gossipfl.protocol.wire.groups import SIZE_MIN

CONFIG: Final = "[tool.flwr.app.config]"
SOURCE_MAX: Final = 16 * 2**20
# Keywords whose values are sent for evaluation, and for training.
EVALUATION: Final = ("on_evaluate_config_fn", "evaluate_config")
TRAINING: Final = ("on_fit_config_fn", "train_config", "proximal_mu")
# Prefixes of a strategy's keywords that need no note: nodes apply them, or never wait for clients.
APPLIED: Final = (*EVALUATION, *TRAINING, "initial_", "min_", "evaluate_fn")
# Flower's strategies that add noise to the clients' updates, and the mods that need them.
NOISING: Final = re.compile(
    r"DifferentialPrivacy\w*(Clipping|Base)|DPFedAvg(Fixed|Adaptive)|(fixed|adaptive)clipping_mod"
)
# Its secure aggregation.
MASKING: Final = re.compile(r"SecAgg(Plus)?Workflow|secagg(plus)?_mod")
# Noise that a client adds itself, with Flower, Opacus or TensorFlow Privacy.
OWN_NOISE: Final = re.compile(
    r"LocalDpMod|PrivacyEngine|\w*DP\w*Optimizer|add_\w*gaussian_noise\w*"
)
# The mods whose absence exposes no update.
DISPENSABLE: Final = re.compile(r"None|[\w.]*(secagg(plus)?|_size)_mod")
# The rounds that are checked for values that cannot be computed.
PROBED: Final = (1, 2, 10, 1000)


def _parse(source: str) -> ast.Module:
    try:
        return ast.parse(source)
    except SyntaxError, ValueError, RecursionError:
        return ast.parse("")


def _read_nodes(source: str) -> list[ast.AST]:
    """All syntax nodes of the project of an app. Its settings count as constants.

    Any project beside the app counts, because a client's class can be used without its ClientApp.
    """
    apps = [source]
    folders = []
    nodes: list[ast.AST] = []
    for path, table, components in _projects(source):
        apps += components.values()
        folders += [path.parent, path.parent / "src"]
        nodes += map(ast.Constant, _table(table, "config").values())
    texts = _sources(*apps, folders=folders)
    return nodes + [node for text in texts for node in ast.walk(_parse(text))]


def _find_names(source: str, pattern: re.Pattern[str]) -> str:
    """Those names in the project of an app that match, for people, or ""."""
    used = sorted(filter(pattern.fullmatch, {*map(_name, _read_nodes(source))}))
    return first_names(used, 5) if used else ""


def find_masking(source: str) -> str:
    """The parts of Flower's secure aggregation that an app names, or "". Raises ConfigError."""
    return _find_names(source, MASKING)


def describe_masking(source: str) -> str:
    """What replaces the app's secure aggregation, or "" if it has none."""
    masking = find_masking(source)
    return masking and (
        f"gossipfl's secure aggregation replaces {masking}. Updates are summed in fixed groups, "
        f"so a sum may cover only {SIZE_MIN} devices"
    )


def _refuse_noising(source: str) -> None:
    """Raises ConfigError if an app relies on its server for the privacy of its updates."""
    if used := _find_names(source, NOISING):
        raise ConfigError(
            f"this app uses {used}, but no ServerApp runs here, so members would get its "
            "updates without differential privacy. Remove that from its project, and add noise in "
            "the client, with Opacus or Flower's LocalDpMod. That also works with "
            "--secure-aggregation"
        )


def find_noise(source: str) -> str:
    """The names by which a client adds noise itself, or ""."""
    return _find_names(source, OWN_NOISE)


def refuse_mods(source: str) -> None:
    """Raises ConfigError if the project has mods, which a bare client lacks. Any can add noise."""
    for node in _read_nodes(source):
        match node:
            case ast.keyword("mods", mods) | ast.Call(ast.Name("ClientApp"), [_, mods]):
                for mod in map(ast.unparse, getattr(mods, "elts", [mods])):
                    if not DISPENSABLE.fullmatch(mod):
                        raise ConfigError(
                            f"--numpy-client would not run the project's mod {mod:.80}, which can "
                            "add noise for privacy. Name its ClientApp with --flower"
                        )


def plan_trainings(source: str, given: Settings, rounds: int | None) -> int | None:
    """How often a node may train the app, or None for no limit. Raises ConfigError.

    rounds: the value of --rounds. It ends the node anyway, but a kill makes it repeat rounds.
    """
    noise = find_noise(source)
    if rounds is not None:
        return rounds if rounds and noise else None
    planned = read_server(source, given).rounds()
    if planned is None and noise:
        raise ConfigError(
            f"this app uses {noise}, so each round spends privacy budget, but no ServerApp shows "
            "its number of rounds. Give that number with --rounds"
        )
    return planned


class Server:
    """Finds the settings that a Flower app's server would send to its clients, and what else it
    does.

    A cluster has no such server, and running it could load data sets or write files. So the values
    of train_config, on_fit_config_fn and the like are computed from its source.

    given: the part of the run config from the command line.
    """

    def __init__(self, source: str, run_config: Settings, given: Settings) -> None:
        self._tree = _parse(source)
        self._keywords = [x for x in ast.walk(self._tree) if isinstance(x, ast.keyword)]
        self.run_config = run_config
        self._given = given

    def config(self, number: int, is_training: bool) -> Settings:
        """The computable settings of a round. Training and evaluation share them."""
        found = self._sent(number, is_training).items()
        return {name: x for name, x in found if isinstance(x, bool | int | float | str)}

    def rounds(self) -> int | None:
        """The number of rounds, or None unless the server has one run of a computable length."""
        values = SourceValues(self._tree, self.run_config, 1)
        numbers = [
            values.value(node) if runs else None
            for call in ast.walk(self._tree)
            if (node := _num_rounds(call)) and (runs := values.runs(call)) is not False
        ]
        stores = (x for x in ast.walk(self._tree) if isinstance(getattr(x, "ctx", 0), ast.Store))
        is_changed = any(isinstance(x, ast.Attribute) and x.attr == "num_rounds" for x in stores)
        is_known = len(numbers) == 1 and not is_changed
        number = self._given.get("num_rounds", numbers[0] if is_known else None)
        return number if isinstance(number, int) and number > 0 else None

    def differences(self) -> Iterator[str]:
        """Sentences on all that the server would do, and that nodes do not."""
        sent = [self._sent(number, kind) for number in PROBED for kind in (True, False)]
        if unknown := sorted({name for each in sent for name, x in each.items() if x is None}):
            yield (
                f"clients do not get the server's {first_names(unknown, 5)}, because its source "
                "does not show the value: compute it in the client from the round, or give "
                "--run-config"
            )
        strategies = [*self._strategies()]
        names = (_name(each.func) or ast.unparse(each.func) for each in strategies)
        ignored = [f"the strategy {x:.60}" for x in names if x not in ("FedAvg", "FedProx")]
        own = [x for each in strategies for x in each.keywords if not _is_one(x.value)]
        ignored += [each.arg for each in own if each.arg and not each.arg.startswith(APPLIED)]
        ignored += [each.arg for each in self._keywords if each.arg == "should_stop"]
        if ignored:
            yield (
                "the ServerApp does not run, and all nodes train and average by gossip; these have "
                f"no effect: {first_names([*dict.fromkeys(ignored)], 12)}"
            )
        if any(keyword.arg == "evaluate_fn" for keyword in self._keywords):
            yield (
                "only `gossipfl swarm` runs evaluate_fn; on devices, call it in the client's "
                "evaluation, or afterwards with the arrays of gossipfl.load_arrays()"
            )

    def _sent(self, number: int, is_training: bool) -> dict[str, Any]:
        """None stands for a value, or the record of a keyword, that cannot be computed."""
        found: dict[str, Any] = {}
        values = SourceValues(self._tree, self.run_config, number)
        for name in (*EVALUATION, *TRAINING) if is_training else (*TRAINING, *EVALUATION):
            for node in (each.value for each in self._keywords if each.arg == name):
                try:
                    value = values.value(node)
                except RecursionError:
                    value = None
                if name == "proximal_mu":  # strategies for messages write it with a hyphen
                    found |= {name: value} | ({} if value is None else {"proximal-mu": value})
                elif not isinstance(node, ast.Constant):
                    found |= value if isinstance(value, dict) else {name: None}
        found = {name: x for name, x in found.items() if isinstance(name, str)}
        # A given value replaces the server's, unless the server computes with it.
        return found | {name: x for name, x in self._given.items() if name not in values.used}

    def _strategies(self) -> Iterator[ast.Call]:
        for node in ast.walk(self._tree):
            match node:
                case ast.keyword("strategy", call) | ast.Assign([ast.Name("strategy")], call):
                    yield from [call] if isinstance(call, ast.Call) else []


def _name(node: ast.AST) -> str:
    """The name that a node uses, or "". An import counts only if it renames."""
    match node:
        case ast.Name(name) | ast.Attribute(_, name) | ast.alias(name, str()):
            return name
        case ast.Constant(str(text)):  # as for getattr, or with its module
            return text.replace(":", ".").rpartition(".")[2]
    return ""


def _num_rounds(node: ast.AST) -> ast.AST | None:
    """The `num_rounds` of a `ServerConfig` or of a strategy's `start`, or Flower's default."""
    if not isinstance(node, ast.Call):
        return None
    named = {each.arg: each.value for each in node.keywords}
    if _name(node.func) == "ServerConfig":
        unnamed = [*node.args, ast.Constant(1)]
    elif _name(node.func) == "start" and (node.args or named):  # that of a thread takes none
        starred = [each for each in node.args if isinstance(each, ast.Starred)]
        unnamed = [*starred, *node.args[2:], ast.Constant(3)]
    else:
        return None
    return named.get("num_rounds") or named.get(None) or unnamed[0]  # None names **arguments


def _is_one(node: ast.expr) -> bool:
    """A fraction of 1 lets all clients take part, as nodes do."""
    return isinstance(node, ast.Constant) and node.value == 1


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
    _refuse_noising(source)
    server = read_server(source, context.run_config)
    run_config = server.config(1, True) | server.run_config
    return attrs.evolve(context, run_config=run_config, sent=server.config)


def read_server(source: str, given: Settings) -> Server:
    """The server of the app's project. Raises ConfigError."""
    project = find_project(source)
    return Server(next(_sources(project.server), ""), {**project.settings, **given}, given)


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
    for path, app, components in _projects(source):
        if _package(source) in map(_package, components.values()):
            settings = dict(_scalars(_table(app, "config"), path))
            if len(settings) > SETTINGS_MAX:
                raise ConfigError(f"{path}: {CONFIG} has more than {SETTINGS_MAX} settings")
            return Project(settings, components.get("serverapp", ""))
    return Project({}, "")


def _projects(source: str) -> Iterator[tuple[Path, Mapping[str, Any], dict[str, str]]]:
    """Each pyproject.toml beside the app, its table for Flower, and the components in that."""
    for directory in _directories(_package(source)):
        path = directory / "pyproject.toml"
        if path.is_file():
            app = _table(read_toml(path), "tool", "flwr", "app")
            yield path, app, {key: str(name) for key, name in _table(app, "components").items()}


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


def _sources(*apps: str, folders: Iterable[Path] = ()) -> Iterator[str]:
    """The texts of the apps' modules, and then of those modules of the project that they import.

    Nothing is imported, because a device can lack packages that only the server needs.
    folders: also searched, because the project may not be installed.
    """
    roots = [root for app in apps for root in _directories(_package(app))]
    roots = [*dict.fromkeys([*roots, *folders])]
    waiting = [*product(roots, (app.partition(":")[0] for app in apps))]
    # Imports are not followed into libraries.
    own = [root for root in roots if not root.name.endswith("-packages")]
    seen = set[Path]()
    for root, module in waiting:
        stem = root.joinpath(*module.split("."))
        for path in filter(Path.is_file, {Path(f"{stem}.py"), stem / "__init__.py"} - seen):
            seen.add(path)
            yield (text := read_start(path, SOURCE_MAX, ConfigError).decode("utf-8-sig", "replace"))
            for node in ast.walk(_parse(text)):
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
