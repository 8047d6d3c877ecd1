"""Reinforcement learning on a running node. Its return takes the place of a prediction."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from gossipfl.tasks.live.entities import Entities, Values, measured, sensor, significant
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import RETURN, NewestRow, Prediction
from gossipfl.tasks.live.targets import Targets

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.common.arrays import Vector
    from gossipfl.learning.learner import Evaluation
    from gossipfl.tasks.reinforcement.task import NodeLearner


class Live(LiveTask):
    """See `LiveTask`."""

    must_beat_constant = False
    has_units = False
    is_measured = True

    def find_targets(self, manifest: "Manifest") -> Targets:
        return Targets((RETURN,), (), ("",))

    def observe(self, learner: "NodeLearner", now_s: float) -> NewestRow:
        doing = f"{learner.exploration:.0%} of the actions are random"
        if not learner.exploration:
            doing = "follows the cluster's policy" if learner.steps else "waits for a policy"
        note = f"{learner.steps:,} steps, {learner.episodes:,} episodes; {doing}"
        note += "; too slow to vote on releases" * learner.is_slow
        if learner.squeezed:
            note += (
                f"; {learner.squeezed[0]:.40} uses a small part of its bounds: narrow the "
                "observation_space, and create the cluster again"
            )
        found = Prediction(
            task="reinforcement", target=RETURN, value=learner.recent_return, note=note
        )
        return NewestRow(row_s=now_s, predictions=(found,))

    def judge_release(self, learner: "NodeLearner", parameters: "Vector") -> "Evaluation":
        return learner.play(parameters)

    def close(self, learner: "NodeLearner | None") -> None:
        if learner is not None:  # seeds and viewers have none
            learner.close()

    def entities(self, topics: str) -> Entities:
        return {"prediction_0": sensor("Return", "prediction_0", measured(""))}

    def entity_values(self, predictions: Sequence[Prediction]) -> Values:
        return {"prediction_0": significant(predictions[0].value) if predictions else None}

    @staticmethod
    def status_lines(prediction: Prediction, rows: str) -> list[tuple[str, str]]:
        return [("acts", "in an environment; its steps stay on this device")]
