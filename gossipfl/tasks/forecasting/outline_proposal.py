"""Derives the schema of a multi-step forecast from an outline."""

from collections.abc import Sequence

import attrs
import numpy as np

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import ColumnOutline
from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.tasks.forecasting.examples import DAYS_MIN
from gossipfl.tasks.forecasting.series import choose_step


class ForecastOutlineProposer(OutlineProposer):
    """The inputs are the target's past, and covariates that are known in advance."""

    span_min_s = DAYS_MIN * DAY_S
    has_separate_inputs = False

    @classmethod
    def options_for(cls, schema: Schema) -> dict[str, object]:
        known = (name for name in schema.row_columns if name not in schema.target)
        return {
            "target": tuple(map(without_unit, schema.target)),
            "ahead": max(1, round(schema.ahead * schema.step_s / 3600)),
            "known": tuple(map(without_unit, known)),
        }

    def targets(self) -> tuple[ColumnOutline, ...]:
        if len(self.named) != 1:
            raise DataError("--ahead forecasts one column; name one with --target")
        self.windowing = Windowing(horizon=1)
        self.choices = attrs.evolve(self.choices, predict="value", clock=())
        return super().targets()

    def inputs(self, targets: Sequence[ColumnOutline]) -> tuple[ColumnOutline, ...]:
        wanted = (*targets, *self.find(self.choices.known, "--known"))
        return tuple(each for each in self.outline.columns if each in wanted)

    def rule(self, column: ColumnOutline) -> ColumnRule:
        """No input marks missing readings, because gaps are filled from other days."""
        return attrs.evolve(super().rule(column), marked=False)

    def scale(self, column: ColumnOutline) -> tuple[float, float]:
        """The model learns differences from the baseline, in units of each device's own rows."""
        return 0.0, 1.0

    def refined(self, schema: Schema, kinds: dict[str, ColumnKind]) -> Schema:
        own_s = self.outline.step_s
        step_s = choose_step(own_s * np.arange(100.0)) if own_s else None
        if step_s is None:
            raise DataError("--ahead needs rows with times, every six hours or more often")
        return attrs.evolve(
            schema,
            ahead=max(1, round(self.choices.ahead_h * 3600 / step_s)),
            step_s=step_s,
            idle=self.choices.fills.get(schema.target[0]),
            kinds=kinds.items(),
        )
