"""Gives a limit without a unit that of the device's own data, which its owner sees."""

from contextlib import suppress
from functools import cached_property
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.measures import change_to
from gossipfl.data.streaming.signals import Measure
from gossipfl.data.table import Column
from gossipfl.errors import DataError
from gossipfl.fleet.alarm_rules.language import RULES_MAX, Rule
from gossipfl.fleet.alarm_rules.lapse import Coverage
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.alarms import watching
from gossipfl.runtime.state.saved import Kept

# Name under which the store keeps the unit of each rule's text. "" stands for the cluster's.
KEPT: Final = "limit units"
# Rules that one start lacks can return at the next one.
KEPT_MAX: Final = 4 * RULES_MAX


class OwnUnits:
    """A limit keeps its first unit, also if the log is emptied or changes its own."""

    def __init__(self, context: JobContext) -> None:
        self._context = context
        kept = context.saved.kept
        self._units: dict[str, str] = dict(kept.get(KEPT) or ())
        if kept.get(KEPT) is None:
            # Rules that have run without this entry are of release 0.12, in the cluster's unit.
            former = Coverage(context.name, kept.get(watching.KEPT)).columns
            self._units = {text: "" for text, _ in former if context.job.has_model}
            self._keep()

    def convert(self, rule: Rule) -> Rule:
        """The rule with its limit in the cluster's unit, in which rows are judged. It blocks."""
        given = self._context.config.format
        name = rule.subject
        if rule.bare_unit is None or not (rule.unit or given.converts(name)):
            return rule
        if rule.text not in self._units and (unit := self._unit_of(name)):
            self._units[rule.text] = unit
            self._keep()
        if unit := self._units.get(rule.text, ""):
            with suppress(DataError):  # the column has become one of another quantity
                column = Column(name=name, kind="numbers", values=np.zeros(1), unit=unit)
                (factor, shift), _ = change_to(column, name, rule.unit, given, "")
                factor /= given.factor_of(name)
                scale = None if unit == rule.unit else (unit, factor, shift)
                limit = rule.limit * factor + shift
                return evolve(rule, limit=limit, bare_unit=unit, limit_scale=scale)
        return rule

    def _unit_of(self, name: str) -> str:
        source = self._context.job.source
        if source is not None and (unit := unit_of_name(source.own_names.get(name, ""))):
            return unit
        return self._measures.get(find_name(name, self._measures) or "", Measure()).unit

    @cached_property
    def _measures(self) -> dict[str, Measure]:
        source = self._context.job.source
        return {} if source is None else source.measures()

    def _keep(self) -> None:
        self._context.journal.put(Kept(KEPT, tuple(self._units.items())[-KEPT_MAX:]))
