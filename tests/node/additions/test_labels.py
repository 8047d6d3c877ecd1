"""When labels that are no classes raise a question, and when columns count as passing."""

from collections import Counter

import numpy as np

from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table
from gossipfl.node.additions.finding import Finder, passing_columns
from gossipfl.node.additions.labels import Labels, ask_labels

SCHEMA = Schema(columns=("load",), target="state", classes=("idle", "running", "worn"))


def ask(unknown, ever=(), since=None, leanings=None, *, meant=None, likenesses=None):
    """The suggested classes and whether they are likely, or None without a question."""
    own = Labels(Counter(unknown), ever, ever if since is None else since, meant or {})
    shares = {label: np.array(each) for label, each in (leanings or {}).items()}
    found = ask_labels(SCHEMA, own, shares, likenesses)
    return (dict(found[0].same), found[0].is_likely) if found else None


def test_a_label_that_is_taken_for_a_lacking_class_is_asked_about_from_its_fifth_row_on():
    taken = {"x": "running"}
    assert ask({"x": 5, "fire": 9}, ["idle"], likenesses=taken) == (taken, True)
    assert ask({"x": 4}, ["idle"], likenesses=taken) is None
    assert ask({"x": 1}, likenesses=taken) == (taken, True)


def test_a_label_beside_the_class_that_it_is_taken_for_is_a_new_class():
    assert ask({"x": 9}, ["running"], likenesses={"x": "running"}) is None


def test_labels_that_the_owner_has_answered_raise_no_question():
    assert ask({"x": 9}, meant={"x": "x"}, likenesses={"x": "running"}) is None
    assert ask({"a": 9, "b": 9}, meant={"c": "idle"}) is None


def test_numbers_stand_for_the_classes_in_their_order():
    assert ask({"0": 9, "1": 9}, ["worn"]) == ({"0": "idle", "1": "running"}, True)


def test_without_summaries_the_model_says_what_a_label_means():
    leanings = {"a": [0, 0.35, 0.65], "b": [0.55, 0.45, 0]}
    assert ask({"a": 9, "b": 9}, leanings=leanings) == ({"a": "worn"}, True)
    assert ask({"a": 9, "b": 9}, leanings=leanings, likenesses={}) is None


def test_rows_that_no_model_reads_raise_a_question_if_several_labels_are_no_classes():
    assert ask({"a": 9, "b": 9}) == ({"a": "idle", "b": "running"}, False)
    assert ask({"a": 9}) is None
    assert ask({"a": 9, "b": 9}, ["idle"]) is None


def test_a_class_has_not_ended_while_a_single_new_label_lasts():
    taken = {"a": "running"}
    assert ask({"a": 9}, ["idle", "running"], (), likenesses=taken) is None
    assert ask({"a": 9}, ["idle", "running"], ["idle"], likenesses=taken) == (taken, True)
    assert ask({"a": 9, "b": 9}, ["idle", "running"], (), likenesses=taken) == (taken, True)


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
