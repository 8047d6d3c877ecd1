"""The agreement of clusters with built-in models, and the decoding of all agreements."""

from functools import cached_property
from typing import Any, Final, Literal

import attrs
import msgpack
import numpy as np
from attrs import field, frozen
from numpy.typing import NDArray

from gossipfl.cluster.agreement import DAYS_MARK, WRITER, Agreement, check_share, one_of
from gossipfl.cluster.arrays import ArraySpec
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.protection import Protection
from gossipfl.cluster.signed_rules import read_continual, read_rule, write_continual, write_rule
from gossipfl.cluster.start import Start
from gossipfl.common.arrays import Float64Array, Mask, unpack_floats
from gossipfl.common.conversion import Reader
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.basis import Basis, ExampleScale, UnitRows, parse_basis
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.statistics import (
    EXAMPLE,
    NO_STATISTICS,
    ROW,
    Scale,
    groups_of,
    is_local,
)
from gossipfl.errors import ConfigError, ConflictError, Untrusted
from gossipfl.learning.models.declaration import declare, describe
from gossipfl.learning.models.frequencies import PLAIN
from gossipfl.learning.models.layers import Dense, Layer
from gossipfl.learning.models.personalisation import Personalisation, Split, split
from gossipfl.learning.models.quantised import Quantise, check_sums, quantised
from gossipfl.learning.models.sequential import LOSSES, Loss, Sequential, natural_shape, perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.execution import CLIPPED_KINDS
from gossipfl.learning.trainer.training import class_weights
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.signed import open_signed

KIND: Final = "manifest"
# A node's statistics are sent in one message, with two float32 numbers per input.
STANDARDISED_MAX: Final = 51_200
# Under masks they take 33 bytes per input.
MASKED_MAX: Final = 15_800
# With at least this number of steps between two exchanges, nodes with other classes drift apart.
MANY_STEPS: Final = 10
SCALED: Final = ("example", "row", "none")
# Of own models, with and without the quick layer.
WIDTHS_KEPT: Final = 4


def _loss(name: Loss | Literal["auto"], classes: int) -> Loss:
    """The loss for this number of classes, which is 0 for values. Raises ConfigError."""
    if name == "auto":
        return "cross-entropy" if classes else "squared-error"
    if name == "cross-entropy" and not classes:
        raise ConfigError("the loss cross-entropy is for classes: choose another, or auto")
    if name in ("squared-error", "huber") and classes:
        raise ConfigError(f"the loss {name} is for values, not for classes: choose auto")
    if name == "binary" and classes not in (0, 2):
        raise ConfigError(f"the loss binary is for 2 classes, not {classes}: choose auto")
    return name


