"""Runs an unmodified Flower ClientApp with the messages that a Flower server would send.

Supports functions registered with @app.train() and @app.evaluate(), and client_fn.
https://flower.ai/docs/framework/ref-api/flwr.clientapp.ClientApp.html
"""

import inspect
from collections.abc import Mapping, Sequence
from copy import copy
from typing import Any, Final

from flwr.app import Array as FlowerArray
from flwr.app import ArrayRecord, ConfigRecord, Context, Message, Metadata, RecordDict
from flwr.clientapp import ClientApp

from gossipfl.adapters.context import MissingSetting, NodeContext
from gossipfl.adapters.learner import Trained
from gossipfl.adapters.metrics import evaluation, loss_in, rows_in
from gossipfl.adapters.project import MASKING
from gossipfl.adapters.running_statistics import names_for_app
from gossipfl.cluster.arrays import Array, ArrayLayout
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation

GET_PARAMETERS: Final = "get_parameters"
STATUSES: Final = ("fitres.status", "evaluateres.status")  # Flower adds them for a client_fn
ENDLESS_S: Final = 1e12  # time of expiry, since 1970; local messages do not expire


class SentConfig(ConfigRecord):  # type: ignore[misc]  # checked without Flower
    """Settings in a message. The error for a missing one names the option that sets it."""

    def __getitem__(self, key: str) -> Any:
        if key not in self:
            raise MissingSetting(key, "--run-config")
        return super().__getitem__(key)


class SentRecords(RecordDict):  # type: ignore[misc]  # checked without Flower
    """The content of a message. The error for a missing record names those that exist."""

    def __getitem__(self, key: str) -> Any:
        if key not in self:
            raise MissingRecord(key, [*self])
        return super().__getitem__(key)


class MissingRecord(KeyError):
    """For the app it is an ordinary KeyError."""

    def __init__(self, key: str, names: Sequence[str]) -> None:
        super().__init__(key)
        self._names = names

    def __str__(self) -> str:
        return (
            f"{self.args[0]!r}; read {' or '.join(map(repr, self._names))} instead. A server's "
            "arrayrecord_key and configrecord_key do not apply"
        )


class FlowerModel:
    """A ClientApp and the context that it keeps between messages.

    masking: its mod of Flower's secure aggregation, or "". That needs a server, so it does not run.
    """

    def __init__(self, app: object, layout: ArrayLayout, context: NodeContext) -> None:
        """Raises ConfigError if `app` is not a ClientApp."""
        if not isinstance(app, ClientApp):
            raise ConfigError(f"--flower names a {type(app).__name__}, not a flwr ClientApp")
        self.masking = ""
        self._app = copy(app)
        self._app._call = app._call and self._unmasked(app._call)
        registered = app._registered_funcs.items()
        self._app._registered_funcs = {name: self._unmasked(call) for name, call in registered}
        self._names = names_for_app(layout.names)
        self._context = flower_context(context)
        self._sent = context.sent
        self.rounds = 0

    def _unmasked(self, call: Any) -> Any:
        """A function of the app with all its other mods, which Flower nests in closures."""
        is_mod = inspect.isfunction(call) and call.__code__.co_freevars == ("_ffn", "_mod")
        if not is_mod:
            return call
        inner, mod = (cell.cell_contents for cell in call.__closure__)
        rest = self._unmasked(inner)
        if not MASKING.fullmatch(getattr(mod, "__name__", "")):
            return lambda message, context: mod(message, context, rest)
        self.masking = mod.__name__
        return rest

    def initial_arrays(self) -> dict[str, Any]:
        """The initial arrays of an app with a client_fn whose client has get_parameters."""
        if not _is_legacy(self._app):
            return {}
        question = RecordDict({"getparametersins.config": ConfigRecord({})})
        reply = _reply(self._app, self._context, GET_PARAMETERS, question)
        # A client without get_parameters replies with a placeholder without data.
        found = _only_arrays(reply).items()
        return {name: array.numpy() for name, array in found if array.data}

    def train(self, arrays: list[Array]) -> Trained:
        """Send a message of type train, and return the reply."""
        self.rounds += 1
        reply = self._ask("train", "fitins", arrays)
        metrics = _metrics(reply)
        returned = _named(_only_arrays(reply), self._names)
        return Trained(
            arrays=returned, samples=rows_in(metrics), loss=loss_in(metrics), metrics=metrics
        )

    def evaluate(self, arrays: list[Array]) -> Evaluation:
        """Send a message of type evaluate.

        The result has no samples if the app does not support it.
        """
        if not _is_legacy(self._app) and not _can_evaluate(self._app):
            return NOT_JUDGED
        metrics = _metrics(self._ask("evaluate", "evaluateins", arrays))
        return evaluation(metrics, None, rows_in(metrics))

    def _ask(self, kind: str, legacy: str, arrays: Sequence[Array]) -> RecordDict:
        pairs = zip(self._names, arrays, strict=True)
        record = ArrayRecord({name: FlowerArray(array) for name, array in pairs})
        prefix = ""
        number = "server-round"
        if _is_legacy(self._app):
            prefix = f"{legacy}."
            number = "server_round"
        sent = self._sent(self.rounds, kind == "train")
        config = SentConfig({**self._context.run_config, **sent, number: self.rounds})
        name = "parameters" if prefix else "arrays"
        content = SentRecords({f"{prefix}{name}": record, f"{prefix}config": config})
        return _reply(self._app, self._context, _message_type(self._app, kind), content)


