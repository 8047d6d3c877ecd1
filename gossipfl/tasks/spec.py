"""What a user says about the data, the model and the cluster, before there is a manifest.

Each field is a flag of the commands and a keyword of the Python functions that take its class; see
`gossipfl.common.options`. `--help` loads this file, so it imports little.
"""

from collections.abc import Iterable
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, Self

from attrs import evolve, frozen

from gossipfl.common.class_files import is_shared_name, shared_name
from gossipfl.common.limits import PIECES_MAX
from gossipfl.common.options import POSITIVE, Within, options_of, part, parts, switch, values_of
from gossipfl.common.plugins import NotInstalled, is_full_name
from gossipfl.common.toml import setting
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import KINDS, ColumnKind
from gossipfl.errors import OptionError
from gossipfl.learning.training_fields import TrainingFields
from gossipfl.tasks.options import TaskOptions
from gossipfl.tasks.registry import TASKS

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.choices import Choices
    from gossipfl.data.signals.choice import Wanted
    from gossipfl.data.windows import Windowing
    from gossipfl.learning.model_file import ModelFile

BALANCED: Final = "balanced"
# The value of --start for the arrays that an app returns.
FROM_APP: Final = "app"
TASK_OPTIONS: Final[dict[str, type[TaskOptions]]] = {
    name: import_module(module).Options
    for name in TASKS
    if find_spec(module := f"gossipfl.tasks.{name}.options")
}
# The option that selects a task -> the task's name.
SELECTORS: Final = {next(iter(options_of(kind))): name for name, kind in TASK_OPTIONS.items()}


@frozen(kw_only=True)
class ReadingSpec:
    """How the rows of a file become examples, and for which task."""

    target: tuple[str, ...] = setting(
        ("y",), "Column to predict. To predict several numbers, repeat it."
    )
    tasks: tuple[TaskOptions, ...] = parts(*TASK_OPTIONS.values())
    plugin: str = setting(
        "",
        "Task of an installed plug-in, instead of classification or regression. Each device of a "
        "cluster needs its package.",
        metavar="NAME",
    )
    column: tuple[str, ...] = setting(
        (), "Column to use as an input although it would be left out; repeatable."
    )
    without: tuple[str, ...] = setting((), "Column to leave out; repeatable.")
    predict: Literal["value", "class"] | None = setting(
        None,
        "Kind of the target: a number for regression (value), or one of several names for "
        "classification (class).  [default: derived from its cells]",
    )
    window: int = setting(1, "Number of successive rows that form one example.")
    stride: int | None = setting(
        None,
        "Number of rows from the start of one window to the next.  [default: 1 for a log; "
        "--window for a fast signal, and with differential privacy]",
    )
    window_label: Literal["last", "majority"] = setting(
        "last", "Row that sets the class of a window: the last one, or the majority of all."
    )
    horizon: int = setting(0, "Number of rows ahead for which the target is predicted.")
    clock: tuple[Literal["day", "week", "year"], ...] = setting(
        (), "Add the time of the day, week or year as an input; repeatable."
    )
    every: float | None = setting(
        None,
        "Resampling interval in seconds, for a log of changes or a table with more frequent rows."
        "  [default for logs: 300]",
        POSITIVE,
    )
    kind: tuple[str, ...] = setting(
        (),
        "What a column measures, such as energy=amount; repeatable. A level (temperature, power), "
        "an amount per row (kWh of an hour), a total (meter), an angle, a state (switch, mode), or "
        "a diagnostic (uptime, battery).  [default: as `gossipfl data show` prints]",
    )
    increase: tuple[str, ...] = setting(
        (),
        "Column with a total, such as a meter reading, of which to use the increase since the "
        "previous row; repeatable.",
    )
    fill: tuple[str, ...] = setting(
        (),
        "Number that replaces missing readings of a column, such as heating=0, or class of rows "
        "with an empty label, such as fault=ok, or fault= to leave them out; repeatable.",
    )
    format: FileFormat = part(FileFormat)
    given: frozenset[str] = frozenset()

    @property
    def task(self) -> TaskOptions | None:
        """The options of the selected task. None if the target decides which task it is."""
        return next((each for each in self.tasks if next(values_of(each))[1]), None)

    @property
    def wanted_extractor(self) -> "Wanted":
        """The feature extractor that long windows get."""
        return "auto"

    def windowing(self) -> "Windowing":
        """How rows become examples. Raises ConfigError."""
        usual = self._own_windowing()
        return self.task.windowing(usual) if self.task else usual

    def without_overlap(self) -> Self:
        """These options with the default stride of differential privacy."""
        is_free = self.stride is None and self.window > 1 and self.task is None
        return evolve(self, stride=self.window) if is_free else self

    def _own_windowing(self) -> "Windowing":
        from gossipfl.data.windows import Windowing

        stride = self.window if self.stride is None else self.stride
        return Windowing(
            length=self.window, stride=stride, label=self.window_label, horizon=self.horizon
        )

    def choices(self) -> "Choices":
        """What these options say about the columns of a file. Raises ConfigError."""
        from gossipfl.data.cells.content import is_plain
        from gossipfl.data.cells.words import find_name
        from gossipfl.data.schema_inference.choices import Choices

        fills = {}
        empty_class = None
        for name, text in _pairs("--fill", self.fill):
            is_label = find_name(name, self.target) is not None and self.task is None
            empty_class = text.strip() if is_label else empty_class
            if not is_label or is_plain(text) or self.predict == "value":
                fills[name] = _fill_number(text)
        choices = Choices(
            columns=self.column,
            without=self.without,
            predict=self.predict,
            clock=self.clock,
            every_s=self.every,
            fills=fills,
            empty_class=empty_class,
            units={name: unit.rpartition(":")[2] for name, unit in self.format.unit},
            increases=self.increase,
            kinds=kinds_of(self.kind),
            front_end=self.wanted_extractor,
            has_window="window" in self.given,
            is_stride_free=self.stride is None,
            windowing=self._own_windowing(),
            plugin=self.plugin,
        )
        for each in self.tasks:
            choices = each.choices(choices)
        return choices


