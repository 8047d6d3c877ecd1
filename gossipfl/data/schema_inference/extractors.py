"""Gives the schema of a new model its feature extractor."""

from collections.abc import Callable

import attrs

from gossipfl.common.arrays import Float32Array
from gossipfl.data.schema import Schema
from gossipfl.data.signals.choice import Wanted, is_long
from gossipfl.data.signals.extractor import CHANNELS_MAX, FeatureExtractor, Form


def form_for(schema: Schema, wanted: Wanted) -> Form | None:
    """The feature extractor that the user has chosen, or that suits the examples."""
    if wanted != "auto" and wanted != "auto small":  # this narrows the type
        return None if wanted == "none" else wanted
    # The values of a slow log follow from its newest rows, which the features would not show.
    is_log = schema.step_s or schema.grid or schema.windowing.horizon
    has_numbers = all(rule.kind != "clock" for rule in schema.recipe)
    shape = schema.shape
    if (schema.is_signal or schema.captures) and len(shape) == 2 and shape[1] <= CHANNELS_MAX:
        shape = (shape[0], 1)  # no image, however many channels it has
    if is_log or not (has_numbers and is_long(shape)):
        return None
    return "full" if wanted == "auto" else "small"


def with_extractor(schema: Schema, wanted: Wanted, sample: Callable[[], Float32Array]) -> Schema:
    """The schema with a feature extractor, if it gets one. Raises ConfigError.

    sample: makes some examples f32[n, readings] of the schema.
    """
    form = form_for(schema, wanted)
    if form is None:
        return schema
    windows = sample()
    shaped = windows.reshape(len(windows), schema.shape[0], -1)
    dimensions = shaped.shape[1:] if len(schema.shape) == 1 else schema.dimensions
    return attrs.evolve(
        schema, front_end=FeatureExtractor.measure(form, shaped), dimensions=dimensions
    )
