"""Apps that do not return initial arrays: their modules are searched, or the error names a flag."""

from types import ModuleType, SimpleNamespace

import numpy as np
import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.first_arrays import named_arrays
from gossipfl.adapters.frameworks import find_offered, make_learner
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import ConfigError, TrainingFailed
from tests.adapters.found_arrays import find_arrays

CONTEXT = NodeContext(1, {}, {"hidden-units": 3})

TASK = """
import numpy as np

class Linear:
    "As scikit-learn's, after a fit."
    def __init__(self, units):
        self.coef_, self.intercept_ = np.zeros((units, 2)), np.zeros(units)

def load_data():
    raise AssertionError("only makers of models are called")

def get_weights(net):
    return net
"""
MAKER = """
def create_model(hidden_units, bias=True):
    return Linear(hidden_units)
"""


def module(name: str, source: str, monkeypatch, **imported) -> ModuleType:
    made = ModuleType(name)
    vars(made).update(imported, __file__=f"/home/{name}.py")
    monkeypatch.setitem(__import__("sys").modules, name, made)
    exec(source, vars(made))
    return made


def shapes(arrays: dict) -> list[tuple[int, ...]]:
    return [np.shape(array) for array in arrays.values()]


def test_a_function_that_creates_a_model_receives_the_settings_with_its_names(monkeypatch):
    task = module("rows.task", TASK + MAKER, monkeypatch)
    client = module("rows.client", "", monkeypatch, create_model=task.create_model)
    assert shapes(find_offered([client], CONTEXT)) == [(3, 2), (3,)]
    assert shapes(find_offered([client, task], CONTEXT)) == [(3, 2), (3,)]


def test_modules_that_the_app_imports_are_also_searched(monkeypatch):
    task = module("beside", TASK + MAKER, monkeypatch)
    client = module("client", "", monkeypatch, beside=task, numpy=np)
    assert shapes(find_offered([client], CONTEXT)) == [(3, 2), (3,)]


def test_several_functions_can_create_the_same_model(monkeypatch):
    twice = (
        TASK + MAKER + "\ndef get_initial_weights():\n    return [np.zeros((3, 2)), np.zeros(3)]"
    )
    assert find_offered([module("rows.task", twice, monkeypatch)], CONTEXT)


@pytest.mark.parametrize(
    ("source", "flag"),
    [
        (TASK, "--arrays rows.task:Net"),
        (TASK + "def load_model():\n    raise OSError('no file')", "--arrays rows.task:Net"),
        (TASK + "def load_model(path):\n    return Linear(2)", "--arrays rows.task:Net"),
        (
            TASK + MAKER + "\ndef make_net():\n    return [np.zeros(99)]",
            "--arrays rows.task:make_net",
        ),
    ],
)
def test_without_a_unique_model_the_error_suggests_a_flag_with_a_value(monkeypatch, source, flag):
    with pytest.raises(ConfigError, match=f"such as {flag}$"):
        find_offered([module("rows.task", source, monkeypatch)], CONTEXT)


def test_models_of_every_framework_are_converted_to_lists():
    keras = SimpleNamespace(get_weights=lambda: [np.zeros(2), np.ones(3)])
    plain = SimpleNamespace(coef_=np.zeros(2), fit_intercept=False)
    assert shapes(named_arrays(keras)) == [(2,), (3,)]
    assert shapes(named_arrays(plain)) == [(2,)]
    with pytest.raises(ConfigError, match="a maker of a SimpleNamespace"):
        named_arrays(SimpleNamespace())


CLIENT = """
import numpy as np
from types import SimpleNamespace

class Client:
    def fit(self, parameters, config):
        weights = parameters[0] if parameters or not START else np.zeros(4)
        return [weights + 1], 5, {}

    def evaluate(self, parameters, config):
        return 0.0, 5, {}

    def get_parameters(self, config):
        return []

    def __init__(self):
        self.model = MODEL

def first():
    return [np.zeros(4)]
"""


@pytest.mark.parametrize(
    ("settings", "arrays"),
    [
        ("START, MODEL = False, None", "rows:first"),
        ("START, MODEL = False, SimpleNamespace(coef_=np.zeros(4), fit_intercept=False)", None),
        ("START, MODEL = True, None", None),
    ],
    ids=["--arrays", "the model that the client keeps", "the first fit"],
)
def test_clients_can_lack_get_parameters(monkeypatch, settings, arrays):
    module("rows", CLIENT + settings, monkeypatch)
    found = find_arrays("numpy-client", "rows:Client", arrays, CONTEXT)
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=found)
    learner = make_learner(manifest, "rows:Client", CONTEXT)
    start = np.zeros(4, "f4")
    np.testing.assert_array_equal(learner.fit(start, start).parameters, [1, 1, 1, 1])


def test_clients_without_any_initial_arrays_are_refused(monkeypatch):
    module("rows", CLIENT + "START, MODEL = False, None", monkeypatch)
    with pytest.raises(ConfigError, match=r"does not say .* such as --arrays "):
        find_arrays("numpy-client", "rows:Client", None, CONTEXT)


def test_errors_name_missing_settings_and_their_option(monkeypatch, tmp_path):
    (tmp_path / "lacking_app.py").write_text(
        CLIENT
        + """
START, MODEL = False, None
def client_fn(context):
    own = context.node_config
    return own["partition-id"]
class Asking(Client):
    def fit(self, parameters, config):
        return config["lr"]
class Other(Client):
    def fit(self, parameters, config):
        return {}["lr"]
"""
    )
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ConfigError, match="'partition-id'; give it with --node-config partition-"):
        find_arrays("numpy-client", "lacking_app:client_fn", None, CONTEXT)
    arrays = find_arrays("numpy-client", "lacking_app:Client", "lacking_app:first", CONTEXT)
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=arrays)
    with pytest.raises(TrainingFailed, match="'lr'; give it with --run-config lr=VALUE"):
        make_learner(manifest, "lacking_app:Asking", CONTEXT)
    with pytest.raises(TrainingFailed, match=r"KeyError: 'lr' \("):
        make_learner(manifest, "lacking_app:Other", CONTEXT)
