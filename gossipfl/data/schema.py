"""Describes the rows that all nodes of a cluster have in common."""

import math
from collections.abc import Iterable, Iterator, Mapping
from itertools import accumulate
from typing import Final, Literal

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.machines import weights_of
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.kinds import KINDS, ColumnKind, Kinds
from gossipfl.data.recipe import FORECAST_INPUTS, STEP_MAX_S, STEP_MIN_S, ColumnRule, Grid
from gossipfl.data.signals.extractor import FeatureExtractor, as_pairs
from gossipfl.data.transforms.chip_forecast import INPUTS as CHIP_INPUTS
from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.data.transforms.history import HALF_LIVES, describe_span, history_names
from gossipfl.data.transforms.picture_inputs import PictureInputs
from gossipfl.data.transforms.pieces import Knots, check_knots
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, DataError

CLASSES_MAX = 1000
COLUMNS_MAX = 65_536
# What the names of `machine_columns` begin with. A log's headings hardly ever begin so.
MACHINE: Final = "is the machine: "
_PLAIN_RULE: Final = ColumnRule()
Anomalies = Literal["", "levels", "changes"]


def _columns(columns: Iterable[str] | int) -> tuple[str, ...] | int:
    return columns if isinstance(columns, int) else tuple(columns)


def _knots(knots: Iterable[Iterable[int]]) -> Knots:
    return tuple(tuple(each) for each in knots)


def _kinds(kinds: Iterable[tuple[str, ColumnKind]]) -> Kinds:
    return tuple((name, kind) for name, kind in kinds)


def _targets(target: Iterable[str] | str) -> tuple[str, ...]:
    return (target,) if isinstance(target, str) else tuple(target)


