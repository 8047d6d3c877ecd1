"""Trains and loads models for Python programs."""

import re
from collections.abc import Sequence
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self, Unpack

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossipfl.answers.assessing.out_of_range import RangeCheck
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.api.column_order import check_order
from gossipfl.api.data import Data, find_data, rising_channels
from gossipfl.api.keywords import LoadOptions, TrainOptions
from gossipfl.api.layers import Sequential, find_layers
from gossipfl.api.readings import (
    Readings,
    as_named,
    read_readings,
    warn_of_doubt,
    with_local_inputs,
)
from gossipfl.api.series import is_panel, stacked
from gossipfl.common.listing import first_names
from gossipfl.common.options import keywords_in_errors, read_options
from gossipfl.common.toml import build
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import doubts
from gossipfl.data.matching import read_matched
from gossipfl.data.preprocessing.inputs import Inputs, notes_on_absent
from gossipfl.data.readers.device_formats import beside_node
from gossipfl.data.schema_inference.hints import dropped_columns
from gossipfl.errors import ConfigError
from gossipfl.exports.export import Form, export_model, refuse_untrained
from gossipfl.exports.model_files import FOREIGN, write_model_file
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.report import probabilities
from gossipfl.node.model_loading import find_model
from gossipfl.node.saved_settings.device_files import saved_machines
from gossipfl.offline_training.reading_progress import reading_progress
from gossipfl.runtime.kernels import prepare_model
from gossipfl.tasks.anomaly_detection.answers import Judgement
from gossipfl.tasks.answers import Answers
from gossipfl.tasks.forecasting.forecasts import Forecast
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.task import Task

if TYPE_CHECKING:
    from gossipfl.jobs.calls.answerer import Answerer

STATE: Final = "~/.gossipfl/node"


class NumberedNames(np.ndarray[Any, np.dtype[Any]]):
    """Class names such as "3", which equal their numbers.

    Released programs rely on text. But in a plain array of text, `predict(X) == y` would be false
    for all integers y, without a warning.
    """

    def __eq__(self, other: object) -> Any:
        own = np.asarray(self)
        if own.dtype.kind == "U" and (numbers := np.asarray(other)).dtype.kind in "iuf":
            return np.where(own == "", "nan", own).astype(np.float64) == numbers
        return own == other

    def __ne__(self, other: object) -> Any:
        return np.logical_not(self == other)

    def __repr__(self) -> str:
        return repr(np.asarray(self))

    def __reduce__(self) -> Any:
        return np.asarray(self).__reduce__()

    def astype(self, *arguments: Any, **options: Any) -> Any:
        return np.asarray(self).astype(*arguments, **options)


def with_numbered_names(found: NDArray[Any], classes: Sequence[str]) -> NDArray[Any]:
    """Predictions, as `NumberedNames` if all classes are numbers."""
    are_numbers = classes and all(re.fullmatch(r"-?[0-9]+", x) for x in classes)
    return found.view(NumberedNames) if are_numbers and found.dtype.kind == "U" else found


