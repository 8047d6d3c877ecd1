"""Runs a Flower ServerApp until it would send messages, for its first arrays and its evaluation.

https://flower.ai/docs/framework/ref-api/flwr.serverapp.ServerApp.html
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Final, NoReturn

from flwr.app import Array, ArrayRecord, Context
from flwr.server.workflow import DefaultWorkflow
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import Strategy

from gossipfl.adapters.first_arrays import numbered
from gossipfl.adapters.metrics import named_metrics
from gossipfl.common.signatures import signature_of

Evaluate = Callable[[int, dict[str, Any]], dict[str, float]]
# Among the arguments of a start: a strategy of flwr.server, which has them itself.
LEGACY: Final = "legacy strategy"


class _Started(BaseException):
    """The app has started its strategy. As a BaseException, it passes the app's own handlers."""


class _NoGrid:
    """Takes the place of the connection to Flower's nodes."""

    def __getattr__(self, name: str) -> NoReturn:
        raise _Started


def server_arrays(app: object, context: Context) -> dict[str, Any]:
    """Arrays by name with which the app starts its strategy, or {} if it gives none."""
    if not isinstance(app, ServerApp):
        return {}
    arguments = _start_arguments(app, context)
    if LEGACY in arguments:
        return _parameters(arguments[LEGACY])
    arrays = arguments.get("initial_arrays", {})
    return {name: array.numpy() for name, array in arrays.items()}


def server_evaluation(app: object, context: Context) -> Evaluate | None:
    """The app's `evaluate_fn`, for a round and arrays by name. None if it has none."""
    if not isinstance(app, ServerApp):
        return None
    arguments = _start_arguments(app, context)
    if LEGACY in arguments:
        strategy = arguments[LEGACY]
        if strategy is None:
            return None
        is_flowers = type(strategy).evaluate.__module__.startswith("flwr.")
        if is_flowers and getattr(strategy, "evaluate_fn", True) is None:
            return None
        return partial(_evaluate_parameters, strategy)
    function = arguments.get("evaluate_fn")
    return None if function is None else partial(_evaluate_record, function)


def _evaluate_record(function: Any, number: int, arrays: dict[str, Any]) -> dict[str, float]:
    record = ArrayRecord({name: Array(array) for name, array in arrays.items()})
    return _numbers(function(number, record) or {})


def _evaluate_parameters(strategy: Any, number: int, arrays: dict[str, Any]) -> dict[str, float]:
    from flwr.common import ndarrays_to_parameters

    result = strategy.evaluate(number, ndarrays_to_parameters([*arrays.values()]))
    if result is None:
        return {}
    loss, metrics = result
    return _numbers({"loss": float(loss), **metrics})


def _numbers(metrics: Mapping[str, Any]) -> dict[str, float]:
    return {name: metric.value for name, metric in named_metrics(metrics, 1).items()}


def _start_arguments(app: ServerApp, context: Context) -> dict[str, Any]:
    """The arguments by name with which the app starts its strategy."""
    if app._server_fn is not None:  # Flower has no public attribute for it
        return {LEGACY: app._server_fn(context).strategy}
    found: dict[str, Any] = {}
    with _strategies_that_only_note(found), suppress(_Started):
        app(_NoGrid(), context)
    return found


def _parameters(strategy: Any) -> dict[str, Any]:
    from flwr.common import parameters_to_ndarrays

    given = strategy.initialize_parameters(None) if strategy is not None else None
    return {} if given is None else numbered(parameters_to_ndarrays(given))


@contextmanager
def _strategies_that_only_note(found: dict[str, Any]) -> Iterator[None]:
    """In this block, the start of a strategy or workflow stores its arguments, and ends the app."""
    names = list(signature_of(Strategy.start).parameters)

    def start(*arguments: Any, **keywords: Any) -> NoReturn:
        found.update(zip(names, arguments, strict=False), **keywords)
        raise _Started

    def run(_: object, grid: object, context: Any) -> NoReturn:
        found[LEGACY] = context.strategy
        raise _Started

    original_run = DefaultWorkflow.__call__
    DefaultWorkflow.__call__ = run
    changed = {kind: kind.__dict__["start"] for kind in _kinds(Strategy) if "start" in vars(kind)}
    for kind in changed:
        kind.start = start
    try:
        yield
    finally:
        DefaultWorkflow.__call__ = original_run
        for kind, original in changed.items():
            kind.start = original


def _kinds(kind: type[Any]) -> Iterator[type[Any]]:
    yield kind
    for each in kind.__subclasses__():
        yield from _kinds(each)
