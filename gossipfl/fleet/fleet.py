"""What pages and metrics need of a program that watches a cluster."""

from typing import Protocol

from gossipfl.fleet.notes.notes import Note
from gossipfl.fleet.view import FleetView
from gossipfl.tasks.teaching.labels import Label


class Fleet(Protocol):
    """All devices of a cluster, as this program sees them now."""

    def view(self) -> FleetView:
        """The devices at this moment."""

    async def changed(self) -> None:
        """Returns after the next change of the view. Several changes at once count as one."""

    def notes(self, name: str) -> list[Note]:
        """What has happened to the device of this name, the newest last.

        Empty if there is no such device.
        """


class Steering(Protocol):
    """What the operator can change. It exists only where the authority key lies.

    Each method returns one sentence about what was done, and raises GossipFLError otherwise.
    """

    async def revoke(self, name: str) -> str:
        """Exclude a device from the cluster."""

    async def renew(self, name: str) -> str:
        """Give a device a new certificate. It gets it now, or when it is back."""

    async def publish(self, model: str) -> str:
        """Release a model file of this computer, in the usual stages.  model: its path."""

    async def roll_back(self, number: str) -> str:
        """Withdraw this release of a model, or nothing if another one has to go first."""


class Labelling(Protocol):
    """What people say about machines. A node does it itself, and a viewer asks the machine's node.

    machine: the name of its `DeviceView`. Times are Unix times.
    Changes return one sentence about what was done. All methods raise GossipFLError.
    """

    async def labels(self, machine: str) -> tuple[Label, ...]:
        """Those of a machine, the newest last."""

    async def label(
        self, machine: str, word: str, since_s: float | None = None, until_s: float | None = None
    ) -> str:
        """Name a stretch, or call it NORMAL. No start: the latest event. No end: until now."""

    async def correct(
        self,
        machine: str,
        number: int,
        word: str | None = None,
        since_s: float | None = None,
        until_s: float | None = None,
    ) -> str:
        """Change what is given of a label."""

    async def withdraw(self, machine: str, number: int) -> str:
        """Remove a label, and all that it has taught."""
