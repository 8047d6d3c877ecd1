"""When labels that are no classes raise a question, and when columns count as passing."""

from collections import Counter

import numpy as np
import pytest

from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table
from gossipfl.node.additions.finding import Finder, passing_columns
from gossipfl.node.additions.labels import Labels, ask_labels

SCHEMA = Schema(columns=("load",), target="state", classes=("idle", "running", "worn"))


def ask(unknown, ever=(), since=None, leanings=None, *, meant=None, is_novel=False):
    """The suggested classes and whether they are likely, or None without a question."""
    own = Labels(Counter(unknown), ever, ever if since is None else since, meant or {})
    shares = {label: np.array(each) for label, each in (leanings or {}).items()}
    found = ask_labels(SCHEMA, own, shares, is_novel=is_novel)
    return (dict(found[0].same), found[0].is_likely) if found else None


def test_a_misspelt_class_is_asked_about_from_its_fifth_row_on():
    assert ask({"runing": 5, "fire": 9}, ["idle"]) == ({"runing": "running"}, True)
    assert ask({"runing": 4}, ["idle"]) is None
    assert ask({"runing": 1}) == ({"runing": "running"}, True)


def test_a_label_beside_the_class_that_it_resembles_is_a_new_class():
    assert ask({"runing": 9}, ["running"]) is None
    assert ask({"running.": 9}, ["running"]) == ({"running.": "running"}, True)


def test_a_label_with_another_letter_is_a_new_class():
    schema = Schema(columns=("load",), target="place", classes=("room a", "room b"))
    own = Labels(Counter({"room c": 9}), ["room b"], ["room b"], {})
    assert not ask_labels(schema, own, {}, is_novel=False)


def test_labels_that_the_owner_has_answered_raise_no_question():
    assert ask({"runing": 9}, meant={"runing": "runing"}) is None
    assert ask({"a": 9, "b": 9}, meant={"c": "idle"}) is None


def test_numbers_stand_for_the_classes_in_their_order():
    assert ask({"0": 9, "1": 9}, ["worn"]) == ({"0": "idle", "1": "running"}, True)


@pytest.mark.parametrize(("share", "is_likely"), [(0.65, True), (0.55, False)])
def test_the_model_suggests_the_classes_of_a_device_that_shares_none(share, is_likely):
    leanings = {"a": [0, 1 - share, share], "b": [0.9, 0.1, 0]}
    assert ask({"a": 9, "b": 9}, leanings=leanings) == ({"a": "worn", "b": "idle"}, is_likely)


def test_a_single_label_is_a_new_state_unless_the_model_knows_its_rows():
    assert ask({"a": 9}, leanings={"a": [0.85, 0.15, 0]}) == ({"a": "idle"}, True)
    assert ask({"a": 9}, leanings={"a": [0.8, 0.2, 0]}) is None
    assert ask({"a": 9}, leanings={"a": [1, 0, 0]}, is_novel=True) is None


def test_labels_that_have_replaced_all_classes_of_a_device_raise_a_question():
    assert ask({"a": 9, "b": 9}, ["idle", "running"], ()) is not None
    assert ask({"a": 9, "b": 9}, SCHEMA.classes, ()) is None
    assert ask({"a": 9}, ["idle"], ()) is None


def test_a_label_is_requested_from_its_fifth_row_on_under_the_name_that_it_means():
    finder = Finder([SCHEMA], (), text_key_of(bytes(32)))
    counts = Counter({"x": 5, "typo": 4, "Fire": 9, "fire": 6})
    finder.add_labels("state", counts, FileFormat(labels=(("x", "leak"),)))
    assert {*finder.additions().classes["state"]} == {"Fire", "leak"}


def passing(spans, rows: int = 100) -> int:
    columns = []
    for number, (first, end) in enumerate(spans):
        values = np.full(rows, np.nan, np.float32)
        values[first:end] = 1
        columns.append(Column(name=f"c{number}", kind="numbers", values=values))
    return len(passing_columns(Table(source="", columns=(*columns,), lines=np.arange(rows))))


def test_columns_pass_if_eight_have_ended_in_turn_and_stay_silent_for_as_long_as_they_lasted():
    seven = [(row, row + 5) for row in range(7)]
    assert passing(seven) == 0
    assert passing([*seven, (20, 60), (0, 100)]) == 8
    assert passing([*seven, (20, 61)]) == 0
    assert passing([*seven, (20, 24)]) == 0
    assert passing([(row, 30) for row in range(20)]) == 0
