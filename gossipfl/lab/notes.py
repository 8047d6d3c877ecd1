"""Prints the notes of a simulation once, however many runs it has."""

import sys
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from gossipfl.common.listing import escaped

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.proposal import Proposal
    from gossipfl.data.schema_inference.recordings import FolderProposal


@lru_cache(maxsize=8)  # all runs of a command have the same few kinds of notes
def note_once(file: str | Path, *notes: str) -> None:
    for note in notes:
        print(f"note: {escaped(note)}", file=sys.stderr)


def note_remarks(source: object, proposal: "Proposal | FolderProposal") -> None:
    note_once(str(source), *proposal.remarks)
