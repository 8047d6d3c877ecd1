"""The agreement of a cluster whose model is trained by another framework."""

from functools import cached_property
from typing import Final, Self

import numpy as np
from attrs import evolve, field, frozen
from numpy.typing import NDArray

from gossipfl.cluster.agreement import Agreement, one_of
from gossipfl.cluster.arrays import ArrayLayout, ArraySpec
from gossipfl.cluster.protection import Protection
from gossipfl.cluster.start import WEIGHTS_BYTES_MAX, Read
from gossipfl.errors import ConfigError, ConflictError
from gossipfl.learning.models.sizes import APP_PARAMETERS_MAX, PARAMETERS_MAX
from gossipfl.learning.training_fields import check_flag
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.exact import ExactEntries

FRAMEWORKS: Final = ("flower", "numpy-client", "sklearn", "torch")
ARRAYS_MAX: Final = 1024


@frozen(kw_only=True, slots=False, getstate_setstate=True)
class ForeignManifest(Agreement):
    """An agreement on the arrays of a model. Its layers and data are not known.

    framework: name of the adapter. Each node's owner chooses the code to run.
    arrays: names, shapes, dtypes and initial values.
    corrected: whether control variates correct the drift between unequal nodes; see ForeignLearner.
    has_frozen: whether an array is frozen. A node that does not know this field asks for an update.
    pieces: the hashes of a start that is too large for join files, see `pieces.py`.
    secure_aggregation: whether updates and running statistics leave a device only in sums.
    Raises ConfigError for a model that is empty or too large.
    """

    framework: str = field(validator=one_of(*FRAMEWORKS))
    arrays: tuple[ArraySpec, ...] = field(converter=tuple[ArraySpec, ...])
    corrected: bool = field(default=True, validator=check_flag)
    has_frozen: bool = field(default=False, validator=check_flag)
    pieces: tuple[bytes, ...] = field(default=(), repr=False)
    secure_aggregation: bool = field(default=False, validator=check_flag)

    def __attrs_post_init__(self) -> None:
        if not 1 <= len(self.arrays) <= ARRAYS_MAX:
            raise ConfigError(f"a model has 1 to {ARRAYS_MAX} arrays, not {len(self.arrays)}")
        if len({spec.name for spec in self.arrays}) < len(self.arrays):
            raise ConfigError("every array of a model has a name of its own")
        self._check_size()
        if self.secure_aggregation and (self.codec or self.trust == "open"):
            raise ConflictError("secure_aggregation", "codec" if self.codec else "trust=open")
        if self.pieces:
            from gossipfl.cluster.pieces import spans_of  # only large apps load it

            if not self.start or len(self.pieces) != len(spans_of(self.layout.bytes)):
                raise ConfigError("the pieces do not suit the arrays")
        if not self.parameters:
            raise ConfigError("the model has no float array that a mesh could average")
        _ = self.body  # raises ConfigError if it is too long

    def _check_size(self) -> None:
        trained = [spec for spec in self.arrays if not spec.is_frozen]
        total = sum(spec.size for spec in trained)
        if total > APP_PARAMETERS_MAX:
            largest = max(trained, key=lambda spec: spec.size)
            raise ConfigError(
                f"the model has {total:,} parameters, a mesh takes at most {APP_PARAMETERS_MAX:,}: "
                f"freeze layers or make it smaller, first of all {largest.name} with "
                f"{largest.size:,}"
            )
        if self.layout.bytes > WEIGHTS_BYTES_MAX:
            raise ConfigError(
                f"the arrays have {self.layout.bytes:,} bytes, at most {WEIGHTS_BYTES_MAX:,} fit: "
                "let the app load its frozen layers itself, and return only the others"
            )

    @property
    def protection(self) -> Protection:
        is_summed = self.secure_aggregation
        return Protection(secure_aggregation=is_summed, is_continual=is_summed)

    @property
    def is_large(self) -> bool:
        """Whether the arrays have more entries than any built-in model."""
        return sum(spec.size for spec in self.arrays) > PARAMETERS_MAX

    @property
    def weights_file(self) -> str:
        """The name of the file with the pieces, in the directories of operator and nodes."""
        assert self.start is not None
        return f"first-weights-{self.start.digest[:8].hex()}"

    def beginning_with(self, content: bytes) -> Self:
        return self if self.pieces else super().beginning_with(content)

    def reading(self, read: Read) -> Self:
        """This agreement with access to its pieces, which the caller has verified."""
        assert self.start is not None
        return evolve(self, start=evolve(self.start, read=read))

    @cached_property
    def layout(self) -> ArrayLayout:
        """Positions of the arrays in the vector."""
        return ArrayLayout(self.arrays, self.start)

    @property
    def parameters(self) -> int:
        return self.layout.size

    @property
    def ranges(self) -> tuple[tuple[int, int], ...]:
        return self.layout.ranges

    def with_statistics(self, codec: Codec) -> Codec:
        return ExactEntries(codec, self.layout.summed) if len(self.layout.summed) else codec

    def initial(self) -> NDArray[np.float32]:
        return self.layout.initial(self.seed)

    def summary(self) -> str:
        count = f"{len(self.arrays)} arrays, {self.parameters:,} parameters"
        line = f"{self.framework} model, {count}, {4 * self.parameters:,} bytes"
        fixed = sum(spec.size for spec in self.arrays if spec.is_frozen)
        return f"{line}; {fixed:,} more are frozen" if fixed else line