def kinds_of(given: Iterable[str]) -> dict[str, ColumnKind]:
    """The kinds of columns from the texts of --kind. Raises ConfigError."""
    return {name: _kind(text) for name, text in _pairs("--kind", given)}


def _pairs(flag: str, given: Iterable[str]) -> list[tuple[str, str]]:
    pairs = []
    for text in given:
        name, equals, value = text.rpartition("=")
        if not equals or not name:
            raise OptionError(f"{flag} {text[:40]!r}: write COLUMN=VALUE")
        pairs.append((name, value))
    return pairs


def _kind(text: str) -> ColumnKind:
    text = text.strip().lower()
    for kind in KINDS:
        if kind == ("state" if text == "switch" else text):
            return kind
    raise OptionError(f"--kind: {text[:40]!r} is none of {', '.join(KINDS)}")


def _fill_number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise OptionError(
            f"--fill: {text[:40]!r} is not a number; for a switch, write 0 (off) or 1 (on)"
        ) from None


def _model_file(given: Any) -> "ModelFile":
    from gossipfl.learning.model_file import ModelFile, read_model

    return given if isinstance(given, ModelFile) else read_model(Path(given))


def _weights(given: Any) -> str | tuple[float, ...]:
    """BALANCED, or numbers from a list or from a text with commas."""
    if isinstance(given, str) and given == BALANCED:
        return BALANCED
    try:
        return tuple(map(float, given.split(",") if isinstance(given, str) else given))
    except TypeError, ValueError:
        raise ValueError(
            f'{given!r:.80} is neither "{BALANCED}" nor numbers with commas between them'
        ) from None


