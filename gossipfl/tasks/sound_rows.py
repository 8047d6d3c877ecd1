"""Screens a file for a command, as a node does, and words the findings."""

from collections.abc import Sequence

import numpy as np
from attrs import evolve

from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.inputs import Inputs
from gossipfl.data.quality.finding import POLICY, Action, Finding, Reference
from gossipfl.data.quality.screen import Screened, screen
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Moments
from gossipfl.data.transforms.targets import measure_scale


def has_present_labels(schema: Schema, *, is_supervised: bool) -> bool:
    """Whether labels follow from the readings beside them. Only such rows are screened."""
    is_now = schema.has_readings_as_inputs and not schema.windowing.horizon
    return is_supervised and is_now


def screen_file(
    rows: Dataset,
    schema: Schema,
    others: Sequence[Moments] | None = None,
    given: FileFormat = PLAIN,
    *,
    is_supervised: bool,
) -> Screened:
    """others, given: see `Reference`."""
    if not has_present_labels(schema, is_supervised=is_supervised):
        return Screened.of(rows)
    return screen(rows, schema, Reference(others=others, given=given, stuck=rows.stuck))


def rows_for_scales(rows: Dataset, schema: Schema, *, is_supervised: bool) -> Dataset:
    """The rows of a file as they teach, or all if none does. Faults must set no scale."""
    screened = screen_file(rows, schema, is_supervised=is_supervised)
    return rows if screened.skipped.all() else screened.usable


def scaled_for(rows: Dataset, schema: Schema) -> Schema:
    """The schema with the scale of these values. That of a whole file includes its faults."""
    if not schema.target_scale:
        return schema
    return evolve(schema, target_scale=measure_scale(rows.targets.astype(np.float32)))


def describe(finding: Finding) -> str:
    """A note that also says what follows."""
    action = POLICY[finding.cause]
    if Action.SKIP in action:
        return Doubt(f"training leaves out {finding.text}")
    return Doubt(f"training limits {finding.text}" if Action.LIMIT in action else finding.text)


def notes_on_jumps(inputs: Inputs, schema: Schema) -> list[str]:
    """For the rows to predict, if an input changes its unit among them."""
    is_screened = has_present_labels(schema, is_supervised=not schema.anomalies)
    if not (is_screened and schema.windowing.length == 1 and len(inputs.values)):
        return []
    rows = Dataset(
        features=np.ascontiguousarray(inputs.values),
        targets=np.empty((len(inputs.values), 0), np.float32),
        columns=schema.names,
        source=inputs.table.source,
    )
    return [
        Doubt(
            f"there are {finding.text}, as with another unit, "
            "so the predictions for these or for the others are wrong"
        )
        for finding in screen_file(rows, schema, is_supervised=True).findings
    ]
