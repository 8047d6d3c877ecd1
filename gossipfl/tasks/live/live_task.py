"""The interface of a task on a running node: its predictor, and how its predictions are shown."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from attrs import evolve

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.errors import RemoteProtocolError
from gossipfl.tasks.live.entities import PERCENT, Entities, Values, finite, percent, sensor, whole
from gossipfl.tasks.live.predictions import NewestRow, Prediction
from gossipfl.tasks.live.targets import Targets
from gossipfl.tasks.registry import task_name

if TYPE_CHECKING:  # `gossipfl status` needs only the wording
    from gossipfl.answers.trained import TaskState, TrainedModel
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.common.arrays import Vector
    from gossipfl.learning.learner import Evaluation
    from gossipfl.tasks.live.predictor import Predictor, Setup


class WriteTime(Protocol):
    """Writes a Unix time in the local zone: as a person would, or by a pattern of strftime."""

    def __call__(self, time_s: float, pattern: str = "") -> str: ...


class LiveTask:
    """Each task has a subclass: see `Task.live`. The defaults suit supervised learning.

    This class itself serves the apps of other frameworks, whose outputs have no known meaning.
    """

    # Whether the node predicts while no program asks, and so expects new rows.
    is_continuous: ClassVar[bool] = False
    # Whether each row gets a prediction. Otherwise it is for the present time, also without rows.
    predicts_rows: ClassVar[bool] = True
    # Whether a model that is no better than a fixed answer is a fault.
    must_beat_constant: ClassVar[bool] = True
    # Whether the errors on validation rows are in the units of the targets.
    has_units: ClassVar[bool] = True
    # Loss on the node's rows, relative to that of a fixed answer, that a good model can have.
    tolerated_loss: ClassVar[float] = 1.0
    # Whether its values are results of the past, and not predictions.
    is_measured: ClassVar[bool] = False
    # Whether the owner can call an event normal.
    can_accept: ClassVar[bool] = False
    # Whether labels teach with `Predictor.departures`, and not with the rows of the machine.
    has_departures: ClassVar[bool] = False
    # Key of `Predictor.state` in a node's answer about its model.
    state_key: ClassVar[str] = "state"

    def __init__(self, manifest: "Manifest | None" = None) -> None:
        self.targets = None if manifest is None else self.named_targets(manifest)

    def named_targets(self, manifest: "Manifest") -> Targets:
        """`find_targets` with the name of the task, which their predictions carry."""
        return evolve(self.find_targets(manifest), task=task_name(manifest.schema))

    def find_targets(self, manifest: "Manifest") -> Targets:
        """What the model predicts: by default a value for each output."""
        schema = manifest.schema
        names = manifest.schema.value_names
        return Targets(names, (), schema.units if names == schema.target else ("",) * len(names))

    def span_min_s(self) -> float:
        """Seconds that the rows of a machine have to cover before training begins."""
        return 0.0

    def open_predictor(self, setup: "Setup") -> "Predictor":
        """The predictor, in the state in which it was stored."""
        from gossipfl.tasks.live.rows import RowPredictor  # an unwatched node saves its memory

        return RowPredictor(setup, self.named_targets(setup.manifest))

    def observe(self, learner: Any, now_s: float) -> NewestRow | None:
        """What a node without a source shows in place of predictions. It must not block."""
        return None

    def judge_release(self, learner: Any, parameters: "Vector") -> "Evaluation":
        """The evaluation by which a release is compared with the present model. It can block."""
        found: Evaluation = learner.evaluate(parameters)
        return found

    def close(self, learner: Any) -> None:
        """Release what `Task.open_learner` has opened. The node has stopped."""

    def stored_state(
        self, model: "TrainedModel", read: Callable[[str], Any], rounds: int
    ) -> "TaskState | None":
        """`Predictor.state` of a stopped node.  read: returns what it has stored under a name."""
        return None

    def greeting(self, place: int = 0) -> bytes:
        """The task's message for a new neighbour, or b"". Seeds have one, too.

        place: of the machine that it is about. Released nodes accept only that of the first.
        """
        return b""

    def receive(self, peer: bytes, message: bytes) -> None:
        """Take the task's message from a neighbour. Raises RemoteProtocolError."""
        raise RemoteProtocolError("usual errors, which this cluster does not share")

    def entities(self, topics: str) -> Entities:
        """Home Assistant's entities for predictions and quality.  topics: prefix of the node's."""
        return {"quality": sensor("Accuracy", "accuracy", PERCENT)}

    def entity_values(self, predictions: Sequence[Prediction]) -> Values:
        """Their values in the topic `state`. Without predictions, they are None."""
        return {}

    def messages(self, predictions: Sequence[Prediction]) -> dict[str, str]:
        """The content of further topics, by their last level."""
        return {}

    def for_programs(self, prediction: Prediction) -> Values:
        """A prediction in the topic `state`, with the names of target and class."""
        target = prediction.target
        unusual = prediction.unusual or None
        missing: dict[str, Any] = (
            {"missing": list(prediction.missing)} if prediction.missing else {}
        )
        if prediction.share is None:
            value = finite(prediction.value)
            unit = prediction.unit
            return {"target": target, "value": value, "unit": unit, "unusual": unusual, **missing}
        return {
            "target": target,
            "class": prediction.label,
            "probability": percent(prediction.share),
            "since_s": whole(prediction.since_s),
            "unusual": unusual,
            **missing,
        }

    @staticmethod
    def describe(prediction: Prediction, write_time: WriteTime) -> str:
        """Such as "clogged since 10:12 (97 %)" or "21.3 °C"."""
        value = prediction.value
        share = prediction.share
        since_s = prediction.since_s
        young = ", still learning" * prediction.is_young
        if share is None:
            if value is None:
                return "unknown"
            amount = f"{value:.4g} {prediction.unit}".strip()
            return amount + " increase per row" * prediction.is_increase + young
        since = "" if since_s is None else f" since {write_time(since_s)}"
        label = "not sure" if prediction.is_unsure else prediction.label
        return f"{label}{since} ({100 * share:.0f} %){young}"

    @staticmethod
    def doubt(prediction: Prediction) -> str:
        """Why the owner cannot rely on a prediction, or "". The top of the page says it."""
        return ""

    @staticmethod
    def score(prediction: Prediction) -> tuple[str, str] | None:
        """The model's quality and what it is a measure of, if the task has its own measure."""
        return None

    @staticmethod
    def heading(prediction: Prediction, *, is_alone: bool) -> str:
        """The name of the target, without which values and classes such as "1" mean nothing."""
        if is_alone and (prediction.is_unsure or (prediction.label or "")[:1].isalpha()):
            return ""
        return without_unit(prediction.target) if prediction.unit else prediction.target

    @staticmethod
    def status_lines(prediction: Prediction, rows: str) -> list[tuple[str, str]]:
        """Lines of `gossipfl status` instead of those on validation.  rows: describes them."""
        return []
