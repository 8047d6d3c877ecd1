"""Finds the settings that a Flower app's server would send to its clients, and what else it does.

A cluster has no such server, and running it could load data sets or write files. So the values of
train_config, on_fit_config_fn and the like are computed from its source.
"""

import ast
import re
from collections.abc import Iterable, Iterator
from typing import Any, Final

from gossipfl.adapters.context import Settings
from gossipfl.adapters.source_values import SourceValues
from gossipfl.common.listing import first_names
from gossipfl.errors import ConfigError

# Keywords whose values are sent for evaluation, and for training.
EVALUATION: Final = ("on_evaluate_config_fn", "evaluate_config")
TRAINING: Final = ("on_fit_config_fn", "train_config", "proximal_mu")
# Prefixes of a strategy's keywords that need no note: nodes apply them, or never wait for clients.
APPLIED: Final = (*EVALUATION, *TRAINING, "initial_", "min_", "evaluate_fn")
# Flower's strategies and workflows that protect the clients' updates, and the mods that need them.
PROTECTING: Final = re.compile(
    r"DifferentialPrivacy\w*(Clipping|Base)|DPFedAvg(Fixed|Adaptive)|SecAgg(Plus)?Workflow"
    r"|(secagg|secaggplus|fixedclipping|adaptiveclipping)_mod"
)
# The rounds that are checked for values that cannot be computed.
PROBED: Final = (1, 2, 10, 1000)


def parse(source: str) -> ast.Module:
    try:
        return ast.parse(source)
    except SyntaxError, ValueError, RecursionError:
        return ast.parse("")


def refuse_protection(sources: Iterable[str]) -> None:
    """Raises ConfigError if an app relies on its server for the privacy of its updates."""
    names = {_name(node) for source in sources for node in ast.walk(parse(source))}
    if used := sorted(filter(PROTECTING.fullmatch, names)):
        raise ConfigError(
            f"this app uses {first_names(used, 5)}, but no ServerApp runs here, so members would "
            "get its updates without differential privacy or secure aggregation. Remove that from "
            "the app, and add noise in the client with LocalDpMod or Opacus. Or train a model of "
            "gossipfl with --privacy or --secure-aggregation"
        )


class Server:
    """given: the part of the run config from the command line."""

    def __init__(self, source: str, run_config: Settings, given: Settings) -> None:
        self._tree = parse(source)
        self._keywords = [x for x in ast.walk(self._tree) if isinstance(x, ast.keyword)]
        self._run_config = run_config
        self._given = given

    def config(self, number: int, is_training: bool) -> Settings:
        """The computable settings of a round. Training and evaluation share them."""
        found = self._sent(number, is_training).items()
        return {name: x for name, x in found if isinstance(x, bool | int | float | str)}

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
        values = SourceValues(self._tree, self._run_config, number)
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
    return ""


def _is_one(node: ast.expr) -> bool:
    """A fraction of 1 lets all clients take part, as nodes do."""
    return isinstance(node, ast.Constant) and node.value == 1
