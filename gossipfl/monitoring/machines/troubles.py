"""Finds the problems of a node, or of one of its machines."""

from typing import Final

from gossipfl.fleet.groups import group_problem
from gossipfl.fleet.view import Silent
from gossipfl.fleet.vitals import Trouble
from gossipfl.jobs.context import JobContext
from gossipfl.learning.divergence import USELESS
from gossipfl.learning.quality import CLASS_ROWS_MIN, beats_largest_class, is_useless

# Problems that only follow from another one, and whose advice would mislead.
_EFFECTS: Final = {
    Trouble.QUESTION: (Trouble.FILE_REFUSED, Trouble.UNKNOWN_CLASS, Trouble.UNTAUGHT),
    Trouble.NONSENSE: (Trouble.USELESS, Trouble.ERROR_GROWN),
}


def find_troubles(context: JobContext, rounds: int) -> Trouble:
    """The problems of this node.

    rounds: of its model.
    """
    progress = context.progress
    counts = context.observer.counts
    silent = {each.source for each in progress.silences}
    has_rows = (progress.validation_rows or CLASS_ROWS_MIN) >= CLASS_ROWS_MIN
    has_high_loss = is_useless(progress.validation_loss, progress.constant_loss, rounds)
    is_at_chance = has_high_loss and not beats_largest_class(progress.hits)
    # The loss is that without the quick layer. After a change, the answers are far better.
    is_at_chance &= not progress.is_corrected
    found = {
        Trouble.TWIN: "" in progress.present_twins(),
        Trouble.SOURCE: bool(progress.source_problems),
        Trouble.NO_ROWS: Silent.ROWS in silent,
        Trouble.NO_READINGS: Silent.SENSOR in silent,
        Trouble.TRAINING: progress.trouble not in (None, USELESS),
        Trouble.DATA_LOST: progress.is_data_lost,
        Trouble.FILE_REFUSED: bool(progress.refused_files),
        Trouble.DISK: context.journal.is_refused or bool(context.store.refused),
        Trouble.UNKNOWN_CLASS: bool(context.unknown_classes.keys() - context.awaited_classes),
        Trouble.ERROR_GROWN: progress.growth is not None,
        Trouble.USELESS: progress.trouble == USELESS or (has_rows and is_at_chance),
        Trouble.DEFINITION: bool(context.definitions and context.definitions.obstacle),
        Trouble.FIRMWARE: progress.needs_firmware,
        Trouble.CHIP: progress.is_chip("silent") and not progress.needs_firmware,
        Trouble.GROUP: group_problem(progress.group) is not None,
        Trouble.UNTAUGHT: progress.is_untaught,
        Trouble.CLOCK: counts["clock.behind"] > counts["clock.right"],
    }
    found |= {each.trouble: True for each in context.column_problems}
    for cause, effects in _EFFECTS.items():
        if cause in found:
            found |= dict.fromkeys(effects, False)
    return Trouble(sum(trouble for trouble, applies in found.items() if applies))
