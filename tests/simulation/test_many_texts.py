"""A cluster has at most 32 texts of a column. A device keeps its further ones for itself."""

import json

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.tasks.manifests import continued_manifest
from gossipfl.tasks.spec import ClusterSpec, ModelSpec
from tests.lab.gains.test_compare_command import compare
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.local_logs import call
from tests.simulation.unlike import problems

MATERIALS = [f"{base}-{grade}" for base in ("pa", "pp", "pe", "pc") for grade in "abcdefghijklmnop"]
SECONDS = dict(zip(MATERIALS, np.random.default_rng(0).uniform(20, 50, 64), strict=True))


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def write_press(path, materials, rows=600) -> str:
    rng = np.random.default_rng([*path.name.encode()])
    shots = zip(rng.choice(materials, rows), rng.uniform(5, 15, rows), strict=True)
    lines = (f"{x},{weight:.2f},{SECONDS[x] + weight + rng.normal():.2f}\n" for x, weight in shots)
    path.write_text("".join(["material,weight,cycle\n", *lines]))
    return str(path)


def error(answers, materials) -> float:
    return float(np.abs(np.subtract(answers, [SECONDS[each] + 10 for each in materials])).mean())


def shots(materials):
    return [{"material": each, "weight": 10} for each in materials]


@pytest.mark.parametrize("own", [MATERIALS[30:42], MATERIALS[10:]], ids=["in all", "by itself"])
async def test_a_device_learns_the_texts_for_which_its_cluster_has_no_room(
    cluster, autojump_clock, own
):
    first = write_press(cluster.folder / "first.csv", MATERIALS[:30])
    cluster.found_by("first", data=first, target="cycle")
    async with cluster.open():
        press = cluster.admit("press", data=write_press(cluster.folder / "press.csv", own))
        cluster.start(press)
        await until(lambda: press.found("definition.local"), within_s=40)
        await trio.sleep(80)
        replies = await call(press, "predict", [{"readings": row} for row in shots(own)])
        assert error([each["value"] for each in replies], own) < 1
        assert problems(press) == []
    assert len(cluster.operator.manifest.schema.named_rules["material"].values) <= CATEGORIES_MAX


async def test_a_first_device_with_too_many_texts_keeps_the_column_to_itself(
    cluster, autojump_clock
):
    data = write_press(cluster.folder / "press.csv", MATERIALS)
    press = cluster.found_by("press", data=data, target="cycle")
    async with cluster.open():
        await trio.sleep(30)
        replies = await call(press, "predict", [{"readings": row} for row in shots(MATERIALS)])
        assert error([each["value"] for each in replies], MATERIALS) < 1
    assert cluster.operator.manifest.schema.row_columns == ("weight",)


def test_train_learns_many_texts_and_no_cluster_gets_them(tmp_path):
    model = gossipfl.train(write_press(tmp_path / "press.csv", MATERIALS), target="cycle", models=1)
    assert error(model.predict(shots(MATERIALS)), MATERIALS) < 1
    cluster = ClusterSpec(start="press.model")
    started = continued_manifest("presses", model.trained, ModelSpec(), cluster, frozenset())
    assert started.schema.row_columns == ("weight",)


@pytest.mark.long
@pytest.mark.parametrize("each", [12, 40])
def test_compare_keeps_the_texts_of_each_device(tmp_path, each):
    (tmp_path / "presses").mkdir()
    for number in range(3):
        write_press(tmp_path / f"presses/{number}.csv", MATERIALS[12 * number :][:each])
    found = json.loads(
        compare(tmp_path / "presses", "--target", "cycle", "--json", rounds=5).stdout
    )
    errors = [x[column] for x in found["devices"] for column in ("train", "alone", "together")]
    assert max(errors) < 2
