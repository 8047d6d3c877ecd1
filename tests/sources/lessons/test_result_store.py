"""The store of lessons and results: its limits, power cuts, damage, and earlier releases."""

import json
import random
import shutil
import sqlite3
import zlib
from collections import Counter
from contextlib import closing
from pathlib import Path

import pytest

from gossipfl.common.systems import system
from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.results.matching import Result
from gossipfl.errors import StateError
from gossipfl.runtime.state.written import begin_inventory, delete_written
from gossipfl.sources.lessons.results import connection, encoding, lot_index, tables
from gossipfl.sources.lessons.results.pages import PAGE_BYTES
from gossipfl.sources.lessons.results.store import open_lessons, open_timed
from gossipfl.sources.lessons.store_problems import store_problems

START_S = 1.8e9


def lesson(number, value=5.0, **readings):
    time_s = START_S + number
    rows = (readings or {"flow": float(number)},)
    return Result(time_s, time_s, (value,), time_s, id=str(number), readings=rows)


def request(number):
    return lesson(number)._replace(values=())


def timed(number, value=5.0):
    return Result(START_S + number, START_S + number, (value,), START_S)


def read_all(store):
    return [result for part in store.read_parts() for result in part]


def read_folder(folder):
    with closing(open_lessons(folder / "lessons")) as store:
        return read_all(store)


def copy_files(folder, copy):
    """What a power cut would leave at best."""
    shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("*-shm"))
    return copy


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "state").mkdir()
    return tmp_path / "state"


@pytest.fixture
def store(folder):
    with closing(open_lessons(folder / "lessons")) as opened:
        yield opened


def test_a_lesson_comes_back_as_it_was_given(store, folder, monkeypatch):
    monkeypatch.setattr(encoding, "NAMES_MAX", 2)
    rows = ({"a": 0.1, "b": None}, {"a": -0.0, "b": "rye", "ü": 1e30, MOMENT: START_S})
    given = Result(0.5, -0.0, ("wet", None), 3.0, ("%", ""), "\ud800\0", rows, ("{}", "[]"), 7.0)
    store.append([given, lesson(1)])
    assert read_folder(folder) == [given, lesson(1)]
    assert system.is_private(store.path, follows=False)


def test_long_names_take_no_room(store):
    names = [f"{'sensor.ground_floor' * 6}_{number}" for number in range(30)]
    store.append([lesson(number, **dict.fromkeys(names, 0.1)) for number in range(1000)])
    store.close()
    assert store.path.stat().st_size < 500 * 1000


def test_it_remembers_arrivals_and_withdrawals(store):
    first = lesson(1, flow=2.0, wind=3.0)
    store.append([first, lesson(2), lesson(3, **{"wind": 3.0, "flow": 2.0, MOMENT: 9.0})])
    store.append([first._replace(values=(6.0,)), lesson(2), first.withdrawal])
    with closing(sqlite3.connect(store.path)) as db:
        query = "SELECT arrival, number, body IS NULL FROM results ORDER BY 1"
        assert db.execute(query).fetchall() == [(1, 6, True), (2, 5, False), (3, 3, False)]
    assert store.count() == 2


def test_a_power_cut_at_any_byte_keeps_what_was_acknowledged(store, folder, tmp_path):
    log = Path(f"{store.path}-wal")
    store.append([lesson(0)])
    store.append([lesson(1)])
    acknowledged = log.stat().st_size
    store.append([lesson(2)])
    content = log.read_bytes()
    copy = tmp_path / "copy"
    for size in [*range(acknowledged, len(content), 211), len(content) - 1]:
        (copy_files(folder, copy) / log.name).write_bytes(content[:size])
        with closing(open_lessons(copy / "lessons")) as later:
            later.append([lesson(3)])
            assert read_all(later) == [lesson(0), lesson(1), lesson(3)]
        shutil.rmtree(copy)


def test_each_commit_is_synced(store):
    with connection.Connection(store.path, (), repairs=True).writing() as db:
        assert db.execute("PRAGMA synchronous").fetchone() == (2,)
    db.close()


def test_a_full_store_drops_the_oldest(store, monkeypatch):
    monkeypatch.setattr(tables, "RESULTS_KEPT", 200)
    overflows = [store.append([lesson(number)]) for number in range(205)]
    assert read_all(store) == [*map(lesson, range(4, 205))]
    said = [key for overflow in filter(None, overflows) for key in overflow.keys]
    assert said == [lesson(number).key for number in range(4)]
    with closing(open_lessons(store.path.with_suffix(""))) as restarted:
        assert (restarted.count(), restarted.dropped) == (201, (4, START_S + 3, {}))


def test_wide_lessons_fill_it_earlier(store, monkeypatch):
    monkeypatch.setattr(tables, "READINGS_KEPT", 100)
    assert store.append([lesson(number, a=1.0, b=2.0) for number in range(60)])
    assert store.count() == 50


