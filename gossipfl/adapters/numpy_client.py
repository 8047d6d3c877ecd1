"""Runs clients with fit and evaluate on lists of arrays, such as Flower's NumPyClient.

Flower is not needed.
https://flower.ai/docs/framework/ref-api/flwr.client.NumPyClient.html
"""

from typing import Any

from gossipfl.adapters.context import NodeContext, RunConfig
from gossipfl.adapters.first_arrays import model_arrays, numbered
from gossipfl.adapters.learner import Trained
from gossipfl.adapters.loading import make
from gossipfl.adapters.metrics import count, evaluation, loss_in
from gossipfl.cluster.arrays import Array
from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation


class NumPyModel:
    """One client. It can keep state between calls."""

    def __init__(self, source: object, context: NodeContext) -> None:
        """source: a client, its class, or a function that returns one. Raises ConfigError."""
        client: Any = source
        if isinstance(source, type) or not hasattr(source, "fit"):
            if not callable(source):
                raise ConfigError(f"--numpy-client names a {type(source).__name__}, not a client")
            client = make(source, context)
        # client_fn functions end with .to_client(), which wraps the client.
        self._client = getattr(client, "numpy_client", client)
        for method in ("fit", "evaluate"):
            if not callable(getattr(self._client, method, None)):
                raise ConfigError(f"the {type(self._client).__name__} has no method {method}")
        self._run_config = context.run_config
        self._sent = context.sent
        self.rounds = 0

    def initial_arrays(self) -> dict[str, Any]:
        """The result of get_parameters if there is one, or the arrays of the client's
        only model.
        """
        if callable(get := getattr(self._client, "get_parameters", None)):
            # Before Flower 1.0, it had no argument.
            arrays = get({}) if signature_of(get).parameters else get()
            if len(arrays):
                return numbered(arrays)
        kept = filter(None, map(model_arrays, getattr(self._client, "__dict__", {}).values()))
        found = next(kept, {})
        return {} if next(kept, None) else found

    def train(self, arrays: list[Array]) -> Trained:
        self.rounds += 1
        config = self._config(is_training=True)
        parameters, samples, metrics = self._parts(self._client.fit(arrays, config))
        return Trained(
            arrays=list(parameters), samples=count(samples), loss=loss_in(metrics), metrics=metrics
        )

    def evaluate(self, arrays: list[Array]) -> Evaluation:
        config = self._config(is_training=False)
        loss, samples, metrics = self._parts(self._client.evaluate(arrays, config))
        if not count(samples):
            return NOT_JUDGED
        return evaluation({"loss": loss} | metrics, float(loss), count(samples))

    def _config(self, *, is_training: bool) -> dict[str, Any]:
        sent = self._sent(self.rounds, is_training)
        return RunConfig({**self._run_config, **sent, "server_round": self.rounds})

    @staticmethod
    def _parts(result: Any) -> tuple[Any, Any, dict[str, Any]]:
        if not isinstance(result, tuple) or len(result) != 3 or not isinstance(result[2], dict):
            raise TrainingFailed("the client returned no (value, number of rows, metrics)")
        return result
