"""Serverless federated learning by encrypted gossip for clusters of edge devices."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from gossipfl.api.apps import load_arrays, load_estimator
    from gossipfl.api.comparison import Comparison, compare
    from gossipfl.api.estimators import GossipClassifier, GossipRegressor
    from gossipfl.api.layers import Sequential
    from gossipfl.api.model import Model, load, train
    from gossipfl.api.node import Node
    from gossipfl.api.recording import record
    from gossipfl.api.simulate import simulate
    from gossipfl.api.simulation import Simulation
    from gossipfl.api.table import Table, read
    from gossipfl.api.trials import Gains, Replay, compare_devices, replay
    from gossipfl.errors import ConfigError, DataError, GossipFLError, StateError
    from gossipfl.learning.models.layers import (
        GRU,
        AveragePool1D,
        AveragePool2D,
        Conv1D,
        Conv2D,
        Dense,
        Dropout,
        FastGRNN,
        GlobalAverage,
        GroupNorm,
        LayerNorm,
        MaxPool1D,
        MaxPool2D,
        Positions,
        ReLU,
        Sigmoid,
        Tanh,
        TransformerBlock,
    )

__version__ = "0.14.0"
__all__ = [
    "GRU",
    "AveragePool1D",
    "AveragePool2D",
    "Comparison",
    "ConfigError",
    "Conv1D",
    "Conv2D",
    "DataError",
    "Dense",
    "Dropout",
    "FastGRNN",
    "Gains",
    "GlobalAverage",
    "GossipClassifier",
    "GossipFLError",
    "GossipRegressor",
    "GroupNorm",
    "LayerNorm",
    "MaxPool1D",
    "MaxPool2D",
    "Model",
    "Node",
    "Positions",
    "ReLU",
    "Replay",
    "Sequential",
    "Sigmoid",
    "Simulation",
    "StateError",
    "Table",
    "Tanh",
    "TransformerBlock",
    "__version__",
    "compare",
    "compare_devices",
    "load",
    "load_arrays",
    "load_estimator",
    "read",
    "record",
    "replay",
    "simulate",
    "train",
]

# Modules of the names above; all others are layers.
_PLACES = {
    "Comparison": "gossipfl.api.comparison",
    "ConfigError": "gossipfl.errors",
    "DataError": "gossipfl.errors",
    "Gains": "gossipfl.api.trials",
    "GossipClassifier": "gossipfl.api.estimators",
    "GossipFLError": "gossipfl.errors",
    "GossipRegressor": "gossipfl.api.estimators",
    "Model": "gossipfl.api.model",
    "Node": "gossipfl.api.node",
    "Replay": "gossipfl.api.trials",
    "Sequential": "gossipfl.api.layers",
    "Simulation": "gossipfl.api.simulation",
    "StateError": "gossipfl.errors",
    "Table": "gossipfl.api.table",
    "compare": "gossipfl.api.comparison",
    "compare_devices": "gossipfl.api.trials",
    "load": "gossipfl.api.model",
    "load_arrays": "gossipfl.api.apps",
    "load_estimator": "gossipfl.api.apps",
    "read": "gossipfl.api.table",
    "record": "gossipfl.api.recording",
    "replay": "gossipfl.api.trials",
    "simulate": "gossipfl.api.simulate",
    "train": "gossipfl.api.model",
}


def __getattr__(name: str) -> Any:
    """Import what a program uses when it is first used: commands start without it."""
    from importlib import import_module

    if name == "errors":
        return import_module("gossipfl.errors")
    if name not in __all__:
        raise AttributeError(f"module 'gossipfl' has no attribute {name!r}")
    found = getattr(import_module(_PLACES.get(name, "gossipfl.learning.models.layers")), name)
    import_module("gossipfl.api.signatures").show_options(name, found)
    globals()[name] = found
    return found


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