@frozen(kw_only=True, slots=False, getstate_setstate=True)
class Manifest(Agreement):
    """An agreement on a model of layers and its data.

    schema: input columns and target.
    standardise: "none", "example" (by the operator's example file), "row" (each row by itself),
        "feature", or "channel:C" for windows of C channels. With the prefix "local:", each node
        uses only its own statistics and shares none.
    basis: input basis: "identity", "dct1:TxC:M" or "dct2:HxW:M".
    layers: all layers except the last one, which is Dense with one output per class or value.
    shape: input shape of the first layer, such as (28, 28, 1). (): the shape in the schema.
    loss: "auto" (cross-entropy for classes, otherwise squared-error), "binary" (two classes with
        one logit, or targets that are 0 or 1), "huber", or one of the losses that "auto" selects.
    training: optimizer, learning rate, local steps; see TrainingSettings.
    quantise: "none", or "int8" for a model that can run in 8-bit integers. Such a model can contain
        only Dense, convolutions, pooling, ReLU and Dropout.
    personal: private layers and their training; see Personalisation.
    privacy: limit of what others can learn about one row; see Privacy.
    trains: layers that learn, by the names of Personalisation.private. The others keep the values
        of the start, and are never sent. Empty: all layers learn.
    exchange_basis: form in which nodes exchange the first layer: "identity" for its weights,
        "dct1:TxC" or "dct2:HxW" for their frequencies; see models/frequencies.py.
    show_predictions: whether the viewers of the cluster see what the model says about each
        device.
    first_scale: factor of the first layer's initial weights.
    secure_aggregation: whether updates and statistics leave a device only as parts of a sum.
    continual: see `Protection.is_continual`.
    Raises ConfigError for a value outside its range, and for parts that do not fit together.
    """

    schema: Schema
    standardise: str = "feature"
    basis: str = "identity"
    layers: tuple[Layer, ...] = field(default=perceptron((32,)), converter=tuple[Layer, ...])
    shape: tuple[int, ...] = field(default=(), converter=tuple[int, ...])
    loss: Literal["auto", "cross-entropy", "squared-error", "binary", "huber"] = field(
        default="auto", validator=one_of("auto", *LOSSES)
    )
    quantise: Quantise = field(default="none", validator=one_of("none", "int8"))
    training: TrainingSettings = attrs.Factory(TrainingSettings)
    personal: Personalisation = attrs.Factory(Personalisation)
    privacy: Privacy = attrs.Factory(Privacy)
    trains: tuple[str, ...] = field(default=(), converter=tuple[str, ...])
    exchange_basis: str = PLAIN
    show_predictions: bool = field(default=False, validator=one_of(False, True))
    first_scale: float = field(default=1.0, validator=check_share)
    secure_aggregation: bool = field(default=False, validator=one_of(False, True))
    continual: bool = field(default=False, validator=one_of(False, True))

    def __attrs_post_init__(self) -> None:
        if self.secure_aggregation:
            self._check_grouped()
        if self.groups > STANDARDISED_MAX:
            raise ConfigError(
                f"at most {STANDARDISED_MAX} inputs are standardised one by one; "
                'use standardise "channel:C" for windows, or "none"'
            )
        if self.schema.knots and (self.basis != "identity" or self.standardise in ("none", ROW)):
            raise ConfigError("pieces need inputs that are standardised, and no --basis")
        if self.standardise == EXAMPLE and not self.schema.input_scale:
            raise ConfigError("standardise example takes the scale of a file: give --like FILE")
        # Both lines raise ConfigError: for parts that do not fit together, and for a manifest that
        # is too long.
        class_weights(self.model(), self.training)
        self.split()
        has_own_weights = self.weighs_inputs and self.groups in (0, self.schema.inputs)
        if self.schema.history_s and (self.shape or not has_own_weights):
            raise ConflictError("history", "mixed inputs")
        if self.training.is_implicit and not self.is_least_squares:
            raise ConflictError("optimizer=ridge", "other model")
        if self.exchange_basis != PLAIN and self.scheme == "plain":
            raise ConfigError("whole models take the same bytes in any exchange basis: omit it")
        if self.trains and self.start is None:
            raise ConfigError("layers that do not train need values: give --start MODEL")
        if self.start is not None and self.start.content:
            self._check_start(self.start)
        if self.privacy:
            self._check_private()
        _ = self.body

    def _signed_fields(self) -> dict[str, Any]:
        return write_continual(super()._signed_fields())

    @property
    def task_name(self) -> str:
        """The word "anomalies", or else the columns that it predicts, without their units."""
        if self.schema.anomalies or self.schema.window_anomalies:
            return "anomalies"
        return "+".join(map(without_unit, self.schema.target)) or super().task_name

    @property
    def shares_summaries(self) -> bool:
        may_leave = "never" not in self.protection.rules("summaries")
        return self.can_rehearse and self.trust != "open" and may_leave

    @property
    def is_least_squares(self) -> bool:
        """Whether ridge regression can fit the model."""
        return len(self.model().bound) == 1 and self.model().loss not in ("binary", "huber")

    @property
    def weighs_inputs(self) -> bool:
        """Whether the first layer is Dense, and gets each feature apart from the others."""
        first = self.model().layers[0]
        is_dense = isinstance(first, Dense) and not first.each
        return is_dense and self.basis == "identity" and self.standardise != ROW

    @property
    def standardises(self) -> bool:
        """Whether inputs are standardised with statistics of several rows."""
        return self.standardise not in NO_STATISTICS

    @property
    def groups(self) -> int:
        return groups_of(self.standardise, self.schema.inputs)

    @property
    def group_rounding(self) -> tuple[Float64Array, Mask]:
        return self.schema.input_offsets[: self.groups], self.schema.input_positions[: self.groups]

    @property
    def pools_statistics(self) -> bool:
        return self.standardises and not is_local(self.standardise) and not self.has_given_scale

    @property
    def has_given_scale(self) -> bool:
        """Whether the scale of the inputs comes with the start."""
        return self.start is not None and self.standardises and not is_local(self.standardise)

    @property
    def given_scale(self) -> Scale | None:
        """The scale of the start. Its layers have learned from inputs with this scale."""
        if self.start is None or not self.has_given_scale:
            return None
        mean, inverse_deviation = map(unpack_floats, self.start.beside)
        return Scale(mean=mean, inverse_deviation=inverse_deviation)

    @property
    def can_have_days(self) -> bool:
        """Whether each example is one row of a table, and so lies within one day."""
        return self.schema.windowing.length == 1 and self.schema.has_readings_as_inputs

    def _check_private(self) -> None:
        """Raises ConflictError for a part that would break privacy; see tasks/conflicts.py."""
        model = self.model()
        schema = self.schema
        if self.has_courses and self.trust == "open":
            raise ConflictError("shared noise", "trust=open")
        unsafe = {
            "quantise": self.quantise != "none",
            "row statistics": self.standardise not in SCALED and not self.has_given_scale,
            "compared rows": not schema.independent,
            "personal": self.personal != Personalisation(),
            "exchange_basis": self.exchange_basis != PLAIN,
            "show_predictions": self.show_predictions,
            "train": bool(self.trains),
            "training": self.training != TrainingSettings(),
            "overlap": schema.windowing.reach > 1,  # also in all tasks that forecast rows
            "change log": schema.grid is not None,
        }
        for name, bound in zip(model.names, model.bound, strict=True):
            if bound.kind not in CLIPPED_KINDS and self.quantise == "none":
                raise ConflictError("privacy", "unclipped layer", name)
        for feature in filter(unsafe.get, unsafe):
            raise ConflictError("privacy", feature)
        if self.privacy.has_days:
            if not self.can_have_days:
                raise ConflictError("days", "other examples")
            if self.trust == "open":
                raise ConflictError("days", "trust=open")
            if not self.continual:
                raise ConflictError("days", "training run")

    def _check_grouped(self) -> None:
        """Raises ConflictError for a part that does not work with secure aggregation."""
        unsuited = {
            "trust=open": self.trust == "open",
            "show_predictions": self.show_predictions,
            "codec": bool(self.codec),
            "wide statistics": self.pools_statistics and self.groups > MASKED_MAX,
        }
        for feature in filter(unsuited.get, unsuited):
            raise ConflictError("secure_aggregation", feature)

    def _check_start(self, start: Start) -> None:
        scale = self.given_scale
        size = self.model().parameters
        vectors = () if scale is None else (scale.mean, scale.inverse_deviation)
        widths = [len(start.vector), *map(len, vectors)]
        if widths != [size, *[self.groups] * (len(widths) - 1)]:
            raise ConfigError("the start is a model of other layers or inputs")

    @property
    def has_own_parts(self) -> bool:
        """Whether a node's model has parts that are not in the shared vector."""
        return self.personal != Personalisation() or bool(self.trains)

    @property
    def has_class_prior(self) -> bool:
        """Whether nodes train with their own class frequencies (see `class_prior.py`).

        In closed clusters, the control variate corrects the difference after a few steps. Older
        clusters, without pieces of columns, stay as they are.
        """
        drifts = self.schema.is_tabular and self.training.local_steps >= MANY_STEPS
        return (self.trust == "open" or drifts) and not self.has_own_parts

    @property
    def is_shared_whole(self) -> bool:
        """Whether nodes exchange the whole model as it is, so that each can build its own on it."""
        return self.split().is_plain and not self.has_own_parts

    @property
    def has_offsets(self) -> bool:
        """Whether nodes adapt the model to their own rows (see learning/trainer/offsets.py).

        Older clusters, without pieces of columns, stay as they are. In private clusters, exported
        models would reveal something about the rows.
        """
        return self.schema.is_tabular and self.is_shared_whole and not self.privacy

    @property
    def can_rehearse(self) -> bool:
        """Whether summaries can stand for labelled rows of this model (see learning/rehearsal).

        A normal distribution describes neither raw windows nor pixels.
        """
        schema = self.schema
        is_row = len(schema.shape) == 1 and not schema.pictures and not schema.is_signal
        is_common = self.is_shared_whole and not self.is_personal
        if self.privacy and not (self.continual and len(schema.input_scale) == schema.inputs):
            return False  # noised sums need a public scale
        return (is_row or schema.has_features) and is_common

    @property
    def is_personal(self) -> bool:
        """Whether the nodes' models differ at the end."""
        return self.personal != Personalisation() or is_local(self.standardise)

    @property
    def claims_probabilities(self) -> bool:
        """Whether the model predicts classes or labels, and not values."""
        return bool(self.schema.classes) or self.model().loss == "binary"

    @property
    def protection(self) -> Protection:
        return Protection(self.privacy, self.secure_aggregation, is_continual=self.continual)

    @property
    def private(self) -> tuple[str, ...]:
        """Names of the private layers, as in the summary."""
        return self.split().names

    @property
    def parameters(self) -> int:
        """Length d of the shared vector: all parameters except those of private layers."""
        return self.split().size

    @property
    def ranges(self) -> tuple[tuple[int, int], ...]:
        return self.split().ranges

    def split(self) -> Split:
        """Divides the parameters into shared and private ones. Raises ConfigError like `model`."""
        return self._split

    @cached_property
    def _split(self) -> Split:
        return split(self.model(), self.personal.private, self.trains, self.exchange_basis)

    def summary(self) -> str:
        """One line with shapes, parameters, bytes and multiply-adds."""
        basis = "" if self.exchange_basis == PLAIN else f", exchange basis {self.exchange_basis}"
        return self.model().summary() + basis

    def describe(self) -> str:
        # A column becomes many inputs, whose number means nothing to its owner.
        subject = self.schema.noun
        if subject == "rows" and (count := len(self.schema.row_columns)):
            subject = "1 input column" if count == 1 else f"{count:,} input columns"
        basis = "" if self.exchange_basis == PLAIN else f", exchange basis {self.exchange_basis}"
        model = self.model()
        kind = "linear model" if model.names == ("Dense1",) else "neural network"
        return f"{kind} for {subject}, with {model.describe()}{basis}"

    def input_basis(self) -> Basis:
        """The transform of the inputs."""
        basis = self.pieces() if self.schema.knots else parse_basis(self.basis)
        if self.standardise == EXAMPLE:
            return ExampleScale(basis, self.schema.input_scale)
        return UnitRows(basis) if self.standardise == ROW else basis

    def with_layers(self, layers: tuple[Layer, ...], start: Start | None) -> Manifest:
        """That of a device's own model. The last ones are kept, as each lesson needs them again."""
        manifest = self._with_layers.get(layers)
        if manifest is None or manifest.start != start:
            manifest = attrs.evolve(self, layers=layers, start=start)
            if len(self._with_layers) >= WIDTHS_KEPT:
                self._with_layers.clear()
            self._with_layers[layers] = manifest
        return manifest

    @cached_property
    def _with_layers(self) -> dict[tuple[Layer, ...], Manifest]:
        return {}

    def pieces(self) -> Pieces:
        """The pieces of the columns, at the scale of the features."""
        return self._pieces

    @cached_property
    def _pieces(self) -> Pieces:
        size = ExampleScale.factor(self.schema.inputs) if self.standardise == EXAMPLE else 1.0
        return Pieces(self.schema.knots, size)

    def model(self) -> Sequential:
        """The model. Raises ConfigError if it is too large or its parts do not fit."""
        return self._model

    @cached_property
    def _model(self) -> Sequential:
        classes = len(self.schema.classes)
        loss = _loss(self.loss, classes)
        basis = self.input_basis()
        inputs = basis.inputs(self.schema.inputs)
        example = (self.schema.inputs,) if self.schema.extractor else self.schema.shape
        shape = self.shape or natural_shape(self.layers, basis.shape(example))
        last = Dense(1 if loss == "binary" and classes else self.schema.outputs)
        layers = (*self.layers, last)
        if self.quantise == "int8":
            layers = quantised(layers)
        model = Sequential(*layers, shape=shape, loss=loss, target_scale=self.schema.target_scale)
        if self.quantise == "int8":
            check_sums(model)
        if model.inputs != inputs:
            raise ConfigError(
                f"the shape {shape} has {model.inputs} entries, but an example has {inputs}"
            )
        return model

    def initial(self) -> NDArray[np.float32]:
        """The shared part of w0, float32[d], with the same bits on all devices."""
        return self._initial.copy()

    @cached_property
    def _initial(self) -> NDArray[np.float32]:
        return self.split().first(self.initial_model())

    def whole(self, shared: NDArray[np.float32]) -> NDArray[np.float32]:
        own = self.initial_model()[self.split().private]
        return self.split().join(shared, own)

    def initial_model(self) -> NDArray[np.float32]:
        """w0 including private layers, which also have the same initial values on all devices."""
        if self.start is not None:
            return self.start.vector
        return self.model().initial(self.seed, self.first_scale)


