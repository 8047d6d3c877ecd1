"""A new label may be another name of a class only if it has that class's readings."""

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import FileFormat
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import outline_of
from gossipfl.data.table import Column, Table, number_column
from gossipfl.learning.rehearsal.summary import summarise
from gossipfl.node.additions.asking import Asker
from gossipfl.node.additions.evidence import Evidence

SCHEMA = Schema(columns=("gas", "soot", "warmth"), target="smell", classes=("air", "fog", "smoke"))
AIR, SMOKE, COFFEE, ROSE = (20, 20), (30, 40), (40, 20), (10, 35)
FOG = 20, 30


def device(warmth: float = 20, **levels: tuple[int, int]):
    """The summaries of another device with 100 rows of each of these classes."""
    rng = np.random.default_rng(1)
    summaries = {}
    for name, level in levels.items():
        rows = rng.normal((*level, warmth), 2, (100, 3)).astype(np.float32)
        summaries[name] = [summarise(rows, np.zeros((100, 0), np.float32), 0, 100, rng)]
    return summaries


OTHERS = device(air=AIR, fog=FOG, smoke=SMOKE)


def ask(
    *recordings: tuple[str, tuple[int, int]], drift: float = 0, others=OTHERS
) -> dict[str, str]:
    """The suggested classes after 100 rows of each label with these levels."""
    words = tuple(dict.fromkeys(label for label, _ in recordings))
    codes = np.repeat([words.index(label) for label, _ in recordings], 100).astype(np.int32)
    levels = np.repeat([(*level, 20) for _, level in recordings], 100, axis=0)
    readings = np.random.default_rng(0).normal(levels, 2)
    readings[:, 2] += drift * np.arange(len(codes))
    columns = [*map(number_column, SCHEMA.row_columns, readings.T, strict=False)]
    columns.append(Column(name="smell", kind="words", values=codes, words=words))
    table = Table(source="", columns=(*columns,), lines=np.arange(len(codes)))
    evidence = Evidence(Manifest(cluster="test", schema=SCHEMA), summaries=others)
    questions = Asker(table, outline_of(order(table), {}), FileFormat(), evidence).questions()
    return {label: name for each in questions for label, name in each.same}


def test_classes_that_were_recorded_in_turn_raise_no_question():
    assert ask(("air", AIR), ("coffee", COFFEE), ("rose", ROSE)) == {}
    assert ask(("air", AIR), ("smoke", SMOKE), *[("coffee", COFFEE), ("rose", ROSE)] * 2) == {}


def test_another_word_for_a_class_is_known_by_its_readings_and_not_by_its_spelling():
    assert ask(("air", AIR), ("fire", SMOKE)) == {"fire": "smoke"}
    assert ask(("air", AIR), ("smokke", COFFEE)) == {}


@pytest.mark.parametrize("others", [OTHERS, {}])
@pytest.mark.parametrize("drift", [0, 0.01])
def test_renamed_classes_are_paired_by_their_readings(others, drift):
    recordings = ("air", AIR), ("smoke", SMOKE), ("Dunst", SMOKE), ("Luft", AIR)
    assert ask(*recordings, others=others, drift=drift) == {"Dunst": "smoke", "Luft": "air"}


def test_a_device_that_shares_no_class_is_asked_only_about_familiar_readings():
    assert ask(("coffee", COFFEE), ("rose", (5, 45))) == {}
    renamed = ask(("Luft", AIR), ("Nebel", FOG), ("Rauch", SMOKE))
    assert renamed == {"Luft": "air", "Nebel": "fog", "Rauch": "smoke"}
    assert ask(("Luft", AIR), ("coffee", COFFEE)) == {"Luft": "air"}


def test_other_words_are_a_question_at_a_warmer_site():
    others = device(-10, air=AIR, fog=FOG, smoke=SMOKE)
    assert ask(("Luft", AIR), ("Rauch", SMOKE), others=others) == {"Luft": "air", "Rauch": "smoke"}


def test_another_word_is_a_question_on_a_machine_whose_readings_are_all_higher():
    assert ask(("air", (35, 35)), ("fire", (45, 55))) == {"fire": "smoke"}


def test_numbers_in_place_of_words_raise_a_question_whatever_their_readings():
    assert {*ask(("air", AIR), ("1", COFFEE), ("2", ROSE))} == {"1", "2"}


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
