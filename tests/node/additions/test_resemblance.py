"""Labels that follow a device's classes are other names of them only if the readings go on."""

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import outline_of
from gossipfl.data.table import Column, Table, number_column
from gossipfl.data.transforms.statistics import moments_of
from gossipfl.node.additions.asking import Asker
from gossipfl.node.additions.evidence import Evidence
from gossipfl.node.additions.resemblance import are_apart

SCHEMA = Schema(columns=("gas", "soot", "warmth"), target="smell", classes=("air", "fog", "smoke"))
AIR, SMOKE, COFFEE, ROSE = (20, 20), (30, 40), (40, 20), (10, 35)
FOG = 20, 30


def device(*levels: tuple[int, int], warmth: float = 20):
    """The statistics of another device with 100 rows at each of these levels."""
    means = np.repeat([(*level, warmth) for level in levels], 100, axis=0)
    features = np.random.default_rng(1).normal(means, 2).astype(np.float32)
    rows = Dataset(features=features, targets=features[:, :1], columns=SCHEMA.names, source="")
    return moments_of(rows, b"", "feature").rounded()


def ask(*recordings: tuple[str, tuple[int, int]], drift: float = 0, others=()) -> dict[str, str]:
    """The suggested classes after 100 rows of each label with these levels."""
    words = tuple(dict.fromkeys(label for label, _ in recordings))
    codes = np.repeat([words.index(label) for label, _ in recordings], 100).astype(np.int32)
    levels = np.repeat([(*level, 20) for _, level in recordings], 100, axis=0)
    readings = np.random.default_rng(0).normal(levels, 2)
    readings[:, 2] += drift * np.arange(len(codes))
    columns = [*map(number_column, SCHEMA.row_columns, readings.T, strict=False)]
    columns.append(Column(name="smell", kind="words", values=codes, words=words))
    table = Table(source="", columns=(*columns,), lines=np.arange(len(codes)))
    evidence = Evidence(Manifest(cluster="test", schema=SCHEMA), others)
    questions = Asker(table, outline_of(order(table), {}), FileFormat(), evidence).questions()
    return {label: name for each in questions for label, name in each.same}


def test_classes_that_were_recorded_in_turn_raise_no_question():
    assert ask(("air", AIR), ("coffee", COFFEE), ("rose", ROSE)) == {}
    assert ask(("air", AIR), ("smoke", SMOKE), *[("coffee", COFFEE), ("rose", ROSE)] * 2) == {}


def test_a_name_like_that_of_a_class_is_a_new_class_if_its_readings_differ():
    assert ask(("smoke", SMOKE), ("smoke of roses", ROSE)) == {}
    assert ask(("smoke", SMOKE), ("smokke", SMOKE)) == {"smokke": "smoke"}


def test_renamed_classes_are_paired_by_their_readings():
    renamed = ask(("air", AIR), ("smoke", SMOKE), ("Dunst", SMOKE), ("Luft", AIR))
    assert renamed == {"Dunst": "smoke", "Luft": "air"}


@pytest.mark.parametrize(
    "others", [(device(AIR, FOG), device(AIR, SMOKE)), (device(AIR, FOG, SMOKE),)]
)
def test_a_device_that_shares_no_class_is_asked_only_about_familiar_readings(others):
    assert ask(("coffee", COFFEE), ("rose", ROSE), others=others) == {}
    assert ask(("1", COFFEE), ("2", ROSE), others=others)
    renamed = ask(("Luft", AIR), ("Nebel", FOG), ("Rauch", SMOKE), others=others)
    assert {*renamed.values()} == {*SCHEMA.classes}
    mixed = ask(("Luft", AIR), ("Nebel", FOG), ("coffee", COFFEE), others=others)
    assert [label for label, name in mixed.items() if label == name] == ["coffee"]


def test_other_words_are_a_question_at_a_warmer_site():
    others = (device(AIR, FOG, SMOKE, warmth=-10),)
    assert ask(("Luft", AIR), ("Rauch", SMOKE), others=others)


def test_a_similar_name_is_a_new_class_if_no_other_device_has_its_readings():
    others = (device(AIR, FOG, SMOKE),)
    assert ask(("air", AIR), ("smoke of roses", COFFEE), others=others) == {}
    assert ask(("air", AIR), ("smokke", SMOKE), others=others) == {"smokke": "smoke"}


def test_a_drifting_input_does_not_hide_renamed_classes():
    assert ask(("air", AIR), ("Luft", AIR), ("Rauch", SMOKE), drift=0.05)["Luft"] == "air"


def test_numbers_in_place_of_words_raise_a_question_whatever_their_readings():
    assert {*ask(("air", AIR), ("1", COFFEE), ("2", ROSE))} == {"1", "2"}


@pytest.mark.parametrize("rows", [5, 30, 500])
@pytest.mark.parametrize("width", [1, 8, 64])
def test_rows_of_one_distribution_are_not_apart(rows, width):
    readings = np.random.default_rng(0).normal(size=(width, 2 * rows))
    inputs = [number_column("x", each) for each in readings]
    assert not are_apart(inputs, np.arange(rows), np.arange(rows, 2 * rows))


@pytest.mark.parametrize("factor", [20, np.nan])
def test_rows_with_other_swings_or_gaps_are_apart(factor):
    readings = np.random.default_rng(0).normal(size=(3, 200))
    readings[:, 100:] *= factor
    inputs = [number_column("x", each) for each in readings]
    assert are_apart(inputs, np.arange(100), np.arange(100, 200))


@pytest.mark.parametrize(("name", "asked"), [("ap 7", []), ("hall routr", ["hall router"])])
def test_in_sparse_rows_only_a_similar_name_stands_for_a_lacking_input(name, asked):
    recipe = [ColumnRule(marked=True)] * 2
    schema = Schema(columns=("ap 1", "hall router"), target="x", recipe=recipe)
    readings = np.random.default_rng(0).normal(-60, 5, (3, 100))
    columns = map(number_column, ("ap 1", name, "x"), readings, strict=False)
    table = Table(source="", columns=(*columns,), lines=np.arange(100))
    evidence = Evidence(Manifest(cluster="test", schema=schema))
    questions = Asker(table, outline_of(order(table), {}), FileFormat(), evidence).questions()
    assert [each.column for each in questions] == asked
