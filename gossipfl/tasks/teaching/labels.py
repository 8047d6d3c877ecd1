"""What people say about a machine, and what the cluster says in return."""

from typing import Final

from attrs import frozen

from gossipfl.tasks.live.predictions import Fault as Fault

# The word for a stretch without a fault.
NORMAL: Final = "normal"


@frozen(kw_only=True)
class Label:
    """A person's word for a stretch of one machine.

    number: unique on the device, and never used again.
    since_s, until_s, given_s: Unix times of the stretch, and of the last change of the label.
    unused: why the label teaches nothing, with the remedy, or "".
    """

    number: int
    machine: str
    word: str
    since_s: float
    until_s: float
    given_s: float
    unused: str = ""


@frozen(kw_only=True)
class Recognised:
    """A stretch of the past that a word fits.  until_s: None while it lasts."""

    word: str
    is_sure: bool
    since_s: float
    until_s: float | None