@pytest.mark.parametrize("keeps_rare", [True, False])
def test_it_keeps_rare_classes_and_the_proportions_of_others(store, monkeypatch, keeps_rare):
    monkeypatch.setattr(tables, "RESULTS_KEPT", 400)
    store.keeps_rare = keeps_rare
    store.append([lesson(number, "jam") for number in range(12)])
    for first in range(100, 1000, 100):
        numbers = range(first, first + 100)
        overflow = store.append([lesson(x, "run" if x % 4 else "idle") for x in numbers])
    counts = Counter(result.values[0] for result in read_all(store))
    wanted = {"jam": 12, "run": 291, "idle": 97} if keeps_rare else {"run": 300, "idle": 100}
    assert counts == wanted
    assert ("run (75) and idle (25)" in overflow.note.replace(", ", " and ")) == keeps_rare


def test_withdrawals_are_bounded_too(store, monkeypatch):
    monkeypatch.setattr(tables, "RESULTS_KEPT", 10)
    for number in range(30):
        store.append([lesson(number), lesson(number).withdrawal])
    assert (store.tally.withdrawn, store.count_changes(), store.dropped.total) == (10, 60, 0)


def test_the_index_of_ids_follows_all_changes(store, monkeypatch):
    monkeypatch.setattr(lot_index, "BUCKETS", 3)
    later = lesson(9)._replace(id="1")
    store.append([lesson(1), lesson(2), lesson(3), later, lesson(3).withdrawal])
    index, last_s = store.read_lots()
    wanted = {"1": later.lot_s, "2": lesson(2).lot_s}
    assert last_s == later.since_s
    names = [*map(str, range(20))]
    for step, name in enumerate(random.Random(0).choices(names, k=100)):
        assert [*map(index.get, names)] == [*map(wanted.get, names)]
        if step % 3:
            wanted[name] = float(step)
            index.put(name, float(step))
        else:
            wanted.pop(name, None)
            index.put(name, None)


def test_a_changed_bit_loses_one_lesson_and_is_reported(store):
    store.append([lesson(1), lesson(2, grain="barley"), lesson(3)])
    store.close()
    store.path.write_bytes(store.path.read_bytes().replace(b"barley", b"barlez"))
    assert read_all(store) == [lesson(1), lesson(3)]
    assert "kept 2 and lost 1." in store.take_warnings()[0]
    assert (store.count(), len(read_all(store)), store.take_warnings()) == (2, 2, [])


