"""Regression on a running node. Several labels that are 0 or 1 count as values, too."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from attrs import evolve

from gossipfl.tasks.live.entities import (
    PERCENT,
    Entities,
    Values,
    finite,
    measured,
    out_of_range,
    percent,
    sensor,
)
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.targets import Targets

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest


class Live(LiveTask):
    """Shows each value. Its key is its place, because names can be any text."""

    targets: Targets

    def find_targets(self, manifest: "Manifest") -> Targets:
        if manifest.model().loss == "binary":
            return Targets(manifest.schema.value_names, ("0", "1"), has_labels=True)
        return evolve(super().find_targets(manifest), increases=tuple(manifest.schema.increases))

    def entities(self, topics: str) -> Entities:
        found = super().entities(topics)
        kinds = [PERCENT for _ in self.targets.names]
        if not self.targets.has_labels:
            kinds = [measured(unit) for unit in self.targets.units]
            found["quality"] = sensor("Error", "error", kinds[0])
        kinds[0] = kinds[0] | out_of_range(topics)
        for place, (name, kind) in enumerate(zip(self.targets.names, kinds, strict=True)):
            found[f"prediction_{place}"] = sensor(f"Predicted {name}", f"prediction_{place}", kind)
        return found

    def entity_values(self, predictions: Sequence[Prediction]) -> Values:
        values = [*map(_number, predictions)] or [None] * len(self.targets.names)
        return {f"prediction_{place}": value for place, value in enumerate(values)}


def _number(found: Prediction) -> float | None:
    """The value, or the probability that a label is 1. None if the owner wants it to be clearer."""
    if found.share is None:
        return finite(found.value)
    if found.is_unsure:
        return None
    return percent(1 - found.share if found.label == "0" else found.share)
