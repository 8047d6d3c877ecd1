"""Codecs, rules and selections without a package: how they are found, run and refused."""

import json
import math
import runpy
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import msgpack
import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.cluster.agreement import CodecSetup
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import decode_manifest
from gossipfl.config import NodeConfig, load_config
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.jobs.opening import open_job
from gossipfl.node.saved_settings.paths import with_absolute_paths
from gossipfl.plugins import Codec, RandomSelection, Rule, Selection
from gossipfl.plugins.checks import check_codec, check_rule, check_selection
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.draft_options import for_members, specs_of
from gossipfl.tasks.registry import task_class
from tests.examples.conftest import EXAMPLES
from tests.simulation.cluster import MANIFEST

IDEAS = """\
import numpy as np
from gossipfl.plugins import Codec, Rule, Selection
open(__file__ + ".imported", "w").close()
class Some(Codec):
    def encode(self, residual, keep_ratio):
        return (residual * (self.rng.random(self.size) < 0.5)).tobytes()
    def decode(self, payload):
        return np.frombuffer(payload, "f4")
class Mean(Rule):
    def combine(self, updates, weights):
        return weights @ updates
class Oldest(Selection):
    def choose(self, peers, rng):
        return max(peers, key=lambda peer: peer.idle_s)
"""
CLASSES = {"scheme": "Some", "rule": "Mean", "selection": "Oldest"}
# A line of each class, and the number of that line.
LINES = {
    "scheme": ("return (residual", 6),
    "rule": ("return weights", 11),
    "selection": ("return max", 14),
}
POINTS = np.random.default_rng(0).normal(size=(400, 2))
ROWS = POINTS, (POINTS[:, 0] > POINTS[:, 1]).astype(int)


@pytest.fixture
def ideas(tmp_path, monkeypatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "ideas.py").write_text(IDEAS)
    rows = (f"{x:.3f},{y:.3f},{'left' if x < y else 'right'}\n" for x, y in POINTS)
    (tmp_path / "sides.csv").write_text("x,y,side\n" + "".join(rows))
    return tmp_path / "ideas.py"


def simulate(**options):
    return gossipfl.simulate(ROWS, 6, **{"rounds": 15, "linear": True, "pieces": 0, **options})


def outcome(run) -> tuple[list[float], list[float]]:
    return run.scores.tolist(), run.sent_bytes.tolist()


@pytest.mark.parametrize("option", CLASSES)
def test_a_file_and_its_class_give_the_same_run_each_time(ideas, option):
    from_file = simulate(**{option: f"ideas.py:{CLASSES[option]}"})
    defined = runpy.run_path("ideas.py")
    assert outcome(from_file) == outcome(simulate(**{option: defined[CLASSES[option]]}))
    assert outcome(from_file) != outcome(simulate())
    assert from_file.score > 0.85


def test_the_default_selection_is_a_class_of_the_interface():
    class Same(RandomSelection):
        pass

    assert outcome(simulate(selection=Same, churn=0.3)) == outcome(simulate(churn=0.3))


def test_a_selection_gets_what_the_node_knows_of_its_ready_neighbours():
    seen = []

    class Watching(Selection):
        def choose(self, peers, rng):
            seen.append(peers)
            return peers[0]

    simulate(selection=Watching, topology="ring")
    assert max(map(len, seen)) == 2
    first, last = seen[0][0], seen[-1][0]
    assert (first.rows, first.idle_s, first.delta_norm) == (0, math.inf, math.inf)
    assert last.name.startswith("node-")
    assert 40 < last.rows < 50
    assert 0 < last.idle_s < 15
    assert 0 < last.delta_norm < 10


@pytest.mark.parametrize("result", ["None", "0", "peers", "peers[0].name", "copy(peers[0])"])
def test_a_selection_has_to_return_one_of_its_peers(ideas, result):
    code = IDEAS.replace("max(peers, key=lambda peer: peer.idle_s)", result)
    ideas.write_text(code + "from copy import copy\n")
    with pytest.raises(ConfigError, match=r"Oldest \(.*ideas.py:12\) must return one of the peers"):
        simulate(selection="ideas.py:Oldest")


