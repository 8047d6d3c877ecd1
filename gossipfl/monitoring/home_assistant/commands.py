"""Reads the commands by which programs at the broker give labels."""

import json
import math
from datetime import datetime
from typing import Any, Final

from gossipfl.common.local_time import timestamp
from gossipfl.errors import ConfigError
from gossipfl.fleet.words import present_zone

COMMAND_BYTES_MAX: Final = 1024
_FORM: Final = 'send a word, or {"word": WORD, "since": TIME, "until": TIME}'


def parse_command(payload: bytes) -> tuple[str, float | None, float | None]:
    """The word of a command, and its Unix times. Raises ConfigError."""
    try:
        if len(payload) > COMMAND_BYTES_MAX:
            raise ValueError
        text = payload.decode().strip()
        found = json.loads(text) if text[:1] in '{["' else {"word": text}
    except ValueError, RecursionError:
        raise ConfigError(f"the command is not valid: {_FORM}") from None
    # With a misspelt "since", the word would go to the latest event.
    is_known = isinstance(found, dict) and found.keys() <= {"word", "since", "until"}
    if not is_known or not isinstance(found.get("word"), str):
        raise ConfigError(f"the command has other keys, or no word: {_FORM}")
    return found["word"], _time(found, "since"), _time(found, "until")


def _time(command: dict[str, Any], key: str) -> float | None:
    if key not in command:
        return None
    text = str(command[key])
    try:
        if "-" in text[1:]:
            then = datetime.fromisoformat(text)
            time_s = timestamp(then, present_zone())
        else:
            time_s = float(text)
    except ValueError, OverflowError, OSError:
        time_s = math.nan
    if not math.isfinite(time_s):
        raise ConfigError(
            f"“{key}” is no time: write 2027-01-12T21:17+01:00, or seconds since 1970"
        )
    return time_s / 1000 if 1e12 <= time_s < 1e13 else time_s  # 13 digits are milliseconds
