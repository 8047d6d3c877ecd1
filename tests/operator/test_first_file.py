"""A first node waits while its file has a single label, and finds that out with little reading."""

import pytest

from gossipfl.config import NodeConfig
from gossipfl.data.readers.sample import START_LINES
from gossipfl.errors import TooFewRows
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.task_list import Task
from tests.data.parses import count_parsed

ROWS = 2 * START_LINES


def define(tmp_path, label_of):
    path = tmp_path / "log.csv"
    lines = (f"{n % 13}.5,{n % 7}.25,{label_of(n)}\n" for n in range(ROWS))
    path.write_text("flow,pressure,state\n" + "".join(lines))
    config = NodeConfig(data=path, target="state", state=tmp_path / "state")
    (task,) = with_models("cluster", [Task(config.task_options)], config)
    return task.manifest.schema


def test_a_file_that_begins_with_several_labels_is_read_whole_once(tmp_path, monkeypatch):
    parsed = count_parsed(monkeypatch)
    assert define(tmp_path, lambda n: "ok" if n % 3 else "fault").classes == ("fault", "ok")
    assert parsed.count(ROWS) == 1


def test_a_second_label_can_come_at_the_end(tmp_path):
    assert define(tmp_path, lambda n: "ok" if n < ROWS - 20 else "fault").classes == ("fault", "ok")


def test_a_long_file_with_one_label_has_to_wait(tmp_path):
    with pytest.raises(TooFewRows, match="only the class 'ok'"):
        define(tmp_path, lambda _: "ok")
