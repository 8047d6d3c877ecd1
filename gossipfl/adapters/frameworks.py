"""Creates a learner from "package.module:name", for all frameworks."""

import sys
from contextlib import suppress
from types import ModuleType
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.first_arrays import named_arrays
from gossipfl.adapters.learner import ClientModel, ForeignLearner, ForeignModel, guarded
from gossipfl.adapters.loading import load, make
from gossipfl.adapters.numpy_client import NumPyModel
from gossipfl.adapters.offered import find_offered
from gossipfl.adapters.project import find_project, with_project_settings
from gossipfl.adapters.running_statistics import name_statistics
from gossipfl.adapters.sklearn import EstimatorModel
from gossipfl.adapters.torch import ModuleModel
from gossipfl.cluster.arrays import Layout
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import ConfigError, TrainingFailed

DIFFERENCES_MAX: Final = 4


def make_learner(manifest: ForeignManifest, source: str, context: NodeContext) -> ForeignLearner:
    """The learner for the app that `source` names. It trains once, as a test.

    Raises ConfigError or TrainingFailed if the app does not fit the agreement.
    """
    context = with_project_settings(source, context)
    found = load(source)

    def opened() -> ForeignModel:
        own = evolve(context, state={})
        return guarded("start", open_model, manifest.framework, found, manifest.layout, own)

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


def open_model(framework: str, found: Any, layout: Layout, context: NodeContext) -> ForeignModel:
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
) -> dict[str, Any]:
    """The arrays that the app `source` trains, by name.

    trained: whether an estimator has to be fitted.

    `arrays` can name a function that returns them.

    Raises ConfigError or TrainingFailed.
    """
    context = with_project_settings(source, context)
    if arrays is not None:
        named = guarded("making of arrays", named_arrays, make(load(arrays), context))
    elif framework in ("sklearn", "torch"):
        found = load(source)
        named = guarded("making of arrays", _of_task, framework, found, context, trained)
    else:
        named = _of_client(framework, source, context)
    return name_statistics(named)


def _of_task(framework: str, found: Any, context: NodeContext, trained: bool) -> dict[str, Any]:
    model = _make_task(framework, found, context)
    if isinstance(model, EstimatorModel) and (trained or model.is_fitted):
        return model.trained_arrays()
    return model.initial_arrays()


def _of_client(framework: str, source: str, context: NodeContext) -> dict[str, Any]:
    """The arrays of a client: its own answer, the model in the app's modules, the arrays with which
    its server starts, or the result of its first training.
    """
    found = load(source)
    model = guarded("start", open_model, framework, found, Layout([]), context)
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
