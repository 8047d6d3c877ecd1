"""Finds the weights with which the cluster of an app begins, and which of them are frozen.

The vector is too long to sign, so the manifest has its hash. Older clusters agree on each array as
a constant, or as a mean and a spread from which all nodes draw the same values.
"""

import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.fixed_arrays import left_unchanged, marked_frozen, noting_modules
from gossipfl.adapters.frameworks import arrays_of_server, find_named, open_model
from gossipfl.adapters.learner import guarded
from gossipfl.adapters.loading import load
from gossipfl.adapters.project import find_project, with_project_settings
from gossipfl.adapters.running_statistics import name_statistics
from gossipfl.cluster.arrays import Array, ArraySpec, Layout, describe, freeze, reader_of, start_of
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.pieces import hash_pieces
from gossipfl.cluster.start import Read, Start
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.learning.models.sizes import PARAMETERS_MAX

TREE_LIBRARIES: Final = ("xgboost", "lightgbm", "catboost")
ONLY_ARRAYS: Final = (
    "Nodes average float arrays of fixed shapes, and trees such as XGBoost's have no mean. Use a "
    "neural network or a linear model, or give the table to `gossipfl node --data FILE`"
)


@frozen(kw_only=True)
class WeightSearch:
    """source: names the app.  arrays: the value of --arrays.  seed: for PyTorch's random layers.

    say: gets a sentence if the weights may differ from those that Flower would use.
    """

    framework: str
    source: str
    context: NodeContext
    seed: int
    arrays: str | None = None
    say: Callable[[str], None] = lambda _: None

    def find(self, *, trained: bool) -> tuple[dict[str, Array], tuple[ArraySpec, ...]]:
        """The arrays and their descriptions. Raises ConfigError or TrainingFailed.

        trained: whether an estimator has to be fitted.
        """
        self._load()
        with noting_modules() as modules:
            made = self._make(trained=trained)
        named = {name: np.array(array) for name, array in made.items()}  # the app keeps its own
        if not any(array.dtype.kind == "f" and array.size for array in named.values()):
            raise ConfigError(f"the app's model has no float array. {ONLY_ARRAYS}")
        specs = describe(named, kept=True)
        fixed = guarded("making of arrays", marked_frozen, named, modules)
        layout = Layout(specs)
        if not fixed and self.arrays is None and layout.size > PARAMETERS_MAX:
            fixed = self._find_unchanged(named, layout)
        with_frozen = freeze(specs, fixed)
        return named, with_frozen if Layout(with_frozen).size else specs

    def own_weights(self, manifest: ForeignManifest) -> Read | None:
        """What the app makes on this device, if that has the cluster's shapes.

        Raises ConfigError if there is no such app.
        """
        self._load()
        with suppress(ConfigError, TrainingFailed), _seeded(self.seed):
            named = find_named(self.framework, self.source, None, self.context)
            return reader_of(named, manifest.arrays)
        return None

    def _load(self) -> None:
        """Imports PyTorch, if the app uses it."""
        with_project_settings(self.source, self.context)  # its error says more than that of `load`
        load(self.arrays or self.source)

    def _make(self, *, trained: bool) -> dict[str, Any]:
        """As in Flower, the server's weights come before those of a client."""
        if self.arrays is None and (named := self._of_server()):
            return name_statistics(named)
        try:
            with _seeded(self.seed):
                return find_named(
                    self.framework, self.source, self.arrays, self.context, trained=trained
                )
        except (ConfigError, TrainingFailed) as error:
            for library in filter(sys.modules.get, TREE_LIBRARIES):
                raise ConfigError(f"the app uses {library}. {ONLY_ARRAYS} ({error})") from None
            raise

    def _of_server(self) -> dict[str, Any]:
        if self.framework not in ("flower", "numpy-client"):
            return {}
        context = with_project_settings(self.source, self.context)
        server = find_project(self.source).server
        try:
            with _seeded(self.seed):
                return guarded("server", arrays_of_server, server, context)
        except (ConfigError, TrainingFailed) as error:
            self.say(f"the first weights are the client's, not the server's: {error}")
            return {}

    def _find_unchanged(self, named: Mapping[str, Array], layout: Layout) -> set[str]:
        """Many apps freeze layers only while they train, or leave them out of the optimizer."""
        context = evolve(with_project_settings(self.source, self.context), state={})
        try:
            model = guarded("start", open_model, self.framework, load(self.source), layout, context)
            return guarded("training", left_unchanged, named, lambda x: model.train(x).arrays)
        except (ConfigError, TrainingFailed) as error:
            self.say(f"all arrays count as trained, because the app cannot train here: {error}")
            return set()


def starting_with(manifest: ForeignManifest, named: Mapping[str, Array]) -> ForeignManifest:
    """The agreement whose nodes begin with exactly these arrays."""
    if not manifest.has_frozen and not any(array.any() for array in named.values()):
        return manifest  # the descriptions mean zeros
    if not manifest.is_large:
        return evolve(manifest, start=start_of(named, manifest.arrays))
    read = reader_of(named, manifest.arrays)
    hashes = hash_pieces(read, manifest.layout.bytes)
    return evolve(manifest, start=Start.in_pieces(hashes, read), pieces=hashes)


@contextmanager
def _seeded(seed: int) -> Iterator[None]:
    torch: Any = sys.modules.get("torch")
    if not hasattr(torch, "default_generator"):
        yield
        return
    with torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(seed)
        yield