class Model:
    """A trained model. `train` and `load` return one.

    >>> model = gossipfl.train("rooms.csv", target="window", epochs=20)
    >>> model.ask({"outdoor": 5, "heating": 50, "celsius": 14.5})["class"]
    'open'

    classes: names of the classes, or empty if the model predicts values.
    inputs: names of the columns that the model reads.
    judged: names of the columns whose readings it judges, if it was trained with anomalies=True.
    validation: quality on the rows held back from training. None if the model was loaded.
    """

    _answerer: Any = None  # made and imported for the first readings by name

    def __init__(
        self,
        trained: UsableModel,
        given: FileFormat = PLAIN,
        validation: Evaluation | None = None,
    ) -> None:
        self.trained = trained
        self.classes = trained.manifest.schema.classes
        self.inputs = trained.readable_schema.present_names
        self.validation = validation
        self._given = given.after(trained.known)
        self.judged = self._answers.scored

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "_answerer"}

    @classmethod
    def from_torch(
        cls,
        module: Any,
        *,
        shape: Sequence[int] | None = None,
        features: Sequence[str] | None = None,
        classes: Sequence[str] | None = None,
        target: str | None = None,
    ) -> Self:
        """A PyTorch module with its weights.

        Modules with a `forward` of their own, such as those with a GRU, need `shape` and the
        package onnxscript. Of `torch.nn.Sequential`, only those that begin with a convolution need
        `shape`.

        shape: of one example as the module takes it, such as (1, 28, 28). Default: the inputs of
            its first Linear.
        features, classes, target: names of the columns in the data, of the outputs in their order,
            and of the column to predict. Default: numbers, and y, or target beside a feature y.
        Raises ConfigError, which names a module that has no counterpart.
        """
        from gossipfl.exports.imports.comparison import Runtime, compare
        from gossipfl.exports.imports.importing import build, named
        from gossipfl.exports.imports.torch_export import run_module
        from gossipfl.exports.imports.torch_modules import read_module

        given = None if shape is None else tuple(shape)
        found = read_module(module, given)
        trained = build(found, named(found, features, classes, target))
        run = partial(run_module, module, given or found.inputs)
        compare(Runtime("PyTorch", run), trained, found)
        return cls(trained)

    def predict(
        self, readings: "Readings", *, sure: float | None = None, int8: bool = False
    ) -> NDArray[Any]:
        """A class name or a value for each row, in the same order. Several values have a column
        each. For models that were trained with anomalies=True, whether the row is unusual. With
        `ahead`, the next hours; see `forecast`.

        Class names are text, also after training on integers. Such a result can be compared with
        an array of integers, and `.astype(int)` converts it.

        A model that reads windows predicts for each row at which a complete window ends; see
        `rows`. For other models, a row without any reading keeps its place, as NaN or the class "".

        readings: a file or recording that `gossipfl data show` reads, a data frame, or an array
            [n, inputs] in the order of `inputs`. Windows can also have the shape
            [n, rows, columns], or be one signal [rows, channels], which is cut. A dict, or a list
            of them, has readings by name.
        sure: percentage below which a class is unknown, and None in the result.
        int8: as in `export`.
        Raises DataError, and ConfigError if only classes can be unknown.
        """
        if sure is None and not int8 and (rows := as_named(readings)):
            from gossipfl.api.asking import predict_named

            found = predict_named(self._find_answerer(), rows)
            return with_numbered_names(found, self.classes)
        answers = (Model(self.trained.integers(), self._given) if int8 else self)._answers
        if sure is not None:
            return answers.predict_sure(readings, sure)
        return with_numbered_names(answers.predict(readings), self.classes)

    def ask(self, readings: Any, *, explain: bool = False, range: float = 90) -> Any:
        """The answer to readings by name, such as {"flow": 8.2}, as a dict.

        It has "value" and "interval", or "class" and "probability". "missing" and "outside" name
        doubtful inputs. docs/reference/calls.md lists all keys.

        readings: a list or a data frame is a batch, and gets a list. A refused one has "error".
        explain: also say what each input has contributed.
        range: percentage of the true values that the interval should hold.
        Raises DataError, also for other tasks than classes and values.
        """
        from gossipfl.api import asking

        return asking.ask_model(self._find_answerer(), readings, explain, range)

    def _find_answerer(self) -> "Answerer":
        answerer: Answerer | None = self._answerer
        if answerer is None or answerer.base is not self.trained:
            from gossipfl.api.asking import open_answerer

            answerer = self._answerer = open_answerer(self.trained, self._given)
        return answerer

    def predict_recordings(self, path: str | PathLike[str]) -> dict[str, Any]:
        """A class name or the values for each whole recording of a file or folder, by its name.

        The mean over its windows decides. Raises DataError, and ConfigError for other tasks.
        """
        return self._answers.wholes(Path(path))

    def judge(self, readings: "Readings") -> Judgement:
        """How unusual each row is, for models that were trained with anomalies=True.

        readings: a file or a data frame, with the rows in any order. For a model of a fast
            signal, also recordings or an array of windows. Each window then has one result.
        Raises ConfigError for other models and other arrays, and DataError.
        """
        found: Judgement = self._answers.judge(readings)
        return found

    def forecast(self, readings: "str | PathLike[str] | Any", range: float = 90) -> "Forecast":
        """The hours after the newest reading, for models that were trained with `ahead`.

        readings: a file or a data frame. Rows for the future have an empty target.
        range: percentage of the values that lie between `low` and `high`.
        Raises ConfigError for other models and for arrays, and DataError.
        """
        found: Forecast = self._answers.forecast(readings, range)
        return found

    def act(self, observation: Any, mask: "ArrayLike | None" = None) -> Any:
        """The best action for one observation, for models that have learnt in an environment.

        mask: for each action, whether it is allowed now; True allows all. It is required if the
            environment has masks.
        Raises ConfigError for other models, and DataError.
        """
        return self._answers.act(observation, mask)

    def probabilities(self, readings: Readings) -> NDArray[np.float64]:
        """f64[n, classes], in the order of `classes`."""
        return probabilities(self._answers.outputs(readings))

    def unusual(self, readings: Readings) -> NDArray[np.str_]:
        """For each prediction, the column whose reading is unlike all from which the model has
        learnt, or "". Always "" if the columns have no names, as after training with arrays.
        """
        inputs = self._inputs(readings)
        check = RangeCheck(self.trained, is_enabled=self._task.is_supervised)
        return np.array(check.find(inputs.values), np.str_)

    def rows(self, readings: Readings) -> NDArray[np.int64]:
        """i64[n]: the row to which each prediction belongs, from 0.

        If the model reads windows, it is the last row of each.
        """
        return self._answers.rows(readings)

    def evaluate(self, data: Data) -> Any:
        """The quality on a file, or on arrays (X, y), with the right answers.

        For models that were trained with anomalies=True, a file with a column of known events.
        For those of a fast signal, also recordings or arrays in which one class is normal.
        """
        schema = self.trained.manifest.schema
        if isinstance(data, tuple) and data:
            data = with_local_inputs(data[0], self.trained), *data[1:]
        found = find_data(data, schema=schema)
        read = partial(self._task.evaluate, self.trained, found)
        if not isinstance(found, Path):
            check_order(found.examples, schema, self._given, self.trained.row_scale)
            return read(self._given).report
        assessment = read_matched(read, found, schema, self._given, note=warn_of_doubt)
        if unknown := assessment.plain.get("unknown_classes"):
            names = first_names([repr(name[:40]) for name in unknown], 3)
            warn_caller([f"the result leaves out the classes that the model lacks: {names}"])
        return assessment.report

    def save(self, path: str | PathLike[str], *, own: bool = False) -> None:
        """Write a file for `load`, `gossipfl predict --model` and `gossipfl export`.

        own: as in `export`.
        """
        write_model_file(Path(path), self._to_write(own))

    def export(
        self,
        path: str | PathLike[str],
        *,
        to: Form | None = None,
        int8: bool = False,
        own: bool = False,
    ) -> None:
        """Write a file for programs without gossipfl, as `gossipfl export` does.

        to: "c", "onnx", "tflite" or "numpy". Default: the format of the path's ending.
        int8: in 8-bit integers, after training with quantise="int8".
        own: with differential privacy, write a node's own model, which the guarantee does not
            cover. By default, such a node's file gets the shared model, with a warning.
        Raises ConfigError for a model that the format cannot hold.
        """
        trained = self._to_write(own)
        export_model(trained.integers() if int8 else trained, Path(path), to, warn=warn_caller)

    def _to_write(self, own: bool) -> UsableModel:
        trained = self.trained
        if not (isinstance(trained, TrainedModel) and trained.reveals_rows):
            return trained
        if own:
            return trained.unprotected()
        refuse_untrained(trained)
        note = (
            "the file has the shared model, which differential privacy covers: pass own=True for "
            "this one, or ask the node for its model with shared=True"
        )
        warn_caller([note])
        return trained

    def __repr__(self) -> str:
        return f"<Model {self._answers.describe(self.validation)}>"

    @property
    def _task(self) -> Task:
        return task_of(self.trained.manifest.schema)

    @property
    def _answers(self) -> Answers:
        return self._task.answers(self.trained, self._given, self._inputs, find_data)

    def _inputs(self, readings: Readings) -> Inputs:
        schema = self.trained.manifest.schema
        scale = self.trained.row_scale
        widened = with_local_inputs(readings, self.trained)
        inputs = read_readings(widened, schema, self._given, scale)
        warn_caller(notes_on_absent(inputs, self.trained.local_columns))
        return inputs


