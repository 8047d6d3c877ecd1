"""Derives the cluster's schema from the outline of its devices' rows, where no file exists."""

import shlex
from collections.abc import Collection, Iterable, Sequence
from typing import ClassVar, Final

from attrs import evolve

from gossipfl.common.listing import first_names
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.data.cells.words import find_name
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema, infer_classes
from gossipfl.data.schema_inference.choices import NO_CHOICES, Choices
from gossipfl.data.schema_inference.column_rules import MARKED_SHARE
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError, TooFewRows

NAMED_MAX: Final = 12
# Rows of less than a day lack a night or a defrost, so their range is widened by this factor. A
# scale that is too wide slows down training, and one that is too narrow prevents it.
YOUNG: Final = 2.0


class OutlineProposer:
    """Derives the schema of supervised learning. Other tasks override the public methods.

    outline: has the columns to use, and no others.
    """

    # Rows that a device needs before it can learn.
    rows_min: ClassVar[int] = 60
    # Seconds that they have to cover.
    span_min_s: ClassVar[float] = 0.0
    # Whether the encoding of each column is independent of the others, and so can outlast them.
    has_separate_inputs: ClassVar[bool] = True
    # Whether a forecast needs all its inputs, since the past of its target is among them.
    forecast_needs_all: ClassVar[bool] = True
    # Columns of these kinds are not added to a schema, unless the operator names them.
    unused_kinds: ClassVar[tuple[ColumnKind, ...]] = ("diagnostic", "total")

    def __init__(
        self,
        outline: Outline,
        targets: Sequence[str],
        windowing: Windowing,
        choices: Choices,
    ) -> None:
        self.outline = outline
        self.named = tuple(targets)
        self.windowing = windowing.overlapping() if choices.is_stride_free else windowing
        self.choices = choices

    @classmethod
    def options_for(cls, schema: Schema) -> dict[str, object]:
        """The options of `cluster create` that select the task of this schema. None: not given."""
        windowing = schema.windowing
        is_window = windowing.length > 1
        return {
            "target": tuple(map(without_unit, schema.target)),
            "predict": "class" if schema.classes else "value",
            "plugin": schema.plugin or None,
            "clock": tuple(rule.unit for rule in schema.recipe if rule.kind == "clock"),
            "horizon": windowing.horizon or None,
            "window": windowing.length if is_window else None,
            "stride": windowing.stride if is_window else None,
            "window_label": "majority" if windowing.label == "majority" else None,
        }

    def find(self, names: Iterable[str], flag: str) -> tuple[ColumnOutline, ...]:
        """The columns that the user has named. Raises DataError."""
        known = {each.name: each for each in self.outline.columns}
        found = []
        for name in names:
            if (spelt := find_name(name, known)) is None:
                raise DataError(
                    f"no usable column is named {name[:60]!r}; name one of these in {flag}: "
                    f"{first_names(list(known), NAMED_MAX)}"
                )
            found.append(known[spelt])
        return tuple(found)

    def targets(self) -> tuple[ColumnOutline, ...]:
        """The columns to predict. Raises DataError."""
        return self.find(self.named, "--target")

    def classes(self, targets: Sequence[ColumnOutline]) -> tuple[str, ...]:
        """The classes of the target, or () for values. Raises DataError."""
        first = targets[0]
        predict = self.choices.predict
        if len(targets) > 1 or predict == "value" or not (predict or first.words):
            return ()
        labels = {*first.words, self.choices.empty_class or ""} - {""}
        if not first.words:
            raise DataError(f"{first.name} has measurements, not classes; leave out --predict")
        if any(map(is_opaque, labels)):
            flag = shlex.quote(f"{first.name}=ONE,OTHER")
            raise DataError(
                f"a device has not sent the classes of {first.name}: run this again, or name them "
                f"with --categories {flag}"
            )
        if len(labels) < 2:
            raise TooFewRows(f"{first.name} has had only one class; wait for the others")
        return infer_classes(labels, first.name)

    def inputs(self, targets: Sequence[ColumnOutline]) -> tuple[ColumnOutline, ...]:
        """The columns from which the model learns. Forecasts use the past of their target."""
        has_past = self.windowing.horizon and not self.classes(targets)
        return tuple(each for each in self.outline.columns if has_past or each not in targets)

    def rule(self, column: ColumnOutline) -> ColumnRule:
        """How a column becomes inputs."""
        marked = column.share < 1 - MARKED_SHARE
        fill = self.choices.fills.get(column.name)
        if column.form == "switch":
            return ColumnRule(kind="flag", fill=0.5, marked=marked).filled_with(fill)
        if column.form == "words":
            return ColumnRule.of_texts(column.words, marked=marked)
        middle = sum(column.used_range) / 2
        return ColumnRule(fill=middle, marked=marked, unit=column.unit).filled_with(fill)

    def scale(self, column: ColumnOutline) -> tuple[float, float]:
        """(mean, deviation) of what is predicted of a column."""
        low, high = (0.0, 360.0) if column.kind == "angle" else column.used_range
        # Nothing says how far a column that has not changed yet will move.
        width = (high - low or abs(high) or 1.0) * (YOUNG if column.known_s < DAY_S else 1.0)
        return (low + high) / 2, width / 4

    def schema(self) -> Schema:
        """Raises DataError with the remedy, and TooFewRows if waiting is enough."""
        targets = self.targets()
        choices = self.choices
        classes = self.classes(targets)
        inputs = self.inputs(targets)
        for each in () if classes else targets:
            if each.form != "number":
                raise DataError(f"{each.name} has words, but numbers are needed; name another one")
        if not inputs and not choices.clock:
            raise DataError(f"no column beside {targets[0].name} to learn from; add a sensor")
        read = {each.name: each.kind for each in (*inputs, *targets)}
        increases = tuple(name for name, kind in read.items() if kind == "total")
        units = () if classes else tuple(each.unit for each in targets)
        clocks = (ColumnRule(kind="clock", unit=period) for period in choices.clock)
        schema = Schema(
            columns=(*(each.name for each in inputs), *(f"time of {p}" for p in choices.clock)),
            target=(each.name for each in targets),
            classes=classes,
            values=1 if classes else len(targets),
            windowing=self.windowing,
            recipe=(*map(self.rule, inputs), *clocks),
            target_scale=() if classes else map(self.scale, targets),
            target_units=units if any(units) else (),
            step_s=self.outline.step_s,  # also if the model does not need it: members record at it
            increases=increases,
            empty_class=(classes and choices.empty_class) or "",
        )
        return self.refined(schema, read)

    def refined(self, schema: Schema, kinds: dict[str, ColumnKind]) -> Schema:
        """The schema with the fields of the task.  kinds: of its inputs and targets."""
        return schema

    @classmethod
    def takes_optional(cls, schema: Schema) -> bool:
        """Whether the inputs are separate sensors, so that a machine can do without one."""
        is_whole = schema.is_signal or schema.has_features or schema.dimensions or schema.captures
        needs_all = cls.forecast_needs_all and schema.windowing.horizon
        is_fixed = schema.input_scale or schema.plugin or needs_all
        return bool(schema.row_columns) and not (is_whole or is_fixed)

    @classmethod
    def suits(cls, column: ColumnOutline) -> bool:
        """Whether a further column becomes an input unless the operator says otherwise."""
        has_readings = column.form in ("number", "switch", "words") and column.has_range
        return has_readings and column.kind not in cls.unused_kinds

    @classmethod
    def with_column(cls, schema: Schema, column: ColumnOutline) -> Schema:
        """With one more input, after all others. The schema needs a recipe."""
        rule = cls(Outline(), (), schema.windowing, NO_CHOICES).rule(column)
        name = column.name
        return evolve(
            schema,
            columns=(*schema.row_columns, name),
            recipe=(*schema.recipe, rule),
            knots=schema.knots and schema.knots + ((),) * rule.width,
            kinds=schema.kinds and (*schema.kinds, (name, column.kind)),
            increases=(*schema.increases, name) if column.kind == "total" else schema.increases,
        )

    @classmethod
    def with_optional(cls, schema: Schema, names: Collection[str]) -> Schema:
        """Machines can then also lack these inputs."""
        optional = {*schema.optional, *names}
        return evolve(schema, optional=[name for name in schema.row_columns if name in optional])
