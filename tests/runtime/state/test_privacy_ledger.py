"""The ledger of private steps on disk: cut off at every write, missing and damaged."""

import os
from pathlib import Path

import numpy as np
import pytest

from gossipfl.cluster.privacy.ledger import ALWAYS, Budget
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.errors import StateError
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.privacy_ledger import open_ledger, open_used_rows

TERMS = Privacy(epsilon=8, alone=True)
COURSE = "0a" * 16
# Before and after each call, more than a step makes.
CUTS = 20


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