@attrs.frozen(kw_only=True)
class Schema:
    """Columns and target of a data file. A task checks the fields that only it uses.

    columns: feature names in order, or only their number.
    target: name of the target column, or several names for a regression. In NPZ files it is y.
    classes: labels in the order of the model's outputs. Empty for a regression.
    values: number of values per example that a regression predicts.
    windowing: how rows form examples. NPZ files contain examples already.
    dimensions: shape of an example in files that have one, such as (28, 28). Rows are flattened.
    recipe: how each column becomes inputs. Empty if each column is one numerical input.
    grid: intervals of the rows that are made from logs of changes.
    target_scale: (mean, deviation) of each value to predict. Models learn such values at mean 0
        and deviation 1. Empty if they learn the values themselves.
    input_scale: (mean, deviation) of each feature of a row, in the operator's example file. Empty
        if it is not needed.
    independent: whether each row is read without regard to the other rows of its file.
    target_units: unit of each value to predict, or "". Empty if names or inputs have the units.
    step_s: usual seconds between two rows, or 0 if that does not matter.
    increases: columns with totals. Their increase since the previous row is used.
    knots: of the pieces that each feature of a row has (see pieces.py). Empty without pieces.
    anomalies: whether forecasts of the next row show how unusual it is. "levels" of forecasts of
        readings, "changes" of their changes from row to row, "" otherwise.
    ahead: number of steps that are forecast at once, each `step_s` long. 0 for all other models.
        Columns beside the target are then known in advance.
    errors: counts of the errors of the baseline in the operator's file, for the ranges of new
        devices.
    kinds: of all inputs and targets, if rows are resampled: for forecasts, anomalies
        and a grid. Empty in schemas of release 0.3.0, whose grid has last readings, not means.
    idle: the reading of a forecast's target in hours in which its logger regularly writes nothing,
        if the user has named it.
    empty_class: the class of rows whose label is empty. "" leaves these rows out.
    steady: targets whose readings are scored although `anomalies` is "changes".
    rare: whether rare, far readings in the normal rows are "normal" or "faults". "": it depends.
    front_end: stores `extractor`, under the key that signed manifests have for it.
    rate_hz: rows a second of a fast signal, or 0 if that is unknown.
    groups: columns of a fast signal that name its recordings, people or machines, if a table has
        them. No window spans two of their names. Validation keeps those of the first apart.
    captures: whether each table is one recording, which is padded or resampled like an audio file.
    window_anomalies: whether the features of a whole window show how unusual it is. They are also
        the values that the model learns.
    environment: name of the operator's environment, if the values are those of its actions. It is
        only a hint for people: no node loads it.
    discount: factor by which a reward counts less with each step before it, or 0 for the usual one.
    masks: "used" if the environment forbids actions, "unknown" if it was not tried, or else "".
    plugin: PACKAGE/NAME of the task, if it is not built in. Nodes look it up among those installed.
    chip_forecast: if the rows are the examples that microcontrollers make from their own sensor.
    pictures: if each example is a picture. The columns are then the inputs that it becomes.
    weights: SHA-256 hash of the network that computes the columns of cameras. It follows from the
        columns unless it is given.
    optional: inputs that only some machines have. On the others, all their readings are missing.
    history_s: the shortest half-life of the running means, or 0 without inputs from history. These
        follow the features of all columns, and have no rule; see history.py.
    """

    columns: tuple[str, ...] | int = attrs.field(converter=_columns)
    target: tuple[str, ...] = attrs.field(converter=_targets)
    classes: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    values: int = 1
    windowing: Windowing = attrs.field(factory=Windowing)
    dimensions: tuple[int, ...] = attrs.field(default=(), converter=tuple[int, ...])
    recipe: tuple[ColumnRule, ...] = attrs.field(default=(), converter=tuple[ColumnRule, ...])
    grid: Grid | None = None
    target_scale: tuple[tuple[float, float], ...] = attrs.field(default=(), converter=as_pairs)
    input_scale: tuple[tuple[float, float], ...] = attrs.field(default=(), converter=as_pairs)
    independent: bool = False
    target_units: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    step_s: float = 0.0
    increases: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    knots: Knots = attrs.field(default=(), converter=_knots)
    anomalies: Anomalies = ""
    ahead: int = 0
    errors: tuple[int, ...] = attrs.field(default=(), converter=tuple[int, ...])
    kinds: Kinds = attrs.field(default=(), converter=_kinds)
    idle: float | None = None
    empty_class: str = ""
    steady: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    rare: str = ""
    front_end: FeatureExtractor | None = None
    rate_hz: float = 0.0
    groups: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    captures: bool = False
    window_anomalies: bool = False
    environment: str = ""
    discount: float = 0.0
    masks: str = ""
    plugin: str = ""
    chip_forecast: ChipForecast | None = None
    pictures: PictureInputs | None = None
    weights: str = ""
    optional: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    history_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        object.__setattr__(self, "weights", self.weights or self._own_weights)
        if not 1 <= self.readings <= COLUMNS_MAX:
            raise ConfigError(
                f"an example has 1 to {COLUMNS_MAX} features, columns times rows of a window, "
                f"not {self.readings}"
            )
        self._check_names()
        if self.plugin and "/" not in self.plugin:
            raise ConfigError("a schema names its plug-in as PACKAGE/NAME")
        if len(self.classes) == 1 or len(self.classes) > CLASSES_MAX:
            raise ConfigError(f"a schema has 2 to {CLASSES_MAX} classes, or none for a regression")
        if len(set(self.classes)) != len(self.classes):
            raise ConfigError("a schema names every class once")
        if self.empty_class and self.empty_class not in self.classes:
            raise ConfigError("empty labels stand for one of the classes")
        if self.values < 1:
            raise ConfigError("a regression predicts at least 1 value")
        if len(self.target) > 1 and (self.classes or self.values != len(self.target)):
            raise ConfigError("several target columns are for a regression, one value each")
        if self.dimensions and math.prod(self.dimensions) != self.readings:
            raise ConfigError(f"dimensions {self.dimensions} do not make {self.readings} features")
        if self.windowing.label == "majority" and not self.classes:
            raise ConfigError("values have no majority: label a window by its last row")
        if self.recipe and (isinstance(self.columns, int) or len(self.recipe) != len(self.columns)):
            raise ConfigError("a recipe has one rule for each named column")
        if not {*self.increases} <= {*self.target, *self.row_columns}:
            raise ConfigError("only inputs and targets of a schema have increases")
        if self.target_units and len(self.target_units) != len(self.target):
            raise ConfigError("a schema has a unit for each target, or none")
        if not (math.isfinite(self.step_s) and self.step_s >= 0):
            raise ConfigError("rows are a finite number of seconds apart")
        if self.increases and self.independent:
            raise ConfigError("an increase compares two rows, which a private cluster may not")
        self._check_history()
        self._check_scales()
        check_knots(self.knots, self.width)
        if self.knots and self.windowing.length > 1:
            raise ConfigError("only examples of one row have pieces, not windows")
        self._check_kinds()
        self._check_signal()
        is_plain = not (self.extractor or self.knots or self.recipe or self.windowing.length > 1)
        if self.pictures and not (is_plain and self.shape == self.pictures.shape):
            raise ConfigError("a schema of pictures has their inputs as columns, and no windows")

    @property
    def extractor(self) -> FeatureExtractor | None:
        """Computes the model's inputs from a window. Without one, the readings are the inputs."""
        return self.front_end

    @property
    def _own_weights(self) -> str:
        return weights_of((*self.row_columns, *self.target))

    def check_weights(self) -> None:
        """Raises ConfigError if this version computes the columns with another network."""
        if self._own_weights not in ("", self.weights):
            raise ConfigError(
                f"the cluster's cameras need the network {self.weights[:16]!r}, and this version "
                f"has {self._own_weights[:16]!r}: install the version of gossipfl that defined it"
            )

    def _check_history(self) -> None:
        if not self.history_s:
            return
        if not STEP_MIN_S <= self.history_s <= STEP_MAX_S:
            raise ConfigError("running means have a half-life from a millisecond to a week")
        if self.independent:
            raise ConfigError("running means join several rows, which a private cluster may not")
        if not self.can_have_history:
            raise ConfigError("only single rows with columns of numbers have running means")

    def _check_signal(self) -> None:
        extractor = self.extractor
        if extractor and (extractor.rows * extractor.channels != self.readings or self.knots):
            raise ConfigError("a feature extractor takes whole windows, without pieces")
        if not (math.isfinite(self.rate_hz) and self.rate_hz >= 0):
            raise ConfigError("a sample rate is a finite number of rows a second")

    def _check_kinds(self) -> None:
        names = {*self.target, *self.row_columns}
        if not all(name in names and kind in KINDS for name, kind in self.kinds):
            raise ConfigError(f"inputs and targets have one of the kinds {', '.join(KINDS)}")
        if self.idle is not None and not math.isfinite(self.idle):
            raise ConfigError("the reading of hours without rows is a finite number")

    def _check_scales(self) -> None:
        if self.target_scale and (self.classes or len(self.target_scale) != self.values):
            raise ConfigError("a target scale has one pair for each value that is predicted")
        if self.input_scale and len(self.input_scale) != self.scaled_width:
            raise ConfigError("an input scale has one pair for each feature of a row")
        for mean, deviation in (*self.target_scale, *self.input_scale):
            if not (math.isfinite(mean) and math.isfinite(deviation) and deviation > 0):
                raise ConfigError("a scale is a finite mean and a deviation above 0")

    def _check_names(self) -> None:
        columns = self.row_columns
        own = {*columns, *self.target}
        twice = len(set(columns)) < len(columns) or len(set(self.target)) < len(self.target)
        # A forecast can use the past of its target.
        forecast = self.windowing.horizon and not self.classes
        shared = len(own) < len(columns) + len(self.target)
        if not self.target or twice or (shared and not forecast):
            raise ConfigError("every column of a schema, target included, has a name of its own")
        if self.optional and not (self.recipe and {*self.optional} < {*columns}):
            raise ConfigError("only inputs with a recipe are optional, and never all of them")

    @property
    def required_columns(self) -> tuple[str, ...]:
        """Names of the inputs for which each machine needs a sensor."""
        sensors = (name for name, rule in self.named_rules.items() if rule.kind != "clock")
        return tuple(name for name in sensors if name not in self.optional)

    @property
    def expected_columns(self) -> tuple[str, ...]:
        """The required inputs whose gaps are unusual: no input marks them, and no fill is given."""
        rules = self.named_rules
        return tuple(
            x for x in self.required_columns if not (rules[x].marked or rules[x].is_fill_given)
        )

    @property
    def has_sparse_rows(self) -> bool:
        """Whether gaps are usual for most inputs, as in Wi-Fi scans."""
        return 2 * len(self.expected_columns) < len(self.required_columns)

    @property
    def has_measured_target(self) -> bool:
        """Whether a target is also an input or a meter, so that it cannot come after its rows."""
        return bool({*self.target} & {*self.row_columns, *self.increases})

    @property
    def optional_names(self) -> tuple[str, ...]:
        """Names of the features from optional columns."""
        rules = self.named_rules
        return tuple(name for column in self.optional for name in rules[column].names(column))

    @property
    def machine_columns(self) -> tuple[str, ...]:
        """The switches of a local model that say which machine a row is of. No file has them."""
        return tuple(name for name in self.optional if name.startswith(MACHINE))

    def for_machine(self, machine: str) -> Schema:
        """The schema that reads the rows of this machine. Any other gets a share of each switch."""
        switches = self.machine_columns
        if MACHINE + machine not in switches:
            return self
        rules = self.named_rules
        rules |= {
            name: rules[name].filled_with(float(name == MACHINE + machine)) for name in switches
        }
        return attrs.evolve(self, recipe=rules.values())

    @property
    def can_have_history(self) -> bool:
        """Whether examples are single rows of a log, and classes or values are their targets."""
        is_row = self.has_readings_as_inputs and self.windowing == Windowing()
        is_other = self.dimensions or self.pictures or self.plugin
        return is_row and not is_other and bool(self._measured_places)

    @property
    def lacks_history(self) -> bool:
        """Whether it could have running means, and has none."""
        return self.can_have_history and not (self.history_s or self.independent)

    @property
    def _measured_places(self) -> dict[str, int]:
        lanes = zip(self.row_columns, self.rules, self.places, strict=False)
        return {
            name: places[0]
            for name, rule, places in lanes
            if rule.kind in ("number", "flag") and not name.startswith(MACHINE)
        }

    @property
    def history_places(self) -> dict[str, int]:
        """The columns that have running means, with the place of their reading in a row."""
        return self._measured_places if self.history_s else {}

    @property
    def history_width(self) -> int:
        """Number of the last features of a row that come from history."""
        return len(HALF_LIVES) * len(self.history_places) + 1 if self.history_s else 0

    def describe_inputs(self) -> str:
        """Such as "3 inputs and the last 2 minutes of them"."""
        inputs = f"{self.inputs - self.history_width} inputs"
        return f"{inputs} and {describe_span(self.history_s)} of them" if self.history_s else inputs

    def history_reason(self, column: str) -> str:
        """What reasons call the inputs from the history of a column."""
        return f"{column}, over {describe_span(self.history_s)}"

    def reason_names(self, own: Mapping[str, str]) -> dict[str, str]:
        """A device's names of the columns, and with them those of their history."""
        renamed = own.keys() & self.history_places
        return {**own, **{self.history_reason(x): self.history_reason(own[x]) for x in renamed}}

    def with_history(self, half_life_s: float) -> Schema:
        """With these running means, or without any for 0. Their inputs have no pieces."""
        if half_life_s == self.history_s:
            return self
        width = self.present_width
        changed = attrs.evolve(self, history_s=half_life_s, knots=(), input_scale=())
        added = changed.history_width
        knots = self.knots and self.knots[:width] + ((),) * added
        scale = self.input_scale and (*self.input_scale[:width], *changed._guess_scales(self))
        return attrs.evolve(changed, knots=knots, input_scale=scale)

    def _guess_scales(self, scaled: Schema) -> Iterator[tuple[float, float]]:
        """The scales of the inputs from history. A departure has half its reading's deviation."""
        for place in self.history_places.values():
            yield from [(0.0, scaled.input_scale[place][1] / 2)] * len(HALF_LIVES)
        if self.history_s:
            yield 0.5, 0.5

    @property
    def text_names(self) -> tuple[str, ...]:
        """Names of the features from columns of texts. A machine need not have each text."""
        rules = self.named_rules.items()
        return tuple(x for name, rule in rules if rule.values for x in rule.names(name))

    @property
    def row_columns(self) -> tuple[str, ...]:
        """Names of the columns that are inputs, if they are known."""
        return () if isinstance(self.columns, int) else self.columns

    @property
    def units(self) -> tuple[str, ...]:
        """The unit of each target, or ""."""
        given = self.target_units or ("",) * len(self.target)
        return tuple(
            unit or unit_of_name(name) for unit, name in zip(given, self.target, strict=True)
        )

    @property
    def column_units(self) -> dict[str, str]:
        """The unit in which the model has each column of numbers and each target, or ""."""
        inputs = {
            name: rule.unit or unit_of_name(name)
            for name, rule in self.named_rules.items()
            if rule.kind == "number"
        }
        return dict(zip(self.target, self.units, strict=True)) | inputs

    def kind_of(self, column: str) -> ColumnKind:
        """What an input or a target measures. Without `kinds`, it follows from the other fields."""
        stored = dict(self.kinds).get(column)
        if stored is not None:
            return stored
        if column in self.increases:
            return "total"
        if column in self.target:
            is_energy = self.units[self.target.index(column)].endswith("Wh")
            return "state" if self.classes else "amount" if is_energy else "level"
        is_state = self.named_rules.get(column, ColumnRule()).kind in ("flag", "category")
        return "state" if is_state else "level"

    @property
    def rules(self) -> tuple[ColumnRule, ...]:
        """How each column becomes features."""
        return self.recipe or (_PLAIN_RULE,) * self.present_width

    @property
    def named_rules(self) -> dict[str, ColumnRule]:
        """The same by the names of the columns, if they are known."""
        return dict(zip(self.row_columns, self.rules, strict=False))

    @property
    def places(self) -> tuple[range, ...]:
        """The places of each column's features in a row."""
        ends = accumulate(rule.width for rule in self.rules)
        return tuple(
            range(end - rule.width, end) for rule, end in zip(self.rules, ends, strict=True)
        )

    @property
    def inputs(self) -> int:
        """Number of features of one example."""
        return self.extractor.inputs if self.extractor else self.readings

    @property
    def readings(self) -> int:
        """Number of values of one example before the feature extractor."""
        return len(self._computed_names) or self.width * self.windowing.length

    @property
    def is_signal(self) -> bool:
        """Whether rows are the samples of a fast signal, and not the readings of a log.

        They are then not sorted by time, equal ones all count, and no number is a code for a gap.
        """
        return bool(self.rate_hz or self.groups) or self.windowing.label == "whole"

    @property
    def has_features(self) -> bool:
        """Whether the inputs come from a fixed feature extractor, for signals or for pictures."""
        return bool(self.extractor or (self.pictures and self.pictures.is_pretrained))

    @property
    def has_readings_as_inputs(self) -> bool:
        """Whether an example is a row or window of a log, and nothing that is computed from one."""
        is_computed = self.has_features or self.is_signal or self._computed_names
        return bool(self.row_columns) and not is_computed

    @property
    def has_log_windows(self) -> bool:
        """Whether an example is several successive rows of a log."""
        return self.windowing.length > 1 and self.has_readings_as_inputs

    @property
    def has_single_rows(self) -> bool:
        """Whether each example is one row of a table, which shares no reading with another."""
        return self.is_tabular and self.windowing == Windowing()

    @property
    def noun(self) -> str:
        """What results call the examples."""
        if self.pictures:
            return "pictures"
        return "windows" if self.is_signal or self.extractor or self.captures else "rows"

    @property
    def scaled_width(self) -> int:
        """Number of features that have a scale of their own. The rows of a window share theirs."""
        return self.inputs if self.extractor else self.width

    def readable(self, texts: tuple[str, ...]) -> Schema:
        """The schema that a device with these texts shows to its owner. It reads the same rows."""
        if not texts:
            return self
        return attrs.evolve(self, recipe=[rule.with_plain_texts(texts) for rule in self.recipe])

    def without_extractor(self) -> Schema:
        """The schema whose examples are the readings of the same windows."""
        return attrs.evolve(self, front_end=None, input_scale=()) if self.extractor else self

    def features_of(self, readings: Float32Array) -> Float32Array:
        """f32[n, inputs] from f32[n, readings] without missing values."""
        return self.extractor.features(readings) if self.extractor else readings

    @property
    def _computed_names(self) -> tuple[str, ...]:
        """Names of the features if they are computed from many rows, and not cut from them."""
        if not self.ahead:
            return CHIP_INPUTS if self.chip_forecast else ()
        known = (name for name in self.row_names if name not in self.target)
        return (*FORECAST_INPUTS, *(n for each in known for n in (f"{each} against usual", each)))

    @property
    def width(self) -> int:
        """Number of features of one row."""
        return self.present_width + self.history_width

    @property
    def present_width(self) -> int:
        """The same without those from history."""
        if self.recipe:
            return sum(rule.width for rule in self.recipe)
        return self.columns if isinstance(self.columns, int) else len(self.columns)

    @property
    def shape(self) -> tuple[int, ...]:
        """Shape of one example in its file. A window is (length, columns)."""
        length = self.windowing.length
        flat = (self.readings,) if length == 1 else (length, self.readings // length)
        return self.dimensions or flat

    @property
    def names(self) -> tuple[str, ...]:
        """Feature names.

        They are generated if only their number is known. In a window, they contain the row's
        position.
        """
        if self.extractor:
            return self.extractor.names(self.channel_names)
        columns = self.row_names
        if self.windowing.length == 1:
            return self._computed_names or columns
        places = range(1 - self.windowing.length, 1)
        return tuple(f"{name}@{place}" for place in places for name in columns)

    @property
    def channel_names(self) -> tuple[str, ...]:
        """Names of the extractor's channels. Arrays of whole windows have none of their own."""
        count = self.extractor.channels if self.extractor else self.width
        return self.row_names if count == self.width else tuple(f"x{i}" for i in range(count))

    @property
    def extractor_channels(self) -> tuple[str, ...]:
        """`channel_names`, or () without a feature extractor."""
        return self.channel_names if self.extractor else ()

    @property
    def row_names(self) -> tuple[str, ...]:
        """Names of the features of one row."""
        if not self.history_s:
            return self.present_names
        return *self.present_names, *history_names([*self.history_places], self.history_s)

    @property
    def present_names(self) -> tuple[str, ...]:
        """The same without those from history. Arrays and exports take these."""
        if isinstance(self.columns, int):
            return tuple(f"x{i}" for i in range(self.columns))
        if not self.recipe:
            return self.columns
        rules = zip(self.recipe, self.columns, strict=True)
        return tuple(name for rule, column in rules for name in rule.names(column))

    @property
    def offsets(self) -> tuple[float, ...]:
        """What is subtracted from each feature of a raw row. Empty if all are 0."""
        found = [rule.offset * (place == 0) for rule in self.recipe for place in range(rule.width)]
        return (*found, *[0.0] * self.history_width) if any(found) else ()

    @property
    def input_offsets(self) -> Float64Array:
        """f64[inputs]: the `offsets` of each row of a window. Computed features have none."""
        return np.resize(() if self.extractor else self.offsets, self.inputs).astype(np.float64)

    @property
    def input_positions(self) -> Mask:
        """bool[inputs]: the coordinates."""
        names = () if self.extractor or isinstance(self.columns, int) else self.row_names
        return np.resize([*map(is_coordinate, names)], self.inputs).astype(np.bool_)

    @property
    def is_tabular(self) -> bool:
        """Whether examples are single rows of a table, for which the defaults are tuned.

        No field says so. Such schemas get pieces by default and older ones have none, so the pieces
        tell. It decides on `Manifest.has_offsets` and `has_class_prior`, on the tuned
        training settings, and on the ensemble and the linear rival of `train`.
        """
        return bool(self.knots)

    @property
    def outputs(self) -> int:
        """Number of outputs of a model for these rows."""
        return len(self.classes) or self.values

    @property
    def value_names(self) -> tuple[str, ...]:
        """Names of the values that a regression predicts."""
        if self.values == len(self.target):
            return self.target
        return tuple(f"{self.target[0]}_{i}" for i in range(self.values))


def infer_classes(labels: set[str], where: str) -> tuple[str, ...]:
    """The labels in a stable order: numbers by value, words alphabetically."""
    if not 2 <= len(labels) <= CLASSES_MAX:
        raise DataError(
            f"{where}: {len(labels)} different labels, not 2 to {CLASSES_MAX}; "
            "choose another target, or a file that shows every class"
        )
    if all(label.removeprefix("-").isdecimal() for label in labels):
        return tuple(sorted(labels, key=int))
    return tuple(sorted(labels))
