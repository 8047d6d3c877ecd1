"""Says how far the quick layer changes a job's answers. It never leaves the device."""

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.fleet.status import QuickLayerStatus
from gossipfl.jobs.answering.model import AnsweringModel


def report_quick_layer(answering: AnsweringModel) -> QuickLayerStatus | None:
    """None unless it changes the answers to many stored rows."""
    manifest = answering.rows_manifest
    effect = None if answering.correction() is None else answering.quick.effect()
    if manifest is None or effect is None:
        return None
    note = f"the newest lessons change the answer for {100 * effect.share:.0f} % of the stored rows"
    if effect.size is not None:
        schema = manifest.schema
        number = f"{effect.size:,.0f}" if effect.size >= 100 else f"{effect.size:.2g}"
        note += f", by {number} {schema.units[effect.lane]}".rstrip()
        if schema.values > 1:
            note += f" in {without_unit(schema.value_names[effect.lane])}"
        note += " on average"
    return QuickLayerStatus(changed_share=effect.share, mean_change=effect.size, note=note)
