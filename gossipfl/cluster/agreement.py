"""The settings that all nodes of a cluster have in common, whatever model they train.

The operator signs them once. Nodes compare their hash when they connect.
"""

import hashlib
import re
from abc import ABC, abstractmethod
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Literal, Self

import attrs
import msgpack
import numpy as np
from attrs import field, frozen
from numpy.typing import NDArray

from gossipfl.cluster.protection import Protection
from gossipfl.cluster.start import Start
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.class_files import is_shared_name
from gossipfl.common.conversion import Writer
from gossipfl.common.plugins import Given, is_full_name
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.learning.learner import Learner, RateLimited
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER, PARAMETERS_MAX
from gossipfl.protocol.compression import Codec, DenseCodec, SparseCodec
from gossipfl.protocol.compression.limited import Limit, LimitedCodec
from gossipfl.protocol.coordinator.links import WHOLE, CentralLinks, update_ratio
from gossipfl.protocol.gossip.anchored import RESYNC_RATIO, AnchoredGossip, Initial
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.security.fields import whole
from gossipfl.protocol.security.signed import BODY_MAX
from gossipfl.protocol.wire.releases import COURSE, GROUPS

if TYPE_CHECKING:
    from gossipfl.protocol.gossip.robust_mixing import RobustMixing

ID_BYTES: Final = 16
SEED_MAX: Final = 2**32 - 1
# Of an entry in a sparse payload: its position, and one or two bits.
ENTRY_BYTES: Final = 1.1
# A top-level key in the signed body of each agreement that protects days. It is part of its id.
DAYS_MARK: Final = "privacy per day"
_NAME: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z._-]{0,62}")

Check = Any  # attrs types a validator as a callable of Any


def _check_name(_: object, attribute: attrs.Attribute[str], value: object) -> None:
    if not isinstance(value, str) or not _NAME.fullmatch(value):
        raise ConfigError(
            f"{attribute.name} is 1 to 63 letters (a to z, A to Z), digits, dots, hyphens or "
            f"underscores, the first a letter or digit, not {str(value)[:80]!r}"
        )


def check_share(_: object, attribute: attrs.Attribute[float], value: float) -> None:
    if not 0 < value <= 1:
        raise ConfigError(f"{attribute.name} is above 0 and at most 1, not {value!r}")


def one_of(*allowed: str | int) -> Check:
    """An attrs validator for these values. It raises ConfigError."""

    def check(_: object, attribute: attrs.Attribute[str | int], value: object) -> None:
        if value not in allowed:
            raise ConfigError(
                f"{attribute.name} is {' or '.join(map(str, allowed))}, not {value!r}"
            )

    return check


def id_of_body(body: bytes) -> bytes:
    """The id of an encoded agreement."""
    return hashlib.blake2b(body, digest_size=ID_BYTES).digest()


def _check_trust(agreement: Agreement, _: object, trust: str) -> None:
    if trust == "open" and agreement.scheme != "anchored":
        raise ConfigError(
            'trust "open" needs the scheme "anchored": plain gossip has no protection'
        )


def _check_codec(agreement: Agreement, _: object, name: str) -> None:
    is_valid = is_full_name(name) or is_shared_name(name)
    if name and not (is_valid and agreement.scheme == "anchored"):
        raise ConfigError(
            f'codec is PACKAGE/NAME or class:NAME with the scheme "anchored", not {name[:80]!r}'
        )


@frozen
class CodecSetup:
    """What a device or a simulation adds to the plug-in's codec that an agreement names.

    own: the owner's --scheme, which has the code of a `class:NAME`.
    rng: the codec's generator. Default: one with the agreement's random seed.
    """

    own: Given | None = None
    rng: np.random.Generator | None = None


NO_SETUP: Final = CodecSetup()


