"""Applies the rules of one machine to what its models predict, and to its fault."""

import math
from collections.abc import Callable, Sequence
from contextlib import suppress

from attrs import evolve

from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Board, Change
from gossipfl.fleet.alarm_rules.language import Rule, parse_rule
from gossipfl.fleet.alarm_rules.rows import Judged
from gossipfl.fleet.alarm_rules.subjects import subjects_of
from gossipfl.jobs.predictions import Predictions
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.tasks.live.predictions import NewestRow
from gossipfl.tasks.teaching.labels import Fault


class Predicted:
    """Each rule belongs to the first job that predicts its subject.

    lone: the parts for a local model that the cluster's cannot serve.
    """

    def __init__(
        self, name: str, board: Board, jobs: Sequence[Predictions], convert: Callable[[Rule], Rule]
    ) -> None:
        """name: of the machine.  convert: see `OwnUnits`."""
        self._convert = convert
        self._name, self._board = name, board
        self._rules: dict[Predictions, list[Rule]] = {}
        self._first = next(iter(jobs), None)
        self._lone_schema: Schema | None = None
        self.lone: list[Rule] = []
        self._unusual = {}
        for part in board.parts:
            if part.is_unusual:
                from gossipfl.monitoring.alarms.unusual import UnusualAlarm  # few nodes need it

                self._unusual[part] = UnusualAlarm(name, board, part)
        for rule in (each for each in board.parts if each.is_predicted and not each.is_word):
            found = (job for job in jobs if _place(job, rule) is not None)
            if (job := next(found, None)) is not None:
                self._rules.setdefault(job, []).append(rule)
        self._of_cluster = self._rules.get(self._first, []) if self._first else []
        self._follow_lone()

    def _follow_lone(self) -> list[Change]:
        """Find the rules about the target of a local model, which can come and change any time."""
        job = self._first
        manifest = None if job is None else job.lone_manifest
        if job is None or manifest is None or manifest.schema == self._lone_schema:
            return []
        self._lone_schema = manifest.schema
        subjects = subjects_of(manifest)
        self.lone = []
        for text in self._board.texts:
            with suppress(ConfigError):  # it is about something else
                rule = self._convert(parse_rule(text, subjects))
                if rule.is_predicted and not rule.within_s and rule not in self._of_cluster:
                    self.lone.append(rule)
        self._rules.pop(job, None)
        if rules := [*self._of_cluster, *self.lone]:
            self._rules[job] = rules
        return self._board.use_local([rule for rule in self.lone if rule not in self._board.parts])

    @property
    def early(self) -> list[str]:
        """The texts of the rules whose model has had too few rounds."""
        jobs = (rules for job, rules in self._rules.items() if job.rounds < USEFUL_ROUNDS)
        return [rule.text for rules in jobs for rule in rules]

    @property
    def served(self) -> list[str]:
        """The texts of the rules whose model predicts."""
        jobs = (rules for job, rules in self._rules.items() if job.backlog.is_open and job.latest)
        return [rule.text for rules in jobs for rule in rules]

    @property
    def calm_s(self) -> float:
        """Seconds in which only new rows are likely to change a verdict."""
        return min((job.calm_s for job in self._rules), default=math.inf)

    async def read(self) -> list[Change]:
        """Let the models predict the new rows. An untrained one would raise false alarms.

        Returns the end of alarms whose class a local model has lost.
        """
        ended = self._follow_lone()
        for job, rules in self._rules.items():
            if job.rounds >= USEFUL_ROUNDS and not job.backlog.is_open:
                states = [self._board.state(self._name, rule) for rule in rules]
                judged = [each and (each.before_s or each.own_s) for each in states]
                job.backlog.newest_s = min(each or -math.inf for each in judged)
                job.backlog.is_open = True
                job.renew()
            if job.backlog.is_open:
                await job.newest()
        return ended

    def look(self, fault: Fault | None, now_s: float, wall_s: float) -> list[Change]:
        """Judge what `read` has found.  now_s, wall_s: see `Board.see`."""
        board = self._board
        changes = list[Change]()
        for job, rules in self._rules.items():
            found = self._judge_rows(job, rules, now_s, wall_s)
            for alarm in (self._unusual[rule] for rule in rules if rule.is_unusual):
                events = job.episodes()
                found = alarm.explain(found, events)
                found += alarm.end_if_accepted(events, has_fault=bool(fault and fault.is_sure))
            changes += found
            # A prediction for the present time has no rows in the backlog.
            if job.backlog.is_open and job.latest and not job.task.predicts_rows:
                changes += board.look(self._name, evolve(job.latest, readings={}), now_s, rules)
        words = [rule for rule in board.parts if rule.is_word]
        states = [board.state(self._name, rule) for rule in words]
        if fault is not None or any(each and each.is_primed for each in states):
            changes += board.look(self._name, NewestRow(row_s=wall_s, fault=fault), now_s, words)
        return board.name(self._name, fault, changes)

    def _judge_rows(
        self, job: Predictions, rules: Sequence[Rule], now_s: float, wall_s: float
    ) -> list[Change]:
        batches = job.backlog.batches
        targets = job.task.targets
        changes = list[Change]()
        if not batches or targets is None:
            return changes
        rules = [rule for rule in rules if _place(job, rule) is not None]  # of a newer local model
        while batches:
            times, codes = batches.popleft()
            for rule in rules:
                verdicts = rule.judge(codes[:, _place(job, rule)], targets.classes)
                rows = Judged(times=times, verdicts=verdicts)
                changes += self._board.see(self._name, rule, rows, now_s, wall_s)
        for rule in rules:
            changes += self._board.prime(self._name, rule, now_s)
        return changes


def _place(job: Predictions, rule: Rule) -> int | None:
    """That of a rule's subject among the targets of a job."""
    targets = job.task.targets
    if targets is None or rule.subject not in targets.names:
        return None
    is_suited = rule.label in targets.classes if rule.label else not targets.classes
    return targets.names.index(rule.subject) if is_suited else None
