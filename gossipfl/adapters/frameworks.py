"""Creates a learner from "package.module:name", for all frameworks."""

import inspect
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import ModuleType
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.adapters.context import NodeContext, RunConfig
from gossipfl.adapters.first_arrays import model_arrays, named_arrays, numbered
from gossipfl.adapters.learner import ClientModel, ForeignLearner, ForeignModel, Trained, guarded
from gossipfl.adapters.loading import load, make
from gossipfl.adapters.metrics import count, evaluation, loss_in
from gossipfl.adapters.project import (
    find_masking,
    find_noise,
    find_project,
    refuse_mods,
    with_project_settings,
)
from gossipfl.adapters.running_statistics import name_statistics
from gossipfl.adapters.sklearn import EstimatorModel
from gossipfl.adapters.torch import ModuleModel
from gossipfl.cluster.arrays import Array, ArrayLayout
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.signatures import signature_of
from gossipfl.common.systems.processes import preload_for_workers
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation

DIFFERENCES_MAX: Final = 4
# Names such as load_model or create_initial_parameters. Other functions of the app are not called.
MAKER: Final = re.compile(
    r"(load|get|create|make|build|init\w*)_(\w*_)?(model|net|network|param\w*|weights)"
)


class NumPyModel:
    """One client. It can keep state between calls.

    Flower is not needed.
    https://flower.ai/docs/framework/ref-api/flwr.client.NumPyClient.html
    """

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


def make_learner(manifest: ForeignManifest, source: str, context: NodeContext) -> ForeignLearner:
    """The learner for the app that `source` names. It trains once, as a test.

    Raises ConfigError or TrainingFailed if the app does not fit the agreement.
    """
    preload_for_workers(source)
    context = with_project_settings(source, context)
    if manifest.framework == "numpy-client":
        refuse_mods(source)
    found = load(source)

    def opened() -> ForeignModel:
        own = evolve(context, state={})
        model = guarded("start", open_model, manifest.framework, found, manifest.layout, own)
        check_masking(manifest, source, getattr(model, "masking", ""))
        return model

    learner = ForeignLearner(manifest.layout, opened(), corrected=manifest.corrected)
    try:
        learner.try_out(manifest.initial())
    except TrainingFailed as error:
        failure = str(error)
    else:
        learner.renew_client(opened)
        return learner
    del learner  # its client can hold a port or a camera that the next one opens
    difference = _difference(manifest, source, evolve(context, state={}))
    if difference:
        raise TrainingFailed(
            f"this app's arrays differ from the cluster's: {difference}. Build the same model on "
            f"all devices, also for classes that one of them lacks. With the cluster's, {failure}"
        )
    raise TrainingFailed(failure)


def check_masking(manifest: ForeignManifest, source: str, removed: str = "") -> None:
    """Raises ConfigError if the app has Flower's secure aggregation, and the cluster has none.

    removed: such a mod that the app's source may not show.
    """
    if not manifest.has_groups and (masking := removed or find_masking(source)):
        raise ConfigError(
            f"this app uses {masking}, but cluster {manifest.cluster} is without secure "
            "aggregation, so members would get its updates. Make a cluster with "
            "--secure-aggregation"
        )


def _difference(manifest: ForeignManifest, source: str, context: NodeContext) -> str:
    """How the arrays that the app makes by itself differ from the cluster's, or "".

    It only explains a failure, because many apps replace their arrays by those that they get.
    """
    try:
        own = find_named(manifest.framework, source, None, context)
    except ConfigError, TrainingFailed:
        return ""
    agreed = manifest.layout.specs
    differences = []
    if len(own) != len(agreed):
        differences.append(f"it has {len(own)} arrays, and the cluster {len(agreed)}")
    for spec, array in zip(agreed, own.values(), strict=False):
        shape = np.shape(array)
        if shape != spec.shape:
            differences.append(f"array {spec.name} has the shape {shape} instead of {spec.shape}")
    if len(differences) > DIFFERENCES_MAX:
        differences[DIFFERENCES_MAX:] = [f"and {len(differences) - DIFFERENCES_MAX} more"]
    return "; ".join(differences)


def open_model(
    framework: str, found: Any, layout: ArrayLayout, context: NodeContext
) -> ForeignModel:
    if framework == "flower":
        from gossipfl.adapters.flower import FlowerModel  # takes a second, needs flwr

        return FlowerModel(found, layout, context)
    if framework == "numpy-client":
        return NumPyModel(found, context)
    return _make_task(framework, found, context)


def _make_task(framework: str, found: Any, context: NodeContext) -> EstimatorModel | ModuleModel:
    task = make(found, context)
    return EstimatorModel(task) if framework == "sklearn" else ModuleModel(task)


def find_named(
    framework: str,
    source: str,
    arrays: str | None,
    context: NodeContext,
    *,
    trained: bool = False,
    may_train: bool = True,
) -> dict[str, Any]:
    """The arrays that the app `source` trains, by name.

    trained: whether an estimator has to be fitted.
    may_train: whether they may be the result of a client's training.

    `arrays` can name a function that returns them.

    Raises ConfigError or TrainingFailed.
    """
    preload_for_workers(source)
    context = with_project_settings(source, context)
    if arrays is not None:
        named = guarded("making of arrays", named_arrays, make(load(arrays), context))
    elif framework in ("sklearn", "torch"):
        found = load(source)
        named = guarded("making of arrays", _of_task, framework, found, context, trained)
    else:
        named = _of_client(framework, source, context, may_train=may_train)
    return name_statistics(named)


