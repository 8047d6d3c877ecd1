"""What releases 0.9 and 0.10 have noted in `privacy.rows` stays spent, whenever a write fails."""

import numpy as np
import pytest

from gossipfl.cluster.privacy.batches.new_rows import NewRows
from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows, decode_courses
from gossipfl.errors import StateError
from gossipfl.runtime.state.migrations.privacy_rows import migrate
from tests.cluster.privacy.test_batches import Logger
from tests.cluster.privacy.test_repeated_lessons import marks_of, weather
from tests.cluster.privacy.test_spending import START_S, TERMS

READER = "+task0"
ADDED = "early", "only_held", "counted", "sizes", "spent"


class Disk:
    """Holds the file, and takes only a number of writes."""

    def __init__(self, arrays):
        self.arrays = arrays
        self.writes_left = 100

    def write(self, content):
        if not self.writes_left:
            raise StateError("no space left on device")
        self.writes_left -= 1
        self.arrays = decode_courses(content, "privacy.rows")


@pytest.fixture
def device():
    """It has learnt one batch."""
    device = Logger(is_dated=True)
    device.append(40)
    assert device.learn()
    return device


@pytest.fixture
def marks():
    return marks_of(weather(np.random.default_rng(0), 10, 4), [50.0] * 10, START_S)


def disk_of_ninth_release(device):
    used = device.records.rows
    names = (name for name in used.names("") if not name.endswith(ADDED))
    return Disk({name: used.rows_of(name) for name in names})


def start(device, disk, marks):
    records = PrivacyRecords(device.records.book, UsedRows(disk.write, disk.arrays))
    task = NewRows(records, READER, TERMS.budget, 1)
    history = LessonHistory.read(records, "lessons-1", marks)
    migrate(records, task, device.present(), [(history, None)])
    return task


def content(disk):
    return {name: array.tolist() for name, array in disk.arrays.items()}


def test_the_rows_of_a_batch_of_the_ninth_release_begin_no_other(device, marks):
    disk = disk_of_ninth_release(device)
    task = start(device, disk, marks)
    batch = task.plan(device.present(), may_be_edited=True)
    assert not batch.counted.any()
    assert not batch.chosen.any()
    disk.writes_left = 0
    start(device, disk, marks)  # it writes nothing more


@pytest.mark.parametrize("writes", [0, 1])
def test_the_next_start_finishes_what_a_crash_or_a_full_disk_has_ended(device, marks, writes):
    expected = disk_of_ninth_release(device)
    start(device, expected, marks)
    assert "further marks lessons-1" in expected.arrays
    disk = disk_of_ninth_release(device)
    disk.writes_left = writes
    with pytest.raises(StateError):
        start(device, disk, marks)
    disk.writes_left = 100
    start(device, disk, marks)
    assert content(disk) == content(expected)