def test_a_function_and_a_class_are_one_rule_with_the_exchanges_of_real_nodes():
    def mean(own, models, weights):
        return own + weights @ (models - own)

    class Mean(Rule):
        def combine(self, updates, weights):
            assert not updates[0].any()
            assert weights.sum() == pytest.approx(1)
            return weights @ updates

    runs = [simulate(rule=each, scheme="plain") for each in (mean, Mean, "mean")]
    assert outcome(runs[0]) == outcome(runs[1]) == outcome(runs[2])
    assert outcome(runs[0]) == outcome(simulate(rule=Mean, selection="random"))
    assert runs[0].sent_bytes[-1] == simulate(scheme="plain").sent_bytes[-1]


@pytest.mark.parametrize(
    ("place", "objects"), [({}, 6), ({"scheme": "plain"}, 6), ({"baseline": "fedavg"}, 1)]
)
def test_each_simulated_node_keeps_its_own_rule_with_a_seeded_generator(place, objects):
    def draws(seed: int) -> list[list[float]]:
        drawn = {}

        class Drawing(Rule):
            def combine(self, updates, weights):
                drawn.setdefault(self, []).append(self.rng.random())
                return weights @ updates

        simulate(rule=Drawing, seed=seed, **place)
        return [*drawn.values()]

    first = draws(1)
    numbers = [number for of_node in first for number in of_node]
    assert len(first) == objects
    assert len({*numbers}) == len(numbers) > 3 * objects
    assert draws(1) == first
    assert draws(2)[0][0] not in numbers


def test_a_rule_can_be_frozen_or_have_a_generator_of_its_own():
    @dataclass(frozen=True)
    class Frozen(Rule):
        def combine(self, updates, weights):
            return self.rng.choice(updates)

    class Own(Rule):
        rng = "its own"

        def combine(self, updates, weights):
            assert self.rng == "its own"
            return weights @ updates

    check_rule(Frozen)
    check_rule(Own)


def test_a_codec_keeps_a_generator_of_its_own():
    class Own(Codec):
        def __init__(self, size, tensors):
            super().__init__(size, tensors)
            self.rng = "its own"

        def encode(self, residual, keep_ratio):
            assert self.rng == "its own"
            return residual.tobytes()

        def decode(self, payload):
            return np.frombuffer(payload, "f4")

    check_codec(Own)


@pytest.mark.parametrize("option", CLASSES)
@pytest.mark.parametrize("moment", ["import", "syntax", "construction", "call"])
def test_an_exception_names_its_file_and_line(ideas, option, moment):
    text, line = LINES[option]
    init = f"def fail(self, *_):\n    1 / 0\n{CLASSES[option]}.__init__ = fail\n"
    code, line = {
        "import": (IDEAS + "1 / 0\n", 15),
        "syntax": (IDEAS + "1 /\n", 15),
        "construction": (IDEAS + init, 16),
        "call": (IDEAS.replace(text, f"1 / 0; {text}"), line),
    }[moment]
    ideas.write_text(code)
    with pytest.raises(ConfigError, match=rf"Error at {ideas}:{line}: "):
        simulate(**{option: f"ideas.py:{CLASSES[option]}"})


@pytest.mark.parametrize(
    ("given", "remedy"),
    [
        ("ideas.py", "name the selection's class too"),
        ("ideas.py:Old", "Its classes: Some, Mean, Oldest"),
        ("ideas.py:Mean", "no subclass of Selection"),
        ("idea.py:Oldest", "cannot read .*idea.py"),
        ("randm", "random"),
        (RandomSelection(), "give the class RandomSelection"),
        (Selection, "has to define choose"),
    ],
)
def test_a_wrong_name_gets_a_remedy(ideas, given, remedy):
    with pytest.raises(ConfigError, match=remedy):
        simulate(selection=given)


def test_a_selection_can_be_installed(offer):
    offer("lab-choice", "gossipfl.selections", "oldest", IDEAS.replace("Oldest", "Plugin"))
    check_selection("oldest")