@frozen(kw_only=True, slots=False, getstate_setstate=True)
class Agreement(ABC):
    """The settings that concern the exchange of the parameter vector.

    cluster: name of the cluster.
    seed: random seed of the initial model.
    scheme: "anchored", or "plain" for whole models without compression.
    keep_ratio: share of the parameters in a message.
    bits: per parameter in a message: 1, 2, or "auto".
    trust: "closed" if all members are trusted, or "open" if some can be hostile; see SECURITY.md.
    start: the trained model with which all nodes begin, or None if the random seed gives it.
    codec: a plug-in that replaces the sparse codec, or "". It is PACKAGE/NAME, or class:NAME for a
        class without a package. A node that does not know this field asks for an update.
    """

    cluster: str = field(validator=_check_name)
    seed: int = field(default=0, validator=whole(0, SEED_MAX))
    scheme: Literal["anchored", "plain"] = field(
        default="anchored", validator=one_of("anchored", "plain")
    )
    keep_ratio: float = field(default=0.02, validator=check_share)
    bits: Literal[1, 2, "auto"] = field(default="auto", validator=one_of(1, 2, "auto"))
    trust: Literal["closed", "open"] = field(
        default="closed", validator=[one_of("closed", "open"), _check_trust]
    )
    start: Start | None = None
    codec: str = field(default="", validator=_check_codec)

    @property
    @abstractmethod
    def parameters(self) -> int:
        """Length d of the shared vector."""

    @property
    @abstractmethod
    def ranges(self) -> tuple[tuple[int, int], ...]:
        """(start, stop) of each tensor in the vector. Each tensor has its own scales in
        messages.
        """

    @property
    def has_long_vector(self) -> bool:
        """Whether it exceeds that of any built-in model, so that nodes avoid copies of it."""
        return self.parameters > PARAMETERS_MAX

    @property
    def groups(self) -> int:
        """Number of input statistics of a node, or 0 if inputs are not standardised."""
        return 0

    @property
    def group_rounding(self) -> tuple[Float64Array, Mask]:
        """The arguments of `Moments.rounded` for its input statistics."""
        return np.zeros(self.groups), np.zeros(self.groups, np.bool_)

    @property
    def task_name(self) -> str:
        """What people call its task, among the others of a cluster."""
        return "model"

    @property
    def exchange_bytes(self) -> int:
        """The usual length of both payloads of an exchange together."""
        if self.scheme == "plain":
            return 2 * BYTES_PER_PARAMETER * self.parameters
        return round(2 * ENTRY_BYTES * self.keep_ratio * self.parameters) + 1

    @property
    def pools_statistics(self) -> bool:
        """Whether nodes share their input statistics."""
        return self.groups > 0

    @property
    def shares_summaries(self) -> bool:
        """Whether nodes send and accept summaries of their labelled rows."""
        return False

    @property
    def protection(self) -> Protection:
        """What may leave a device, and in which form."""
        return Protection()

    @property
    def promises_privacy(self) -> bool:
        """Whether nodes train with private steps, which a ledger counts."""
        return bool(self.protection.privacy)

    @property
    def has_groups(self) -> bool:
        """Whether nodes train only in groups, which add their updates under masks."""
        return self.protection.secure_aggregation

    @property
    def has_batches(self) -> bool:
        """Whether nodes make private steps on each batch of new rows, without a command."""
        return self.promises_privacy and self.protection.is_continual

    @property
    def adds_noise_alone(self) -> bool:
        """Whether private steps need no course."""
        return self.has_batches or self.protection.privacy.alone

    @property
    def has_courses(self) -> bool:
        """Whether nodes share noise in courses. Without batches, they train only in these."""
        return self.protection.privacy.shares_noise

    @property
    def first_releases(self) -> dict[int, str]:
        """The subjects of the releases without which no node trains, and their commands."""
        needs = (GROUPS, "groups", self.has_groups), (COURSE, "course", self.has_courses)
        return {subject: name for subject, name, is_needed in needs if is_needed}

    @property
    def private(self) -> tuple[str, ...]:
        """Names of the parts that each node keeps private."""
        return ()

    @property
    def given_scale(self) -> Scale | None:
        """The scale of the inputs that came with the start, or None if nodes compute it."""
        return None

    def beginning_with(self, content: bytes) -> Self:
        """This agreement with the content of its start, from a join file.

        Raises Untrusted unless the operator has signed the hash of this content.
        """
        if self.start is None:
            return self
        try:
            return attrs.evolve(self, start=self.start.filled(content))
        except ConfigError as error:
            raise Untrusted(f"the cluster's start is not valid: {error}") from None

    @abstractmethod
    def initial(self) -> NDArray[np.float32]:
        """The initial vector w0, float32[d], with the same bits on all devices."""

    def whole(self, shared: NDArray[np.float32]) -> NDArray[np.float32]:
        """The whole model float32[d] for a shared vector. Private layers have their initial
        values.
        """
        return shared

    @abstractmethod
    def summary(self) -> str:
        """One line about the model and its size. Programs read it in the JSON of a status."""

    def describe(self) -> str:
        """The model and its size in plain words."""
        return self.summary()

    @cached_property
    def body(self) -> bytes:
        """The bytes that the authority signs. Equal agreements have equal bytes, and so equal
        ids.
        """
        fields = self._signed_fields()
        if self.protection.privacy.has_days:
            fields[DAYS_MARK] = True
        body = bytes(msgpack.packb(fields))
        if len(body) > BODY_MAX:
            raise ConfigError(
                f"the names of columns, classes and arrays take {len(body)} bytes, at most "
                f"{BODY_MAX} fit: shorten them"
            )
        return body

    def _signed_fields(self) -> dict[str, Any]:
        return WRITER.write(self)

    @property
    def id(self) -> bytes:
        """The 16-byte id of this agreement."""
        return id_of_body(self.body)

    def make_scheme(
        self,
        codec: Codec | None = None,
        limit: Limit | None = None,
        setup: CodecSetup = NO_SETUP,
        *,
        has_rule: bool = False,
    ) -> Scheme:
        """The scheme for exchanges between neighbours.

        codec: default: that of `make_codec`. limit: returns the maximum length of the payloads that
            this node sends.
        has_rule: whether a rule merges the whole models of the scheme "plain".
        Raises ConfigError for a limit with whole models.
        """
        codec = codec or self.make_codec(setup)
        if self.scheme == "plain":
            if limit is not None:
                raise ConfigError("plain gossip sends whole models: remove the limits on bytes")
            from gossipfl.protocol.gossip.peer_rule import UnmergedGossip  # few clusters need them
            from gossipfl.protocol.gossip.plain import PlainGossip

            return UnmergedGossip(codec) if has_rule else PlainGossip(codec)
        assert not has_rule, "the table of conflicts refuses it"
        resync_codec = self._compressing(RESYNC_RATIO, 2, setup, limit)
        if limit is not None:
            codec = LimitedCodec(codec, self.keep_ratio, limit)
        weight_max = 1.0
        if self.trust == "open":
            from gossipfl.protocol.gossip.robust_mixing import WEIGHT_MAX

            weight_max = WEIGHT_MAX
        return AnchoredGossip(codec, resync_codec, self._first_anchor(), weight_max)

    def make_central(
        self, *, is_seed: bool, limit: Limit | None = None, setup: CodecSetup = NO_SETUP
    ) -> CentralLinks:
        """The scheme for links between seeds and clients.  is_seed: the end at which it is used.

        In open clusters updates are complete, because robust aggregation rules need all entries.
        """
        is_closed = self.trust == "closed"
        ratio = update_ratio(self.keep_ratio, self.parameters) if is_closed else WHOLE
        codec = self._compressing(ratio, "auto", setup, limit)
        return CentralLinks(codec, self._first_anchor(), is_seed=is_seed, merges=is_closed)

    def _first_anchor(self) -> Initial:
        return self.initial if self.has_long_vector else self.initial()

    def make_robust_mixing(
        self, seed: int, learner: Learner | None = None
    ) -> "RobustMixing | None":
        """A node's protection against hostile neighbours, or None in closed clusters.

        seed: a private random seed, so that neighbours cannot know what the node does not observe.
        learner: judges the neighbours' models on its rows, if it can.
        """
        if self.trust != "open":
            return None
        from gossipfl.protocol.gossip.robust_mixing import RobustMixing

        judge = learner.relative_loss if isinstance(learner, RateLimited) else None
        return RobustMixing(self.parameters, seed, judge)

    def make_codec(self, setup: CodecSetup = NO_SETUP) -> Codec:
        """The codec for differences of the vector."""
        if self.scheme == "plain":
            return DenseCodec(self.parameters)
        return self._compressing(self.keep_ratio, self.bits, setup)

    def _compressing(
        self,
        keep_ratio: float,
        bits: Literal[1, 2, "auto"],
        setup: CodecSetup,
        limit: Limit | None = None,
    ) -> Codec:
        """The cluster's codec at this keep ratio. Raises ConfigError for an unusable plug-in."""
        codec: Codec
        if self.codec:
            from gossipfl.protocol.compression.plugin import find_codec, open_codec

            rng = setup.rng or np.random.default_rng(self.seed)
            codec = open_codec(find_codec(self.codec, setup.own), self.ranges, keep_ratio, rng)
            if limit is not None:
                codec.check_shrinks()
        else:
            sparse = SparseCodec(self.parameters, self.ranges, keep_ratio=keep_ratio, bits=bits)
            codec = self.with_statistics(sparse)
        return codec if limit is None else LimitedCodec(codec, keep_ratio, limit)

    def with_statistics(self, codec: Codec) -> Codec:
        """The codec for a vector that can have running statistics."""
        return codec

    def sparse_codec(self) -> SparseCodec:
        """The built-in codec of all schemes that compress."""
        return SparseCodec(self.parameters, self.ranges, keep_ratio=self.keep_ratio, bits=self.bits)


# 1 and 1.0 are equal, so both are encoded as a float. Manifests have only the hash of the start.
WRITER: Final = Writer({float: float, Start: lambda start: start.digest})
