"""Rows that a logger rotates away stay known, and rows that the owner corrects go."""

import attrs
import msgpack
import numpy as np
import pytest

from gossipfl.data.dataset import joined_rows
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.memory import PAST_MAX, Log, Memory
from tests.learning.rehearsal.rows import LEAK, OK, PUMPS, START_S, WORN, log_of, pump

dated_or_not = pytest.mark.parametrize("first_hour", [0, None], ids=["dated", "undated"])


def whole(rows) -> Log:
    return Log(parts=[rows], teaching=np.arange(len(rows)))


def after_restarts(rng, *files, memory=None, schema=PUMPS) -> Memory:
    for rows in files:
        stored = memory and msgpack.unpackb(msgpack.packb(memory.encode()), use_list=False)
        memory = Memory(SummaryCodec(schema), stored)
        if memory.has_changed(whole(rows)) or memory.has_grown(whole(rows)):
            memory.renew(whole(rows), START_S, rng)
    return memory


def leaks(memory: Memory) -> int:
    return sum(
        summary.count for summary in (*memory.present, *memory.past) if summary.label == LEAK
    )


@dated_or_not
def test_a_fault_outlasts_a_year_of_exports_in_bounded_room(rng, first_hour):
    exports = [pump(rng, OK, LEAK, first_hour=first_hour)]
    for month in range(1, 13):
        exports.append(pump(rng, OK, WORN, first_hour=None if first_hour is None else 720 * month))
        exports[-1].features[:, 0] += month
    memory = after_restarts(rng, *exports)
    assert leaks(memory) >= 16
    assert len(memory.past) <= PAST_MAX


def test_a_fault_outlasts_a_log_that_loses_a_few_rows_each_day(rng):
    log = joined_rows(pump(rng, LEAK, count=35), pump(rng, OK, count=400, first_hour=35))
    days = [log.take(np.arange(first, first + 200)) for first in range(0, 60, 3)]
    assert leaks(after_restarts(rng, *days)) >= 16
    corrected = attrs.evolve(days[2], targets=np.full(200, OK))
    assert not leaks(after_restarts(rng, *days[:2], corrected))


@dated_or_not
def test_corrected_and_deleted_rows_go(rng, first_hour):
    rows = pump(rng, OK, WORN, LEAK, first_hour=first_hour)
    corrected = attrs.evolve(rows, targets=np.minimum(rows.targets, WORN))
    assert leaks(after_restarts(rng, rows))
    assert not leaks(after_restarts(rng, rows, corrected))
    assert not leaks(after_restarts(rng, rows, rows.take(np.flatnonzero(rows.targets != LEAK))))


@dated_or_not
def test_a_corrected_unit_and_a_new_column_leave_no_past(rng, first_hour):
    rows = pump(rng, OK, LEAK, first_hour=first_hour)
    assert not after_restarts(rng, rows, attrs.evolve(rows, features=1000 * rows.features)).past
    schema = attrs.evolve(PUMPS, columns=("heat", *PUMPS.columns))
    wider = log_of(np.c_[rng.normal(size=300), rows.features], np.full(300, OK), first_hour)
    assert not after_restarts(rng, wider, memory=after_restarts(rng, rows), schema=schema).past


def test_an_old_export_can_return_corrected_or_be_withdrawn(rng):
    old = pump(rng, OK, LEAK)
    new = pump(rng, OK, first_hour=720)
    corrected = joined_rows(attrs.evolve(old, targets=np.full(300, OK)), new)
    assert not leaks(after_restarts(rng, old, new, corrected))
    memory = after_restarts(rng, old, new)
    assert not memory.forget_before(START_S)
    assert memory.forget_before(START_S + 3600 * 720)
    assert not leaks(memory)


def test_appended_rows_make_a_new_version_only_with_news(rng):
    rows = pump(rng, OK, WORN)
    memory = after_restarts(rng, rows)

    def is_news(added) -> bool:
        log = whole(joined_rows(rows, added))
        assert not memory.has_changed(log)
        return memory.has_grown(log)

    far = pump(rng, OK, count=12, first_hour=300)
    far.features[:, 0] -= 30
    assert is_news(far)
    assert is_news(pump(rng, LEAK, count=10, first_hour=300))
    assert is_news(pump(rng, OK, WORN, count=320, first_hour=300))
    assert not is_news(pump(rng, OK, WORN, count=200, first_hour=300))
    assert not is_news(pump(rng, LEAK, count=9, first_hour=300))


@dated_or_not
@pytest.mark.parametrize("is_clogged", [False, True])
def test_a_new_combination_is_summarised_before_its_log_rotates(rng, first_hour, is_clogged):
    readings = rng.normal(rng.uniform(2, 10, (700, 1)), 0.4, (700, 2))
    if is_clogged:
        readings[-50:] = rng.normal((4, 8), 0.4, (50, 2))
    log = log_of(readings, np.full(700, WORN), first_hour)
    memory = after_restarts(rng, log.take(np.arange(500)))
    assert memory.has_grown(whole(log)) == is_clogged
    assert not after_restarts(rng, log, memory=memory).has_grown(whole(log))
