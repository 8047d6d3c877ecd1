"""No row is used for both training and validation, even if files grow, restart or share rows."""

from pathlib import Path

import numpy as np
import pytest

from gossipfl.data.sampling.known_rows import NEWEST_MAX, KnownRows
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.windows import Windowing
from gossipfl.tasks.registry import task_of

KEY = b"a device's public key"
SHARE = 0.2
WINDOWS = [Windowing(), Windowing(length=4, horizon=2), Windowing(length=5, stride=5)]


class Node:
    """The stored state of a node, and all rows that it has used for training and for validation."""

    def __init__(self, windowing: Windowing, *, timed: bool) -> None:
        self.schema = Schema(columns=("x",), target="y", classes="ab", windowing=windowing)
        self.trained: set[float] = set()
        self.judged: set[float] = set()
        self.timed = timed
        self.stored = np.empty(0, np.uint64)
        self.start()

    def start(self) -> None:
        """Restarts the node, which then reads all files from the start."""
        self.readings = Readings(SHARE, 10_000, KEY, KnownRows(self.stored))
        self.files: dict[str, GrowingFile] = {}

    def lines(self, first: int, last: int) -> str:
        """Rows of a series. Each contains its own number."""
        rows = range(first, last)
        return "".join(f"{f'{60 * i},' * self.timed}{i},{'ab'[i % 2]}\n" for i in rows)

    def write(self, path: Path, first: int, last: int) -> None:
        path.write_text(f"{'time,' * self.timed}x,y\n" + self.lines(first, last))

    def append(self, path: Path, first: int, last: int) -> None:
        with path.open("a") as file:
            file.write(self.lines(first, last))

    def look(self, path: Path) -> int:
        """Reads new rows of a file, and returns the number of new examples."""
        if path.name in self.files:
            arrival = self.files[path.name].read_on()
        else:
            self.files[path.name] = file = GrowingFile(path, task_of(self.schema).builder)
            arrival = file.read(path.stat().st_size)
        new = None if arrival is None else self.readings.add(arrival, path.name)
        self.stored = np.concatenate([self.stored, *self.readings.known.news])
        self.readings.known.news.clear()
        self.trained |= set(self.readings.train.features.flatten().tolist())
        if self.readings.held_back is not None:
            self.judged |= set(self.readings.held_back.features.flatten().tolist())
        assert not self.trained & self.judged
        return 0 if new is None else len(new)


@pytest.mark.long
@pytest.mark.parametrize("timed", [True, False])
@pytest.mark.parametrize("windowing", WINDOWS, ids=str)
@pytest.mark.parametrize("seed", [0, 1])
def test_the_split_is_stable_when_a_file_grows_and_the_node_restarts(
    tmp_path, windowing, timed, seed
):
    node, rng, path = Node(windowing, timed=timed), np.random.default_rng(seed), tmp_path / "a.csv"
    rows = 150
    node.write(path, 0, rows)
    node.look(path)
    for _ in range(25):
        more = rows + int(rng.choice([1, 3, 40]))
        node.append(path, rows, more)
        rows = more
        if rng.random() < 0.3:
            node.start()
        node.look(path)
    share = len(node.judged) / rows
    assert 0.08 < share < 0.35
    assert len(node.trained) + len(node.judged) > 0.7 * rows


def test_the_split_is_stable_when_a_file_without_times_is_renamed(tmp_path):
    node = Node(Windowing(), timed=False)
    node.write(tmp_path / "a.csv", 0, 400)
    node.look(tmp_path / "a.csv")
    (tmp_path / "a.csv").rename(tmp_path / "b.csv")
    node.readings.rename("a.csv", "b.csv")
    node.stored = np.concatenate([node.stored, *node.readings.known.news])
    node.append(tmp_path / "b.csv", 400, 500)
    node.start()
    assert node.look(tmp_path / "b.csv") == 500


@pytest.mark.parametrize("windowing", WINDOWS, ids=str)
def test_the_split_is_stable_when_files_share_rows_and_old_ones_are_deleted(tmp_path, windowing):
    """Each file is an export of the last days, and old exports are deleted."""
    node = Node(windowing, timed=True)
    for day in range(7):
        path = tmp_path / f"{day}.csv"
        node.write(path, 50 * day, 50 * day + 150)
        new = node.look(path)
        assert new <= (150 if day == 0 else 50)
        if day % 3 == 2:
            node.start()
            (tmp_path / f"{day - 2}.csv").unlink()
            for each in sorted(tmp_path.iterdir(), reverse=day % 2 == 0):
                node.look(each)
    assert node.judged


