"""Training and alarms get the last rows of a rotated log, or a warning says that they cannot."""

import bz2
import gzip
import lzma
import tempfile
from compression import zstd

import msgpack
import pytest

from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.sources.source import Source

START_S = 1_790_000_000
HEADER = "time,x,y\n"
SCHEMA = Schema(columns=("x",), target="y", classes="ab", windowing=Windowing(length=3))
PACKERS = {"gz": gzip.compress, "bz2": bz2.compress, "xz": lzma.compress, "zst": zstd.compress}


def append(path, first, end):
    with path.open("a") as file:
        file.writelines(f"{START_S + 10 * n},{n},{'ab'[n % 2]}\n" for n in range(first, end))


def pack(path, name):
    path.with_name(name).write_bytes(PACKERS[name.rpartition(".")[2]](path.read_bytes()))
    path.unlink()


class Node:
    """Has read the rows up to `rows`.  trained, judged: the rows that it has got since."""

    def __init__(self, log, data, rows):
        self.log, self.rows = log, rows
        log.write_text(HEADER)
        append(log, 0, rows)
        self.source = Source(data, SCHEMA)
        self._tail = self.source.tail(["x"])
        self.trained, self.judged = [], []
        self.look()
        assert self.trained[-1] == self.judged[-1] == rows - 1
        self.trained, self.judged = [], []

    def write(self, path, count=20):
        append(path, self.rows, self.rows + count)
        self.rows += count

    def restart_alarms(self):
        stored = msgpack.unpackb(msgpack.packb(self._tail.encode()), use_list=False)
        self._tail = self.source.tail(["x"], stored)

    def look(self):
        for _ in range(4):
            for name in self.source.fresh():
                if (arrival := self.source.read(name)) is not None:
                    self.trained += arrival.dataset.features[:, -1].tolist()
            for signals in self._tail.read(START_S + 10**6):
                self.judged += signals.columns["x"].values.tolist() if signals.columns else []

    def check(self, count):
        self.look()
        assert self.trained == self.judged == [*range(self.rows - count, self.rows)]
        assert not self.source.warnings


@pytest.fixture(params=[("file", 100), ("file", 300), ("folder", 300)], ids=str)
def node(request, tmp_path, monkeypatch):
    (kind, rows), log = request.param, tmp_path / "logs" / "log.csv"
    log.parent.mkdir()
    (temporary := tmp_path / "tmp").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    yield Node(log, log if kind == "file" else log.parent, rows)
    assert not list(temporary.iterdir())


@pytest.mark.long
@pytest.mark.parametrize("header", ["", HEADER])
@pytest.mark.parametrize("is_packed", [False, True])
def test_a_logger_goes_on_in_its_renamed_file(node, header, is_packed):
    old = node.log.rename(f"{node.log}.1")
    node.log.write_text(header)
    node.look()
    node.write(old)
    node.check(20)
    node.restart_alarms()
    node.write(old)
    if is_packed:
        pack(old, "log.csv.1.gz")
    node.write(node.log)
    node.check(60)


def test_the_renamed_file_and_the_new_one_grow_together(node):
    first, old = node.rows, node.log.rename(f"{node.log}.1")
    node.log.write_text(HEADER)
    for step in (0, 20):
        append(node.log, 1000 + step, 1020 + step)
        node.look()
        node.write(old)
        node.look()
    assert sorted(node.judged) == [*range(first, first + 40), *range(1000, 1040)]
    # After a pause, the first window ends with the third row.
    assert sorted(node.trained) == [*range(first, first + 40), *range(1002, 1040)]


@pytest.mark.parametrize(
    "name", ["log-2026-12-27.csv.gz", "log.csv.1.bz2", "log.csv.xz", "log.csv.1.zst"]
)
def test_a_log_is_compressed_with_unread_rows(node, name):
    node.write(node.log)
    pack(node.log, name)
    node.log.with_name("log.csv.2.gz").write_bytes(gzip.compress(HEADER.encode() * 99))
    node.log.with_name("log.csv.3.gz").write_bytes(b"damaged")
    node.log.write_text(HEADER)
    node.look()
    node.write(node.log)
    node.check(40)


def test_a_compressed_file_of_a_folder_needs_no_successor_of_its_name(tmp_path):
    node = Node(tmp_path / "monday.csv", tmp_path, 300)
    node.write(node.log)
    pack(node.log, "monday.csv.gz")
    node.check(20)


def test_rows_that_cannot_be_found_give_one_warning(node):
    for _ in range(2):
        node.write(node.log)
        node.log.rename(node.log.parent.parent / "archived.csv")
        node.log.write_text(HEADER)
        node.write(node.log)
        node.look()
    (warning,) = node.source.warnings
    assert warning.startswith(f"{node.log} was replaced")


def test_a_deleted_file_with_unread_rows_gives_a_warning(tmp_path):
    node = Node(tmp_path / "monday.csv", tmp_path, 300)
    node.write(node.log, 1)
    node.look()
    node.log.unlink()
    node.look()
    assert len(node.source.warnings) == 1


def test_an_export_that_is_written_again_gives_no_warning(node):
    node.log.write_text(HEADER)
    append(node.log, 10, node.rows + 99)
    node.look()
    assert node.trained[-1] == node.rows + 98
    assert not node.source.warnings


@pytest.mark.parametrize("change", ["repointed", "elsewhere", "renamed", "packed"])
def test_a_log_is_rotated_behind_a_symbolic_link(tmp_path, change):
    old = new = tmp_path / "logs" / "first.csv"
    old.parent.mkdir()
    link = tmp_path / "rows.csv"
    link.symlink_to(old)
    node = Node(old, link, 300)
    node.write(old)
    if change == "renamed":
        old = old.rename(f"{old}.bak")
        node.look()
    elif change == "packed":
        pack(old, "first.csv.gz")
    else:
        new = tmp_path / ("logs" if change == "repointed" else "later") / "second.csv"
        new.parent.mkdir(exist_ok=True)
        link.unlink()
        link.symlink_to(new)
    new.write_text(HEADER)
    node.check(20)
    node.restart_alarms()
    node.write(new if change == "packed" else old)
    node.write(new)
    node.check(60)
