"""Derives the schema of anomaly detection from an outline."""

from collections.abc import Collection, Sequence
from typing import Final

import attrs

from gossipfl.data.kinds import ColumnKind
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline
from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
from gossipfl.errors import DataError

# A change from row to row, as a share of the deviation of the readings.
CHANGE: Final = 0.1
# In fewer seconds of rows, a daily defrost has not recurred often enough to be told from a fault.
# It would then be unusual for ever.
RECURS_S: Final = 7 * 86_400


class AnomalyOutlineProposer(OutlineProposer):
    """All measurements are targets, also those that have not changed yet."""

    has_separate_inputs = False
    forecast_needs_all = False
    unused_kinds = ("diagnostic",)

    @classmethod
    def options_for(cls, schema: Schema) -> dict[str, object]:
        return {"anomalies": True, "judge": schema.anomalies, "rare": schema.rare or None}

    def targets(self) -> tuple[ColumnOutline, ...]:
        numbers = tuple(each for each in self.outline.columns if each.form == "number")
        found = tuple(each for each in numbers if each.kind != "state")
        if not numbers:
            raise DataError("no column of numbers to score; add a sensor with measurements")
        return found or numbers

    def classes(self, targets: Sequence[ColumnOutline]) -> tuple[str, ...]:
        return ()

    def scale(self, column: ColumnOutline) -> tuple[float, float]:
        mean, deviation = super().scale(column)
        if self.choices.anomalies == "changes" or column.kind == "angle":
            return 0.0, CHANGE * deviation
        return mean, deviation

    def refined(self, schema: Schema, kinds: dict[str, ColumnKind]) -> Schema:
        """Levels are the default, because a node learns them for at least a day."""
        asked = self.choices.anomalies
        is_young = self.outline.span_s < RECURS_S
        return attrs.evolve(
            schema,
            anomalies="levels" if asked == "auto" else asked,
            rare=self.choices.rare or ("normal" if is_young else ""),
            kinds=kinds.items(),
        )

    @classmethod
    def with_column(cls, schema: Schema, column: ColumnOutline) -> Schema:
        """A further measurement is also a target."""
        schema = super().with_column(schema, column)
        if column.form != "number" or column.kind == "state":
            return schema
        choices = Choices(anomalies=schema.anomalies)
        scale = cls(Outline(), (), schema.windowing, choices).scale(column)
        units = (*(schema.target_units or [""] * len(schema.target)), column.unit)
        return attrs.evolve(
            schema,
            target=(*schema.target, column.name),
            values=schema.values + 1,
            target_scale=(*schema.target_scale, scale),
            target_units=units if any(units) else (),
        )

    @classmethod
    def with_optional(cls, schema: Schema, names: Collection[str]) -> Schema:
        """The detectors know absent sensors by their marks."""
        rules = schema.named_rules.items()
        recipe = [attrs.evolve(rule, marked=rule.marked or name in names) for name, rule in rules]
        return super().with_optional(attrs.evolve(schema, recipe=recipe), names)
