"""Finds the weights with which the cluster of an app begins, and which of them are frozen.

The vector is too long to sign, so the manifest has its hash. Older clusters agree on each array as
a constant, or as a mean and a spread from which all nodes draw the same values.
"""

import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import arrays_of_server, find_named, open_model
from gossipfl.adapters.learner import guarded
from gossipfl.adapters.loading import load
from gossipfl.adapters.project import find_project, with_project_settings
from gossipfl.adapters.running_statistics import name_statistics
from gossipfl.cluster.arrays import (
    Array,
    ArrayLayout,
    ArraySpec,
    describe,
    freeze,
    reader_of,
    start_of,
)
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

    may_train: whether the weights may be the result of a training, which all members would get.
    say: gets a sentence if the weights may differ from those that Flower would use.
    """

    framework: str
    source: str
    context: NodeContext
    seed: int
    arrays: str | None = None
    may_train: bool = True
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
        specs = describe(named)
        fixed = guarded("making of arrays", marked_frozen, named, modules)
        layout = ArrayLayout(specs)
        if not fixed and self.arrays is None and layout.size > PARAMETERS_MAX:
            fixed = self._find_unchanged(named, layout)
        with_frozen = freeze(specs, fixed)
        return named, with_frozen if ArrayLayout(with_frozen).size else specs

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
                    self.framework,
                    self.source,
                    self.arrays,
                    self.context,
                    trained=trained,
                    may_train=self.may_train,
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

    def _find_unchanged(self, named: Mapping[str, Array], layout: ArrayLayout) -> set[str]:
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


@contextmanager
def noting_modules() -> Iterator[list[Any]]:
    """Lists the PyTorch modules whose state_dict is read in this block.

    Flower's clients and servers hand over only copies of the arrays, which lack requires_grad.
    """
    modules: list[Any] = []
    kind = getattr(getattr(sys.modules.get("torch"), "nn", None), "Module", None)
    if kind is None:
        yield modules
        return
    original = kind.state_dict

    def state_dict(module: Any, *arguments: Any, **keywords: Any) -> Any:
        if keywords.get("destination") is None:  # not a part of another module
            modules.append(module)
        return original(module, *arguments, **keywords)

    kind.state_dict = state_dict
    try:
        yield modules
    finally:
        kind.state_dict = original


def marked_frozen(named: Mapping[str, Any], modules: Sequence[Any]) -> set[str]:
    """The names of the arrays that are PyTorch parameters without requires_grad.

    Buffers lack it too, but training can change them.
    """
    shapes = [np.shape(array) for array in named.values()]
    for module in reversed(modules):
        state = module.state_dict(keep_vars=True)
        has_names = named.keys() <= state.keys()
        tensors = [state[name] for name in named] if has_names else list(state.values())
        if [getattr(tensor, "shape", None) for tensor in tensors] != shapes:
            continue
        if not any(tensor.requires_grad for tensor in tensors):  # the app trains another way
            return set()
        fixed = {id(each) for each in module.parameters() if not each.requires_grad}
        return {name for name, tensor in zip(named, tensors, strict=True) if id(tensor) in fixed}
    return set()


def left_unchanged(
    named: Mapping[str, Any], train: Callable[[list[Any]], Sequence[Any]]
) -> set[str]:
    """The names of the arrays that two trainings do not change.

    One is too few: a layer has no gradient while the next one is still zero.
    """
    unchanged = set(named)
    arrays: Sequence[Any] = list(named.values())
    for _ in range(2):
        arrays = train([np.array(array) for array in arrays])
        pairs = zip(named.items(), arrays, strict=True)
        unchanged &= {name for (name, first), array in pairs if np.array_equal(first, array)}
        if not unchanged:
            break
    return unchanged
