"""One ordinary lesson needs no table, and gives the same example as within one."""

import numpy as np
import pytest

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.dataset import are_lessons, moments_of_rows
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Result
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.sources.lessons.calls.examples import LessonExamples
from gossipfl.sources.lessons.results.joining import Joiner
from gossipfl.sources.source import Source

RULES = {
    "air": ColumnRule(unit="°C", fill=7.0, marked=True),
    "door": ColumnRule(kind="flag"),
    "mode": ColumnRule.of_texts(["eco", "boost"]),
    "time of day": ColumnRule(kind="clock", unit="day"),
    "time of week": ColumnRule(kind="clock", unit="week"),
}
VALUES = Schema(columns=RULES, recipe=RULES.values(), target="power", target_units=("kW",))
CLASSES = Schema(columns=RULES, recipe=RULES.values(), target="power", classes=("off", "on"))


@pytest.mark.parametrize("schema", [VALUES, CLASSES], ids=["values", "classes"])
@pytest.mark.parametrize(
    ("key", "given"),
    [
        ("air", PLAIN),
        ("AIR [°F]", FileFormat(time_zone="CET", unit=(("power", "W"),))),
        ("t", FileFormat(columns=(("air", "t"),), unit=(("air", "0.1"),))),
    ],
)
def test_a_single_lesson_has_the_bits_and_the_key_that_it_has_at_a_start(
    schema, key, given, tmp_path, monkeypatch
):
    rng = np.random.default_rng(0)
    lessons = []
    for time_s in np.sort(rng.uniform(1.8e9, 1.9e9, 50)).tolist():
        mode = str(rng.choice(["eco", "boost"]))
        row = {key: rng.uniform(-20, 90), "door": float(rng.integers(3)), "mode": mode}
        if rng.random() < 0.3:
            row[rng.choice([*row])] = None
        value = str(rng.choice(schema.classes)) if schema.classes else rng.normal()
        lessons.append(Result(time_s, time_s, (value,), id="a", readings=(row,)))
    examples = LessonExamples(Source(tmp_path, schema), given)
    together, _ = examples.join(lessons)
    monkeypatch.delattr(ExampleBuilder, "inputs")
    for place, lesson in enumerate(lessons):
        single, _ = examples.join([lesson])
        assert single.dataset.features.tolist() == [together.dataset.features[place].tolist()]
        assert single.dataset.targets.tolist() == [together.dataset.targets[place].tolist()]
        assert single.origin.keys.tolist() == [together.origin.keys[place]]


@pytest.mark.parametrize("rows_max", [1000, 20])
def test_single_lessons_take_the_places_that_the_general_way_gives_them(rows_max, tmp_path):
    source = Source(tmp_path, Schema(columns=["air", "wind"], target="power"))
    single, general = (Readings(0.2, rows_max, b"", is_supervised=True) for _ in range(2))
    for number in range(150):
        time_s = 1.8e9 + number
        row = {"air": float(number), "wind": -float(number)}
        lesson = Result(time_s, time_s, (number / 2,), id="a", readings=(row,))
        (arrival,) = Joiner(source).join_lessons([lesson]).additions
        single.add_lessons(arrival)
        general.relabel(np.array([time_s]), arrival)
    assert single.seen == general.seen == 150
    (own, count), (wanted, _) = single.take_unanswered(), general.take_unanswered()
    assert count == 150
    for rows, others in zip([*single.kept(), own], [*general.kept(), wanted], strict=True):
        for part in "features", "targets":
            np.testing.assert_array_equal(getattr(rows, part), getattr(others, part))
        np.testing.assert_array_equal(moments_of_rows(rows), moments_of_rows(others))
        assert are_lessons(rows).all()
        assert not are_lessons(others).any()  # these stand for results of a log's rows