@frozen(kw_only=True)
class ModelSpec(ReadingSpec):
    """The examples, the layers and the training of a model."""

    model: "ModelFile | None" = setting(
        None,
        "TOML file with the layers and the training settings. Flags override it.",
        metavar="PATH",
        parse=_model_file,
        presets=lambda file: file.settings | file.training,
    )
    hidden: tuple[int, ...] = setting(
        (), "Number of units in a hidden layer. Repeatable, first layer first."
    )
    linear: bool = switch("Use no hidden layer: softmax or linear regression.")
    loss_function: str = setting(
        "auto",
        "Loss to minimise: cross-entropy for classes, squared-error for values, huber for values "
        "with outliers, binary for one logit of two classes or targets 0 and 1.  auto: "
        "cross-entropy or squared-error.",
    )
    standardise: str | None = setting(
        None,
        'Scaling of the inputs by mean and variance: "feature", "channel:C" for windows of C '
        'channels, or "none". Nodes share these statistics. With "local:feature" or '
        '"local:channel:C", each node uses its own and shares none. "example": by the file from '
        'which the cluster is created. "row": each row by itself. [default: feature; with '
        "--window, each column is a channel; local with --trust open; example with --privacy]",
    )
    basis: str = setting(
        "identity",
        "Transform of the inputs that keeps only the M lowest frequencies: dct1:TxC:M for windows "
        "of T rows and C channels, dct2:HxW:M for images.  identity disables it.",
    )
    front_end: Literal["full", "small", "none"] | None = setting(
        None,
        "Fixed features of each window, for vibration, sound and motion.  small: statistics, "
        "spectra and correlations, for microcontrollers.  full: also convolutions.  none: the "
        "readings are the inputs, or a CNN learns from the pixels of pictures.  [default: full for "
        "windows of 64 rows or more, small with --privacy, unless you choose the layers, a basis "
        "or the scaling; a pretrained network for pictures]",
    )
    pieces: int | None = setting(
        None,
        "Piecewise-linear encoding: number of parts of a column's range, each with an input of its "
        "own. With them, small models learn curves and steps, as boosted trees do. They have more "
        "parameters.  0: the column is one input.  [default: from 16 for narrow tables down to 4 "
        "for 48 inputs; 0 for wider ones, or if you choose the layers or another scaling]",
        Within(0, PIECES_MAX),
    )
    history: bool | None = setting(
        None,
        "Running means of each sensor as further inputs, for a target that follows its last "
        "minutes. It needs rows with times.  [default: if they clearly lower the error on later "
        "rows]",
    )
    quantise: Literal["none", "int8"] = setting(
        "none", "Number format to train for.  int8: the model can run in 8-bit integers."
    )
    seed: int = setting(
        0,
        "Random seed of the initial model.  partition and simulate use it for all random "
        "choices; a swarm also depends on the timing of its processes.",
    )
    training: TrainingFields = part(TrainingFields)
    class_weights: str | tuple[float, ...] = setting(
        (),
        'Weight of each class in the loss, W,W,...  "balanced" derives them from the class counts '
        "in the file that the cluster is created from.  [default: equal]",
        parse=_weights,
    )
    private: tuple[str, ...] = setting(
        (),
        'Personal layer, whose parameters never leave the node: "head", "norm", or a name that '
        "`gossipfl model show` prints; repeatable.",
    )
    private_steps: int = setting(
        0,
        "Number of steps per round that train only the personal layers, before the other layers "
        "train. 0: all layers train together.",
    )
    fine_tune: int = setting(
        0, "Number of training steps on a node's own rows before its model is evaluated or used."
    )

    @property
    def wanted_extractor(self) -> "Wanted":
        """By default none with the options that describe a model of the readings themselves."""
        in_file = self.model and (self.model.layers is not None or self.model.shape)
        own_layers = self.linear or self.hidden or in_file
        own_inputs = self.standardise or self.pieces is not None or self.basis != "identity"
        is_own = own_layers or own_inputs or self.private or self.quantise != "none"
        return self.front_end or ("none" if is_own else "auto")

    def chosen(self, names: Iterable[str]) -> dict[str, Any]:
        """The values of those of these options that the user or the model file has given."""
        given = self.given.intersection(names)
        return {field.name: value for field, value in values_of(self) if field.name in given}


