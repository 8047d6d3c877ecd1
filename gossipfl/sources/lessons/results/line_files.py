"""Reads the stores of releases 0.8 and 0.9: files with a checksum and JSON in each line."""

import json
import zlib
from contextlib import suppress
from typing import Final

from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.results.matching import Key, Result

# Those releases have shortened a file at a quarter of this.
BYTES_MAX: Final = 32 * 2**20
# They have also given a time to readings that came without one: that of the call.
ARRIVAL_S: Final = 1.0


def read_lines(content: bytes) -> tuple[list[Result], int]:
    """The last entry of each key, the newest last, and the number of damaged lines.

    A withdrawal has neither values nor readings.
    """
    results: dict[Key, Result] = {}
    damaged = 0
    for line in filter(None, content.split(b"\n")):
        result = _decode(line)
        if result is None:
            damaged += 1
            continue
        results.pop(result.key, None)
        results[result.key] = _with_stated_time(result)
    return [*results.values()], damaged


def count_lines(content: bytes) -> tuple[int, int]:
    """The numbers of sound and of damaged lines."""
    lines = [*filter(None, content.split(b"\n"))]
    sound = sum(_decode(line) is not None for line in lines)
    return sound, len(lines) - sound


def _decode(line: bytes) -> Result | None:
    checksum, _, body = line.partition(b" ")
    with suppress(ValueError, TypeError):
        if int(checksum, 16) == zlib.crc32(body):
            since_s, until_s, values, given_s, units, name, rows, *later = json.loads(body)
            spellings = tuple(later[0]) if later else ()
            return Result(
                since_s, until_s, tuple(values), given_s, tuple(units), name, tuple(rows), spellings
            )
    return None


def _with_stated_time(result: Result) -> Result:
    time_s = result.readings[-1].get(MOMENT) if result.readings else None
    if isinstance(time_s, float | int) and abs(time_s - result.since_s) > ARRIVAL_S:
        return result._replace(time_s=time_s)
    return result
