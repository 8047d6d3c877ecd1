"""One ordinary lesson needs no table, and gives the same example as within one."""

import numpy as np
import pytest

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.results.matching import Result
from gossipfl.data.schema import Schema
from gossipfl.sources.calls.examples import LessonExamples
from gossipfl.sources.source import Source

RULES = {
    "air": ColumnRule(unit="°C", fill=7.0, marked=True),
    "door": ColumnRule(kind="flag"),
    "mode": ColumnRule.of_texts(["eco", "boost"]),
    "time of day": ColumnRule(kind="clock", unit="day"),
    "time of week": ColumnRule(kind="clock", unit="week"),
}
SCHEMA = Schema(columns=RULES, recipe=RULES.values(), target="power")


@pytest.mark.parametrize(
    ("key", "given"),
    [
        ("air", PLAIN),
        ("AIR [°F]", FileFormat(time_zone="CET")),
        ("t", FileFormat(columns=(("air", "t"),), unit=(("air", "0.1"),))),
    ],
)
def test_a_single_lesson_has_the_bits_and_the_key_that_it_has_at_a_start(
    key, given, tmp_path, monkeypatch
):
    rng = np.random.default_rng(0)
    lessons = []
    for time_s in np.sort(rng.uniform(1.8e9, 1.9e9, 50)).tolist():
        mode = str(rng.choice(["eco", "boost"]))
        row = {key: rng.uniform(-20, 90), "door": float(rng.integers(3)), "mode": mode}
        lessons.append(Result(time_s, time_s, (rng.normal(),), id="a", readings=(row,)))
    examples = LessonExamples(Source(tmp_path, SCHEMA), given)
    together, _ = examples.join(lessons)
    monkeypatch.delattr(ExampleBuilder, "inputs")
    for place, lesson in enumerate(lessons):
        single, _ = examples.join([lesson])
        assert single.dataset.features.tolist() == [together.dataset.features[place].tolist()]
        assert single.origin.keys.tolist() == [together.origin.keys[place]]