def _of_task(framework: str, found: Any, context: NodeContext, trained: bool) -> dict[str, Any]:
    model = _make_task(framework, found, context)
    if isinstance(model, EstimatorModel) and (trained or model.is_fitted):
        return model.trained_arrays()
    return model.initial_arrays()


def _of_client(
    framework: str, source: str, context: NodeContext, *, may_train: bool
) -> dict[str, Any]:
    """The arrays of a client: its own answer, the model in the app's modules, the arrays with which
    its server starts, or the result of its first training.
    """
    found = load(source)
    model = guarded("start", open_model, framework, found, ArrayLayout([]), context)
    assert isinstance(model, ClientModel)
    named = guarded("making of arrays", model.initial_arrays)
    if named:
        return named
    try:
        return find_offered(_modules(source), context)
    except ConfigError as unknown:
        with suppress(TrainingFailed, ConfigError, ImportError):
            if found := guarded("server", arrays_of_server, find_project(source).server, context):
                return found
        if not may_train or find_noise(source):  # that training would spend privacy budget
            raise
        with suppress(TrainingFailed, ConfigError):  # most clients need arrays for training
            trained = guarded("training", model.train, [])
            if trained.arrays:
                return named_arrays(list(trained.arrays))
        raise unknown from None


def arrays_of_server(source: str, context: NodeContext) -> dict[str, Any]:
    """The arrays with which the ServerApp `source` starts, or {}."""
    if not source:
        return {}
    from gossipfl.adapters.flower import flower_context
    from gossipfl.adapters.flower_server import server_arrays

    return server_arrays(load(source), flower_context(context))


def _modules(source: str) -> list[ModuleType]:
    """The modules of the app and of its server, if its project names one.

    The server often creates the initial arrays.
    """
    server = find_project(source).server
    with suppress(ConfigError):  # a device can lack packages that only the server needs
        if server:
            load(server)
    names = [spec.partition(":")[0] for spec in (source, server)]
    return [sys.modules[name] for name in names if name in sys.modules]


def find_offered(modules: list[ModuleType], context: NodeContext) -> dict[str, Any]:
    """Arrays by name of the only model that the app's modules can create.

    They need a torch module's class, or a function with the name of a model factory. Its arguments
    can come from the run config. Raises ConfigError unless there is exactly one model.
    """
    made: dict[object, tuple[str, dict[str, Any]]] = {}  # the first model with these shapes
    for maker in _makers(modules):
        if arrays := _make(maker, context):
            shapes = tuple(array.shape for array in arrays.values())
            made.setdefault(shapes, (f"{maker.__module__}:{maker.__qualname__}", arrays))
    if len(made) == 1:
        return next(iter(made.values()))[1]
    package = modules[0].__name__.rpartition(".")[0]
    sizes = {name: sum(each.size for each in arrays.values()) for name, arrays in made.values()}
    example = max(sizes, key=sizes.__getitem__, default=f"{package or 'app'}.task:Net")
    raise ConfigError(
        "the app does not say which arrays it trains: name the torch module's class, or a function "
        f"that returns the model or its first arrays, such as --arrays {example}"
    )


def _makers(modules: list[ModuleType]) -> Iterator[Callable[..., Any]]:
    """Factories in these modules, and in modules of the same app that they import."""
    imported = [each for module in modules for each in vars(module).values()]
    own = [each for each in imported if isinstance(each, ModuleType) and _is_own(each, modules)]
    seen: list[object] = []
    for value in [*imported, *(each for module in own for each in vars(module).values())]:
        if any(value is other for other in seen) or not (_is_network(value) or _is_maker(value)):
            continue
        seen.append(value)
        if _is_own(sys.modules.get(value.__module__), modules):
            yield value


def _is_network(value: object) -> bool:
    torch: Any = sys.modules.get("torch")
    return isinstance(value, type) and torch is not None and issubclass(value, torch.nn.Module)


def _is_maker(value: object) -> bool:
    return inspect.isfunction(value) and MAKER.fullmatch(value.__name__) is not None


def _is_own(module: ModuleType | None, app: list[ModuleType]) -> bool:
    """Whether a module belongs to the app's package, or is in the same folder and not installed."""
    top = module.__name__.partition(".")[0] if module else ""
    if top in {each.__name__.partition(".")[0] for each in app}:
        return True
    file = getattr(module, "__file__", None)
    return file is not None and "-packages" not in file and top not in sys.stdlib_module_names


def _make(maker: Callable[..., Any], context: NodeContext) -> dict[str, Any] | None:
    """The arrays of a factory's model, or None if it cannot be called or returns no model."""
    settings = {name.replace("-", "_"): value for name, value in context.run_config.items()}
    known = {"context": context, **settings}
    try:
        needed = [
            parameter.name
            for parameter in signature_of(maker).parameters.values()
            if parameter.default is parameter.empty
            and parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
        ]
        return named_arrays(maker(**{name: known[name] for name in needed}))
    except Exception:  # this is only an attempt, and the app's code can raise anything
        return None
