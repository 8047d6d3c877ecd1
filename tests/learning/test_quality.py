"""A result on validation rows comes with their number, and with the share of each class."""

import numpy as np
import pytest

from gossipfl.learning.evaluation import evaluate_outputs
from gossipfl.learning.quality import (
    beats_largest_class,
    count_validation_rows,
    describe_classes,
    doubt,
    lowest_share,
)


def test_an_evaluation_has_the_rows_of_each_class_and_the_right_ones():
    logits = np.array([[2, 0, 0], [2, 0, 0], [0, 0, 2], [0, 2, 0]], np.float32)
    classes = np.array([[0], [1], [2], [2]], np.float32)
    found = evaluate_outputs("cross-entropy", logits, classes)
    assert found.hits == ((1, 1), (0, 1), (1, 2))
    assert found.accuracy == 0.5


def test_a_single_output_distinguishes_two_classes():
    logits, classes = np.array([[1], [-1], [-1]], np.float32), np.array([[1], [1], [0]], np.float32)
    assert evaluate_outputs("binary", logits, classes).hits == ((1, 1), (1, 2))


def test_several_labels_have_no_classes():
    values = np.zeros((3, 2), np.float32)
    assert evaluate_outputs("binary", values, values).hits == ()


def test_the_worst_class_comes_first_and_small_ones_are_not_judged():
    hits = {"ok": (1306, 1307), "clogged": (0, 14), "cavitation": (110, 120), "off": (3, 3)}
    text = "clogged 0 % of 14 rows, cavitation 91 % of 120, ok 99 % of 1,307"
    assert describe_classes(hits) == f"{text}; classes with too few rows: off"
    assert lowest_share(hits.values()) == 0


def test_many_classes_are_shortened():
    text = describe_classes({f"class {i}": (20 - i, 20) for i in range(10)})
    assert text.startswith("class 9 55 % of 20 rows, class 8 60 % of 20")
    assert text.endswith(" and 4 more")


def test_without_classes_there_is_nothing_to_say():
    assert describe_classes({}) == describe_classes({"off": (3, 3)}) == ""
    assert lowest_share([(3, 3)]) is None


def test_enough_rows_cause_no_doubt():
    assert (doubt(29), doubt(30)) == (", too few to be reliable", "")


@pytest.mark.parametrize(
    ("rows", "text"),
    [
        (None, "validation rows"),
        (1440, "1,440 validation rows"),
        (3, "3 validation rows, too few to be reliable"),
        (1, "1 validation row, too few to be reliable"),
    ],
)
def test_few_validation_rows_are_called_too_few(rows: int | None, text: str):
    assert count_validation_rows(rows) == text


@pytest.mark.parametrize(
    ("hits", "is_useful"),
    [
        (((140, 200), (130, 200)), True),
        (((108, 200), (102, 200)), False),
        (((360, 360), (0, 40)), False),
        ((), False),
    ],
    ids=["better", "lucky", "always the largest class", "values"],
)
def test_a_classifier_is_useful_if_it_clearly_beats_its_largest_class(hits, is_useful):
    assert beats_largest_class(hits) == is_useful
