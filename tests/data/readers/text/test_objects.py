"""JSON lines are parsed once, and their numbers stay numbers."""

import json

import numpy as np
import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.objects import ObjectGrid, read_objects
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.readers.text.records import read_json_lines

SINGLE = (
    st.none() | st.booleans() | st.floats() | st.integers(-(2**70), 2**70) | st.text(max_size=3)
)
NAMES = st.sampled_from(["a", "b", "a.b"])
VALUES = st.recursive(SINGLE, lambda inner: st.lists(inner) | st.dictionaries(NAMES, inner))
FORMS = st.sampled_from(["{}\n", " {},\n", "home/hall {}\n", "{:.9}\n", '{{"a":1,"a":{}}}\n'])
LINES = st.builds(str.format, FORMS, st.dictionaries(NAMES, VALUES).map(json.dumps))


def read(tmp_path, objects):
    path = tmp_path / "log.jsonl"
    path.write_text("".join(f"{json.dumps(each)}\n" for each in objects))
    return read_text(path, Selection())


@given(LINES)
def test_an_object_has_the_cells_that_the_standard_library_gives(line):
    pairs = zip(read_objects([line], 1), read_json_lines([line], 1), strict=True)
    for (_, values, _), (_, cells) in pairs:
        grid = ObjectGrid([*values], [*values.values()], [line])
        assert [(name, *grid.texts(place)) for place, name in enumerate(values)] == [*cells.items()]


def test_each_line_is_parsed_once(tmp_path, monkeypatch):
    parsed = []
    for library in (json, orjson):
        loads = library.loads
        monkeypatch.setattr(library, "loads", lambda x, loads=loads: parsed.append(x) or loads(x))
    table = read(tmp_path, ({"flow": n / 4, "power": n % 7 or None} for n in range(20_000)))
    assert len(parsed) < 22_000
    assert (table.column("flow").values == np.arange(20_000) / 4).all()


@pytest.mark.parametrize("line", ['{{"flow": {}, "power": 2{}}}', "flow={} power=2{}"])
def test_a_name_can_first_occur_at_the_end(tmp_path, line):
    late = ', "late": 5' if line.startswith("{") else " late=5"
    path = tmp_path / "log.txt"
    path.write_text("".join(line.format(n, late * (n == 999)) + "\n" for n in range(1000)))
    table = read_text(path, Selection())
    assert table.names == ("flow", "power", "late")
    assert table.column("late").cell(999) == 5


def test_odd_values_among_numbers_are_read_like_cells(tmp_path):
    odd = [float("nan"), 1e300, 10**400, "7.5", "2,5", None, True]
    objects = [{"flow": value, "power": 1} for value in [*range(300), *odd]]
    flow = read(tmp_path, objects).column("flow")
    np.testing.assert_array_equal(flow.values[300:], [*[np.nan] * 3, 7.5, 2.5, np.nan, np.nan])
    assert (flow.odd, flow.example) == (1, "true")