@pytest.mark.parametrize(("place", "least"), [(0, 0), (0.5, 900), (0.9, 900), (None, 400)])
def test_a_damaged_page_loses_little_and_is_reported(store, folder, place, least):
    lessons = [lesson(number, note="x" * 100) for number in range(1000)]
    store.append(lessons)
    store.close()
    content = bytearray(store.path.read_bytes())
    if place is None:
        del content[len(content) // 2 :]
    else:
        first = int(place * len(content)) // PAGE_BYTES * PAGE_BYTES
        content[first : first + PAGE_BYTES] = bytes(PAGE_BYTES)
    store.path.write_bytes(content)
    with closing(open_lessons(folder / "lessons")) as restarted:
        left = read_all(restarted)
        assert len(left) >= least
        assert all(each == lessons[int(each.id)] for each in left)
        assert "was damaged" in restarted.take_warnings()[0]
        restarted.append([lesson(5000)])
    assert (folder / "lessons.db.damaged").read_bytes() == content


def test_erasing_deletes_all_its_files_and_no_others(store, folder, tmp_path):
    begin_inventory(folder)
    store.append([lesson(1)])
    killed = shutil.copytree(folder, tmp_path / "killed")
    (killed / "own.db-wal").write_text("of the owner")
    delete_written(killed)
    assert [path.name for path in killed.iterdir()] == ["own.db-wal"]


def write_lines(path, *results, release=9):
    """As the releases have written them."""
    with path.open("ab") as file:
        for result in results:
            fields = result[:8] if result.spellings and release > 8 else result[:7]
            body = json.dumps(fields, separators=(",", ":")).encode()
            file.write(b"\n%08x %s" % (zlib.crc32(body), body))


@pytest.fixture
def former(folder):
    """Writes the files of a node that has run 0.8 and then 0.9. Returns what they mean."""
    spelt = lesson(4)._replace(spellings=("{}", '{"targets":["y"]}'))
    dated = lesson(5, **{"flow": 1.0, MOMENT: 1.7e9})
    results = folder / "results"
    write_lines(results, timed(1), lesson(1), lesson(2), timed(2), lesson(3), release=8)
    write_lines(folder / "results.ids", request(7), release=8)
    write_lines(results, timed(1).withdrawal, lesson(3).withdrawal, timed(3))
    write_lines(folder / "lessons", lesson(2, 6.0), lesson(3).withdrawal, spelt, dated)
    write_lines(folder / "lessons.ids", request(8))
    lessons = [lesson(1), lesson(2, 6.0), spelt, dated._replace(time_s=1.7e9)]
    return [timed(2), timed(3)], lessons, [request(7), request(8)]


def read_stores(folder):
    with closing(open_lessons(folder / "lessons", folder / "results")) as lessons:
        with closing(open_timed(folder / "results", lessons)) as results:
            of_times = read_all(results)
        return of_times, read_all(lessons), [*lessons.read_requests()]


def test_a_migration_survives_a_power_cut_at_any_step(former, folder, tmp_path, monkeypatch):
    copies = {}
    connect = sqlite3.connect
    unlink = Path.unlink

    def cut(*_):
        files = [path for path in sorted(folder.iterdir()) if not path.name.endswith("-shm")]
        state = tuple((path.name, path.read_bytes()) for path in files)
        if state not in copies:
            copies[state] = copy_files(folder, tmp_path / str(len(copies)))

    def connect_traced(*arguments, **options):
        db = connect(*arguments, **options)
        db.set_trace_callback(cut)
        return db

    with monkeypatch.context() as patch:
        patch.setattr(sqlite3, "connect", connect_traced)
        patch.setattr(Path, "unlink", lambda path, **how: (cut(), unlink(path, **how), cut()))
        assert read_stores(folder) == former
    assert len(copies) > 10
    for copy in [*copies.values()]:
        for log in [*copy.glob("*-wal")]:
            if (copy / log.name.removesuffix(".db-wal")).exists():  # the commit can be torn
                torn = copy_files(copy, tmp_path / f"{copy.name}{log.name}")
                (torn / log.name).write_bytes(log.read_bytes()[:-100])
                assert read_stores(torn) == former
        assert read_stores(copy) == former
        assert {path.name for path in copy.glob("[lr]*")} == {"lessons.db", "results.db"}


def test_a_file_that_a_power_cut_brings_back_undoes_nothing(former, folder, tmp_path):
    before = copy_files(folder, tmp_path / "before")
    read_stores(folder)
    with closing(open_lessons(folder / "lessons")) as store:
        store.append([lesson(1).withdrawal, lesson(2, 7.0)])
    shutil.copytree(before, folder, dirs_exist_ok=True)
    assert read_stores(folder)[1] == [*former[1][2:], lesson(2, 7.0)]


def test_the_lessons_of_both_releases_count_whichever_is_read_first(former, folder):
    read_folder(folder)
    _, lessons, _ = read_stores(folder)
    assert sorted(lessons) == former[1]


def test_a_torn_line_is_reported(folder, store):
    write_lines(folder / "lessons", lesson(1), lesson(2))
    content = (folder / "lessons").read_bytes()[:-5]
    (folder / "lessons").write_bytes(content)
    assert read_all(store) == [lesson(1)]
    assert (folder / "lessons.damaged").read_bytes() == content
    assert next(store_problems(folder))[0].endswith("kept 1 and lost 1.")
    assert "1 damaged results" in store.take_warnings()[0]


@pytest.mark.parametrize("is_migrated", [False, True])
def test_a_full_disk_loses_no_stored_lesson(former, folder, store, monkeypatch, is_migrated):
    def refuse(path):
        raise StateError(f"cannot write {path}: No space left on device")

    if is_migrated:
        read_stores(folder)
    with monkeypatch.context() as patch:
        patch.setattr(connection, "open_file", refuse)
        patch.setattr(connection, "refusal", lambda _: "No space left on device")
        assert read_stores(folder) == former
        assert store.count()
        with pytest.raises(StateError, match="No space left"):
            store.append([lesson(9)])
    store.append([lesson(9)])
    assert sorted(read_stores(folder)[1]) == [*former[1], lesson(9)]


def test_a_move_that_lacks_room_leaves_the_disk_as_it_was(folder, store, monkeypatch):
    lessons = [*map(lesson, range(5000))]
    write_lines(folder / "lessons", *lessons)
    usage = shutil.disk_usage(folder)._replace(free=600_000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    assert read_all(store) == lessons
    with pytest.raises(StateError, match=r"needs 2\.0 MB of free space .* has 0\.6 MB"):
        store.append([lesson(5000)])
    assert [path.name for path in folder.iterdir()] == ["lessons"]
    ((problem, _),) = store_problems(folder)
    usage = usage._replace(free=float(problem.split()[2]) * 1e6)
    store.append([lesson(5000)])
    assert 2 * store.path.stat().st_size < usage.free - 400_000
    assert (read_all(store), [*store_problems(folder)]) == ([*lessons, lesson(5000)], [])
    assert not (folder / "lessons").exists()


def test_a_move_that_fails_unexpectedly_leaves_no_file(folder, store, monkeypatch):
    open_file = connection.open_file

    def open_small(path):
        db = open_file(path)
        db.execute("PRAGMA max_page_count=20")
        return db

    write_lines(folder / "lessons", *map(lesson, range(1000)))
    monkeypatch.setattr(connection, "open_file", open_small)
    assert store.count() == 1000
    assert [path.name for path in folder.iterdir()] == ["lessons"]
    assert "MB of free space" in next(store_problems(folder))[0]