def _read_columns(columns: Any) -> tuple[str, ...] | int:
    return columns if isinstance(columns, int) else tuple(map(str, columns))


_READER: Final = Reader(
    {Start: Start, Layer: declare, ColumnRule: read_rule, tuple[str, ...] | int: _read_columns}
)
WRITER.special[Layer] = describe
WRITER.special[ColumnRule] = write_rule
# The signed body omits later fields that have their defaults. So a new field changes neither the
# bytes nor the id of a manifest that does not use it.
_FIRST_FIELDS: Final = {"columns", "target", "classes", "values", "windowing", "dimensions"}
WRITER.optional[Schema] = attrs.fields_dict(Schema).keys() - _FIRST_FIELDS
WRITER.optional[Manifest] = {
    "privacy",
    "start",
    "trains",
    "exchange_basis",
    "show_predictions",
    "first_scale",
    "secure_aggregation",
    "continual",
    "codec",
}
WRITER.optional[Privacy] = {"per"}
WRITER.optional[ArraySpec] = {"is_frozen", "is_summed"}
WRITER.optional[ForeignManifest] = {"has_frozen", "pieces", "start", "codec", "secure_aggregation"}
WRITER.optional[Draft] = {"start", "protected", "codec"}


def open_agreement(admission: Admission) -> Agreement:
    """The agreement in a join file, with its start. Raises Untrusted."""
    manifest = open_manifest(admission.manifest, admission.authority)
    return manifest.beginning_with(admission.start)


