"""The result of one check of `gossipfl doctor`."""

from typing import Literal

from attrs import evolve, frozen

Verdict = Literal["ok", "warning", "failed"]


@frozen
class Finding:
    """The result of one check.

    verdict: "failed" if a node cannot work well, "warning" for a disadvantage or a future fault.
    remedy: what the user can do; empty for "ok".
    """

    check: str
    verdict: Verdict
    text: str
    remedy: str = ""

    def of(self, machine: str) -> Finding:
        """With the name of the machine, if the device has several."""
        return evolve(self, text=f"{machine}: {self.text}") if machine else self
