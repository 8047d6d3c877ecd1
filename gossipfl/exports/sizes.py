"""The size of what `gossipfl export` writes, by which an owner chooses a chip."""

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.errors import ConfigError
from gossipfl.exports.c_source import c_header
from gossipfl.learning.models.sizes import DEVICE_PARAMETERS_MAX


def exported_bytes(model: UsableModel) -> int:
    """The constants of its C header. That of its model file if it is no model for a chip."""
    return _measure(model)[0]


def offer_shared(model: UsableModel) -> list[str]:
    """A line for the export of a device's own model."""
    shared = _shared_of(model)
    if shared is None:
        return []
    size, form = _measure(shared)
    return [f"it is this device's own model; --shared writes the cluster's: {size:,} bytes {form}"]


def _shared_of(model: UsableModel) -> TrainedModel | None:
    """None if the export is the shared model, as with differential privacy."""
    written = model.folded()
    if isinstance(written, TrainedModel) and written.has_shared:
        return written.as_shared()
    return None


def _measure(model: UsableModel) -> tuple[int, str]:
    pictures = model.manifest.schema.pictures
    is_pretrained = pictures is not None and pictures.is_pretrained
    # The text of a larger header would take seconds.
    if model.manifest.model().parameters <= DEVICE_PARAMETERS_MAX and not is_pretrained:
        try:
            written = model.faded() if isinstance(model, TrainedModel) else model
            return c_header(written.folded(), "model").constant_bytes, "of constants in C"
        except ConfigError:  # an anomaly detector that is still learning has no header
            pass
    return len(model.encode()), "as a model file"
