"""What the page gets to know about the newest lessons."""

import json
from contextlib import closing

import pytest

from gossipfl.data.results.matching import Result
from gossipfl.jobs.calls.limits import Refusal
from gossipfl.jobs.calls.recent import LISTED_MAX, READINGS_LISTED, RecentLessons, read_key
from gossipfl.sources.lessons.results.store import open_lessons


def read_recent(folder, lessons):
    """lessons: the id, the readings and the value of each."""
    results = [
        Result(1e9 + place, 1e9 + place, (value,), 1e9 + place, id=name, readings=(readings,))
        for place, (name, readings, value) in enumerate(lessons)
    ]
    with closing(open_lessons(folder / "lessons")) as store:
        store.append(results)
        return RecentLessons([store]), results


def test_the_list_is_bounded_and_a_key_names_one_of_the_lessons_with_an_id(tmp_path):
    wide = {f"sensor{number}": 1.0 for number in range(50)}
    recent, results = read_recent(tmp_path, [("lot", wide, float(n)) for n in range(300)])
    listed = json.loads(json.dumps(recent.describe()))
    assert (recent.count, len(listed)) == (300, LISTED_MAX)
    assert (len(listed[0]["readings"]), listed[0]["unlisted"]) == (READINGS_LISTED, 42)
    assert read_key(listed[1]) == results[-2].key


def test_beside_a_model_only_lessons_of_the_page_add_readings_and_classes(tmp_path):
    lessons = [
        ("7", {"serial": 1.0}, "odd"),
        ("gossipfl-page-1", {"Air": 1.0, "day": "rest"}, "new"),
    ]
    recent, _ = read_recent(tmp_path, lessons)
    form = recent.complete(
        {"inputs": [{"name": "air"}], "classes": ["cold"]},
        has_model=True,
        adds_readings=True,
    )
    assert [each["name"] for each in form["inputs"]] == ["air", "day"]
    assert form["classes"] == ["cold", "new"]


def test_seconds_that_were_taught_as_a_time_are_offered_as_one(tmp_path):
    recent, _ = read_recent(tmp_path, [("1", {"wake": "6:15", "lap": 80.0}, "cold")])
    lap, wake = ({"name": name, "unit": "s", "example": 48580.0} for name in ("lap", "wake"))
    model = {"inputs": [lap, wake], "classes": ["cold"]}
    form = recent.complete(model, has_model=True, adds_readings=True)
    assert form["inputs"] == [lap, {"name": "wake", "kind": "time", "unit": "", "example": "13:30"}]


@pytest.mark.parametrize(
    "key", [None, "1", [1, 2], [1, 2, 3], ["1", 2, ""], [10**400, 1, ""], [1, float("nan"), ""]]
)
def test_an_invalid_key_is_refused(key):
    with pytest.raises(Refusal, match="key: give that of a listed lesson"):
        read_key({"key": key})