def test_the_checks_take_files(ideas):
    check_codec("ideas.py:Some")
    check_rule("ideas.py:Mean")
    check_selection(f"{EXAMPLES}/own_selection.py:MostDifferent")
    unseeded = "peers[np.random.default_rng().integers(len(peers))] or max("
    ideas.write_text(IDEAS.replace("max(", unseeded))
    with pytest.raises(AssertionError, match="from `rng`"):
        check_selection("ideas.py:Oldest")


def test_a_sweep_runs_baselines_once_and_notices_a_changed_file(ideas, run):
    flags = "simulate 4 --data sides.csv --target side --linear --rounds 5 --resume kept --json -"
    sweeps = "--sweep baseline=gossip,fedavg --sweep selection=random,ideas.py:Oldest --workers 1"
    _, output, errors = run(*flags.split(), *sweeps.split())
    assert len(json.loads(output)["runs"]) == 3, errors
    ideas.write_text(IDEAS.replace("return max", "return 1 / 0, max"))
    status, output, errors = run(*flags.split(), *sweeps.split())
    assert status == 1
    assert "ideas.py:14" in output + errors


def test_nothing_that_another_device_sends_imports_a_file(ideas):
    for name in ("ideas.py:Some", f"{ideas}:Some", "class:ideas.py:Some", "lab/ideas.py:Some"):
        forged = msgpack.unpackb(MANIFEST.body) | {"codec": name}
        with pytest.raises(GossipFLError, match="the manifest is damaged"):
            decode_manifest(msgpack.packb(forged))
    draft = Draft.of("lab", {"target": ("side",), "scheme": "ideas.py:Some"})
    _, cluster = specs_of(draft.options)
    manifest = decode_manifest(evolve(MANIFEST, **cluster.agreed()).body)
    for own in (None, "class:Some", "other.py:Other"):
        with pytest.raises(ConfigError, match=r"send no code: .* add --scheme FILE.py:Some"):
            manifest.make_scheme(setup=CodecSetup(own))
    with pytest.raises(ConfigError, match="cannot be the name of a task"):
        task_class("ideas.py:Some")
    assert not Path("ideas.py.imported").exists()
    manifest.make_scheme(setup=CodecSetup("ideas.py:Some"))
    assert Path("ideas.py.imported").exists()


def test_members_do_not_learn_the_path_of_the_operator():
    assert for_members({"scheme": "/home/ada/ideas.py:Some"}) == {"scheme": "class:Some"}


@pytest.mark.parametrize("option", CLASSES)
def test_saved_settings_find_the_file_from_any_folder(ideas, option):
    saved = with_absolute_paths(option, f"ideas.py:{CLASSES[option]}")
    assert saved == f"{ideas}:{CLASSES[option]}"
    Path("node.toml").write_text(f"{option} = {json.dumps(saved)}")
    assert getattr(load_config(Path("node.toml"), {}), option) == saved
    assert with_absolute_paths(option, "median") == "median"


@pytest.mark.parametrize(
    ("own", "protection"),
    [
        ("--rule ideas.py:Mean", "--privacy epsilon=3"),
        ("--rule ideas.py:Mean", "--secure-aggregation"),
        ("--selection ideas.py:Oldest", "--secure-aggregation"),
        ("--scheme ideas.py:Some", "--secure-aggregation"),
    ],
)
@pytest.mark.parametrize(
    "command",
    [
        "simulate 4",
        "simulate 4 --selection random",
        "swarm 4",
        "node --no-mdns --listen 127.0.0.1:0",
    ],
)
def test_what_would_weaken_a_protection_is_refused(ideas, run, command, own, protection):
    flags = f"{command} --data sides.csv --target side {own} {protection}"
    status, _, errors = run(*flags.split())
    error = errors.splitlines()[-1]
    assert status == 2
    assert "cannot be combined with" in error
    assert protection.split()[0] in error
    assert not [*ideas.parent.rglob("admission*")]


