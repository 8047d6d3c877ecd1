"""The owner's decisions that let less leave the devices. They outlast a definition that loses.

Each has a note "ID OPTION [COLUMN]" among the sealed options, with a random id. Notes stay.
So a definition that has the note without the restriction has lifted it on purpose.
"""

import secrets
from collections.abc import Sequence

from attrs import frozen

from gossipfl.cluster.privacy.terms import Privacy, parse_privacy
from gossipfl.cluster.protection import Protection
from gossipfl.data.cells.words import find_name
from gossipfl.tasks.draft_options import RESTRICTIONS, Options


@frozen
class Lacking:
    """The restrictions that a task has missed.  corrections: options of `cluster define`."""

    notes: Sequence[str]
    corrections: Sequence[Options]
    stops_growth: bool


def noted(old: Options, new: Options, *, stops_growth: bool) -> Options:
    """The new options, with a note for each restriction that the old ones lack."""
    known = old.get("without", ())
    decisions = [f"without {name}" for name in new.get("without", ()) if name not in known]
    if old.get("show_predictions") and not new.get("show_predictions"):
        decisions.append("show_predictions")
    if new.get("secure_aggregation") and not old.get("secure_aggregation"):
        decisions.append("secure_aggregation")
    if _is_stricter(new.get("privacy"), old.get("privacy")):
        decisions.append("privacy")
    if stops_growth:
        decisions.append("grow")
    return with_notes(new, [f"{secrets.token_hex(4)} {each}" for each in decisions])


def with_notes(options: Options, notes: Sequence[str]) -> Options:
    if not notes:
        return options
    return {**options, RESTRICTIONS: (*options.get(RESTRICTIONS, ()), *notes)}


def find_lacking(winner: Options, lost: Options) -> Lacking:
    """Those that were still in force in the lost options, and that the winner has never known."""
    known = winner.get(RESTRICTIONS, ())
    notes = [each for each in lost.get(RESTRICTIONS, ()) if each not in known]
    decisions = {each.partition(" ")[2] for each in notes}
    corrections: list[Options] = []
    kept = *winner.get("without", ()), *winner.get("target", ())
    for name in lost.get("without", ()):
        # Options stored by release 0.7 have no notes. There, only --use-column shows that an
        # exclusion was lifted.
        is_lifted = name in winner.get("column", ()) and f"without {name}" not in decisions
        if not (is_lifted or find_name(name, kept)):
            corrections.append({"without": (name,)})
    if "show_predictions" in decisions and not lost.get("show_predictions"):
        corrections.append({"show_predictions": False})
    if "secure_aggregation" in decisions and lost.get("secure_aggregation"):
        corrections.append({"secure_aggregation": True})
    terms = lost.get("privacy")
    present = winner.get("privacy")
    if "privacy" in decisions and _is_stricter(terms, present) and not _is_stricter(present, terms):
        corrections.append({"privacy": terms})
    return Lacking(notes, corrections, "grow" in decisions)


def _is_stricter(terms: str | None, other: str | None) -> bool:
    """Whether this value of --privacy protects more in any respect."""
    ours, theirs = (
        Protection(privacy=parse_privacy(each) if each else Privacy()) for each in (terms, other)
    )
    return bool(ours.lost_in(theirs))
