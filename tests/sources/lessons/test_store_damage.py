"""Damage anywhere in a store costs only the damaged lessons, and the owner learns of it."""

import random
import shutil
import sqlite3
import struct
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from gossipfl.data.results.matching import Result
from gossipfl.errors import StateError
from gossipfl.runtime.state.written import begin_inventory, delete_written
from gossipfl.sources.lessons.results import connection, database, repair
from gossipfl.sources.lessons.results.pages import PAGE_BYTES
from gossipfl.sources.lessons.results.store import open_lessons
from gossipfl.sources.lessons.store_problems import store_problems

START_S = 1.8e9
SPELLINGS = "{}", '{"targets":["power"]}'
FRAME_BYTES = 24 + PAGE_BYTES


def draw_lesson(number, rng):
    """Every hundredth needs overflow pages."""
    time_s = START_S + number / 4
    rows = tuple(
        {name: rng.gauss(5, 5) for name in ("outdoor", "humidity", "wind")}
        for _ in range(1 if number % 100 else 150)
    )
    value = rng.random()
    return Result(time_s, time_s, (value,), time_s, (), f"lot {number}", rows, SPELLINGS)


def teach(store, count=2000, seed=0):
    """With corrections, withdrawals and waiting ids. Returns the lessons and the withdrawn ones."""
    rng = random.Random(seed)
    lessons = [draw_lesson(number, rng) for number in range(count + 300)]
    for first in range(0, len(lessons), 500):
        store.append(lessons[first : first + 500])
    withdrawn = rng.sample(lessons[300:], 100) + lessons[100:300]
    present = {each.key: each for each in lessons if each not in withdrawn}
    corrected = [x._replace(values=(-1.0,)) for x in rng.sample([*present.values()], count // 10)]
    store.append(corrected)
    store.save_requests([draw_lesson(9000 + x, rng)._replace(values=()) for x in range(60)], ())
    store.append([each.withdrawal for each in withdrawn])
    return present | {each.key: each for each in corrected}, withdrawn


def write_like_release_10(folder, monkeypatch):
    """It has no copies of names, and leaves former rows on free pages."""
    open_file = connection.open_file

    def open_without_overwriting(path):
        db = open_file(path)
        db.execute("PRAGMA secure_delete=FAST")
        return db

    with monkeypatch.context() as patch:
        patch.setattr(connection, "open_file", open_without_overwriting)
        patch.setattr(connection.Connection, "scrub", lambda *_, **__: None)
        with closing(open_lessons(folder / "lessons")) as store:
            taught = teach(store)
    with closing(sqlite3.connect(store.path)) as db:
        db.executescript("PRAGMA secure_delete=FAST; DROP TABLE spare_names; DROP INDEX withdrawn")
    return taught


def read_folder(folder):
    with closing(open_lessons(folder / "lessons")) as store:
        return {each.key: each for part in store.read_parts() for each in part}


def flip(content, place, bit=0):
    return content[:place] + bytes([content[place] ^ 1 << bit]) + content[place + 1 :]


def blank(content, page, count=1):
    start = page * PAGE_BYTES
    end = min(start + count * PAGE_BYTES, len(content))
    return content[:start] + bytes(end - start) + content[end:]


def problems(folder):
    return [problem for problem, _ in store_problems(folder)]


def restart(folder, content, lessons, log=b""):
    """Returns how many lessons a store with this content has lost."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    (folder / "lessons.db").write_bytes(content)
    if log:
        (folder / "lessons.db-wal").write_bytes(log)
    with closing(open_lessons(folder / "lessons")) as store:
        left = {each.key: each for part in store.read_parts() for each in part}
        assert [key for key, each in left.items() if lessons.get(key) != each] == []
        assert store.count() == len(left)
        assert store.tally.given_s < START_S + 1e4
        store.append([draw_lesson(5001, random.Random(0))])
    lost = len(lessons) - len(left)
    if lost or problems(folder):
        (problem,) = problems(folder)
        assert f"kept {len(left):,} and lost " in problem
        assert (folder / "lessons.db.damaged").read_bytes() == content
    return lost


@pytest.fixture(scope="module")
def written(tmp_path_factory):
    """The content of a file, and its lessons."""
    with closing(open_lessons(tmp_path_factory.mktemp("store") / "lessons")) as store:
        lessons, _ = teach(store)
    return store.path.read_bytes(), lessons


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "state").mkdir()
    return tmp_path / "state"


@pytest.mark.long
def test_a_blank_page_costs_only_its_lessons(written, folder, sized):
    content, lessons = written
    later = range(11, len(content) // PAGE_BYTES)
    for page in [*range(11), *random.Random(0).sample(later, sized(10, len(later)))]:
        damaged = blank(content, page)
        lost = restart(folder, damaged, lessons)
        assert lost <= 16, page
        assert all(problem.endswith(f" lost {lost}.") for problem in problems(folder)), page


@pytest.mark.long
def test_a_wrong_bit_costs_at_most_the_lessons_of_its_page(written, folder, sized):
    content, lessons = written
    rng = random.Random(0)
    pages = len(content) // PAGE_BYTES
    anywhere = [rng.randrange(len(content)) for _ in range(sized(10, 300))]
    in_heads = [rng.randrange(pages) * PAGE_BYTES + rng.randrange(16) for _ in range(sized(5, 150))]
    in_first = [rng.randrange(PAGE_BYTES) for _ in range(sized(3, 50))]
    in_header = rng.sample(range(100), sized(3, 100))
    for place in *anywhere, *in_heads, *in_first, *in_header:
        assert restart(folder, flip(content, place, rng.randrange(8)), lessons) <= 16, place


@pytest.mark.long
def test_a_wrong_bit_that_sqlite_does_not_notice_changes_no_lesson(written, folder):
    content, lessons = written
    lesson = next(x for x in lessons.values() if x.since_s % 1 and x.values != (-1.0,))
    in_row = content.index(struct.pack(">d", lesson.readings[0]["wind"]))
    given = content.rindex(struct.pack(">d", lesson.given_s) + b"\xcb", 0, in_row)
    name = content.rindex(lesson.id.encode(), 0, in_row)
    time = name + len(lesson.id)
    label = given + 9
    losses = {in_row: 1, name: 1, time + 1: 1, given + 1: 0, label: 0, 63: 0, 18: 0}
    losses[content.index(b"humidity")] = 0
    losses[content.rindex(b"humidity")] = 0
    losses[content.index(b"corrections")] = 0
    for place, lost in losses.items():
        assert restart(folder, flip(content, place, 1), lessons) == lost, place
        assert problems(folder)[0].endswith(f" lost {lost}.")


def test_the_names_outlast_the_first_32_kb(written, folder):
    content, lessons = written
    assert restart(folder, blank(content, 0, 16), lessons) < 100


def test_a_file_that_is_cut_short_says_that_more_can_be_lost(written, folder):
    content, lessons = written
    assert restart(folder, content[: len(content) * 3 // 4], lessons) < 1000
    assert "lost an unknown number" in problems(folder)[0]


def write_small_store(folder, count, per_call):
    """Its names are short, so all their copies would fit into one page."""
    rng = random.Random(0)
    lessons = [draw_lesson(100 * number + 1, rng) for number in range(count)]
    with closing(open_lessons(folder / "lessons")) as store:
        for first in range(0, count, per_call):
            store.append(lessons[first : first + per_call])
    return store.path.read_bytes(), {each.key: each for each in lessons}


@pytest.mark.parametrize(("count", "per_call"), [(200, 10), (400, 400)])
@pytest.mark.parametrize(
    "filling",
    [b"\0", b"\xff", b"\r", random.Random(0).randbytes(32768)],
    ids=["zeros", "ones", "type of a leaf", "noise"],
)
def test_an_overwritten_start_costs_only_its_lessons(folder, count, per_call, filling):
    content, lessons = write_small_store(folder, count, per_call)
    for size in 16384, 32768:
        damaged = (filling * (size // len(filling) + 1))[:size] + content[size:]
        intact = sum(struct.pack(">d", x.readings[0]["wind"]) in damaged for x in lessons.values())
        assert intact > count / 2
        assert restart(folder, damaged, lessons) == count - intact
        assert "lost an unknown number" in problems(folder)[0]


@pytest.mark.parametrize("content", [b"", b"S", bytes(9000)], ids=["empty", "1 byte", "zeros"])
def test_a_file_without_content_has_lost_an_unknown_number(folder, content):
    restart(folder, content, {})
    assert problems(folder) == [
        "lessons.db was damaged. Of its lessons, it has kept 0 and lost an unknown number."
    ]


def test_a_power_cut_while_a_store_is_created_is_no_damage(folder, monkeypatch):
    def cut(*_, **__):
        raise SystemExit

    with monkeypatch.context() as patch:
        patch.setattr(database, "connecting", cut)
        with pytest.raises(SystemExit):
            open_lessons(folder / "lessons").migrate()
    assert (folder / "lessons.db").exists()
    assert (read_folder(folder), problems(folder)) == ({}, [])


@pytest.mark.long
def test_free_pages_of_release_10_bring_no_former_lesson_back(folder, monkeypatch, sized):
    lessons, withdrawn = write_like_release_10(folder, monkeypatch)
    content = (folder / "lessons.db").read_bytes()
    assert count_traces(folder, withdrawn) > 50
    of_names = 5
    first_free = int.from_bytes(content[32:36]) - 1
    last = len(content) // PAGE_BYTES
    for page in {0, 1, 2, first_free, *range(last - sized(6, last), last)} - {of_names}:
        assert restart(folder, blank(content, page), lessons) <= 16, page
    assert restart(folder, flip(content, content.index(b"humidity")), lessons) == 0


def test_a_store_of_release_10_is_protected_at_its_first_start(folder, monkeypatch):
    lessons, withdrawn = write_like_release_10(folder, monkeypatch)
    assert read_folder(folder) == lessons
    assert (count_traces(folder, withdrawn), problems(folder)) == (0, [])
    content = (folder / "lessons.db").read_bytes()
    assert int.from_bytes(content[60:64]) == 1  # the only version that 0.10 opens
    assert restart(folder, blank(content, 5), lessons) == 0


@pytest.mark.long
def test_a_damaged_log_costs_only_the_lessons_of_a_page(folder, tmp_path, sized):
    rng = random.Random(0)
    with closing(open_lessons(tmp_path / "lessons")) as store:
        lessons, _ = teach(store, 500)
        for first in range(3000, 3600, 4):
            new = [draw_lesson(number, rng) for number in range(first, first + 4)]
            store.append(new)
            lessons |= {each.key: each for each in new}
        log = Path(f"{store.path}-wal").read_bytes()
        content = store.path.read_bytes()
    assert (restart(folder, content, lessons, log), problems(folder)) == (0, [])
    logs = [flip(log, 17), blank(log, 0), flip(log, 32 + 9 * FRAME_BYTES + 3)]
    for _ in range(sized(3, 100)):
        logs.append(flip(log, rng.randrange(len(log) - FRAME_BYTES), rng.randrange(8)))
        logs.append(blank(log, rng.randrange(len(log) // PAGE_BYTES - 2)))
    for damaged in logs:
        assert restart(folder, content, lessons, damaged) <= 32
        assert (folder / "lessons.db.damaged-wal").read_bytes() == damaged


def test_a_reader_leaves_a_damaged_log_to_the_repair(folder, tmp_path):
    with closing(open_lessons(tmp_path / "lessons")) as store:
        for number in range(1, 50):
            store.append([draw_lesson(number, random.Random(number))])
        shutil.copy(store.path, folder)
        (folder / "lessons.db-wal").write_bytes(flip(Path(f"{store.path}-wal").read_bytes(), 900))
    with closing(open_lessons(folder / "lessons", writes=False)) as reader:
        with pytest.raises(StateError, match=r"log of .* is damaged"):
            reader.count()
        assert len(read_folder(folder)) == reader.count() == 49


def test_each_damaged_file_is_kept_and_its_problem_ends_with_it(written, folder):
    begin_inventory(folder)
    path = folder / "lessons.db"
    damaged = []
    with closing(open_lessons(folder / "lessons")) as store:
        store.append([*written[1].values()][:100])
    for page in 0, 1:
        damaged.append(blank(path.read_bytes(), page))
        path.write_bytes(damaged[-1])
        assert len(read_folder(folder)) == 100
    copies = [folder / "lessons.db.damaged", folder / "lessons.db.damaged-2"]
    assert [copy.read_bytes() for copy in copies] == damaged
    assert (
        problems(folder)
        == ["lessons.db was damaged. Of its lessons, it has kept 100 and lost 0."] * 2
    )
    copies[0].unlink()
    assert [str(copies[1]) in advice for _, advice in store_problems(folder)] == [True]
    delete_written(folder)
    assert [*folder.iterdir()] == []


def test_a_repair_survives_a_power_cut_at_any_step(folder, tmp_path, monkeypatch):
    with closing(open_lessons(tmp_path / "lessons")) as store:
        lessons, _ = teach(store, 100)
        new = draw_lesson(777, random.Random(0))
        store.append([new])
        (folder / "lessons.db").write_bytes(content := blank(store.path.read_bytes(), 0))
        shutil.copy(f"{store.path}-wal", folder)
    copies = []
    replace = repair.system.replace

    def cut(source, target):
        copies.append(shutil.copytree(folder, tmp_path / str(len(copies))))
        replace(source, target)

    with monkeypatch.context() as patch:
        patch.setattr(repair.system, "replace", cut)
        read_folder(folder)
    assert len(copies) >= 4
    for copy in copies:
        assert read_folder(copy) == lessons | {new.key: new}
        assert (copy / "lessons.db.damaged").read_bytes() == content
        assert len(problems(copy)) == 1


def test_the_repair_needs_no_optional_method_of_python(written, folder, monkeypatch):
    class Lacking(sqlite3.Connection):
        serialize = None
        deserialize = None

    connect = sqlite3.connect
    monkeypatch.setattr(sqlite3, "connect", lambda *x, **y: connect(*x, factory=Lacking, **y))
    assert restart(folder, blank(written[0], 1), written[1]) == 0


def test_damage_while_it_runs_is_repaired_for_all_its_users(folder):
    lessons = [draw_lesson(number, random.Random(number)) for number in range(1, 4)]
    with (
        closing(open_lessons(folder / "lessons")) as store,
        closing(open_lessons(folder / "lessons")) as follower,
    ):
        store.append(lessons[:2])
        assert follower.count() == 2
        with closing(sqlite3.connect(store.path)) as db, db:
            db.execute("UPDATE results SET checksum = 0 WHERE number = 2")
        assert [*store.read_parts()] == [lessons[:1]]
        assert "kept 1 and lost 1." in store.take_warnings()[0]
        store.append(lessons[2:])
        changes = [change.result for part in follower.read_changes(1) for change in part]
        assert changes == [lessons[1].withdrawal, lessons[2]]


def test_a_damaged_store_on_a_full_disk_teaches_and_waits_for_room(written, folder, monkeypatch):
    def refuse(path, _):
        raise StateError(f"cannot write {path}: No space left on device")

    content = blank(written[0], 1)
    (folder / "lessons.db").write_bytes(content)
    with closing(open_lessons(folder / "lessons")) as store:
        with monkeypatch.context() as patch:
            patch.setattr(repair, "write_private", refuse)
            patch.setattr(connection, "refusal", lambda _: "No space left on device")
            assert store.count() == 2000
            assert "kept 2,000 and lost 0. lessons.db needs 1." in problems(folder)[0]
            assert store.path.read_bytes() == content
        store.append([draw_lesson(5001, random.Random(0))])
    assert len(read_folder(folder)) == 2001
    assert [problem.endswith("lost 0.") for problem in problems(folder)] == [True]


def count_traces(folder, lessons):
    content = b"".join(path.read_bytes() for path in folder.iterdir())
    return sum(struct.pack(">d", each.readings[-1]["wind"]) in content for each in lessons)


@pytest.mark.parametrize("seed", range(3))
def test_a_withdrawn_lesson_leaves_all_files_at_once(folder, seed):
    rng = random.Random(seed)
    lessons = [draw_lesson(number, rng) for number in range(600)]
    with closing(open_lessons(folder / "lessons")) as store:
        store.save_requests([each._replace(values=()) for each in lessons], ())
        store.append(lessons)
        store.save_requests((), [each.key for each in lessons])
        rng.shuffle(lessons)
        for end in range(50, 601, 50):
            store.append([each.withdrawal for each in lessons[end - 50 : end]])
            assert count_traces(folder, lessons[:end]) == 0
            assert store.count() == 600 - end
    assert (read_folder(folder), problems(folder)) == ({}, [])


def test_a_withdrawal_beside_another_reader_is_completed_with_the_next_lesson(folder):
    lessons = [draw_lesson(number, random.Random(number)) for number in range(1, 4)]
    with closing(open_lessons(folder / "lessons")) as store:
        store.append(lessons[:2])
        with closing(sqlite3.connect(store.path)) as other:
            other.execute("BEGIN")
            other.execute("SELECT * FROM results").fetchall()
            store.append([lessons[0].withdrawal])
        store.append(lessons[2:])
        assert (count_traces(folder, lessons[:1]), store.count()) == (0, 2)


@pytest.mark.parametrize("is_during_call", [False, True])
def test_lessons_outlast_a_log_that_another_program_has_deleted(
    folder, tmp_path, monkeypatch, is_during_call
):
    def delete_log(*_):
        Path(f"{store.path}-wal").unlink()
        Path(f"{store.path}-shm").unlink()

    lessons = [draw_lesson(number, random.Random(number)) for number in range(1, 4)]
    with closing(open_lessons(folder / "lessons")) as store:
        store.append(lessons[:2])
        if is_during_call:
            monkeypatch.setattr("gossipfl.sources.lessons.results.store.spread_copies", delete_log)
        else:
            shutil.copy(store.path, tmp_path / "copy.db")  # it releases the locks
            code = f"import sqlite3; db = sqlite3.connect({str(store.path)!r}); "
            code += "db.execute('SELECT * FROM names').fetchall(); db.close()"
            subprocess.run([sys.executable, "-c", code], check=True)
        store.append(lessons[2:])
        killed = shutil.copytree(folder, tmp_path / "killed")
    assert ([*read_folder(killed).values()], problems(killed)) == (lessons, [])


def test_the_lock_of_another_program_is_named(folder, monkeypatch):
    monkeypatch.setattr(database, "BUSY_MS", 1)
    lesson = draw_lesson(1, random.Random(0))
    with closing(open_lessons(folder / "lessons")) as store:
        store.append([lesson])
        with closing(sqlite3.connect(store.path)) as other:
            other.execute("BEGIN IMMEDIATE")
            with pytest.raises(StateError, match="locked; close the other program"):
                store.append([lesson])
            assert len(read_folder(folder)) == 1
        store.append([lesson])
    assert problems(folder) == []


def test_a_power_cut_within_a_commit_costs_no_lesson_beside_those_of_its_call(folder, tmp_path):
    rng = random.Random(0)
    lessons = [draw_lesson(number, rng) for number in range(1, 100)]
    with closing(open_lessons(tmp_path / "lessons")) as store:
        for lesson in lessons:
            store.append([lesson])
        first = Path(f"{store.path}-wal").stat().st_size
        content = store.path.read_bytes()
        # SQLite moves the neighbours of corrected lessons to other pages.
        corrected = [each._replace(values=(-1.0,)) for each in lessons if rng.random() < 0.8]
        with closing(sqlite3.connect(store.path)) as reader:  # it keeps the log
            reader.execute("BEGIN").execute("SELECT count(*) FROM results").fetchall()
            store.append(corrected)
            log = Path(f"{store.path}-wal").read_bytes()
    keys = {each.key for each in corrected}
    others = {each.key: each for each in lessons if each.key not in keys}
    for start in range(first, len(log) - FRAME_BYTES, FRAME_BYTES):
        shutil.rmtree(folder)
        folder.mkdir()
        (folder / "lessons.db").write_bytes(content)
        torn = log[:start] + bytes(FRAME_BYTES) + log[start + FRAME_BYTES :]
        (folder / "lessons.db-wal").write_bytes(torn)
        left = read_folder(folder)
        assert {key: left.get(key) for key in others} == others


def test_a_store_that_opens_again_is_checked_only_if_its_file_has_changed(folder, monkeypatch):
    checks = []
    check_content = connection.check_content
    monkeypatch.setattr(connection, "check_content", lambda *x: checks.append(check_content(*x)))
    store = open_lessons(folder / "lessons")
    for number in 1, 2:
        with closing(store):
            store.append([draw_lesson(number, random.Random(0))])
    assert len(checks) == 1
    damaged = folder / "damaged"
    damaged.write_bytes(blank(store.path.read_bytes(), 0))
    damaged.replace(store.path)
    with closing(store):
        assert store.count() == 2
    assert problems(folder) == ["lessons.db was damaged. Of its lessons, it has kept 2 and lost 0."]
