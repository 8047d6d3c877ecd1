"""A trained model for predictions, with its manifest and input statistics.

A model file has a mark, a checksum, and one msgpack list with these parts:

1. the manifest
2. the parameters, or their integers
3. the scale of the inputs
4. a map of facts: the format of its data files, and its experience. A local model adds the whole
   file of the shared model, or else the manifest that it extends. A corrected model adds what it
   will be when its correction has faded. Readers skip unknown keys.
5. the state of its task, such as the normal profile of a device
6. the shared model, if this is a device's own model

Files of releases up to 0.11 end after their last part with content.
"""

import hashlib
from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar, Final, Protocol, Self, cast

import attrs
import msgpack
import numpy as np

from gossipfl.answers.measured.experience import Experience, decode_experience
from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.cluster.start import Start
from gossipfl.common.arrays import Float32Array, pack_floats, unpack_floats
from gossipfl.common.plugins import PluginError
from gossipfl.data.dataset import Dataset
from gossipfl.data.known_format import NOTHING_KNOWN, KnownFormat, decode_known
from gossipfl.data.preprocessing.filling import agreed_scale, code_table
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.basis import Basis
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import Scale, apply, is_local
from gossipfl.data.transforms.targets import TargetScale
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.learning.models.frequencies import PLAIN
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER, PARAMETERS_MAX
from gossipfl.learning.own.own_model import layers_for
from gossipfl.learning.report import Report, judge_outputs
from gossipfl.learning.trainer.training import predict

if TYPE_CHECKING:
    from gossipfl.answers.measured.lines import Lines
    from gossipfl.learning.int8.inference import Int8Model

EXPERIENCE: Final = "experience"
SHARED: Final = "shared"
EXTENDS: Final = "extends"
LASTING: Final = "lasting"
NO_POSITIONS: Final = (
    "this device has learnt alone so far, and its cluster can still give the inputs and classes "
    "another order"
)
NO_PROTECTED: Final = (
    "this device has learnt alone so far, and differential privacy covers only a shared model. "
    "Wait for that, or write the device's own model with --own, or own=True in Python"
)
NO_SHARED: Final = (
    "this device has learnt alone so far, and has no shared model yet. Without --shared, it gives "
    "its own model. With privacy, a file of that needs --own"
)
CHECKSUM_BYTES: Final = 16
# Inputs of the network in one block of rows, and the fewest rows of a block.
BLOCK_CELLS: Final = 2**18
BLOCK_ROWS_MIN: Final = 64
# Deviations from the mean to which readings count as known (scripts/bench/anomaly-detection).
KNOWN_DEVIATIONS: Final = np.float32(3)
# The own and the shared parameters, and up to 2 MiB for the manifest and the scale of the inputs.
TRAINED_BYTES_MAX: Final = 2 * BYTES_PER_PARAMETER * PARAMETERS_MAX + 2 * 1024 * 1024


class TaskState(Protocol):
    """A part of model files that only the model's task understands."""

    def encode(self) -> bytes: ...


