"""What a node does because the cluster's signing key is on its computer."""

from pathlib import Path

from gossipfl.errors import StateError
from gossipfl.node.device import Device
from gossipfl.operator.alone import run_definer
from gossipfl.operator.directory import Operator
from gossipfl.runtime.service import run_together


async def run_duties(directory: Path, device: Device) -> None:
    """Run until cancelled."""
    try:
        operator = await device.run_blocking(Operator, directory)
    except StateError as error:
        device.observer.emit("definition.impossible", reason=str(error))
        return
    await run_together(lambda: run_definer(operator, device))
