"""Classification on a running node."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from gossipfl.tasks.live.entities import (
    DIAGNOSTIC,
    PERCENT,
    STATE_MAX,
    Entities,
    Values,
    out_of_range,
    percent,
    sensor,
)
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.targets import Targets

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest

# Home Assistant takes these states for the lack of a value.
RESERVED: Final = ("None", "unknown", "unavailable")
_AS_CLASS: Final = " (class)"


class Live(LiveTask):
    """Shows the class of the newest row, and its probability."""

    targets: Targets

    def find_targets(self, manifest: "Manifest") -> Targets:
        return Targets(manifest.schema.target, manifest.schema.classes)

    def entities(self, topics: str) -> Entities:
        name = f"Predicted {self.targets.names[0]}"
        options = _options(self.targets.classes) | out_of_range(topics)
        return super().entities(topics) | {
            "prediction": sensor(name, "prediction", options),
            "probability": sensor(f"{name}: probability", "probability", PERCENT | DIAGNOSTIC),
        }

    def entity_values(self, predictions: Sequence[Prediction]) -> Values:
        (found,) = predictions or (Prediction(target=""),)
        label = found.label and found.label[:STATE_MAX]
        return {"prediction": label, "probability": percent(found.share)}


def _options(classes: Sequence[str]) -> dict[str, Any]:
    """The states of a sensor for classes. Programs get the names unchanged."""
    shown = [label + _AS_CLASS if label in RESERVED else label[:STATE_MAX] for label in classes]
    found: dict[str, Any] = {"device_class": "enum", "options": shown}
    if any(label in RESERVED for label in classes):
        found["value_template"] = (
            f"{{{{ value_json.prediction }}}}"
            f"{{{{ '{_AS_CLASS}' if value_json.prediction in {list(RESERVED)} else '' }}}}"
        )
    return found
