"""Writes an `Assessment` beside the predictions of `gossipfl predict`."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import numpy as np
from attrs import Factory, frozen

from gossipfl.answers.assessing.assessment import Assessment
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows

DIGITS: Final = 6  # of probabilities


@frozen
class Details:
    """JSON has all of it. CSV gets further columns only on request, and after the usual ones.

    own_names: the device's name for each column of the cluster, if it has another one.
    has_range: whether the intervals are requested.  explained: the columns, if reasons are.
    """

    schema: Schema
    own_names: Mapping[str, str]
    has_range: bool
    explained: Sequence[str]
    _missing: Counter[str] = Factory(Counter)

    def own(self, columns: Sequence[str]) -> list[str]:
        return [self.own_names.get(column) or column for column in columns]

    @property
    def _targets(self) -> Sequence[str]:
        return self.schema.target if self.schema.classes else self.schema.value_names

    def headings(self) -> list[str]:
        """Of the further columns of a CSV."""
        parts = ["low", "high"] if self.has_range else []
        if self.explained:
            parts += ["baseline", *(f"by_{name}" for name in self.own(self.explained))]
        return [f"{target}_{part}" for target in self._targets for part in parts]

    def cells(self, assessment: Assessment) -> list[list[float]]:
        """The content of these columns."""
        self._missing.update(name for names in assessment.missing for name in names)
        parts = [_bounds(assessment)] if self.has_range else []
        if self.explained:
            parts.append(self._reasons(assessment))
        if not parts:
            return []
        table = np.concatenate(parts, axis=2).reshape(len(assessment.outputs), -1)
        return [*map(_numbers, table.T)]

    def records(self, assessment: Assessment) -> Iterator[dict[str, Any]]:
        """The further keys of each row's JSON object."""
        bounds = None if assessment.low is None else _bounds(assessment)
        reasons = self._reasons(assessment) if self.explained else None
        for row in range(len(assessment.outputs)):
            doubts = {"missing": assessment.missing[row], "outside": assessment.outside[row]}
            record: dict[str, Any] = {
                key: self.own(names) for key, names in doubts.items() if names
            }
            if record and assessment.confidence is not None:
                record["confidence"] = round(float(assessment.confidence[row]), DIGITS)
            if bounds is not None:
                record["intervals"] = self._by_target(map(_numbers, bounds[row]))
            if reasons is not None:
                record["baseline"] = self._by_target(_numbers(reasons[row, :, 0]))
                record["contributions"] = self._by_target(map(self._by_column, reasons[row, :, 1:]))
            yield record

    def notes(self, blank: Sequence[str] = ()) -> list[str]:
        """On the gaps in all `cells` so far. Texts and `blank` columns have their own."""
        rules = self.schema.named_rules.items()
        skipped = {name for name, rule in rules if rule.marked or rule.kind == "category"}
        skipped.update(name for name, own in self.own_names.items() if not own)
        skipped.update(blank, self.schema.optional, self.schema.increases)
        names = [name for name, _ in self._missing.most_common() if name not in skipped][:3]
        pairs = zip(names, self.own(names), strict=True)
        counts = ", ".join(f"{own} in {count_rows(self._missing[name])}" for name, own in pairs)
        return [f"missing readings were replaced ({counts}); --json says where"] if names else []

    def _by_target(self, entries: Iterable[Any]) -> dict[str, Any]:
        return dict(zip(self._targets, entries, strict=True))

    def _by_column(self, numbers: np.ndarray) -> dict[str, float]:
        return dict(zip(self.own(self.explained), _numbers(numbers), strict=True))

    def _reasons(self, assessment: Assessment) -> np.ndarray:
        """[n, targets, 1 + columns]: baseline and contributions. Of classes, the likeliest."""
        reasons = assessment.reasons
        assert reasons is not None
        table = np.insert(reasons.contributions, 0, reasons.baseline, axis=1).swapaxes(1, 2)
        if self.schema.classes:
            return np.take_along_axis(table, assessment.answers.argmax(1)[:, None, None], 1)
        return table


def _bounds(assessment: Assessment) -> np.ndarray:
    """[n, values, 2]"""
    return np.array([assessment.low, assessment.high]).transpose(1, 2, 0)


def _numbers(numbers: np.ndarray) -> list[float]:
    """The shortest text of each as a float32."""
    return [float(str(number)) for number in numbers.astype(np.float32)]