class UsableModel(ABC):
    """A model that is ready for predictions.

    scale: for the standardisation of inputs, or None if there is none.
    known: the format of the files that it was trained with. Later files are read alike.
    state: what its task has measured on a device, if it has any and that is known.
    temperature: corrects the probabilities of classes, see learning/calibration.py. The parameters
        are those of training, so they do not contain it.
    experience: what its device has measured for `assess`, if the model has classes or values.
    """

    MARK: ClassVar[bytes]
    manifest: Manifest
    scale: Scale | None
    known: KnownFormat
    state: TaskState | None
    temperature: float
    experience: Experience | None

    def outputs(self, features: Float32Array) -> Float32Array:
        """f32[n, outputs] logits or values for raw readings f32[n, columns].

        See `report.probabilities` for what logits mean. Values stay in `known_range`.
        """
        if len(features) <= BLOCK_ROWS_MIN:
            return self._block_outputs(features)
        # A basis makes a row many times as wide, so only one block of rows is expanded at a time.
        model = self.manifest.model()
        step = max(BLOCK_ROWS_MIN, BLOCK_CELLS // model.inputs)
        found = np.empty((len(features), model.outputs), np.float32)
        for first in range(0, len(features), step):
            found[first : first + step] = self._block_outputs(features[first : first + step])
        return found

    def _block_outputs(self, features: Float32Array) -> Float32Array:
        if self.lines is None or self.scale is None:
            found = self._run(transform(self._basis, features, self.scale))
        else:
            inside, added = self.lines.split(apply(self.scale, features))
            found = self._run(self._basis.transform(inside)) + added
        if self.temperature != 1:
            found /= np.float32(self.temperature)
        if self.known_range is not None:  # np.clip takes much longer for one row
            least, most = self.known_range
            found = np.minimum(np.maximum(found, least), most)
        return found

    @cached_property
    def lines(self) -> "Lines | None":
        """The straight lines that go on beyond the known readings, if there are any."""
        experience = self.experience
        if experience is None or experience.slopes is None or experience.extent is None:
            return None
        if self.scale is None or len(self.scale.mean) != self.manifest.schema.inputs:
            return None
        from gossipfl.answers.measured.lines import Lines  # classes have none

        return Lines.at_scale(self.scale, experience.extent, experience.slopes)

    @cached_property
    def known_range(self) -> tuple[Float32Array, Float32Array] | None:
        """The lowest and the highest of each value f32[k], if they have limits.

        `Experience` has those of a target. Forecasts that judge rows stay near the known
        readings, or they would follow a machine that slowly leaves its normal operation.
        """
        if self.experience is not None and self.experience.limits is not None:
            return self.experience.limits
        schema = self.manifest.schema
        scale = self.row_scale
        if not schema.anomalies or scale is None:
            return None
        places = [schema.places[schema.row_columns.index(name)][0] for name in schema.target]
        reach = KNOWN_DEVIATIONS / scale.inverse_deviation[places]
        return scale.mean[places] - reach, scale.mean[places] + reach

    @cached_property
    def row_scale(self) -> Scale | None:
        """The scale of each input of a row, from the readings of all nodes.

        The means replace missing readings if the recipe has no number for them. The model sees
        them as 0. With experience, the scale has an imputer, which estimates them instead.
        """
        schema = self.manifest.schema
        scale = self._plain_row_scale()
        imputer = None if self.experience is None else self.experience.imputer
        codes = code_table(schema, self.known.input_codes) if self.known.input_codes else None
        if imputer is None and codes is None:
            return scale
        scale = scale or agreed_scale(schema)
        return scale and attrs.evolve(scale, imputer=imputer, codes=codes)

    def _plain_row_scale(self) -> Scale | None:
        width = self.manifest.schema.width
        extractor = self.manifest.schema.extractor
        if extractor is not None:
            mean, deviation = (np.resize(v, width) for v in np.array(extractor.scale, "f4").T)
            return Scale(mean=mean, inverse_deviation=np.reciprocal(deviation))
        if self.scale is None:
            return None
        vectors = (self.scale.mean, self.scale.inverse_deviation)
        mean, inverse = (v[-width:] if len(v) >= width else np.resize(v, width) for v in vectors)
        return Scale(mean=mean, inverse_deviation=inverse)

    @cached_property
    def readable_schema(self) -> Schema:
        """The schema with the plain texts that the model's device has, to show to its owner."""
        return self.manifest.schema.readable(self.known.texts)

    def judge(self, readings: Dataset) -> Report:
        """The report on the model for readings with known targets. Raises DataError."""
        loss = self.manifest.model().loss
        return judge_outputs(loss, self.outputs(readings.features), readings)

    def encode(self) -> bytes:
        """The content of a model file."""
        return self.folded()._encode()

    def _encode(self) -> bytes:
        scale = self._packed_scale() or None
        # These parts do not matter for predictions.
        manifest = attrs.evolve(
            self.manifest,
            start=needed_start(self.manifest),
            trains=(),
            exchange_basis=PLAIN,
            show_predictions=False,
        )
        # Headers and steps belong to the logs of one device.
        shown = attrs.evolve(self.known, headers=(), steps=())
        state = None if self.state is None else self.state.encode()
        facts = msgpack.packb(msgpack.unpackb(shown.encode()) | self._more_facts())
        parts = [manifest.body, self._learnt(), scale, facts, state, self._packed_shared()]
        body = bytes(msgpack.packb(parts))
        return self.MARK + _checksum(body) + body

    def folded(self) -> Self:
        """The model for files, whose last layer is divided by the temperature.

        Private clusters leave it out, because it follows from the rows of this device. Layers that
        do not train stay as they are, so that the file can be released to the same cluster.
        """
        manifest = self.manifest
        temperature = self.temperature
        if temperature == 1:
            return self
        last = manifest.model().parameters - 1
        is_left_out = manifest.promises_privacy or last in manifest.split().fixed
        return self._divided(np.float32(1 if is_left_out else temperature))

    @property
    @abstractmethod
    def is_initial(self) -> bool:
        """Whether the model is the initial one, without any training."""

    @abstractmethod
    def integers(self) -> IntegerModel:
        """The same model in 8-bit integers. Raises ConfigError unless it was trained for that."""

    @property
    @abstractmethod
    def size(self) -> int:
        """Size of the parameters in bytes."""

    @classmethod
    @abstractmethod
    def _read(cls, manifest: Manifest, learnt: bytes, *more: Any) -> Self:
        """The reverse of `_learnt`.  more: the other parts, in the order of the fields."""

    @abstractmethod
    def _learnt(self) -> bytes: ...

    @abstractmethod
    def _divided(self, by: np.float32) -> Self:
        """The model with smaller outputs, and without a temperature."""

    @abstractmethod
    def _run(self, inputs: Float32Array) -> Float32Array:
        """The outputs in an array of their own, which `outputs` changes."""

    def _packed_shared(self) -> bytes | None:
        return None

    @property
    def local_columns(self) -> tuple[str, ...]:
        """The optional ones that its device has, unlike the cluster. A file should have them."""
        return ()

    def _more_facts(self) -> dict[str, bytes]:
        return {} if self.experience is None else {EXPERIENCE: self.experience.encode()}

    def _packed_scale(self) -> list[bytes]:
        """Mean and inverse deviation, or nothing without a scale."""
        if self.scale is None:
            return []
        return [pack_floats(self.scale.mean), pack_floats(self.scale.inverse_deviation)]

    @cached_property
    def _basis(self) -> Basis:
        return self.manifest.input_basis()

    def _check_scale(self) -> None:
        groups = self.manifest.groups
        if (self.scale is None) != (groups == 0):
            raise StateError("the model's statistics do not suit its manifest; export it again")
        if self.scale is not None:
            _check("means", self.scale.mean, groups)
            _check("deviations", self.scale.inverse_deviation, groups)


@attrs.frozen(eq=False)
class Lasting:
    """The parts of a node's model that differ once the quick layer's correction has faded."""

    parameters: Float32Array
    experience: Experience | None


@attrs.frozen(eq=False, slots=False, getstate_setstate=True)
class TrainedModel(UsableModel):
    """A model with float parameters f32[d]. Raises StateError if its parts do not fit together.

    shared: the parameters of the cluster's model, if this is a device's own model.
    stands_for: the cluster's present model, if this one has another manifest or scale.
    is_local: whether the manifest is a device's local definition. Only then do files keep
        `stands_for`, and without that the device has no shared model.
    extends: the cluster's manifest, if a local model is kept without `stands_for`.
    gives_positions: whether a local model is that of a private first node, whose cluster has no
        model yet. Arrays and exports then have its own order.
    lasting: set if the parameters contain a correction of the quick layer.
    """

    MARK = b"gossipfl model 1\n"

    manifest: Manifest
    parameters: Float32Array
    scale: Scale | None
    known: KnownFormat = NOTHING_KNOWN
    state: TaskState | None = None
    temperature: float = 1.0
    shared: Float32Array | None = None
    stands_for: TrainedModel | None = None
    experience: Experience | None = None
    is_local: bool = False
    extends: Manifest | None = None
    gives_positions: bool = False
    lasting: Lasting | None = None

    def __attrs_post_init__(self) -> None:
        _check("parameters", self.parameters, self.manifest.model().parameters)
        self._check_scale()

    def with_own(self, parameters: Float32Array, temperature: float = 1.0) -> TrainedModel:
        """A device's own model, which is built on this shared one. It can be wider.

        Raises ValueError if the parameters suit no width.
        """
        return attrs.evolve(
            self,
            manifest=self._manifest_for(parameters),
            parameters=parameters,
            temperature=temperature,
            shared=self.parameters,
            lasting=None,
        )

    def faded(self) -> TrainedModel:
        """The model with only that part of its correction that lasts. Raises ValueError."""
        if self.lasting is None:
            return self
        return attrs.evolve(
            self,
            manifest=self._manifest_for(self.lasting.parameters),
            parameters=self.lasting.parameters,
            experience=self.lasting.experience,
            lasting=None,
        )

    @property
    def _cluster_manifest(self) -> Manifest | None:
        """The one that gives a local model's inputs their positions."""
        if self.stands_for is not None:
            return self.stands_for.manifest
        return self.manifest if self.gives_positions else self.extends

    @property
    def cluster_inputs(self) -> Schema | None:
        """The cluster's schema, if this model is local and has those inputs in their order."""
        cluster = self._cluster_manifest
        if cluster is None or not self.is_local:
            return None
        base = cluster.schema
        wanted = {*base.names}
        common = tuple(name for name in self.manifest.schema.names if name in wanted)
        return base if common == base.names else None

    @property
    def cluster_schema(self) -> Schema | None:
        """The cluster's schema, if this local model has its inputs, offsets and first classes."""
        base = self.cluster_inputs
        if base is None:
            return None
        own = self.manifest.schema
        own_rules = own.named_rules
        rules = base.named_rules.items()
        has_offsets = all(own_rules.get(name, rule).offset == rule.offset for name, rule in rules)
        has_classes = own.classes[: len(base.classes)] == base.classes
        return base if has_offsets and has_classes else None

    @property
    def local_columns(self) -> tuple[str, ...]:
        base = self.cluster_inputs
        if base is None:
            return ()
        known = *base.row_columns, *self.manifest.schema.machine_columns
        return tuple(name for name in self.manifest.schema.optional if name not in known)

    @property
    def has_shared(self) -> bool:
        """Whether this is an own model, and its files hold the shared one too."""
        return self.shared is not None or (self.is_local and self.stands_for is not None)

    def as_shared(self) -> TrainedModel:
        """The cluster's model on which this one is built, or else this one. Raises StateError."""
        if self.stands_for is not None:
            return attrs.evolve(self.stands_for, known=self.known, state=self.state)
        if self.is_local and self.extends is None:
            raise StateError(NO_SHARED)
        if self.shared is None:
            return attrs.evolve(self, experience=None, lasting=None) if self.reveals_rows else self
        manifest = self._manifest_for(self.shared)
        return TrainedModel(manifest, self.shared, self.scale, self.known, self.state)

    def _manifest_for(self, parameters: Float32Array) -> Manifest:
        spec = self.manifest.model()
        if len(parameters) == spec.parameters:
            return self.manifest
        layers = layers_for(spec, len(parameters))
        return self.manifest.with_layers(layers, needed_start(self.manifest))

    @property
    def reveals_rows(self) -> bool:
        """Whether this is an own model in a cluster whose privacy covers only the shared one."""
        if self.experience is not None and self.experience.is_private:
            return True
        if self.stands_for is not None and self.stands_for.manifest.promises_privacy:
            return True
        return self.shared is not None and self.manifest.promises_privacy

    def unprotected(self) -> TrainedModel:
        """The model that `folded` keeps, even if it reveals rows."""
        if not self.reveals_rows:
            return self
        experience = self.experience and attrs.evolve(self.experience, is_private=False)
        extends = self._cluster_manifest if self.is_local else None
        lasting = self.lasting
        if lasting is not None and lasting.experience is not None:
            lasting = Lasting(
                lasting.parameters, attrs.evolve(lasting.experience, is_private=False)
            )
        return attrs.evolve(
            self,
            shared=None,
            stands_for=None,
            experience=experience,
            extends=extends,
            lasting=lasting,
        )

    def folded(self) -> Self:
        """See `UsableModel.folded`. If this model reveals rows, files get the shared one."""
        if not self.reveals_rows:
            return super().folded()
        if self.is_local and self.stands_for is None and self.extends is None:
            raise StateError(NO_PROTECTED)
        shared = self.as_shared()
        if not shared.manifest.promises_privacy:  # only its former cluster did
            shared = attrs.evolve(self, stands_for=None).as_shared()
        return cast("Self", shared.folded())

    @property
    def is_initial(self) -> bool:
        manifest = self.manifest
        return manifest.start is None and np.array_equal(self.parameters, manifest.initial_model())

    def start(self) -> Start:
        """The start of a cluster that continues to train this model."""
        scale = () if is_local(self.manifest.standardise) else self._packed_scale()
        return Start.of(self.parameters, scale)

    def integers(self) -> IntegerModel:
        from gossipfl.learning.int8.conversion import to_int8

        if self.stands_for is not None and self.manifest.quantise == "none":
            return self.as_shared().integers()
        if self.reveals_rows:  # the result could not say so
            return self.as_shared().integers()
        network = to_int8(self.manifest.model(), self.parameters)
        return IntegerModel(
            self.manifest,
            network,
            self.scale,
            self.known,
            self.state,
            self.temperature,
            self.experience,
        )

    def learnt_at(self, scale: TargetScale) -> Float32Array:
        """Parameters f32[d] that give the same predictions with another target scale.

        Only the last layer changes, which is always Dense.
        """
        spec = self.manifest.model()
        if scale == spec.target_scale:
            return self.parameters
        old, new = (
            np.array(each or [(0, 1)] * spec.outputs) for each in (spec.target_scale, scale)
        )
        (means, deviations) = old.T
        (new_means, new_deviations) = new.T
        found = self.parameters.copy()
        (_, first, last), (_, _, end) = spec.tensors[-2:]
        weights = found[first:last].reshape(spec.outputs, -1)
        weights *= (deviations / new_deviations)[:, None]
        found[last:end] = (found[last:end] * deviations + means - new_means) / new_deviations
        return found

    @property
    def size(self) -> int:
        return self.parameters.nbytes

    @classmethod
    def _read(cls, manifest: Manifest, learnt: bytes, *more: Any) -> Self:
        return cls(manifest, unpack_floats(learnt), *more)

    def _learnt(self) -> bytes:
        return pack_floats(self.parameters)

    def _packed_shared(self) -> bytes | None:
        return None if self.shared is None else pack_floats(self.shared)

    def _more_facts(self) -> dict[str, bytes]:
        facts = super()._more_facts()
        if self.is_local and self.stands_for is not None:
            facts[SHARED] = self.stands_for.encode()
        elif self.is_local:
            facts[EXTENDS] = b"" if self.extends is None else self.extends.body
        if self.lasting is not None:
            experience = self.lasting.experience
            parts = pack_floats(self.lasting.parameters), experience and experience.encode()
            facts[LASTING] = msgpack.packb(parts)
        return facts

    def _divided(self, by: np.float32) -> Self:
        parameters = self.parameters.copy()
        (_, start, _), _ = self.manifest.model().tensors[-2:]
        parameters[start:] /= by
        lasting = self.lasting
        if lasting is not None:
            lasting = Lasting(self.faded()._divided(by).parameters, lasting.experience)
        return attrs.evolve(self, parameters=parameters, temperature=1.0, lasting=lasting)

    def _run(self, inputs: Float32Array) -> Float32Array:
        # Kernels take no memory maps, which is what joblib makes of arrays.
        return predict(self.manifest.model(), np.asarray(self.parameters), inputs)


@attrs.frozen(eq=False, slots=False, getstate_setstate=True)
class IntegerModel(UsableModel):
    """A model in 8-bit integers. Raises StateError if its parts do not fit together."""

    MARK = b"gossipfl int8 1\n"

    manifest: Manifest
    network: "Int8Model"
    scale: Scale | None
    known: KnownFormat = NOTHING_KNOWN
    state: TaskState | None = None
    temperature: float = 1.0
    experience: Experience | None = None

    def __attrs_post_init__(self) -> None:
        self._check_scale()

    @property
    def is_initial(self) -> bool:
        if self.manifest.start is not None:
            return False
        from gossipfl.learning.int8.conversion import to_int8

        initial = to_int8(self.manifest.model(), self.manifest.initial_model())
        # Stored models can have slightly different multipliers for the same weights.
        return all(
            np.array_equal(array, initial.arrays[name])
            for name, array in self.network.arrays.items()
            if not name.startswith(("multipliers", "shifts"))
        )

    def integers(self) -> IntegerModel:
        return self

    @property
    def size(self) -> int:
        return self.network.size

    @classmethod
    def _read(cls, manifest: Manifest, learnt: bytes, *more: Any) -> Self:
        from gossipfl.learning.int8.inference import decode_int8

        return cls(manifest, decode_int8(manifest.model(), learnt), *more)

    def _learnt(self) -> bytes:
        return self.network.encode()

    def _divided(self, by: np.float32) -> Self:
        return attrs.evolve(self, network=self.network.divided(by), temperature=1.0)

    def _run(self, inputs: Float32Array) -> Float32Array:
        return self.network.outputs(inputs)


_KINDS: Final[tuple[type[UsableModel], ...]] = (TrainedModel, IntegerModel)


def decode_model_file(
    content: bytes,
    state_reader: Callable[[Schema], Callable[[bytes], TaskState]],
    *,
    is_part: bool = False,
) -> UsableModel:
    """The reverse of `encode`. Raises StateError for other content.

    state_reader: checks a schema, and returns what decodes the state of its task.
    is_part: whether it lies within another file, and so can hold no further one.
    """
    kind = next((kind for kind in _KINDS if content.startswith(kind.MARK)), None)
    if kind is None:
        raise StateError("not a model file of this version; make one with `gossipfl train`")
    sealed = content[len(kind.MARK) :]
    if sealed[:CHECKSUM_BYTES] != _checksum(sealed[CHECKSUM_BYTES:]):
        raise StateError("the model file is damaged: its checksum differs; make it anew")
    try:
        body, learnt, scale, *more = _unpack(sealed[CHECKSUM_BYTES:])
        facts = more.pop(0) if more else NOTHING_KNOWN.encode()
        known = decode_known(facts)
        manifest = decode_manifest(body)
        if not isinstance(manifest, Manifest):
            raise TypeError("a model of layers is needed")
        packed_state, shared = more + [None] * (2 - len(more))
        read_state = state_reader(manifest.schema)
        state = None if packed_state is None else read_state(packed_state)
        model = kind._read(manifest, learnt, _scale(scale), known, state)
        learnt_facts = dict(msgpack.unpackb(facts))
        if packed := learnt_facts.get(EXPERIENCE):
            experience = decode_experience(packed, manifest.schema)
            model = attrs.evolve(cast("TrainedModel", model), experience=experience)
        if packed := learnt_facts.get(LASTING):
            model = _with_lasting(model, packed)
        if not is_part and (packed := learnt_facts.get(SHARED)):
            model = _as_local(model, decode_model_file(packed, state_reader, is_part=True))
        elif EXTENDS in learnt_facts:
            model = _as_extending(model, learnt_facts[EXTENDS])
        return model if shared is None else _with_shared(model, shared)
    except PluginError:  # it says what to install
        raise
    except ValueError, TypeError, Untrusted, ConfigError:
        raise StateError("the model file is of another version; make it anew") from None


def needed_start(manifest: Manifest) -> Start | None:
    """What a trained model keeps of its cluster's start: nothing, or else its hash.

    A private manifest is valid only while it says that its scale came with a start.
    """
    if manifest.start is not None and manifest.promises_privacy and manifest.has_given_scale:
        return Start(manifest.start.digest)
    return None


def _as_local(model: UsableModel, shared: UsableModel) -> TrainedModel:
    if not (isinstance(model, TrainedModel) and isinstance(shared, TrainedModel)):
        raise TypeError("only a model of floats is local")
    return attrs.evolve(model, stands_for=shared, is_local=True)


def _as_extending(model: UsableModel, body: bytes) -> TrainedModel:
    """body: of the cluster's manifest, or empty for a model that stands alone."""
    extends = decode_manifest(body) if body else None
    if not (isinstance(model, TrainedModel) and isinstance(extends, Manifest | None)):
        raise TypeError("only a model of floats is local")
    return attrs.evolve(model, is_local=True, extends=extends)


def _with_lasting(model: UsableModel, packed: bytes) -> TrainedModel:
    if not isinstance(model, TrainedModel):
        raise TypeError("only a model of floats has a correction")
    parameters, measured = msgpack.unpackb(packed)
    experience = None if measured is None else decode_experience(measured, model.manifest.schema)
    corrected = attrs.evolve(model, lasting=Lasting(unpack_floats(parameters), experience))
    corrected.faded()  # raises if the parameters do not suit
    return corrected


def _with_shared(model: UsableModel, packed: bytes) -> TrainedModel:
    if not isinstance(model, TrainedModel):
        raise TypeError("only a model of floats has a shared one")
    own = attrs.evolve(model, shared=unpack_floats(packed))
    own.as_shared()  # raises if the parameters do not suit
    return own


def _unpack(packed: bytes) -> list[Any]:
    parts = msgpack.unpackb(packed)
    if not isinstance(parts, list) or not all(isinstance(each, bytes) for each in parts[:2]):
        raise TypeError("manifests and what was learnt are bytes")
    return parts


def _check(name: str, vector: Float32Array, length: int) -> None:
    if vector.shape != (length,) or vector.dtype != np.float32:
        raise StateError(f"the model's {name} do not suit its manifest; export it again")
    if not np.isfinite(vector).all():
        raise StateError(f"the model's {name} are not finite numbers; train it again")


def _scale(vectors: Any) -> Scale | None:
    if vectors is None:
        return None
    mean, inverse_deviation = map(unpack_floats, vectors)
    return Scale(mean=mean, inverse_deviation=inverse_deviation)


def _checksum(body: bytes) -> bytes:
    return hashlib.blake2b(body, digest_size=CHECKSUM_BYTES).digest()
