"""The first model comes from a file, and additions extend it within the operator's choices."""

import math
from pathlib import Path
from typing import Any

import msgpack
import numpy as np
import pytest
from attrs import evolve
from nacl.public import PublicKey, SealedBox

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.additions import SEALED_MAX, Additions, open_additions, seal_additions
from gossipfl.cluster.carrying import carry_over
from gossipfl.cluster.hiding import Hiding
from gossipfl.cluster.manifest import decode_manifest
from gossipfl.cluster.offer import encode_offer
from gossipfl.config import NodeConfig, build_config
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline
from gossipfl.data.transforms.statistics import MomentSet
from gossipfl.errors import ConfigError, DataError, RemoteProtocolError
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.operator.definitions.proposing import propose
from gossipfl.operator.definitions.task_list import Task, extended, tasks_of
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.operator.places import known_clusters
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission
from gossipfl.tasks.draft_options import UNEQUAL
from gossipfl.tasks.registry import task_of

DUST = ColumnOutline(name="dust", bounds=(1, 5), known_s=1e6)
JAMMED = Additions(classes={"state": ("jammed", "IDLE")})


@pytest.fixture(autouse=True)
def rows(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(0)
    lines = ["time,temperature,wood,ampere,state"]
    for hour in np.arange("2026-01-01T00", "2026-01-22T00", dtype="datetime64[h]"):
        wood, state = rng.choice(["oak", "fir"]), rng.choice(["idle", "cutting"])
        lines.append(f"{hour}:00:00Z,{rng.normal(20):.2f},{wood},{rng.normal(5):.2f},{state}")
    Path("rows.csv").write_text("\n".join([*lines, ""]))


def config(state: str = "a", **settings: Any) -> NodeConfig:
    return build_config({"state": str(Path.cwd() / state), "data": "rows.csv", **settings}, "test")


@pytest.fixture
def task() -> Task:
    open_alone(config(target="state"))
    return tasks_of(Operator(known_clusters()[0]))[0]


@pytest.mark.parametrize(
    "asked", [{"target": "state"}, {"anomalies": True}, {"target": "ampere", "ahead": 6}]
)
def test_the_first_model_is_the_one_that_like_makes(asked):
    open_alone(config(**asked))
    made = Operator(known_clusters()[0]).manifest
    options = config(**asked).task_options
    (like,) = make_manifests(made.cluster, [options], Path("rows.csv"), lambda _: None)
    schema = Hiding(Operator(known_clusters()[0]).text_key).schema(like.schema)
    assert made == evolve(like, schema=schema, show_predictions=True)


@pytest.mark.parametrize(
    "wrong",
    [{"target": "stat"}, {"data": "row.csv"}, {"ahead": 3}, {"alarm": ["ampere >"]}],
)
def test_a_typing_error_leaves_no_cluster_behind(wrong):
    with pytest.raises((ConfigError, DataError)):
        open_alone(config(**{"target": "state"} | wrong))
    assert known_clusters() == []


def test_a_device_that_forgot_to_join_can_add_that_to_its_command(task):
    open_alone(config("b", target="state"))
    home = Home(config("b").state)
    first = Operator(known_clusters()[0])
    take_admission(home, first.admit("b", home.device_key().public, ("peer",)))
    open_alone(config("b", target="state"))


def test_additions_respect_the_choices_of_the_operator(task):
    additions = evolve(JAMMED, columns=(DUST,))
    schema = extended([task], additions, {})[0].manifest.schema
    assert schema.classes == ("cutting", "idle", "jammed")
    assert schema.columns == ("temperature", "wood", "ampere", "dust")
    choices = {"without": ("dust",), "states": ("state=idle,cutting",)}
    for chosen in (evolve(task, options=task.options | choices), evolve(task, is_fixed=True)):
        assert extended([chosen], additions, {}) == [chosen]


def test_a_foreign_file_is_refused(task):
    with pytest.raises(DataError, match="no column would be left"):
        extended([task], Additions(lacking=task.manifest.schema.columns), {})


def test_a_model_continues_with_more_classes_and_inputs_but_not_with_fewer_classes(task):
    old = task.manifest
    more = extended([task], evolve(JAMMED, lacking=("ampere",)), {})[0].manifest
    wider = extended([task], Additions(columns=(DUST,)), {})[0].manifest
    assert len(carry_over(old, more, old.initial())) == more.parameters
    assert len(carry_over(old, wider, old.initial())) == wider.parameters
    assert carry_over(more, old, more.initial()) is None


def test_texts_are_added_until_the_column_is_full_and_change_no_answer(task):
    old = task.manifest
    texts = {"wood": ("OAK", *(f"wood {n}" for n in range(40))), "ampere": ("high",)}
    new = extended([task], Additions(texts=texts), {})[0].manifest
    fir, _ = old.schema.named_rules["wood"].values
    assert new.schema.named_rules["wood"].values == (fir, *texts["wood"][:31])
    assert new.schema.named_rules["ampere"] == old.schema.named_rules["ampere"]
    rows = np.random.default_rng(0).normal(size=(5, new.schema.width)).astype("f4")
    known = [0, 1, 2, -1]  # temperature, fir, oak and ampere
    before = TrainedModel(old, old.initial(), MomentSet(old.groups).scale())
    after = TrainedModel(new, carry_over(old, new, old.initial()), MomentSet(new.groups).scale())
    assert after.outputs(rows) == pytest.approx(before.outputs(rows[:, known].copy()), abs=1e-5)
    fixed = evolve(task, options=task.options | {"states": ("wood=oak,fir",)})
    assert extended([fixed], Additions(texts=texts), {}) == [fixed]


def test_a_much_larger_range_widens_the_target_and_changes_no_answer():
    open_alone(config(target="ampere"))
    (task,) = tasks_of(Operator(known_clusters()[0]))
    assert extended([task], Additions(ranges={"ampere": (0, 20)}), {}) == [task]
    old = task.manifest
    new = extended([task], Additions(ranges={"ampere": (50, 203)}), {})[0].manifest
    assert new.schema.target_scale[0] == pytest.approx((103, 50), abs=0.5)
    rows = np.random.default_rng(0).normal(size=(5, old.schema.width)).astype("f4")
    scale = MomentSet(old.groups).scale()
    after = TrainedModel(new, carry_over(old, new, old.initial()), scale).outputs(rows)
    assert after == pytest.approx(TrainedModel(old, old.initial(), scale).outputs(rows), abs=1e-3)


def test_a_similar_name_is_added_once_the_owner_has_been_asked(task):
    similar = (evolve(DUST, name="temp"),)
    asked = Additions(columns=similar, lacking=("temperature",))
    assert extended([task], asked, {})[0].manifest.schema.optional == ("temperature", "temp")


def test_only_new_drafts_with_unequal_machines_get_another_model():
    plain = Outline(columns=(evolve(DUST, name="air"),), rows=5000, step_s=60, span_s=3e5)
    equipped = evolve(plain, columns=(*plain.columns, DUST))
    old, new = {"anomalies": True}, {"anomalies": True, UNEQUAL: True}
    equal, unequal = {"a": plain, "b": plain}, {"a": plain, "b": equipped}
    before = propose("c", equal, old).manifest
    assert propose("c", equal, new).manifest == before == propose("c", unequal, old).manifest
    assert propose("c", unequal, new).manifest.schema.optional == ("dust",)


def test_additions_are_bounded_and_only_for_one_key():
    key = DeviceKey.generate()
    many = evolve(JAMMED, lacking=tuple(f"{n}{'€' * 190}" for n in range(500)))
    sealed = seal_additions(many, key.public)
    assert len(sealed) <= SEALED_MAX
    assert open_additions(sealed, key).classes == JAMMED.classes
    with pytest.raises(RemoteProtocolError):
        open_additions(sealed, DeviceKey.generate())


def test_each_malformed_field_of_additions_is_refused():
    key = DeviceKey.generate()
    pairs = {"state": [2, 1]}, {"state": [0, math.inf]}, {"state": [math.nan, 1]}, {b"s": []}
    for place in range(5):
        for junk in (None, 7, "x", b"\xc1", ["a\n"], ["a"] * 101, {"state": [1]}, *pairs):
            fields = [{}, encode_offer(Outline()), [], {}, {}, True]
            fields[place] = junk
            with pytest.raises(RemoteProtocolError):
                open_additions(SealedBox(PublicKey(key.public)).encrypt(msgpack.packb(fields)), key)


@pytest.mark.parametrize("asked", [{"target": "state"}, {"target": "ampere"}, {"anomalies": True}])
def test_fuzzed_additions_are_refused_or_give_a_manifest_that_members_can_read(asked):
    open_alone(config(**asked))
    tasks = tasks_of(Operator(known_clusters()[0]))
    key = DeviceKey.generate()
    box = SealedBox(PublicKey(key.public))
    mode = ColumnOutline(name="mode", form="words", kind="state", words=("eco", "boost"))
    offer = encode_offer(Outline(columns=(DUST, mode)))
    more = {"wood": ["ash"]}, {"ampere": [0.5, 900.5]}, True
    valid = msgpack.packb((JAMMED.classes, offer, ["temperature"], *more))
    rng = np.random.default_rng(0)
    accepted = 0
    for _ in range(600):
        mutant = bytearray(valid)
        mutant[rng.integers(len(valid))] = rng.choice([0, 0x7F, 0xFF, rng.integers(256)])
        try:
            additions = open_additions(box.encrypt(bytes(mutant)), key)
            (task,) = extended(tasks, additions, {"temperature": 20, "ampere": 5})
        except RemoteProtocolError, ConfigError, DataError:
            continue
        assert decode_manifest(task.manifest.body) == task.manifest
        accepted += task != tasks[0]
    assert 20 < accepted < 580


@pytest.mark.parametrize(
    ("additions", "inputs"),
    [
        (Additions(texts={"wood": ("1", "2")}), [[1, 0, 0], [0, 1, 0], [0, 1, 0], [0, 0, 1]]),
        (Additions(columns=(evolve(DUST, name="wood"),)), [[0], [1], [1], [2]]),
    ],
)
def test_a_switch_gets_further_states_and_keeps_its_weights(additions, inputs):
    path = Path("rows.csv")
    path.write_text(path.read_text().replace("oak", "yes").replace("fir", "no"))
    open_alone(config(target="state"))
    (task,) = tasks_of(Operator(known_clusters()[0]))
    old = task.manifest
    new = extended([task], additions, {})[0].manifest
    found = []
    for cell in ("no", "yes", "1", "2"):
        Path("one.csv").write_text(f"temperature,wood,ampere,state\n20,{cell},5,idle\n")
        found.append(task_of(new.schema).builder.read(Path("one.csv")).features[0, 1:-1].tolist())
    assert found == inputs
    assert np.isin(old.initial(), carry_over(old, new, old.initial())).all()
