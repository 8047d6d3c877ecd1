"""One interface for the two things that this task judges: windows of a signal, and pictures."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from numpy.typing import NDArray

from gossipfl.answers.trained import TaskState, UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import FeatureExtractor
from gossipfl.data.transforms.picture_inputs import STATISTICS, PictureInputs
from gossipfl.errors import ConfigError
from gossipfl.tasks.window_anomalies import findings
from gossipfl.tasks.window_anomalies.events import Events
from gossipfl.tasks.window_anomalies.findings import Finding
from gossipfl.tasks.window_anomalies.profile import Scorer, decode_profile

if TYPE_CHECKING:
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.window_anomalies.pictures import PictureScorer


class Subject(ABC):
    """What a model judges. Every node loads this module, so fitting and export are imported late.

    noun: for several examples.  advice: for a user who has too few of them.
    kept_bytes_max: limits the normal examples that a node stores.
    """

    noun: ClassVar[str]
    advice: ClassVar[str]
    kept_bytes_max: ClassVar[int]

    @property
    @abstractmethod
    def by_channels(self) -> str:
        """Such as "windows of x and y"."""

    @property
    @abstractmethod
    def by_size(self) -> str:
        """Such as "windows of 512 rows"."""

    @abstractmethod
    def fit_scorer(
        self,
        model: UsableModel,
        features: Float32Array,
        groups: NDArray[Any] | None = None,
        accepted: Sequence[Float32Array] = (),
    ) -> "Scorer | PictureScorer":
        """See `fit_profile` and `with_accepted`. Raises TooFewRows."""

    @abstractmethod
    def decode_profile(self, content: bytes) -> TaskState: ...

    @abstractmethod
    def new_events(self) -> Events: ...

    @abstractmethod
    def describe(self, finding: Finding) -> str:
        """Such as "more energy near 3.2 kHz"."""

    @abstractmethod
    def all_findings(self) -> tuple[str, ...]:
        """All that `describe` can say, in an order that nodes and viewers share."""

    @abstractmethod
    def wrapper(self, model: UsableModel) -> "Wrapper":
        """The code that an export needs for the score. Raises ConfigError."""


class SignalWindows(Subject):
    noun = "windows"
    advice = "record more, in all ways in which the machine runs"
    kept_bytes_max = 2**20

    def __init__(self, schema: Schema, extractor: FeatureExtractor) -> None:
        self._schema = schema
        self._extractor = extractor

    @property
    def by_channels(self) -> str:
        return f"windows of {' and '.join(self._schema.channel_names)}"

    @property
    def by_size(self) -> str:
        return f"windows of {self._extractor.rows:,} rows"

    def fit_scorer(
        self,
        model: UsableModel,
        features: Float32Array,
        groups: NDArray[Any] | None = None,
        accepted: Sequence[Float32Array] = (),
    ) -> Scorer:
        from gossipfl.tasks.window_anomalies.fitting import fit_profile, with_accepted

        profile = fit_profile(model, features, groups)
        return Scorer(model, with_accepted(model, profile, accepted))

    def decode_profile(self, content: bytes) -> TaskState:
        return decode_profile(content, self._extractor)

    def new_events(self) -> Events:
        return Events()

    def describe(self, finding: Finding) -> str:
        return findings.describe_window(finding, self._schema)

    def all_findings(self) -> tuple[str, ...]:
        return tuple(map(self.describe, findings.window_findings(self._extractor)))

    def wrapper(self, model: UsableModel) -> "Wrapper":
        from gossipfl.tasks.window_anomalies.export import score_wrapper

        return score_wrapper(model)


class Pictures(Subject):
    noun = "pictures"
    advice = "add more, in all usual lights"
    kept_bytes_max = 3 * 2**20

    def __init__(self, inputs: PictureInputs) -> None:
        self._inputs = inputs

    @property
    def by_channels(self) -> str:
        return self.noun

    @property
    def by_size(self) -> str:
        return self.noun

    def fit_scorer(
        self,
        model: UsableModel,
        features: Float32Array,
        groups: NDArray[Any] | None = None,
        accepted: Sequence[Float32Array] = (),
    ) -> "PictureScorer":
        from gossipfl.tasks.window_anomalies.pictures import fit_pictures

        return fit_pictures(model, features, groups, accepted)

    def decode_profile(self, content: bytes) -> TaskState:
        from gossipfl.tasks.window_anomalies.pictures import decode_picture_profile

        return decode_picture_profile(content, self._inputs.inputs)

    def new_events(self) -> Events:
        # Each picture can show another part, so a single one is an event.
        return Events(needed=1, span=1)

    def describe(self, finding: Finding) -> str:
        return findings.describe_place(finding.place)

    def all_findings(self) -> tuple[str, ...]:
        return tuple(map(findings.describe_place, range(len(findings.PLACES))))

    def wrapper(self, model: UsableModel) -> "Wrapper":
        raise ConfigError("a model that judges pictures runs only in gossipfl: export a .model")


def subject_of(schema: Schema) -> Subject:
    """Raises ConfigError if the schema's inputs cannot be judged."""
    if pictures := schema.pictures:
        if pictures.kind != "patches" or schema.outputs != STATISTICS:
            raise ConfigError("pictures are judged by the patches of the pretrained network")
        return Pictures(pictures)
    extractor = schema.extractor
    if not (extractor and extractor.form == "small" and schema.outputs == extractor.inputs):
        raise ConfigError("windows are judged by the features of the small feature extractor")
    return SignalWindows(schema, extractor)