def flower_context(context: NodeContext) -> Context:
    """The same information as Flower's own object."""
    return Context(
        run_id=context.run_id,
        node_id=context.node_id,
        node_config=context.node_config,
        state=RecordDict(),
        run_config=context.run_config,
    )


def _is_legacy(app: ClientApp) -> bool:
    """Whether the app was made from a client_fn. Flower has no public attribute for this."""
    return app._call is not None


def _actions(app: ClientApp, kind: str) -> list[str]:
    """The names in `@app.train("name")` or `@app.evaluate("name")`. Without one, "default"."""
    registered = (name.partition(".") for name in app._registered_funcs)
    return [action for own_kind, _, action in registered if own_kind == kind]


def _can_evaluate(app: ClientApp) -> bool:
    """Evaluation is optional, so an app with several named functions trains without it."""
    actions = _actions(app, "evaluate")
    return "default" in actions or len(actions) == 1


def _message_type(app: ClientApp, kind: str) -> str:
    """Selects the app's default function of this kind, or its only one. Raises TrainingFailed."""
    actions = _actions(app, kind)
    if not actions or "default" in actions:
        return kind
    if len(actions) > 1:
        raise TrainingFailed(
            f"the app has several functions for {kind}, {' and '.join(actions)}; register the "
            f"one to run with @app.{kind}()"
        )
    return f"{kind}.{actions[0]}"


def _reply(app: ClientApp, context: Context, kind: str, content: RecordDict) -> RecordDict:
    # Flower's usual constructor needs the identity of a process that Flower started.
    metadata = Metadata(
        run_id=context.run_id,
        message_id="gossipfl",
        src_node_id=context.node_id,
        dst_node_id=context.node_id,
        reply_to_message_id="",
        group_id="",
        created_at=0.0,
        ttl=ENDLESS_S,
        message_type=kind,
    )
    reply = app(Message(content=content, metadata=metadata), context)
    if reply.has_error():
        raise TrainingFailed(f"the app replied with an error: {reply.error.reason or 'no reason'}")
    return reply.content


def _only_arrays(content: RecordDict) -> ArrayRecord:
    records = list(content.array_records.values())
    if len(records) != 1:
        raise TrainingFailed(f"the app's reply has {len(records)} array records, not 1")
    return records[0]


def _named(record: ArrayRecord, names: Sequence[str]) -> list[object]:
    """The arrays in the agreed order: by name, or as they are if a client_fn gave them no names."""
    unnamed = list(record) == [str(place) for place in range(len(record))]
    if not unnamed and set(record) != set(names):
        odd = sorted(set(record) ^ set(names))[:3]
        raise TrainingFailed(f"the app's reply has other arrays than agreed: {', '.join(odd)}")
    return [array.numpy() for array in (record.values() if unnamed else map(record.get, names))]


def _metrics(content: RecordDict) -> Mapping[str, Any]:
    """All metrics, with those of a client_fn last."""
    found: dict[str, Any] = {}
    for records in (content.metric_records, content.config_records):
        for name, record in records.items():
            if name not in STATUSES:
                found |= dict(record)
    return found
