"""The ledger of private steps on disk: cut off at every write, missing and damaged."""

import os
import shutil
from contextlib import suppress
from pathlib import Path

import numpy as np
import pytest

from gossipfl.cluster.privacy.ledger import ALWAYS, Budget
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.privacy_ledger import (
    RESTORED,
    STAMPS,
    note_start,
    open_ledger,
    open_used_rows,
    settle_doubt,
)

TERMS = Privacy(epsilon=8, alone=True)
COURSE = "0a" * 16
# Before and after each call, more than a step makes.
CUTS = 40


def undated(keys) -> Traces:
    return Traces(np.tile(ALWAYS, (len(keys), 1)), keys)


def open_budget(home: Home) -> Budget:
    return TERMS.open_budget(open_ledger(home), COURSE)


class PowerCut(BaseException):
    """Ends the program where it stands: nothing catches it."""


@pytest.fixture
def home(tmp_path) -> Home:
    return Home(tmp_path / "state")


def cut_after(monkeypatch, calls: int) -> None:
    """The power fails before or after one of the calls that change the disk."""
    left = [calls]

    def passing(function):
        def call(*given, **options):
            _count(left)
            found = function(*given, **options)
            _count(left)
            return found

        return call

    for owner, name in ((os, "open"), (os, "fsync"), (Path, "replace")):
        monkeypatch.setattr(owner, name, passing(getattr(owner, name)))


def _count(left: list[int]) -> None:
    left[0] -= 1
    if left[0] < 0:
        raise PowerCut


def test_no_step_number_is_used_twice_wherever_the_power_fails(home):
    made, cuts = [], 0
    for calls in range(CUTS):
        budget = open_budget(home)
        assert budget.steps >= max(made, default=0)
        with pytest.MonkeyPatch.context() as monkeypatch:
            cut_after(monkeypatch, calls)
            try:
                made.append(budget.take())
            except PowerCut:
                cuts += 1
    assert 5 < cuts < CUTS  # each place was cut, and then there was none left
    budget = open_budget(home)
    while (step := budget.take()) is not None:
        made.append(step)
    assert made == sorted(set(made))
    assert made[-1] == STEPS
    assert open_budget(home).is_spent


def test_a_device_that_has_trained_needs_its_ledger(home):
    open_budget(home).take()
    home.database.write_bytes(b"")
    home.ledger.unlink()
    with pytest.raises(StateError, match=r"privacy\.ledger is missing, .* restore a copy"):
        open_budget(home)
    # also when the database was damaged and set aside
    home.database.rename(f"{home.database}.damaged-1")
    with pytest.raises(StateError, match="missing"):
        open_budget(home)


def test_a_half_written_ledger_stops_the_node(home):
    open_budget(home).take()
    home.ledger.write_bytes(home.ledger.read_bytes()[:-5])
    with pytest.raises(StateError, match="damaged"):
        open_budget(home)


def test_a_disk_that_refuses_the_ledger_allows_no_step(home, monkeypatch):
    budget = open_budget(home)

    def refuse(*_):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", refuse)
    with pytest.raises(StateError, match="No space left"):
        budget.take()
    assert budget.steps == open_budget(home).steps == 0


def test_the_rows_of_a_course_are_known_before_its_first_step(home):
    """Wherever the power fails, a later course does not use these rows again."""
    rows, later = np.arange(5, dtype=np.uint64), np.arange(3, 9, dtype=np.uint64)
    for calls in range(CUTS):
        name = f"{calls:032x}"
        with pytest.MonkeyPatch.context() as monkeypatch:
            cut_after(monkeypatch, calls)
            try:
                open_used_rows(home).enter(name, rows)
                open_ledger(home).enter(name, 0.1)
            except PowerCut:
                pass
        account = open_ledger(home).account
        spent = spent_by(account.entries, open_used_rows(home), "reader", undated(later))
        made = len(account.entries)
        assert spent == pytest.approx([0.1 * made, 0.1 * made, 0, 0, 0, 0])
    assert made > 2


def test_without_the_list_of_used_rows_all_rows_count_as_used(home):
    open_used_rows(home).enter("ab", np.arange(5, dtype=np.uint64))
    book = open_ledger(home)
    book.enter("ab", 0.1)
    home.used_rows.unlink()
    rows = undated(np.arange(7, 9, dtype=np.uint64))
    spent = spent_by(book.account.entries, open_used_rows(home), "reader", rows)
    assert spent.tolist() == [0.1, 0.1]


def test_a_damaged_list_of_used_rows_stops_the_node(home):
    open_used_rows(home).enter("ab", np.arange(5, dtype=np.uint64))
    content = home.used_rows.read_bytes()
    for damaged in (content[:-1], content[:20], b"", content.replace(b"ab", b"cd")):
        home.used_rows.write_bytes(damaged)
        with pytest.raises(StateError, match=r"privacy\.rows is damaged"):
            open_used_rows(home)


def doubt_at_start(home: Home, *, has_unused_rows: bool = False) -> str | None:
    note_start(home, has_unused_rows=has_unused_rows)
    return settle_doubt(home, open_ledger(home), TERMS.budget)


def restore_elsewhere(backup: Path, state: Path) -> Path:
    return backup


def restore_over_it(backup: Path, state: Path) -> Path:
    return shutil.copytree(backup, state, dirs_exist_ok=True)


def restore_changed_files(backup: Path, state: Path) -> Path:
    """As rsync does."""
    for path in backup.iterdir():
        if path.read_bytes() != (state / path.name).read_bytes():
            shutil.copy2(path, state)
    return state


@pytest.mark.parametrize("restore", [restore_elsewhere, restore_over_it, restore_changed_files])
def test_a_restored_backup_is_in_doubt_once(home, tmp_path, restore):
    budget = open_budget(home)
    backup = shutil.copytree(home.path, tmp_path / "backup")
    wait_for_a_later_change_time(tmp_path)
    budget.take()
    restored = Home(restore(backup, home.path))
    assert doubt_at_start(restored) == RESTORED
    assert open_budget(restored).is_spent
    assert doubt_at_start(restored) is None


def wait_for_a_later_change_time(folder: Path) -> None:
    """The clock of a file system can be coarse."""
    probe = folder / "probe"
    probe.touch()
    first = system.changed_ns(probe)
    while system.changed_ns(probe) == first:
        probe.touch()


def test_a_copy_is_trusted_at_its_owners_word(home, tmp_path):
    open_budget(home).take()
    copy = Home(shutil.copytree(home.path, tmp_path / "copy"))
    assert doubt_at_start(copy, has_unused_rows=True) is None
    assert doubt_at_start(copy) is None


def test_a_state_of_an_earlier_release_is_no_restored_one(home, tmp_path):
    open_budget(home).take()
    copy = shutil.copytree(home.path, tmp_path / "copy", ignore=shutil.ignore_patterns(*STAMPS))
    assert doubt_at_start(Home(copy)) is None


def test_neither_a_power_cut_nor_a_new_name_looks_like_a_restore(tmp_path):
    for calls in range(2 * CUTS):
        home = Home(tmp_path / str(calls))
        with pytest.MonkeyPatch.context() as monkeypatch, suppress(PowerCut):
            cut_after(monkeypatch, calls)
            open_budget(home).take()
        assert doubt_at_start(home) is None
    assert doubt_at_start(Home(home.path.rename(tmp_path / "renamed"))) is None
