"""Anomaly detection on the windows of a running node. It is shown like that on rows."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from gossipfl.tasks.anomaly_detection import live
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.targets import Targets

if TYPE_CHECKING:
    from gossipfl.answers.trained import TaskState, TrainedModel
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.tasks.live.predictor import Predictor, Setup


class Live(live.Live):
    """Thresholds are a device's own, so the task has no messages."""

    has_units = False
    has_departures = True
    greeting = LiveTask.greeting
    receive = LiveTask.receive

    def __init__(self, manifest: "Manifest") -> None:
        LiveTask.__init__(self, manifest)

    def find_targets(self, manifest: "Manifest") -> Targets:
        from gossipfl.tasks.window_anomalies.subjects import subject_of

        return live.condition_targets(subject_of(manifest.schema).all_findings())

    def open_predictor(self, setup: "Setup") -> "Predictor":
        from gossipfl.tasks.window_anomalies.predictor import WindowPredictor

        return WindowPredictor(setup, self.named_targets(setup.manifest))

    def stored_state(
        self, model: "TrainedModel", read: Callable[[str], Any], rounds: int
    ) -> "TaskState | None":
        from gossipfl.tasks.window_anomalies.predictor import KEPT, Normal

        scorer = Normal(model.manifest.schema.inputs, read(KEPT)).scorer(model)
        return scorer.profile if scorer else None
