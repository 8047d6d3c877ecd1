"""Wi-Fi scans in a row of rooms. Each has only the access points that it hears, about seven."""

import numpy as np


def room_names(count: int) -> list[str]:
    return [f"room {chr(ord('a') + place)}" for place in range(count)]


def scan(rng: np.random.Generator, rooms: list[str], room: str) -> dict[str, int]:
    place = 20 * rooms.index(room) + rng.uniform(4, 16)
    distances = np.abs(5 * np.arange(4 * len(rooms)) - place)
    levels = rng.normal(-35 - 35 * np.log10(1 + distances), 3)
    return {f"ap{point:02d}": round(level) for point, level in enumerate(levels) if level > -80}