def load(
    path: str | PathLike[str] | None = None,
    *,
    state: str | PathLike[str] = STATE,
    task: str | None = None,
    machine: str | None = None,
    int8: bool = False,
    shared: bool = False,
    **options: "Unpack[LoadOptions]",
) -> Model:
    """Load a model from a file that `Model.save` or `gossipfl train` wrote.

    A file that ends with .onnx, .tflite or .npz is read as `gossipfl import` does.
    Without a path, load the model of the node with the state directory `state`: the present one if
    the node runs, otherwise the one that it stored last.

    >>> gossipfl.train("rooms.csv", target="window", epochs=5).save("window.model")
    >>> gossipfl.load("window.model").inputs
    ('outdoor', 'heating', 'celsius')

    task: the name of one of the node's tasks. Default: the first.
    machine: whose answers, thresholds and settings it has, if the node has several.
    int8: predict, evaluate and export in 8-bit integers, after training with quantise="int8".
    shared: load the cluster's shared model, and not the node's own.
    options: how files for predictions are written, as for `gossipfl predict`. Default: as the
        node's saved settings say, and like the files from which the model has learnt.
        columns={"air": "temp"}   the file's name for a column of the model
        labels={"1": "open"}      what a label of the file means
        unit={"power": "kW"}      the unit of numbers that have none
        decimal=","               the decimal mark
    Raises StateError, and ConfigError for wrong options.
    """
    given = build(FileFormat, dict(options), "load")
    if path is not None and Path(path).suffix.lower() in FOREIGN:
        from gossipfl.exports.imports.importing import import_model

        imported = import_model(Path(path)).model
        return Model(imported.integers() if int8 else imported, given)
    file = None if path is None else Path(path)
    trained = find_model(file, Path(state), task=task, machine=machine, int8=int8, shared=shared)
    if file is None:
        given = beside_node(given, saved_machines(Path(state)), machine)
    if isinstance(trained, TrainedModel):
        prepare_model(trained.manifest)
    return Model(trained, given)


