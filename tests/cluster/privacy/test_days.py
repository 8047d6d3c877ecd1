"""The ledger of days, and the rows that each day brings."""

from collections import Counter

import msgpack
import numpy as np
import pytest

from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import decode_manifest
from gossipfl.cluster.privacy.batches.days import COUNT_SHARE, DAYS_MIN, NewDays
from gossipfl.cluster.privacy.ledger import Account, Book
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.cluster.protection import Protection
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.examples import WHOLE_ROWS
from gossipfl.data.sampling.days import DAY_ROWS_MAX
from gossipfl.data.sampling.origin import Arrival, Origin
from gossipfl.data.sampling.readings import Readings

BUDGET = 0.5
TODAY = 20_000
HISTORY = np.arange(TODAY - 200, TODAY)


def new_records():
    return PrivacyRecords(Book(Account(), lambda _: None), UsedRows(lambda _: None))


@pytest.mark.parametrize("tasks", [1, 2, 3])
def test_no_day_pays_twice_whatever_the_clock_does(rng, tasks):
    records = new_records()
    days = np.arange(TODAY - 200, TODAY + 2000)
    learnt = Counter()
    for step in range(100):
        now_s = (TODAY + 10 * step + rng.uniform(-150, 150)) * DAY_S if step % 9 else 0.0
        task = str(rng.integers(tasks))
        ledger = NewDays(records, [task], BUDGET, rng.bytes, tasks)
        due = ledger.find_open(days, now_s)
        if due.count >= DAYS_MIN and due.end > due.first:
            ledger.enter(due, due.count, due.budget / 4, 0, np.zeros(0, np.uint64))
            learnt.update((task, day) for day in days[ledger.choose(days, due)])
    times = days * DAY_S
    entries = records.book.account.entries
    spent = sum(x.spent * ((x.span[0] <= times) & (times <= x.span[1])) for x in entries)
    assert spent.max() == pytest.approx(BUDGET)
    assert max(learnt.values()) == 1
    assert len(learnt) > 1000 * tasks


def test_a_history_is_counted_once_with_the_noise_that_it_pays_for(rng):
    counts = []
    for _ in range(300):
        ledger = NewDays(new_records(), ["y"], BUDGET, rng.bytes)
        counts.append(ledger.find_open(HISTORY.repeat(3), (TODAY + 1) * DAY_S).count)
    assert ledger.find_open(HISTORY[:1], (TODAY + 3) * DAY_S).count == counts[-1] + 2
    assert ledger.most_spent() == COUNT_SHARE * BUDGET
    assert np.mean(counts) == pytest.approx(200, abs=2)
    assert np.std(counts) == pytest.approx(ledger.most_spent() ** -0.5, rel=0.15)


def test_earlier_rows_stay_spent_although_the_clock_was_not_set(rng):
    records = new_records()
    records.book.enter("erased", BUDGET)
    ledger = NewDays(records, ["y"], BUDGET, rng.bytes)
    ledger.note_foreign_lines(HISTORY, 0.0)
    days = np.append(HISTORY, TODAY + 5)
    due = ledger.find_open(days, (TODAY + 40) * DAY_S)
    assert days[ledger.choose(days, due)].tolist() == [TODAY + 5]


def test_a_lesson_of_a_spent_day_stays_spent_when_rows_count_by_their_arrival(rng):
    records = new_records()
    now_s = (TODAY + 0.4) * DAY_S
    NewDays(records, ["y"], BUDGET, rng.bytes).find_open(HISTORY, now_s)
    arrivals = Traces(np.array([[now_s] * 2, [now_s + DAY_S] * 2]))
    spent = spent_by(records.book.account.entries, records.rows, "rows", arrivals)
    assert spent.tolist() == [COUNT_SHARE * BUDGET, 0]


def minutes(days, value=0.0, rewrite=None):
    times = np.concatenate([(TODAY + day) * DAY_S + np.arange(0.0, DAY_S, 60) for day in days])
    places = np.arange(len(times))
    features = np.float32(times % 1000)[:, None]
    targets = np.full_like(features, value)
    rows = Dataset(features=features, targets=targets, columns=("x",), source="log")
    origin = Origin(
        ends=places,
        windowing=WHOLE_ROWS,
        lines=places,
        keys=times.astype(np.uint64),
        fresh=places >= 0,
        times=times,
    )
    return Arrival(rows, origin, rewrite=rewrite)


def sampled(*arrivals):
    readings = Readings(0.2, 500, b"seed", blind=True, is_supervised=True, has_days=True)
    for arrival in arrivals:
        readings.add(arrival, "log")
    return [(day.spans.tolist(), day.targets.tolist()) for day in readings.days.parts()]


def test_no_day_changes_the_sample_of_another():
    whole = sampled(minutes([0, 1, 2]))
    assert len(whole[0][0]) == DAY_ROWS_MAX
    assert sampled(minutes([2]), minutes([1, 2])) == whole[1:]


def test_an_open_day_follows_corrections_and_outlasts_a_rotation():
    found = sampled(minutes([0, 1, 2, 3]), minutes([1, 3], 7.0, "edited"))
    assert found == sampled(minutes([0]), minutes([1, 3], 7.0))


@pytest.mark.parametrize(
    ("before", "after", "is_lost"),
    [(",per=day", ",alone", True), (",alone", ",per=day", False), ("", ",per=day", False)],
)
def test_rows_protect_less_than_days(before, after, is_lost):
    old, new = (Protection(parse_privacy(f"epsilon=3{more}")) for more in (before, after))
    assert bool(old.lost_in(new)) == is_lost


def test_older_releases_find_a_key_that_they_can_name():
    draft = Draft.of("homes", {"privacy": "epsilon=3,per=day"})
    assert "privacy per day" in msgpack.unpackb(draft.body)
    assert decode_manifest(draft.body) == draft
