"""A colour for each predicted class, the same on all devices, on pages and in terminals."""

from typing import Final

from gossipfl.common.vocabulary.conditions import calm_rank, means_resting
from gossipfl.fleet.view import FleetView

# Colours are numbers. The page and the terminal each have a list of them.
RESTING: Final = 0
WELL: Final = 1
# For classes without a known meaning.
OTHERS: Final = range(2, 8)
# Shared by all classes for which no colour is left.
REST: Final = 8
# Calm colours for the second class with the same meaning.
_SECOND: Final = {RESTING: 6, WELL: 4}


def choose_colours(view: FleetView) -> dict[str, int]:
    """The colour of each class that a device has shown in the last day, in the order of colours.

    The colours follow from the order of the model's classes. So all pages have the same ones, and
    a class keeps its colour when others appear.
    """
    seen = {
        label
        for device in view.devices
        for prediction in device.predictions
        for label in (prediction.label, *prediction.day)
        if isinstance(label, str)
    }
    classes = [*view.classes, *sorted(seen - {*view.classes})]
    if len(classes) > REST:  # most of them may never appear
        classes = [each for each in classes if each in seen]
    colours: dict[str, int] = {}
    # If several classes mean the same, the best name has its colour.
    ranks = {each: rank for each in classes if (rank := calm_rank(each)) is not None}
    for label in sorted(ranks, key=ranks.__getitem__):
        meaning = RESTING if means_resting(label) else WELL
        found = [each for each in (meaning, _SECOND[meaning]) if each not in colours.values()]
        if found:
            colours[label] = found[0]
    left = [each for each in (*OTHERS, WELL, RESTING) if each not in colours.values()]
    for label in classes:
        if label not in colours:
            colours[label] = left.pop(0) if left else REST
    return {label: colours[label] for label in sorted(seen, key=lambda each: (colours[each], each))}


def meaning_of(label: str) -> int | None:
    """RESTING, WELL, or None for all other classes."""
    if calm_rank(label) is None:
        return None
    return RESTING if means_resting(label) else WELL
