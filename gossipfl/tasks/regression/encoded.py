"""A base for plug-ins: regression of values that a model learns better in another form."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NoReturn

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table, count_rows
from gossipfl.errors import ConfigError, DataError
from gossipfl.learning.learner import Evaluation
from gossipfl.tasks.answers import Answers
from gossipfl.tasks.live.entities import Entities
from gossipfl.tasks.live.targets import Targets
from gossipfl.tasks.outcome import Outcome, Reporter
from gossipfl.tasks.output import PredictionWriter
from gossipfl.tasks.printer import Printer
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.regression.live import Live
from gossipfl.tasks.regression.seasonal_baseline import ValueFitter
from gossipfl.tasks.regression.task import Regression
from gossipfl.tasks.reports import Assessment, Line


def _task(schema: Schema) -> EncodedRegression:
    found = task_of(schema)
    assert isinstance(found, EncodedRegression)
    return found


class _Builder(ExampleBuilder):
    def targets(self, table: Table, given: FileFormat) -> tuple[Float64Array, Mask, list[str]]:
        values, known, notes = super().targets(table, given)
        encoded = np.full((len(values), self.schema.values), np.nan)
        if known.any():
            encoded[known] = _task(self.schema).encoded(values[known])
        usable = np.asarray(np.isfinite(encoded).all(axis=1))
        if refused := int(known.sum() - usable.sum()):
            notes.append(f"{self.schema.plugin} cannot learn the target of {count_rows(refused)}")
        return encoded, usable, notes

    def read(self, path: Path | Arrays, given: FileFormat = PLAIN) -> Dataset:
        if isinstance(path, Arrays) or is_npz(path):
            raise DataError(f"{self.schema.plugin} reads tables with named columns, not arrays")
        return super().read(path, given)


class _Fitter(ValueFitter):
    def naive_guess(self, train: Dataset, held: Dataset, reference: object) -> None:
        """Earlier readings are not encoded, so they are no guess for these targets."""


class _Reporter(Reporter):
    """Errors of the encoded values would mean nothing to the user."""

    def assess(self, model: UsableModel, examples: Dataset) -> Assessment:
        task = _task(self.schema)
        plain = {}
        true, found = map(task.decoded, (examples.targets, model.outputs(examples.features)))
        for name, errors in zip(self.schema.target, task.difference(found, true).T, strict=True):
            plain[name] = {
                "rmse": float(np.mean(errors**2) ** 0.5),
                "mae": float(abs(errors).mean()),
            }
        lines = [
            f"{name}: mean absolute error {each['mae']:.4g}, root mean squared error "
            f"{each['rmse']:.4g} on {len(examples):,} rows"
            for name, each in plain.items()
        ]
        report = {"samples": len(examples), "targets": plain}
        return Assessment(report, report, lines)

    def describe_outcome(self, outcome: Outcome, kept: str, test: Sequence[Line]) -> list[Line]:
        own = ["validation:", *self.assess(outcome.model, x).lines] if (x := outcome.held) else []
        return [f"kept {kept}", *own, *["test rows:"] * bool(test), *test]

    def plain_outcome(self, outcome: Outcome) -> dict[str, Any]:
        return {"validation": outcome.held and self.assess(outcome.model, outcome.held).plain}


class _Writer(PredictionWriter):
    def __init__(self, printer: Printer) -> None:
        super().__init__(printer.output, printer.schema.target)
        self._task = _task(printer.schema)

    def columns(self, outputs: Float32Array) -> list[list[Any]]:
        return super().columns(self._task.decoded(outputs).astype(np.float32))


class _Printer(Printer):
    def writer(self) -> PredictionWriter:
        return _Writer(self)


class _Answers(Answers):
    def outputs(self, readings: Any) -> Float32Array:
        found = _task(self.model.manifest.schema).decoded(super().outputs(readings))
        return found.astype(np.float32)

    def describe(self, validation: Evaluation | None) -> str:
        schema = self.model.manifest.schema
        return f"of {schema.plugin} for {' and '.join(schema.target)} from {schema.inputs} inputs"


@frozen(kw_only=True)
class _Targets(Targets):
    decode: Callable[[Float32Array], Float64Array]

    def read(self, outputs: Float32Array) -> tuple[Float64Array, Float64Array]:
        return super().read(self.decode(outputs).astype(np.float32))


class _Live(Live):
    has_units = False

    def find_targets(self, manifest: Manifest) -> Targets:
        schema = manifest.schema
        decode = _task(schema).decoded
        return _Targets(schema.target, (), schema.units, increases=schema.increases, decode=decode)

    def entities(self, topics: str) -> Entities:
        return {key: each for key, each in super().entities(topics).items() if key != "quality"}


class EncodedRegression(Regression, ABC):
    """The model learns `encode(target)` by squared error. Users see `decode(outputs)`."""

    fitter = _Fitter
    reporter = _Reporter
    printer = _Printer
    answers = _Answers
    live = _Live

    def __init__(self, schema: Schema) -> None:
        super().__init__(schema)
        if schema.classes:
            raise ConfigError(f"{schema.plugin} predicts numbers: add --predict value")
        if schema.is_signal or schema.captures or not schema.row_columns:
            raise ConfigError(f"{schema.plugin} reads tables, not arrays or fast signals")

    @abstractmethod
    def encode(self, values: Float64Array) -> Float64Array:
        """f64[n, schema.values] from f64[n, targets]. A row with NaN is not learnt."""

    @abstractmethod
    def decode(self, outputs: Float64Array) -> Float64Array:
        """The reverse of `encode`, also for outputs that it never returns."""

    def difference(self, predicted: Float64Array, true: Float64Array) -> Float64Array:
        """The errors f64[n, targets] that `evaluate` and `train` report."""
        return predicted - true

    def encoded(self, values: NDArray[Any]) -> Float64Array:
        """`encode`, for any precision. Raises ConfigError if its result has another shape."""
        return self._apply(self.encode, values, self.schema.values)

    def decoded(self, outputs: NDArray[Any]) -> Float64Array:
        """The same for `decode`."""
        return self._apply(self.decode, outputs, len(self.schema.target))

    def _apply(
        self, method: Callable[[Float64Array], Float64Array], rows: NDArray[Any], width: int
    ) -> Float64Array:
        with np.errstate(all="ignore"):
            found = np.asarray(method(rows.astype(np.float64)), np.float64)
        if found.shape != (len(rows), width):
            raise ConfigError(
                f"{self.schema.plugin} is broken: {method.__name__} gives the shape {found.shape}, "
                f"not {(len(rows), width)}. `adapt` sets the number of encoded values"
            )
        return found

    @property
    def builder(self) -> ExampleBuilder:
        return _Builder(self.schema)

    def wrapper(self, model: UsableModel) -> NoReturn:
        raise ConfigError(
            f"the outputs of {self.schema.plugin} need its Python code, so the model cannot be "
            "exported: use a .model file with `gossipfl predict` or gossipfl.load"
        )
