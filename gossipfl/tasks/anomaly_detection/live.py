"""Anomaly detection on a running node."""

import struct
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve, frozen

from gossipfl.tasks.live.deviations import compared, describe_stuck, finding_of
from gossipfl.tasks.live.entities import (
    DIAGNOSTIC,
    PERCENT,
    PRESSED,
    Entities,
    Values,
    attributes,
    measured,
    percent,
    problem_sensor,
    sensor,
    whole,
)
from gossipfl.tasks.live.live_task import LiveTask, WriteTime
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.targets import Targets

if TYPE_CHECKING:
    from gossipfl.answers.trained import TaskState, TrainedModel
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.tasks.live.predictor import Predictor, Setup

# The only target, and its classes.
CONDITION = "condition"
NORMAL = "normal"
UNUSUAL = "unusual"
# What a young machine says.
UNSURE: Final = "still unsure, reports only gross deviations"
# The anomaly score of the newest row, in steps of a fiftieth of the threshold, and the place of the
# column that contributes most, plus 1, or 0.
_DETAILS: Final = struct.Struct("<BH")
_SCORE_STEPS: Final = 50


@frozen
class _Targets(Targets):
    """columns: those that are scored."""

    columns: tuple[str, ...] = ()

    def pack_details(self, prediction: Prediction) -> bytes:
        """Without the readings, which stay on the device."""
        if prediction.level is None:
            return b""
        columns = {name: place for place, name in enumerate(self.columns, 1)}
        place = columns.get(prediction.column, 0)
        steps = min(255, round(_SCORE_STEPS * prediction.level))
        return _DETAILS.pack(steps, place if place < 2**16 else 0)

    def with_details(self, prediction: Prediction, packed: bytes) -> Prediction:
        found = evolve(prediction, share=None, learnt=prediction.share)
        if len(packed) != _DETAILS.size:
            return found
        steps, place = _DETAILS.unpack(packed)
        column = self.columns[place - 1] if 0 < place <= len(self.columns) else ""
        return evolve(found, level=steps / _SCORE_STEPS, column=column)


def condition_targets(columns: tuple[str, ...]) -> Targets:
    """columns: all that `Prediction.column` can be."""
    return _Targets((CONDITION,), (NORMAL, UNUSUAL), notable=UNUSUAL, columns=columns)


class Live(LiveTask):
    """Shows whether the newest row is anomalous, and shares thresholds with neighbours."""

    is_continuous = can_accept = True
    must_beat_constant = False  # noise cannot be forecast, and normal rows can be noise
    state_key = "usual"

    def __init__(self, manifest: "Manifest") -> None:
        from gossipfl.tasks.anomaly_detection.online.thresholds import Thresholds

        super().__init__(manifest)
        columns = len(manifest.schema.target) if manifest.protection.is_plain("profiles") else 0
        self._thresholds = Thresholds(columns)

    def find_targets(self, manifest: "Manifest") -> Targets:
        from gossipfl.tasks.anomaly_detection.readings import scored_names

        return condition_targets(scored_names(manifest.schema))

    def open_predictor(self, setup: "Setup") -> "Predictor":
        from gossipfl.tasks.anomaly_detection.online.predictor import AnomalyPredictor

        return AnomalyPredictor(setup, self.named_targets(setup.manifest), self._thresholds)

    def stored_state(
        self, model: "TrainedModel", read: Callable[[str], Any], rounds: int
    ) -> "TaskState | None":
        from gossipfl.tasks.anomaly_detection.online.condition import KEPT, Condition

        condition = Condition(model.manifest.schema, read(KEPT))
        condition.begin(model)
        return condition.profiles.exported()

    def greeting(self, place: int = 0) -> bytes:
        return self._thresholds.greeting(place)

    def receive(self, peer: bytes, message: bytes) -> None:
        self._thresholds.receive(peer, message)

    def entities(self, topics: str) -> Entities:
        """Until the device knows what is normal, the state is unknown."""
        state = "{none: 'None', true: 'ON', false: 'OFF'}[value_json.unusual]"
        details = (
            "{'column': value_json.column, 'since': value_json.unusual_since_s | as_datetime | "
            "as_local | string if value_json.unusual_since_s else none}"
        )
        return {
            "unusual": problem_sensor("Unusual", state) | attributes(topics, details),
            "level": sensor("Level", "level", measured("")),
            "learnt": sensor("Learning what is normal", "learnt", PERCENT | DIAGNOSTIC),
            "normal": {
                "platform": "button",
                "name": "This was normal",
                "command_topic": f"{topics}/normal",
                "payload_press": PRESSED,
            },
        }

    def entity_values(self, predictions: Sequence[Prediction]) -> Values:
        (found,) = predictions or (Prediction(target=CONDITION),)
        is_anomaly = None if found.label is None else found.label == UNUSUAL
        since_s = whole(found.since_s if found.column else None)
        return {"unusual": is_anomaly, "unusual_since_s": since_s, **_details(found)}

    def for_programs(self, prediction: Prediction) -> Values:
        named = {"target": prediction.target, "class": prediction.label}
        return {**named, "since_s": whole(prediction.since_s), **_details(prediction)}

    @staticmethod
    def describe(prediction: Prediction, write_time: WriteTime) -> str:
        """Such as "unusual since 14:32: Pressure, expected 2.1, is 3.4"."""
        learnt = int(100 * (prediction.learnt or 0))
        label = prediction.label
        since_s = prediction.since_s
        if label is None:
            return f"learning what is normal: {learnt} %"
        if not prediction.column:
            if prediction.is_young and label == NORMAL:
                return f"{label} so far; {UNSURE}"
            return f"seems {label}, still learning: {learnt} %" if learnt < 100 else label
        since = "" if since_s is None else f" since {write_time(since_s)}"
        text = f"{label}{since}: {prediction.column}"
        found, expected = compared(prediction.measured, prediction.expected)
        if prediction.is_stuck:
            return f"{text} {describe_stuck(found, is_increase=prediction.is_increase)}"
        if finding := finding_of(prediction.column, prediction.measured, prediction.expected):
            return f"{label}{since}: {finding}"
        if prediction.is_increase and expected:
            return f"{text} added {found} in one row, expected {expected}"
        return f"{text}, expected {expected}, is {found}" if expected else text

    @staticmethod
    def heading(prediction: Prediction, *, is_alone: bool) -> str:
        return ""


def _details(found: Prediction) -> Values:
    """Readings are not sent."""
    level = None if found.level is None else round(found.level, 2)
    return {"column": found.column or None, "level": level, "learnt": percent(found.learnt)}