@frozen(kw_only=True)
class ClusterSpec:
    """How nodes learn together: their messages, their trust, and the model they begin with."""

    scheme: str = setting(
        "anchored",
        "Content of the messages: compressed updates (anchored), whole models for comparison "
        "(plain), or updates that the codec of a plug-in compresses (its name, or FILE.py:Class).",
        metavar="NAME",
    )
    keep_ratio: float | None = setting(
        None,
        "Share of the model's parameters in a message, 0 to 1.  [default: 0.02, or 0.1 with "
        "--privacy]",
    )
    exchange_basis: str = setting(
        "identity",
        "Form of the first layer in messages: dct2:HxW for images of H x W pixels or dct1:TxC for "
        "windows of T rows and C channels. They send its largest frequencies, and need fewer bytes "
        "for the same accuracy.  identity: weights.",
        metavar="BASIS",
    )
    privacy: str | None = setting(
        None,
        "Differential privacy: limit of what other members can learn about one row, such as "
        "epsilon=3. Smaller: safer and less accurate. Each node learns each batch of new rows with "
        "noise. With epsilon=3,alone, a node always adds the full noise itself, and never relies "
        "on other nodes for a part of it. "
        "epsilon=3,per=day protects all rows of a day together, and learns 30 days at a time. "
        "Default: no limit.",
        metavar="TERMS",
    )
    secure_aggregation: bool = switch(
        "Secure aggregation: members and seeds get only sums over a group of 3 to 8 devices, never "
        "one device's update, statistics or number of rows. A group waits while one of its devices "
        "is away. A node beside the signing key forms the groups, or `gossipfl release groups`."
    )
    trust: Literal["closed", "open"] = setting(
        "closed",
        "Trust in admitted devices.  open: Byzantine-robust mixing limits the effect of poisoned "
        "updates. This costs some accuracy and needs nodes with `--view 8`.",
    )
    start: str | None = setting(
        None,
        "Pretrained model with which all nodes begin, from `gossipfl train` or `gossipfl import`. "
        f'It defines the layers, columns and scales. Apps take only "{FROM_APP}", and keep '
        "their own weights also without it.",
        metavar="MODEL",
    )
    train: tuple[str, ...] = setting(
        (),
        'Layer of --start that learns: "head", or a name that `gossipfl model show` prints; '
        "repeatable. The other layers stay as they are and are never sent. Default: all learn.",
        metavar="LAYER",
    )
    given: frozenset[str] = frozenset()

    def codec(self) -> str:
        """The manifest's name for a plug-in's codec, or else "". Raises ConfigError.

        These options can come from a draft, and so from another device. So no file is imported.
        """
        if self.scheme in ("anchored", "plain"):
            return ""
        if is_shared_name(name := shared_name(self.scheme)):
            return name
        from gossipfl.protocol.compression.plugin import CODECS

        names = ["anchored", "plain", *CODECS.names()]
        try:
            CODECS.find(self.scheme)
        except NotInstalled:
            if is_full_name(self.scheme):
                raise
            raise OptionError(
                f"--scheme is {' or '.join(names)}, not {self.scheme[:80]!r}. "
                "If that is a plug-in's codec, install its package, or write FILE.py:Class"
            ) from None
        return CODECS.full_name(self.scheme)

    def agreed(self) -> dict[str, Any]:
        """The fields of an `Agreement` that these options set."""
        ratio = {} if self.keep_ratio is None else {"keep_ratio": self.keep_ratio}
        codec = self.codec()
        scheme = "anchored" if codec else self.scheme
        return {"scheme": scheme, "codec": codec, "trust": self.trust, **ratio}
