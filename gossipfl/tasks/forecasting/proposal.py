"""Derives the schema of a multi-step forecast from a file."""

from collections.abc import Iterator, Mapping, Sequence
from shlex import quote

import attrs

from gossipfl.data.cells.units import find_unit, quantity_of
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cells.zones import utc_offsets
from gossipfl.data.cleaning.periods import are_sessions
from gossipfl.data.cleaning.survey import Finding, used_words
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recipe import ColumnRule, Grid
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.columns import spelling
from gossipfl.data.schema_inference.hints import find_hints
from gossipfl.data.schema_inference.proposal import Proposal, Proposer
from gossipfl.data.table import Column, Table
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.tasks.forecasting.series import STEP_MIN_S, choose_step


class ForecastProposer(Proposer):
    """The inputs are the target's past, and covariates that are known in advance."""

    is_series = True

    def signal_windowing(self) -> None:
        return None

    def selection(self) -> Selection:
        found = super().selection()
        assert found.resampling is not None
        how = attrs.evolve(found.resampling, for_forecast=True, has_future=bool(self.choices.known))
        return attrs.evolve(found, resampling=how)

    def arranged(self, table: Table) -> Timeline:
        return super().arranged(_with_named_unit(table, self.targets))

    def followed_kinds(self, kinds: Mapping[str, ColumnKind]) -> Mapping[str, ColumnKind]:
        return self.choices.all_kinds | {
            name: kinds[name] for name in self.targets if name in kinds
        }

    def choose(self, whole: Timeline) -> Timeline:
        table = whole.table
        choices = self.choices
        if len(self.targets) != 1:
            raise DataError(f"{table.source}: --ahead forecasts one column; name one with --target")
        known = tuple(
            spelling(name, table, "name one of them in --known") for name in choices.known
        )
        others = {c.name for c in table.columns if c.name and c.kind != "times"}
        without = (*choices.without, *sorted(others - {*known, *self.targets}))
        self.windowing = Windowing(horizon=1)
        self.choices = attrs.evolve(
            choices, columns=known, without=without, predict="value", clock=()
        )
        return whole

    def rule(self, finding: Finding) -> ColumnRule:
        """No input marks missing readings, because gaps are filled from other days."""
        return attrs.evolve(super().rule(finding), marked=False)

    def schema(self, timeline: Timeline, findings: Sequence[Finding], grid: Grid | None) -> Schema:
        schema = super().schema(timeline, findings, grid)
        (name,) = self.targets
        target = next(finding for finding in findings if finding.name == name)
        ahead, step_s = _steps_ahead(timeline, target.column, self.choices, self.given)
        unit = self.rule(target).unit  # such as that of --unit
        units = (unit,) if unit else schema.target_units
        idle = self.choices.fills.get(name)
        return attrs.evolve(schema, ahead=ahead, step_s=step_s, target_units=units, idle=idle)

    def hints(self, timeline: Timeline, found: Proposal) -> Iterator[str]:
        schema = found.schema
        yield from _forecast_kind(schema)
        if timeline.times is not None and usual_step(timeline.times) < 0.9 * schema.step_s:
            yield f"rows are combined into steps of {schema.step_s / 60:g} minutes for the forecast"
        if not schema.units[0]:
            unit = "W" if schema.kind_of(schema.target[0]) == "level" else "kWh"
            yield (
                f"{schema.target[0]} has no unit: only if it is a power or an energy that an "
                "energy manager should read, add --unit "
                f"{quote(f'{schema.target[0]}={unit}')} (W, kW, Wh or kWh)"
            )
        yield from find_hints(timeline, found.findings, schema, is_one_source=True)


def _with_named_unit(table: Table, targets: Sequence[str]) -> Table:
    """The table, in which a target without a unit has that of a column such as "Unit"."""
    named = next(
        filter(None, map(table.find, ("unit", "uom", "einheit", "eenheid", "unité"))), None
    )
    words = used_words(named) if named is not None and named.kind == "words" else ()
    unit = find_unit(words[0]) if len(words) == 1 else ""
    return table.replaced(
        attrs.evolve(c, unit=unit) if c.name in targets and not c.measured_in else c
        for c in table.columns
    )


def _steps_ahead(
    timeline: Timeline, target: Column, choices: Choices, given: FileFormat
) -> tuple[int, float]:
    """The number of steps of a forecast, and their seconds. Raises DataError."""
    source = timeline.table.source
    if timeline.times is None or timeline.daily:
        raise DataError(f"{source}: --ahead needs a column with dates and times; or use --horizon")
    times = timeline.times[~target.missing]
    step_s = choose_step(times + utc_offsets(times[-1:], given.zone) * timeline.utc)
    if timeline.ends is not None and are_sessions(timeline.times, timeline.ends):
        step_s = STEP_MIN_S
    if step_s is None:
        raise DataError(
            f"{source}: --ahead needs a row every six hours, or more often. Sessions need columns "
            "for start and end. --window 7 --horizon 1 forecasts the next row instead"
        )
    return max(1, round(choices.ahead_h * 3600 / step_s)), step_s


def _forecast_kind(schema: Schema) -> Iterator[str]:
    """What is forecast, unless that is the mean of a power or a temperature."""
    (name,) = schema.target
    (unit,) = schema.units
    kind = schema.kind_of(name)
    if kind == "total":
        yield f"{name} is a total, so what is added in each step is forecast"
    elif kind == "amount":
        yield (
            f"{name} is an amount, so the rows of a step are summed (--kind "
            f"{quote(f'{name}=level')} takes their mean, and =total the increase of a meter)"
        )
    elif quantity_of(unit) not in ("power", "temperature"):
        yield (
            f"{name} is a level, so each step has its mean (--kind {quote(f'{name}=amount')} sums "
            "its rows, and =total takes the increase of a meter)"
        )
