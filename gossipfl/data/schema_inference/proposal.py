"""Derives the cluster's schema from a file."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import ClassVar, Final

import attrs

from gossipfl.common.arrays import Float32Array
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.positions import name_at, width_in
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.channels import TIME, counting, describe_channels
from gossipfl.data.cleaning.increases import with_increases
from gossipfl.data.cleaning.pace import describe_rate
from gossipfl.data.cleaning.series import order_series
from gossipfl.data.cleaning.survey import FIXED_POSITION, MANY_TEXTS, Finding, survey
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.examples import (
    WHOLE_ROWS,
    Examples,
    without_sentinels,
)
from gossipfl.data.preprocessing.features import make_features
from gossipfl.data.preprocessing.stretches import in_stretches
from gossipfl.data.readers.device_formats import DividedFormat, FleetFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recipe import ColumnRule, Grid
from gossipfl.data.resampling.inference import infer_kinds
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.column_rules import rule_for, with_fill, without_readings
from gossipfl.data.schema_inference.columns import (
    choose_inputs,
    find_classes,
    nothing_to_learn,
    rows_with_targets,
    spelling,
    target_units,
    with_cluster_names,
    with_empty_labels,
)
from gossipfl.data.schema_inference.extractors import with_extractor
from gossipfl.data.schema_inference.hints import (
    classes_without_windows,
    dropped_columns,
    find_hints,
    restarting_totals,
    rising_targets,
    zone_hints,
)
from gossipfl.data.schema_inference.opening import arrange, grid_of, without_codes
from gossipfl.data.schema_inference.rows import find_label, with_whole_signals
from gossipfl.data.schema_inference.signals import Signal, find_signal
from gossipfl.data.signals.choice import spread_over
from gossipfl.data.signals.extractor import ROWS_USUAL
from gossipfl.data.sources import load
from gossipfl.data.table import Column, Table, missing_target
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError, TooFewRows

UNNAMED: Final = ("y",)  # the default of --target
NO_TARGET: Final = ("label",)
AS_ROWS: Final = (
    "looks like a fast signal, whose single rows say little: --window {} --front-end full learns "
    "from windows"
)
NO_GRID: Final = "--every has no effect, because it only combines rows that are closer in time"


@attrs.frozen(eq=False)
class Proposal:
    """A schema, the reasons for it, and the examples that it gives for the file.

    findings: one for each column, in the file's order.
    hints: remarks on what is probably not meant.
    notes: what was chosen for a fast signal.
    kinds: of all columns with readings, also of those that are left out.
    """

    schema: Schema
    findings: tuple[Finding, ...]
    examples: Examples
    hints: tuple[str, ...] = ()
    kinds: Mapping[str, ColumnKind] = attrs.field(factory=dict)
    notes: tuple[str, ...] = ()

    @property
    def rows(self) -> int:
        """Number of rows in use."""
        return len(self.examples.timeline.table)

    @property
    def remarks(self) -> tuple[str, ...]:
        """What each command that learns by this schema has to say about it."""
        return *self.notes, *dropped_columns(self.findings, self.schema)


def _without_counting(finding: Finding) -> Finding:
    reason = counting(finding.column) if finding.is_input else ""
    return attrs.evolve(finding, kind="counter", reason=reason) if reason else finding


def _renamed(devices: Iterable[Table], given: FileFormat) -> Iterator[Table]:
    for table in devices:
        with suppress(DataError):  # reading the devices reports it
            yield with_cluster_names(table, given)[0]


class Proposer:
    """Derives the schema of supervised learning from one file.

    A task with another schema overrides the methods after `propose`, which calls them in this
    order. They refine `targets`, `windowing` and `choices`.
    """

    # Whether the model learns one device's readings over time, so that all rows are resampled.
    is_series: ClassVar[bool] = False

    def __init__(
        self, targets: Sequence[str], windowing: Windowing, choices: Choices, given: FileFormat
    ) -> None:
        self.targets, self.windowing = tuple(targets), windowing
        self.choices, self.given = choices, given
        self._notes: tuple[str, ...] = ()
        self._devices: Iterable[Table] | None = None  # the rows of each, if there are several

    def propose(
        self, path: Path | Table, builder_of: Callable[[Schema], ExampleBuilder]
    ) -> Proposal:
        """Raises DataError, which names column and remedy, if there is nothing to learn from."""
        table, grid, optional = (path, None, []) if isinstance(path, Table) else self._load(path)
        table = self._with_names(table)
        if not grid and (whole_rows := self.whole_windows(table)):
            schema, note = whole_rows
            builder = builder_of(schema)
            rows = builder.arranged(table, self.given, to_learn=True)
            examples = builder.examples(rows, self.given)
            return Proposal(schema, survey(table, ()), examples, notes=(*self._notes, note))
        windows = None if grid else self.signal_windowing()
        signal = windows and self._find_signal(table, windows)
        if windows and signal and self._wants_windows(signal, windows.length):
            self.windowing = windows
            return self._propose_signal(table, signal, builder_of)
        whole = self.arranged(table)
        kinds = infer_kinds(whole.table, whole.elapsed, self.choices.all_kinds)
        self._follow(kinds)
        whole = self.choose(whole)
        whole, self.choices, warning = with_empty_labels(whole, self.targets, self.choices)
        increases = self.choices.increases
        given = self.given
        timeline = rows_with_targets(with_increases(whole, increases), self.targets, self.windowing)
        findings = self._survey(timeline.table)
        note = ""
        if self.windowing == WHOLE_ROWS and self.targets and not (grid or self.is_series):
            self.choices, note = with_whole_signals(findings, self.targets, self.choices)
        schema = self.schema(timeline, findings, grid)
        if optional := [name for name in schema.row_columns if find_name(name, optional)]:
            schema = attrs.evolve(schema, optional=optional)
        if grid is not None or self.is_series:
            read = {*schema.row_columns, *self.targets}
            schema = attrs.evolve(schema, kinds=[each for each in kinds.items() if each[0] in read])
        if not self.is_series:
            schema = self._with_extractor(schema, timeline)
        is_log = schema.has_log_windows and not (signal and signal.is_sure)
        if is_log and self.choices.is_stride_free:
            cells = len(timeline.table) * schema.width
            schema = attrs.evolve(schema, windowing=schema.windowing.overlapping(cells))
        builder = builder_of(schema)
        rows, _ = builder.kept_rows(whole if increases else timeline, given, to_learn=True)
        found = Proposal(schema, findings, builder.examples(rows, given), kinds=kinds)
        hints = [warning, *self.hints(timeline, found), *zone_hints(table, schema, given)]
        if self.choices.every_s and grid is None:
            hints.append(NO_GRID)
        if signal and self.windowing == WHOLE_ROWS and not self.choices.has_window:
            hints.append(AS_ROWS.format(signal.windowing(WHOLE_ROWS).length))
        notes = (*self._notes, *filter(None, [note]))
        return attrs.evolve(found, hints=tuple(filter(None, hints)), notes=notes)

    def whole_windows(self, table: Table) -> tuple[Schema, str] | None:
        """For a task without targets: the schema and a note, if each row is a window."""
        return None

    def signal_windowing(self) -> Windowing | None:
        """The user's windows for a fast signal, or None if the task takes only rows.

        Fast signals skip all methods except `is_channel`, `rule` and `for_signal`.
        """
        return self.windowing

    def is_channel(self, column: Column) -> bool:
        """Whether a column of a fast signal can be an input."""
        return True

    @staticmethod
    def for_signal(schema: Schema) -> Schema:
        """The task's schema for that of a fast signal, arrays or recordings. Raises ConfigError."""
        return schema

    def selection(self) -> Selection:
        """How the file is read."""
        choices = self.choices
        own = dict(self.given.columns)
        given_as = (*choices.columns, *choices.units, *choices.fills, *choices.kinds)
        targets, exact, others = (
            tuple(own.get(name, name) for name in names)
            for names in (self.targets, choices.totals, given_as)
        )
        kinds = {own.get(name, name): kind for name, kind in choices.all_kinds.items()}
        if choices.predict == "class" and targets:
            kinds.setdefault(targets[0], "state")
        labels = () if self.is_series else targets
        return Selection(
            target=next(iter(targets), None),
            apart=targets,
            exact=exact,
            readings=(*targets, *exact, *others),
            resampling=Resampling(kinds=tuple(kinds.items()), labels=labels, zone=self.given.zone),
            mentioned=(*choices.without, *choices.known),
            is_new=True,
        )

    def arranged(self, table: Table) -> Timeline:
        """All rows in order."""
        if self.is_series or self.windowing == WHOLE_ROWS:
            return arrange(table, self.given)
        return order_series(without_codes(table, self.given), self.targets)[0]

    def followed_kinds(self, kinds: Mapping[str, ColumnKind]) -> Mapping[str, ColumnKind]:
        """The kinds by which diagnostics are left out and totals become increases.

        These are only the user's, because a signal strength can be just what shows the target.
        """
        return self.choices.all_kinds

    def choose(self, whole: Timeline) -> Timeline:
        """Settle targets and inputs. Returns the rows from which the rest is derived."""
        return whole

    def rule(self, finding: Finding) -> ColumnRule:
        """How a column becomes inputs."""
        return rule_for(finding, self.choices)

    def schema(self, timeline: Timeline, findings: Sequence[Finding], grid: Grid | None) -> Schema:
        """The schema, still without its kinds."""
        table = timeline.table
        targets = self.targets
        choices = self.choices
        columns = [column for column in table.columns if column.name in targets]
        classes = find_classes(columns, findings, choices, table.source, dict(self.given.labels))
        # Forecasts of values use the past of their target as an input.
        past = targets if self.windowing.horizon and not classes else ()
        chosen = choose_inputs(findings, past, choices, table)
        if not chosen and not choices.clock:
            raise nothing_to_learn(findings, len(table), table.source, forecast=not classes)
        rules = {each.name: self.rule(each) for each in chosen}
        has_recipe = any(rule != ColumnRule() for rule in rules.values()) or choices.clock
        if has_recipe or choices.stays_local:
            # Other machines and callers may lack readings even if this file has all.
            rules = {each.name: with_fill(rules[each.name], each, choices) for each in chosen}
        for each in () if choices.stays_local else chosen:
            if not (choices.keeps_local and each.reason == FIXED_POSITION):
                rules[each.name] = without_readings(rules[each.name], each)
        recipe = [*rules.values(), *(ColumnRule(kind="clock", unit=p) for p in choices.clock)]
        if all(rule == ColumnRule() for rule in recipe):
            recipe = []  # plain numbers need none, and a recipe would change how gaps are filled
        if choices.clock and timeline.times is None:
            raise DataError(f"{table.source}: no column of times for --clock; leave it out")
        has_step = (self.windowing != WHOLE_ROWS or choices.increases) and not grid
        return Schema(
            columns=(*rules, *(f"time of {period}" for period in choices.clock)),
            target=targets or NO_TARGET,
            classes=classes,
            values=1 if classes else len(targets or NO_TARGET),
            windowing=self.windowing,
            recipe=tuple(recipe),
            grid=grid,
            step_s=usual_step(timeline.times) if has_step and timeline.times is not None else 0.0,
            target_units=() if classes else target_units(columns, targets),
            increases=tuple(name for name in choices.increases if name in {*rules, *targets}),
            empty_class=choices.empty_class or "",
        )

    def hints(self, timeline: Timeline, found: Proposal) -> Iterator[str]:
        """Remarks on what is probably not meant."""
        for name in self.choices.fills:
            if found.schema.named_rules.get(name, ColumnRule()).kind == "category":
                yield f"--fill has no effect on {name}, because it has texts or stages"
        yield from rising_targets(timeline, found.schema)
        yield from restarting_totals(timeline.table, found.kinds, found.findings, found.schema)
        yield from find_hints(timeline, found.findings, found.schema, is_one_source=self.is_series)

    def _load(self, path: Path) -> tuple[Table, Grid | None, list[str]]:
        """The rows, their grid, and the columns that only some devices of a fleet have."""
        grid = grid_of(self.choices)
        if not isinstance(self.given, FleetFormat | DividedFormat):
            return *load(path, self.selection(), self.given, grid), []
        from gossipfl.data.schema_inference.fleet_table import divide, load_fleet

        if isinstance(self.given, DividedFormat):
            table, grid = load(path, self.selection(), self.given, grid)
            self._devices = divide(table, self.given, self.selection(), grid)
            return table, grid, []

        def selection_for(given: FileFormat) -> Selection:
            return type(self)(self.targets, self.windowing, self.choices, given).selection()

        table, grid, optional, devices = load_fleet(self.given, self.targets, selection_for, grid)
        self._devices = devices
        return table, grid, optional

    def _survey(self, table: Table) -> tuple[Finding, ...]:
        findings = survey(table, self.targets)
        if self._devices is None:
            return findings
        from gossipfl.data.schema_inference.fleet_table import as_devices_find

        if self.windowing == WHOLE_ROWS and not self.is_series:  # see `without_local_texts`
            findings = tuple(
                Finding(x.column, "category") if x.reason == MANY_TEXTS else x for x in findings
            )
        nodes = self._as_nodes(self._devices)
        return as_devices_find(findings, nodes, self.choices.increases, self.choices.without)

    def _as_nodes(self, devices: Iterable[Table]) -> Iterator[Table]:
        """The rows that each device would survey as a first node."""
        for table in devices:
            if any(table.find(name) is None for name in self.targets):
                continue
            with suppress(DataError):  # reading the devices reports it
                yield rows_with_targets(self.arranged(table), self.targets, self.windowing).table

    def _find_signal(self, table: Table, windows: Windowing) -> Signal | None:
        choices = self.choices
        if choices.totals or choices.clock or windows.horizon:  # options for logs
            return None
        inputs = [find_name(name, table.names) or name for name in choices.columns]
        return find_signal(table, self.targets, inputs, self.given.rate)

    def _wants_windows(self, signal: Signal, length: int) -> bool:
        """Options that describe a model of the rows themselves leave these as they are."""
        choices = self.choices
        if choices.has_window and length == 1:
            return False
        if signal.series:
            return True
        if self.given.rate or choices.front_end == "none":
            return bool(self.given.rate)
        if choices.front_end in ("full", "small"):
            return True
        return length >= ROWS_USUAL or (length == 1 and signal.is_sure)

    def _propose_signal(
        self, table: Table, signal: Signal, builder_of: Callable[[Schema], ExampleBuilder]
    ) -> Proposal:
        given = self.given
        targets = self.targets
        is_proposed = self.windowing.length == 1
        self.windowing = signal.windowing(self.windowing)
        table = without_sentinels(table, None, given, guess=False)
        whole = in_stretches(table, signal.groups)[0]
        whole, choices, warning = with_empty_labels(whole, targets, self.choices)
        others = (x.name for x in table.columns if x.kind != "times" and not self.is_channel(x))
        unused = (*signal.groups, *filter(None, [signal.clock]), *others)
        without = (*choices.without, *unused)
        self.choices = attrs.evolve(choices, without=without, keeps_local=False)
        findings = tuple(map(_without_counting, survey(whole.table, targets)))
        schema = Proposer.schema(self, whole, findings, None)
        schema = attrs.evolve(schema, rate_hz=signal.rate_hz, groups=signal.groups, step_s=0.0)
        timeline = builder_of(schema).arranged(table, given)
        builder = builder_of(self.for_signal(self._with_extractor(schema, timeline)))
        examples = builder.examples(timeline, given, needs_target=bool(targets))
        note = signal.describe(self.windowing.length)
        if is_proposed and targets:
            note += "; --window 1 learns from single rows"
        notes = [*self._notes, note]
        reasons = {signal.clock: TIME} | dict.fromkeys(signal.groups, "names recordings")
        left_out = {
            each.name: reasons.get(each.name or "?") or each.reason or "--without"
            for each in findings
            if each.name not in (*schema.row_columns, *targets)
        }
        notes.append(describe_channels(schema.row_columns, left_out))
        if not signal.series:
            notes.append(describe_rate(signal.rate_hz, signal.origin))
        if signal.groups and not signal.series:
            names = " or ".join(signal.groups)
            notes.append(f"no window spans two values of {names}; --use-column makes it an input")
        hints = [warning, *classes_without_windows(examples.dataset, builder.schema)]
        found = Proposal(builder.schema, findings, examples, tuple(filter(None, hints)))
        return attrs.evolve(found, notes=tuple(notes))

    def _with_extractor(self, schema: Schema, timeline: Timeline) -> Schema:
        def sample() -> Float32Array:
            firsts = schema.windowing.firsts(len(timeline.table), timeline.starts)
            if not firsts.size:
                raise TooFewRows(
                    f"{timeline.table.source}: no {schema.windowing.rows} successive rows without "
                    "a pause or another label; record longer, or choose a shorter --window"
                )
            rows = make_features(timeline, schema, self.given).values
            return schema.windowing.cut_at(rows, firsts[spread_over(len(firsts))])

        # Features show the class of a long window at any pace.
        unpaced = attrs.evolve(schema, step_s=0.0) if schema.classes else schema
        found = with_extractor(unpaced, self.choices.front_end, sample)
        return attrs.evolve(found, step_s=schema.step_s)

    def _with_names(self, table: Table) -> Table:
        """The table with the cluster's names. The user's names get their spelling."""
        written = table
        if self._devices is not None:
            self._devices = _renamed(self._devices, self.given)
        table, self.given = with_cluster_names(table, self.given)
        if self.targets == UNNAMED and find_name(UNNAMED[0], table.names) is None:
            if not any(map(width_in, table.header)):
                raise missing_target(table)
            self.targets = (find_label(table),)
            note = f"{self.targets[0]} is taken for the label; --target NUMBER names another"
            self._notes = (Doubt(note),)
        remedy = "name the one to predict, with --target"
        self.targets = tuple(spelling(name, table, remedy) for name in self.targets)

        def spelt(name: str, option: str) -> str:
            return spelling(name, table, f"name one of them in --{option}")

        choices = self.choices
        without = [name_at(name, table.header) or name for name in choices.without]
        self.choices = attrs.evolve(
            choices,
            columns=tuple(name_at(name, table.header) or name for name in choices.columns),
            # The settings of the device can have removed a column already.
            without=tuple(name for name in without if table.find(name) or not written.find(name)),
            fills={spelt(name, "fill"): each for name, each in choices.fills.items()},
            units={spelt(name, "unit"): each for name, each in choices.units.items()},
            increases=tuple(spelt(name, "increase") for name in choices.increases),
            kinds={spelt(name, "kind"): each for name, each in choices.kinds.items()},
        )
        return table

    def _follow(self, kinds: Mapping[str, ColumnKind]) -> None:
        """Add the choices that follow from what the columns measure."""
        choices = self.choices
        followed = self.followed_kinds(kinds)
        unused = [name for name, kind in followed.items() if kind == "diagnostic"]
        if not {"level", "amount", "total", "angle"} & {*kinds.values()}:  # nothing else to judge
            unused = [name for name in unused if name in choices.kinds]
        wanted = [name for name, kind in choices.kinds.items() if kind != "diagnostic"]
        totals = (*choices.totals, *(name for name, kind in followed.items() if kind == "total"))
        self.choices = attrs.evolve(
            choices,
            columns=(*choices.columns, *wanted),
            without=(*choices.without, *(name for name in unused if name not in choices.columns)),
            increases=tuple(dict.fromkeys(totals)),
        )