@pytest.mark.parametrize(
    ("windowing", "rows", "held_back"),
    [
        (Windowing(), 60, [0, 1, 14, 30, 31, 34, 35, 37, 39, 42, 44, 57]),
        (Windowing(length=4, horizon=2), 300, range(219, 278)),
    ],
    ids=str,
)
def test_the_split_of_an_unchanged_file_is_the_same_in_every_release(
    tmp_path, windowing, rows, held_back
):
    """After an update, nodes must keep their validation rows."""
    node, path = Node(windowing, timed=True), tmp_path / "readings.csv"
    node.write(path, 0, rows)
    for _ in range(2):
        node.look(path)
        assert node.readings.held_back is not None
        assert sorted(node.readings.held_back.features[:, 0]) == list(held_back)
        near = windowing.reach - 1
        assert len(node.readings.train) == rows - windowing.rows + 1 - len(held_back) - 2 * near
        node.start()


def test_equal_rows_without_times_all_count(tmp_path):
    node = Node(Windowing(), timed=False)
    for name in ("a.csv", "b.csv"):
        node.write(tmp_path / name, 0, 1)
    assert [node.look(tmp_path / name) for name in ("a.csv", "b.csv")] == [1, 1]


def test_equal_readings_with_the_same_time_all_count(tmp_path):
    readings, path = Readings(SHARE, 10_000, KEY), tmp_path / "a.csv"
    path.write_text("time,x,y\n" + "".join(f"{60 * (i // 20)},{i // 40},a\n" for i in range(400)))
    file = GrowingFile(path, task_of(Schema(columns=("x",), target="y", classes="ab")).builder)
    readings.add(file.read(path.stat().st_size), "a.csv")
    for rows in (7, 5):
        with path.open("a") as log:
            log.write("1200,10,a\n" * rows)
        arrival = file.read_on()
        assert arrival is not None
        readings.add(arrival, "a.csv")
    assert readings.seen == 412


def test_a_single_row_is_noted_as_it_would_be_among_others():
    rng = np.random.default_rng(0)
    stored = np.arange(0, 160, 4, dtype=np.uint64) | rng.integers(2, size=40, dtype=np.uint64)
    single, general = (KnownRows(stored, limit=40) for _ in range(2))
    for keys in rng.integers(240, size=(300, 1), dtype=np.uint64):
        drawn = rng.random(1) < 0.5
        before = general.find(keys)
        general.note(keys, drawn)
        wanted = (before.held_back if before.known[0] else drawn)[0], before.known[0]
        assert single.note_row(keys[0], is_held_back=bool(drawn[0])) == wanted
        assert single.count_read() == general.count_read()
    np.testing.assert_array_equal(single.news, general.news)


def test_single_rows_are_remembered_across_the_merges_of_their_parts():
    count = 5 * NEWEST_MAX
    keys = 4 * np.random.default_rng(0).permutation(count).astype(np.uint64)
    known = KnownRows(limit=3 * NEWEST_MAX)
    for key in keys:
        is_held = bool(key % 8)
        assert known.note_row(key, is_held_back=is_held) == (is_held, False)
    states = known.find(keys)
    assert len(known) == 2 * NEWEST_MAX
    np.testing.assert_array_equal(states.known, np.arange(count) >= count - len(known))
    np.testing.assert_array_equal(states.held_back, states.known & (keys % 8 > 0))


def test_only_the_newest_rows_are_remembered():
    known, keys = KnownRows(limit=100), np.arange(0, 4 * 1_000, 4, dtype=np.uint64)
    for start in range(0, 1_000, 20):
        part = keys[start : start + 20]
        known.note(part, part % 8 == 0)
        assert len(known) <= 120
    found = known.find(keys)
    assert found.known[-50:].all()
    assert not found.known[:800].any()
    np.testing.assert_array_equal(found.held_back[found.known], keys[found.known] % 8 == 0)
    again = KnownRows(np.concatenate(known.news), limit=100)
    assert again.find(keys[-50:]).known.all()
    assert not again.find(keys).counted.any()
