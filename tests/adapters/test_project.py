"""Settings from a Flower project. Options of the command line override them."""

from pathlib import Path

import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import NumPyModel
from gossipfl.adapters.project import Server, find_masking, find_project, with_project_settings
from gossipfl.errors import ConfigError

PROJECT = """
[tool.flwr.app.components]
serverapp = "moons.server_app:app"
clientapp = "moons.client_app:app"

[tool.flwr.app.config]
learning-rate = 0.1
name = "two moons"
model = { width = 8, deep.layers = 2 }
"""
SERVER = """
def main(grid, context):
    lr: float = float(context.run_config["learning-rate"])
    strategy.start(grid=grid, train_config=ConfigRecord({"lr": lr, "epochs": 2, "path": find()}))
"""


def write(directory: Path, project: str = PROJECT, package: str = "moons") -> None:
    (directory / package).mkdir(parents=True)
    (directory / package / "client_app.py").write_text("raise RuntimeError('not to be imported')")
    (directory / package / "server_app.py").write_text(SERVER)
    (directory / "pyproject.toml").write_text(project)


def run_config(source: str = "moons.client_app:app", **given) -> dict:
    return with_project_settings(source, NodeContext(1, {}, given)).run_config


@pytest.fixture
def here(tmp_path, monkeypatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_settings_are_read_from_the_project_of_the_app(here):
    write(here)
    assert run_config() == {
        "learning-rate": 0.1,
        "name": "two moons",
        "model.width": 8,
        "model.deep.layers": 2,
        "lr": 0.1,
        "epochs": 2,
    }
    assert find_project("moons.other:app").server == "moons.server_app:app"


def test_given_settings_override_those_of_the_project_and_its_server(here):
    write(here)
    found = run_config(**{"learning-rate": 0.5, "epochs": 7})
    assert (found["learning-rate"], found["lr"], found["epochs"]) == (0.5, 0.5, 7)


def test_the_project_of_a_package_in_src_is_found(here, monkeypatch):
    write(here / "src")
    (here / "src/pyproject.toml").rename(here / "pyproject.toml")
    monkeypatch.syspath_prepend(here / "src")
    assert run_config()["learning-rate"] == 0.1


@pytest.mark.parametrize(
    "project", ["", "[tool]\nflwr = 3", PROJECT.replace("moons.", "suns."), "[tool.flwr.app]"]
)
def test_other_projects_are_ignored(here, project):
    write(here, project)
    assert run_config(lr=1) == {"lr": 1}


def test_apps_can_lack_a_project(here):
    assert run_config("nowhere.to:be", lr=1) == {"lr": 1}
    assert run_config("json:loads") == {}
    assert run_config("__main__:app") == {}


@pytest.mark.parametrize(
    ("project", "said"),
    [
        (PROJECT + "rates = [0.1, 0.2]", r"pyproject.toml: .*config\] rates is no text, number"),
        (PROJECT + "broken", "pyproject.toml is not valid TOML"),
        (PROJECT + "\n".join(f"k{i} = 1" for i in range(300)), "more than 256 settings"),
    ],
)
def test_errors_in_a_project_name_the_file(here, project, said):
    write(here, project)
    with pytest.raises(ConfigError, match=said):
        run_config()


@pytest.mark.parametrize(
    ("server", "sent"),
    [
        ("s.start(train_config=ConfigRecord({'lr': 0.1}))", {"lr": 0.1}),
        ("c = ConfigRecord({'lr': 1})\ns.start(evaluate_config=c)", {"lr": 1}),
        ("s.start(train_config=ConfigRecord({'lr': context.run_config['rate']}))", {"lr": 0.5}),
        ("s.start(train_config=ConfigRecord({'lr': context.run_config['no']}))", {}),
        ("s.start(train_config=ConfigRecord({'lr': rate(), **more, 3: 4}))", {}),
        ("x = y\ny = x\ns.start(train_config=ConfigRecord({'lr': x}))", {}),
        ("x = float(x)\ns.start(train_config=ConfigRecord({'lr': x}))", {}),
        ("s.start(train_config=make())", {}),
        ("s.start(train_config=None)", {}),
        (
            "c = context.run_config\ns.start(train_config=ConfigRecord({'lr': c['rate']}))",
            {"lr": 0.5},
        ),
        (
            "d = dict(a=-x.run_config.get('rate') / 2)\nf(train_config=ConfigRecord(d))",
            {"a": -0.25},
        ),
        ("f(train_config=ConfigRecord({'a': int(x.run_config.get('no', 2.5))}))", {"a": 2}),
        ("f(train_config=ConfigRecord({**x.run_config, 'a': 1 / 0}))", {"rate": 0.5}),
        ("a = 1\nfor b in c:\n a = 2\nf(train_config=ConfigRecord({'a': a}))", {}),
        ("if b:\n a = 2\n f(train_config=ConfigRecord({'a': a}))", {"a": 2}),
        ("d = dict(a=1, b=2)\nif c:\n d['b'] = d[e] = 3\nf(train_config=d)", {"a": 1}),
        ("a = 1\na *= 2\nf(train_config=ConfigRecord({'a': a}))", {}),
        ("f(train_config=dict(a=9 ** 9 ** 9, b=2 ** 3, c=2 ** -1.0))", {"b": 8, "c": 0.5}),
        ("FedProx(proximal_mu=x.run_config['rate'])", {"proximal_mu": 0.5, "proximal-mu": 0.5}),
        ("a = 1\nif b:\n a = 2\nf(train_config=ConfigRecord({'a': a}))", {}),
        ("f(train_config=dict(a=1), evaluate_config=dict(a=2, b=3))", {"a": 1, "b": 3}),
        ("r = 7\ndef g(r):\n c = {'r': r}\n return c\nf(on_fit_config_fn=g)", {"r": 1}),
        ("f(on_fit_config_fn=lambda r: {'a': 1, 'b': 1 if s else 2})", {"a": 1}),
        ("def g():\n return g()\nf(on_fit_config_fn=g())", {}),
        ("not Python", {}),
        ("\0", {}),
        ("", {}),
    ],
)
def test_only_constants_and_settings_are_read_from_the_source_of_a_server(server, sent):
    assert Server(server, {"rate": 0.5}, {}).config(1, is_training=True) == sent


@pytest.mark.parametrize(
    "body",
    [
        "return {'lr': start * 0.5 ** ((number - 1) // 2)}",
        "return {'lr': start if number < 3 else start / 2}",
        "lr = start\n  if number > 2:\n   lr = lr / 2\n  return {'lr': lr}",
        "if number <= 2:\n   return dict(lr=start)\n  return dict(lr=max(0.1, start / 2))",
        "sent = {'lr': start}\n  if number >= 3:\n   sent['lr'] = 0.25\n  return sent",
    ],
)
def test_a_schedule_of_the_server_is_computed_for_each_round(body):
    source = f"def make(start):\n def config(number):\n  {body}\n return config\n"
    source += "f(on_fit_config_fn=make(context.run_config['lr']))"
    server = Server(source, {"lr": 0.5}, {"lr": 0.5})
    rates = [server.config(number, is_training=True)["lr"] for number in (1, 2, 3, 4)]
    assert rates == [0.5, 0.5, 0.25, 0.25]
    assert not [*server.differences()]


def test_a_client_gets_the_servers_values_for_its_round_and_its_kind_of_message(here):
    write(here, PROJECT + "lr = 9")
    source = "f(on_fit_config_fn=lambda r: dict(lr=1 / r, n=8), on_evaluate_config_fn=dict(n=64))"
    (here / "moons/server_app.py").write_text(source)
    seen = []

    class Client:
        def fit(self, arrays, config):
            seen.append((config["lr"], config["n"]))
            return arrays, 0, {}

        evaluate = fit

    model = NumPyModel(Client, with_project_settings("moons.client_app:app", NodeContext(0)))
    for ask in model.train, model.train, model.evaluate:
        ask([])
    assert seen == [(1, 8), (0.5, 8), (0.5, 64)]


@pytest.mark.parametrize(
    ("source", "named"),
    [
        ("strategy = FedAvg(fraction_train=1.0, min_train_nodes=2, on_fit_config_fn=None)", ""),
        ("f(on_fit_config_fn=lambda r: {'lr': math.cos(r), 'epochs': find()})", "server's lr,"),
        ("f(on_fit_config_fn=imported)", "server's on_fit_config_fn,"),
        ("f(strategy=fl.FedAdam(eta=0.1, initial_parameters=p))", ": the strategy FedAdam, eta"),
        ("strategy = FedAvg(fraction_fit=0.5)\ns(evaluate_fn=g)", "effect: fraction_fit"),
        ("s.start(evaluate_fn=g)", "call it in the client's evaluation"),
        ("s.start(should_stop=g)", "no effect: should_stop"),
    ],
)
def test_all_that_only_a_running_server_would_do_is_named(source, named):
    text = "".join(Server(source, {"epochs": 2}, {"epochs": 2}).differences())
    assert named in text if named else not text


def test_a_missing_package_is_answered_with_the_app_of_the_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = '[tool.flwr.app.components]\nclientapp = "pytorchexample.client_app:app"\n'
    (tmp_path / "pyproject.toml").write_text(text)
    with pytest.raises(ConfigError, match=r"names the app 'pytorchexample\.client_app:app'"):
        with_project_settings("no_such_quickstart.client_app:app", NodeContext(0, {}, {}))


WRAPPER = "DifferentialPrivacyServerSideFixedClipping"
SUBCLASS = f"class Own({WRAPPER}): ..."


@pytest.mark.parametrize(
    ("files", "named"),
    [
        ({"server_app": f"s = Logged(fl.{WRAPPER}(FedAvg(), 1.1, 0.1, 3))"}, WRAPPER),
        ({"server_app": f"from flwr.server.strategy import {WRAPPER} as Noisy"}, WRAPPER),
        ({"server_app": "DefaultWorkflow(SecAggPlusWorkflow(3, 2))"}, ""),
        ({"server_app": "from .own import Own", "own": SUBCLASS}, WRAPPER),
        ({"server_app": "from . import a", "a": "import moons.own", "own": SUBCLASS}, WRAPPER),
        ({"server_app": "from moons import own", "own/__init__": SUBCLASS}, WRAPPER),
        ({"client_app": "[secaggplus_mod, mod.adaptiveclipping_mod]"}, "adaptiveclipping_mod"),
        ({"client_app": "@app.train(mods=[fixedclipping_mod])\ndef f(): ..."}, "fixedclipping_mod"),
        ({"client_app": "ClientApp(mods=[LocalDpMod(1, 1, 1, 0.1)])"}, ""),
        ({"client_app": "from flwr.client.mod import secagg_mod\nDifferentialPrivacyConfig()"}, ""),
        ({"unused": SUBCLASS}, ""),
        ({"server_app": f"s = getattr(strategies, '{WRAPPER}')(s)"}, WRAPPER),
        ({"server_app": f"s = locate('flwr.server.strategy.{WRAPPER}')"}, WRAPPER),
        ({"server_app": f"'It is simpler than {WRAPPER}'"}, ""),
    ],
)
def test_an_app_is_refused_if_its_server_would_protect_the_updates(here, files, named):
    write(here)
    for name, text in files.items():
        path = here / "moons" / f"{name}.py"
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    if not named:
        assert run_config()
        return
    with pytest.raises(ConfigError, match=f"uses {named}, .* LocalDpMod"):
        run_config()


@pytest.mark.parametrize("folder", ["", "src"])
def test_a_client_beside_a_project_has_its_protection(here, folder):
    write(here / folder)
    (here / folder / "pyproject.toml").rename(here / "pyproject.toml")
    (here / "beside_moons.py").write_text("class Client: ...")
    (here / folder / "moons/client_app.py").write_text("ClientApp(mods=[secaggplus_mod])")
    assert find_masking("beside_moons:Client") == "secaggplus_mod"
    (here / folder / "moons/server_app.py").write_text(SUBCLASS)
    with pytest.raises(ConfigError, match=f"uses {WRAPPER}"):
        run_config("beside_moons:Client")


def test_a_client_class_has_the_mods_of_its_project(here):
    write(here)
    (here / "moons/client_app.py").write_text("from flwr.client.mod import secaggplus_mod as guard")
    assert find_masking("moons.task:Client") == "secaggplus_mod"


def test_a_strategy_that_a_setting_names_is_found(here):
    write(
        here, PROJECT.replace("[tool.flwr.app.config]", f"[tool.flwr.app.config]\ns = '{WRAPPER}'")
    )
    with pytest.raises(ConfigError, match=f"uses {WRAPPER}"):
        run_config()
