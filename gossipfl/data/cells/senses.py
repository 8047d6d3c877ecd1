"""What the two states of a switch mean.

A sense is a device class of Home Assistant's binary sensors, such as "door", whose 1 is open. With
`INVERSE` before it, 0 and 1 change places. Values are recorded as they are sent, in any case.
"""

from typing import Final

INVERSE: Final = "not "
_DETECTED: Final = ("clear", "detected")
# Sense -> the words for 0 and for 1, separated by commas. The first ones are shown.
_WORDS: Final = {
    **dict.fromkeys(("door", "garage_door", "opening", "window"), ("closed,shut", "open,opened")),
    **dict.fromkeys(("carbon_monoxide", "gas", "glass_break", "smoke", "sound"), _DETECTED),
    **dict.fromkeys(("motion", "tamper", "vibration"), _DETECTED),
    "battery": ("normal", "low"),
    "battery_charging": ("not charging", "charging"),
    "cold": ("normal", "cold"),
    "connectivity": ("disconnected", "connected"),
    "heat": ("normal", "hot"),
    "light": ("dark,clear", "bright,detected"),
    "lock": ("locked,closed", "unlocked,open"),
    "moisture": ("dry", "wet"),
    "moving": ("not moving,stopped", "moving"),
    "occupancy": ("clear,vacant,unoccupied", "occupied,detected"),
    "plug": ("unplugged", "plugged in,plugged"),
    "power": ("unpowered", "powered"),
    "presence": ("away,absent,clear,vacant", "present,home,detected,occupied"),
    "problem": ("ok", "problem"),
    "running": ("not running,stopped", "running"),
    "safety": ("safe", "unsafe"),
    "update": ("up-to-date", "available"),
}


def sense_of_class(device_class: str, *, is_inverse: bool = False) -> str:
    """The sense of a binary sensor, or "" for an unknown device class."""
    return INVERSE * is_inverse + device_class if device_class in _WORDS else ""


def words_of(sense: str) -> tuple[list[str], ...]:
    """The words for 0 and the words for 1. Both lists are empty for an unknown sense."""
    sides = _WORDS.get(sense.removeprefix(INVERSE))
    if sides is None:
        return [], []
    return tuple(side.split(",") for side in sides[:: -1 if sense.startswith(INVERSE) else 1])