def open_manifest(signed: bytes, authority: bytes) -> Agreement:
    """The agreement in a signed envelope. Raises Untrusted unless the authority signed it."""
    return decode_manifest(open_signed(signed, kind=KIND, authority=authority))


def decode_manifest(body: bytes) -> Agreement:
    """The agreement in signed bytes. Raises Untrusted for bytes that are not a valid `body`."""
    lacking: list[str] = []
    try:
        plain: Any = msgpack.unpackb(body)
        kind = ForeignManifest if "framework" in plain else Draft if "draft" in plain else Manifest
        lacking = _unknown(plain, Manifest, kind) or _unknown(plain.get("schema", {}), Schema)
        manifest: Agreement = _READER.read(kind, read_continual(plain))
        if manifest.body == body:
            return manifest
    except ValueError, TypeError, AttributeError:
        pass  # type and attribute errors come from a body that is not a map
    if lacking:
        raise Untrusted(
            f"the cluster uses {lacking[0]!r:.40}, which this version lacks: update gossipfl here"
        )
    raise Untrusted("the manifest is damaged or of another version: ask for a new one")


def _unknown(plain: Any, *kinds: Any) -> list[str]:
    """The names in a map that are no fields of these classes."""
    known = {each.name for kind in kinds for each in attrs.fields(kind)}
    return sorted(key for key in plain.keys() - known - {DAYS_MARK} if isinstance(key, str))