def test_a_member_refuses_a_rule_without_whole_models():
    with pytest.raises(ConfigError, match="node's --rule needs --scheme plain"):
        open_job(NodeConfig(rule="median"), MANIFEST, bytes(32), Observer())


@pytest.mark.long
def test_a_node_takes_classes_in_python_and_its_new_cluster_suits_them(ideas):
    defined = runpy.run_path("ideas.py")
    usual = {"data": "sides.csv", "target": "side", "listen": "127.0.0.1:0", "mdns": False}
    for option, expected in (("rule", ("plain", "")), ("scheme", ("anchored", "class:Some"))):
        own = {option: defined[CLASSES[option]], "selection": defined["Oldest"]}
        with gossipfl.Node(option, **usual, **own) as node:
            node.wait(2, timeout_s=300)
            manifest = node.model(shared=True).trained.manifest
        assert (manifest.scheme, manifest.codec) == expected
    events = []
    with gossipfl.Node("scheme", on_event=events.append, **usual):
        (unusable,) = (each for each in events if each["event"] == "definition.unusable")
    assert "add --scheme FILE.py:Some" in unusable["reason"]


@pytest.mark.long
@pytest.mark.parametrize("option", CLASSES)
def test_a_process_of_a_swarm_names_the_line_of_an_exception(ideas, option):
    text, line = LINES[option]
    ideas.write_text(IDEAS.replace(text, f"1 / 0; {text}"))
    Path("edges.csv").write_text("0,1\n")
    flags = "swarm 2 --data sides.csv --target side --topology edges:edges.csv --rounds 100000"
    own = f"--{option}=ideas.py:{CLASSES[option]}"
    command = [sys.executable, "-m", "gossipfl", *flags.split(), own]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 2
    assert f"ZeroDivisionError at {ideas}:{line}" in done.stderr


def test_the_operator_hears_of_a_wrong_file_before_any_device(ideas, refused):
    assert "no subclass of Codec" in refused(
        "cluster", "create", "lab", "--scheme", "ideas.py:Mean"
    )


@pytest.mark.parametrize("scheme", ["Some", "plain"])
def test_a_rule_never_replaces_a_codec_or_a_protection_in_silence(ideas, scheme):
    more = {"secure_aggregation": True} if scheme == "plain" else {"scheme": "ideas.py:Some"}
    with pytest.raises(ConfigError, match=r"rule .*(merges whole models|compares and weighs)"):
        simulate(rule="ideas.py:Mean", **more)


@pytest.mark.long
def test_a_file_imports_a_module_beside_it_and_resume_notices_its_change(ideas):
    folder = ideas.with_name("lab")
    folder.mkdir()
    (folder / "idea.py").write_text(
        "from gossipfl.plugins import Selection\nfrom helper import pick\n"
        "class Picked(Selection):\n    def choose(self, peers, rng):\n"
        "        return pick(peers, key=lambda peer: peer.name)\n"
    )
    flags = "simulate 6 --data sides.csv --target side --rounds 9 --linear --resume runs"
    command = [sys.executable, "-B", "-m", "gossipfl", *flags.split()]
    for pick, runs in ("min", 1), ("min", 1), ("max", 2):
        (folder / "helper.py").write_text(f"pick = {pick}\n")
        subprocess.run([*command, "--selection", "lab/idea.py:Picked"], check=True)
        assert len([*ideas.with_name("runs").iterdir()]) == runs


def test_usual_mistakes_get_their_remedy(ideas):
    class Bare(runpy.run_path(str(ideas))["Some"]):
        def __init__(self):
            pass

    class Guessing(runpy.run_path(str(ideas))["Some"]):
        def decode(self, payload):
            return super().decode(payload) * self.rng.random(self.size)

    for options, remedy in (
        ({"scheme": Bare}, r"needs __init__\(self, size, tensors\)"),
        ({"scheme": Guessing}, "decode must not use rng"),
        ({"selection": "ideas:Oldest"}, r"ideas\.py:Oldest"),
    ):
        with pytest.raises(ConfigError, match=remedy):
            simulate(**options)
