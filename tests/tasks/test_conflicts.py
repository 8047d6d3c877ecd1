"""Two features make a model together, or the table says why they do not."""

import ast
import itertools
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.common.options import options_of, read_options
from gossipfl.errors import ConfigError, OptionError
from gossipfl.lab.spec import SimulationSpec
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.tasks.conflicts import ABSENT, CONFLICTS, FACTS, check, label, refuse
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.spec import SELECTORS

PAIRS = [(each.first, second, each) for each in CONFLICTS for second in each.seconds]
# A value that turns each feature on.
EXAMPLES = {
    **dict.fromkeys(SELECTORS, 2),
    "window": 2,
    "horizon": 1,
    "clock": "day",
    "increase": "meter",
    "pieces": 4,
    "hidden": 3,
    "linear": True,
    "quantise": "int8",
    "standardise": "row",
    "learning_rate": 0.01,
    "fine_tune": 2,
    "privacy": "epsilon=3",
    "secure_aggregation": True,
    "trust": "open",
    "scheme": "plain",
}
CALLS = ("refuse", "ConflictError")
# Options of commands that use a model.
USING = {"like", "features", "show_predictions", "sure", "top", "events", "shared", "best", "task"}


@pytest.fixture(scope="module")
def readings(tmp_path_factory) -> Path:
    hours, rng = np.arange(11 * 24), np.random.default_rng(0)
    times = np.datetime64("2026-01-05T00:00") + hours.astype("timedelta64[h]")
    outdoor, used = rng.normal(0, 1, len(hours)).round(2), rng.uniform(1, 2, len(hours))
    power = (5 + np.sin(hours / 24 * 2 * np.pi) + outdoor / 3).round(2)
    rows = zip(times, outdoor, used.cumsum().round(2), power, strict=True)
    path = tmp_path_factory.mktemp("conflicts") / "home.csv"
    path.write_text(
        "time,outdoor,meter,power\n" + "".join("{},{},{},{}\n".format(*r) for r in rows)
    )
    return path


@pytest.mark.long
def test_all_pairs_of_options_make_a_manifest_or_get_the_answer_of_the_table(readings):
    answers = {each.message(second) for _, second, each in PAIRS}
    listed = {frozenset((a.partition("=")[0], b.partition("=")[0])) for a, b, _ in PAIRS}
    wrong = {}
    for pair in itertools.combinations(EXAMPLES, 2):
        target = None if any({name, "target"} in listed for name in pair) else "power"
        spec = read_options(SimulationSpec, {"target": target, **{k: EXAMPLES[k] for k in pair}})
        try:
            make_manifest("pair", spec.learning, spec.cluster, like=readings)
        except ConfigError as error:
            if str(error) not in answers:
                wrong[pair] = str(error)
        else:
            if frozenset(pair) in listed:
                wrong[pair] = "accepted"
    assert not wrong


def test_each_pair_of_the_table_is_refused_with_its_reason_and_neither_feature_alone():
    needs = {a: b.removeprefix(ABSENT) for a, b, _ in PAIRS if b.startswith(ABSENT)}
    for first, second, conflict in PAIRS:
        other = second.removeprefix(ABSENT)
        check({first, needs.get(first)})
        check({other, needs.get(other)})
        with pytest.raises(OptionError) as found:
            check({first} if other != second else {first, other, needs.get(other)})
        assert str(found.value) == conflict.message(second)
        assert all(
            part in str(found.value) for part in (label(first), label(other), conflict.reason)
        )
        with pytest.raises(OptionError) as refused:
            refuse(first, second)
        assert str(refused.value) == str(found.value)


def test_the_table_names_only_options_and_facts_and_each_pair_once():
    names = {name.removeprefix(ABSENT).partition("=")[0] for *pair, _ in PAIRS for name in pair}
    assert names - options_of(SimulationSpec, TrainSpec).keys() - USING == FACTS.keys()
    assert len({frozenset(pair) for *pair, _ in PAIRS}) == len(PAIRS)


def test_the_code_refuses_only_pairs_of_the_table():
    named = set()
    for path in Path(gossipfl.__file__).parent.rglob("*.py"):
        if "conflicts import" in (text := path.read_text("utf-8")) or "ConflictError" in text:
            for node in ast.walk(ast.parse(text)):
                if isinstance(node, ast.Call) and ast.unparse(node.func) in CALLS:
                    pair = [each.value for each in node.args[:2] if isinstance(each, ast.Constant)]
                    named |= {tuple(pair)} if len(pair) == 2 else set()
    assert len(named) > 15
    assert named <= {(first, second) for first, second, _ in PAIRS}


def test_commands_name_flags_and_functions_name_keywords(refused, readings):
    reason = "piecewise-linear encoding is for examples of one row"
    said = refused("train", str(readings), "--anomalies", "--pieces", "8")
    assert said == f"--pieces cannot be combined with --anomalies: {reason}; leave --pieces out"
    with pytest.raises(ConfigError) as found:
        gossipfl.train(readings, anomalies=True, pieces=8)
    assert str(found.value) == said.replace("--", "")


def test_options_for_files_are_no_error_without_a_file():
    options = {"pieces": 4, "window": 2, "known": "outdoor"}
    manifest = make_manifest("home", read_options(TrainSpec, options), like=None, features=3)
    assert (manifest.schema.knots, manifest.schema.inputs) == ((), 6)
