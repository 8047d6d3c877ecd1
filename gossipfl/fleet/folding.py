"""Decides which devices of a large fleet a list shows, and in which order."""

from collections.abc import Iterable
from typing import Final

from attrs import frozen

from gossipfl.fleet.view import PROBLEMS, DeviceView, sort_devices

# A list is longer only if more devices need attention.
LISTED_MAX: Final = 20


@frozen
class Folding:
    """The names of the devices that a list shows, the worst first, and of all others."""

    listed: tuple[str, ...]
    folded: tuple[str, ...]


def fold_devices(machines: Iterable[DeviceView]) -> Folding:
    """All machines of a device are listed or folded together."""
    ordered = sort_devices(machines)
    names = tuple(dict.fromkeys(machine.device_name for machine in ordered))
    urgent = {machine.device_name for machine in ordered if _is_urgent(machine)}
    count = max(LISTED_MAX, len(urgent))
    return Folding(names[:count], names[count:])


def _is_urgent(machine: DeviceView) -> bool:
    """Hidden alarms do not count, because a protection hides those of all devices."""
    has_event = bool(machine.alarms or machine.fault) or machine.is_unusual
    return has_event or machine.is_silent or machine.condition in PROBLEMS