@keywords_in_errors()
def train(
    data: "Data",
    *,
    model: "Sequential | str | PathLike[str] | None" = None,
    group: "ArrayLike | None" = None,
    **options: "Unpack[TrainOptions]",
) -> Model:
    """Train one model on this machine, as `gossipfl train` does.

    >>> model = gossipfl.train("rooms.csv", target="window", epochs=20)
    >>> model.predict([[5, 50, 14.5]]).tolist()
    ['open']

    data: a file, a folder of recordings, a data frame, arrays (X, y), or "watch", the data set of
        this package. With anomalies=True, X alone is enough.
    model: the layers, or a model file. Default: one hidden layer of 32 units.
    group: for arrays, the person or device of each row. All rows of some are then kept for
        validation, so that accuracy and probabilities are those for new ones.
    options: those of the command, with underscores. The usual ones:
        target="window"      the column to predict
        ahead=24             hours to forecast it
        anomalies=True       anomaly detection, without a target
        without=["door"]     columns to leave out
        hidden=[32, 16]      units of each hidden layer
        epochs=20            passes over the rows
        learning_rate=0.05   size of the steps
    Raises ConfigError for wrong options and DataError for unsuitable data, with the remedy.
    """
    # Imported here because loading and predicting do not need them.
    from gossipfl.offline_training.run import train_baseline
    from gossipfl.offline_training.spec import TrainSpec
    from gossipfl.tasks.manifests import extractor_hints

    layers = find_layers(model)
    spec = read_options(TrainSpec, {**options, "model": layers.as_file() if layers else model})
    if spec.task is not None:  # only the usual tasks need targets
        is_list = isinstance(data, list) and all(map(np.ndim, data))  # and not of addresses
        data = stacked(data) if is_list or is_panel(data) else data
        if isinstance(data, np.ndarray) and data.ndim:
            data = data, np.zeros(len(data))
    if group is not None and not isinstance(data, tuple):
        raise ConfigError("group is for arrays (X, y): it has a value for each of their rows")
    source = find_data(data, group)
    proposals: list[Any] = []
    manifest, given = spec.begin(source, proposals.append)
    if layers is not None:
        layers.check(manifest)
    if spec.start is None:
        warn_caller(extractor_hints(source, spec, manifest.schema))
    warn_caller(rising_channels(source, manifest.schema))
    for proposal in proposals:
        unusable = [each for each in getattr(proposal, "findings", ()) if each.is_unusable]
        warn_caller(dropped_columns(unusable, manifest.schema))
    prepare_model(manifest)
    with reading_progress():
        outcome = train_baseline(manifest, source, spec.plan(manifest), given)
    warn_caller(doubts(outcome.warnings))
    trained = Model(outcome.model, given, outcome.validation if outcome.held else None)
    if spec.output is not None:
        trained.save(spec.output)
    return trained
