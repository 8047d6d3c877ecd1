"""The alarm of unusual rows, and the events behind it."""

from collections import deque
from types import SimpleNamespace

import numpy as np
from attrs import evolve

from gossipfl.fleet.alarm_rules.board import Board, Change, Step
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.monitoring.alarms.predicted import Predicted
from gossipfl.tasks.live.predictions import Episode, Fault, LastingChange
from gossipfl.tasks.live.targets import Targets

RULE = Rule(text="unusual", subject="condition", relation="is", label="unusual", for_s=180.0)


def event(column: str, since: int, until: int | None = None, **fields: object) -> Episode:
    """since, until: minutes."""
    return Episode(since_s=60.0 * since, until_s=until and 60.0 * until, column=column, **fields)


class Job:
    """It has a row each minute, which is unusual during one of `events`."""

    lone_manifest = None

    def __init__(self, *events: Episode) -> None:
        targets = Targets(("condition",), ("normal", "unusual"))
        self.task = SimpleNamespace(targets=targets, predicts_rows=True)
        self.backlog = SimpleNamespace(batches=deque(), is_open=False)
        self.events, self.minute, self.fault = [*events], 0, None
        self.start([])

    def start(self, stored: list) -> None:
        self.board = Board([RULE])
        self.board.restore(stored, 0.0)
        self._predicted = Predicted("a", self.board, [self], lambda rule: rule)

    def episodes(self) -> list[Episode]:
        return self.events

    def run(self, minute: int) -> list[Change]:
        times = 60.0 * np.arange(self.minute + 1, minute + 1)
        codes = np.zeros((len(times), 1))
        for each in self.events:
            codes[(times >= each.since_s) & (times <= (each.until_s or np.inf))] = 1
        self.backlog.batches.extend([(times, codes)] if len(times) else [])
        self.minute = minute
        return self._predicted.look(self.fault, 60.0 * minute, 60.0 * minute)

    def told(self, minute: int) -> list[tuple[str, str, float]]:
        return [(x.step.value, x.column, x.since_s / 60) for x in self.run(minute)]


def test_the_alarm_of_an_accepted_event_ends_without_new_rows():
    job = Job(event("power", 1))
    assert job.told(10) == [("began", "power", 1)]
    assert not job.run(10)
    job.events.clear()
    assert [each.step for each in job.run(10)] == [Step.ENDED]
    assert not job.board.of("a")


def test_a_further_event_is_reported_once_after_the_duration_also_across_a_restart():
    job = Job(event("power", 1))
    job.run(10)
    job.events += [event("door", 12, 13), event("flow", 20)]
    assert not job.run(22)
    assert job.told(23) == [("began", "flow", 20)]
    job.start(job.board.encode())
    assert not job.run(30)
    job.events.append(event("air", 31))
    assert job.told(40) == [("began", "air", 31)]
    assert job.board.of("a")[0].since_s == 60


def test_an_event_that_is_revised_or_resumes_soon_is_no_further_one():
    job = Job(event("power", 5))
    job.run(10)
    for revised in (event("power", 2), event("flow", 5)):
        job.events = [revised]
        assert not job.run(job.minute + 5)
    job.events = [event("power", 5, 21), event("power", 23)]
    assert not job.run(40)


def test_a_column_whose_event_comes_back_later_is_reported_again():
    job = Job(event("power", 1))
    job.run(10)
    job.events += [event("flow", 20, 30), event("flow", 90, 100)]
    assert job.told(120) == [("began", "flow", 20), ("began", "flow", 90)]


def test_overlapping_events_in_rows_that_arrive_together_each_get_their_column():
    job = Job()
    job.run(5)
    job.events = [event("power", 10, 60), event("door", 11, 11), event("flow", 30, 40)]
    assert job.told(90) == [("began", "power", 10), ("began", "flow", 30), ("ended", "", 10)]


def test_a_further_event_does_not_get_the_word_of_the_first():
    job = Job(event("coil", 1))
    job.fault = Fault(word="iced", is_sure=True, since_s=60.0)
    assert job.run(10)[0].fault
    job.events.append(event("door", 12))
    (further,) = job.run(20)
    assert (further.is_further, further.fault) == (True, None)


def test_an_alarm_that_an_earlier_release_has_stored_is_not_repeated():
    job = Job(event("power", 1))
    job.run(10)
    stored = job.board.encode()
    del stored[0][2]["reported"]
    job.start(stored)
    assert not job.run(20)
    job.events.append(event("flow", 21))
    assert job.told(30) == [("began", "flow", 21)]


def test_an_alarm_has_lasted_until_the_end_of_its_event_although_later_rows_were_unusual():
    job = Job(event("power", 1))
    job.run(20)
    job.events = [event("power", 1, 15)]
    (ended,) = job.run(40)
    assert (ended.step, ended.row_s) == (Step.ENDED, 15 * 60)


def test_an_event_that_has_come_back_keeps_its_own_start_in_rows_that_arrive_together():
    job = Job(event("flow", 10, 20))
    job.run(60)
    job.events.append(event("flow", 10, 110, way="higher"))
    minutes = np.arange(61, 131)
    job.backlog.batches.append((60.0 * minutes, 1.0 * (abs(minutes - 105) <= 5)[:, None]))
    job.minute = 130
    began, _ = job.run(130)
    assert (began.column, began.since_s) == ("flow", 6000)


def test_the_end_of_an_alarm_has_only_the_changes_that_its_own_events_became():
    job = Job(event("air", 1, 5, way="lower", is_lasting=True), event("flow", 20))
    assert job.told(30) == [("began", "flow", 20)]
    job.events[1] = evolve(job.events[1], until_s=2400.0, way="higher", is_lasting=True)
    (ended,) = job.run(60)
    assert ended.lasting == (LastingChange(column="flow", way="higher", since_s=1200.0),)


def test_at_the_first_start_only_events_that_still_last_are_reported():
    job = Job(event("power", 1, 50), event("door", 20, 30), event("flow", 40))
    assert job.told(60) == [("began", "flow", 1)]
