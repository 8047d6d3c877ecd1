"""Tries an answer: reads a machine's newest rows as if some columns had the cluster's names."""

from collections.abc import Mapping
from functools import cached_property
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat, factor_in
from gossipfl.data.preprocessing.examples import read_values
from gossipfl.data.preprocessing.features import find_columns, make_features
from gossipfl.data.preprocessing.labels import labels_of
from gossipfl.data.quality.checks.units import OtherUnit, Units
from gossipfl.data.quality.finding import Cause, Reference
from gossipfl.data.quality.sizes import lanes_of
from gossipfl.data.table import Table
from gossipfl.errors import DataError
from gossipfl.fleet.questions import ask_unit
from gossipfl.jobs.training.doubts import answers_of, explained
from gossipfl.node.additions.evidence import Evidence

ROWS_MAX: Final = 1000


class Trial:
    """Gives nothing for models whose examples are more than one row, or for unreadable rows."""

    def __init__(
        self, table: Table, given: FileFormat, evidence: Evidence, names: Mapping[str, str]
    ) -> None:
        """table: from the device's outline, so its settings are applied.

        names: the cluster's name of a column -> that in the table.
        """
        schema = evidence.manifest.schema
        self._whole = table
        self._table = table.take(np.arange(0, len(table), -(-len(table) // ROWS_MAX)))
        self._evidence = evidence
        self._schema = schema
        self._settings = given
        units = tuple(pair for pair in given.unit if not (":" in pair[1] or factor_in(pair[1])))
        known = FileFormat(columns=tuple(names.items()), unit=units, time_zone=given.time_zone)
        found = find_columns(table.names, schema, known)
        absent = ((name, "") for name, own in found.items() if own is None)
        self._given = evolve(known, columns=(*known.columns, *absent))
        self._absent = {name for name, own in found.items() if not own}
        self._target = self._table.find(names.get(schema.target[0], schema.target[0]))

    def _rows(self, table: Table, given: FileFormat) -> Dataset | None:
        """Their targets are values if all rows have them."""
        schema = self._schema
        if schema.windowing.length > 1 or schema.increases or not schema.has_readings_as_inputs:
            return None
        try:
            features = make_features(order(table), schema, given).values
            values = None if schema.classes else read_values(table, schema, given)[0]
        except DataError:
            return None
        if len(features) != len(table):  # equal rows were dropped
            return None
        targets = np.empty((len(features), 0), np.float32)
        if values is not None and (is_known := ~np.isnan(values).any(1)).any():
            features = features[is_known]
            targets = values[is_known].astype(np.float32)
        return Dataset(features=features, targets=targets, columns=schema.names, source="")

    @cached_property
    def units(self) -> list[OtherUnit]:
        """The columns that would then need another unit."""
        manifest = self._evidence.manifest
        rows = self._rows(self._table, self._given)
        lanes = lanes_of(self._schema, manifest.groups) if manifest.pools_statistics else ()
        if rows is None or not lanes:
            return []
        check = Units(self._schema, lanes, manifest.standardise)
        check.look(rows, None)
        return [
            unit
            for finding in check.compare(
                Reference(others=self._evidence.others, given=self._settings)
            )
            if isinstance(unit := finding.evidence, OtherUnit) and unit.column not in self._absent
            if unit.here or finding.cause is Cause.OTHER_UNIT
        ]

    @cached_property
    def _with_units(self) -> FileFormat:
        units = (ask_unit(each, is_of_input=True).same[0] for each in self.units)
        return evolve(self._given, unit=(*self._given.unit, *units))

    def features_at(self, places: IndexArray) -> Float32Array | None:
        """The inputs f32[n, inputs] of these rows of the table."""
        rows = self._rows(self._whole.take(places), self._with_units)
        return None if rows is None else rows.features

    @cached_property
    def _answers(self) -> tuple[Float64Array, Dataset] | None:
        model = self._evidence.model
        rows = self._rows(self._table, self._with_units)
        return None if model is None or rows is None else (answers_of(model, rows.features), rows)

    def _label_places(self) -> tuple[tuple[str, ...], IndexArray]:
        assert self._target is not None
        return labels_of(self._target)

    def leanings(self) -> dict[str, Float64Array]:
        """For each label, the mean probabilities of the classes in its rows. Empty if unknown."""
        if self._answers is None or self._target is None or not self._schema.classes:
            return {}
        labels, places = self._label_places()
        answers, _ = self._answers
        present = (place for place in range(len(labels)) if (places == place).any())
        return {labels[place]: answers[places == place].mean(0) for place in present}

    def agreement(self) -> float:
        """The share of the variance of the model's answers that the labels explain, or 0."""
        if self._answers is None or self._target is None:
            return 0.0
        answers, rows = self._answers
        if not self._schema.classes:
            values = rows.target_matrix(answers.shape[1])
            return explained(answers, values) if rows.is_labelled else 0.0
        labels, places = self._label_places()
        leanings = self.leanings()
        means = np.array([leanings[labels[place]] for place in places[places >= 0]])
        return explained(answers[places >= 0], means) if len(means) else 0.0
