"""Parses JSON, also with the faults of programs that print it by hand."""

import json
import re
from typing import Any, Final

from gossipfl.data.records.values import LeftOut

DEPTH_MAX: Final = 8
TOO_DEEP: Final = LeftOut(f"nested deeper than {DEPTH_MAX} levels")
INVALID: Final = LeftOut("invalid JSON")
# Strings are matched, so that their content stays.
_LOOSE: Final = re.compile(
    r"(\"(?:[^\"\\]|\\.)*+\"?)|'([^'\"\\]*+)'|([-+]?\b(?i:nan|inf|infinity|ovf|none|undefined)\b)"
    r"|\b(True|False)\b|,(?=\s*+[}\]])"
    # Numbers such as `021.` and `.5`, and words whose quotes a shell has removed.
    r"|(?<![\w.])(\d++\.?\d*+|\.\d++)(?![\w.:-])|(?<![\w.])([^\W\d][\w .-]*+)"
)
# A string, or a member's value that is a template's variable, empty, or without quotes.
_MEMBER: Final = re.compile(
    r"\"(?:[^\"\\]|\\.)*+\"?"
    r"|(?<=\"):\s*+(?:(\$?\{\{?[\w. ]++\}\}?)|([^\"'{}\[\],:]*+))(?=\s*+(?:\}|,\s*+[\"}]))"
)


def load_json(text: str, *, mends: bool = True) -> Any:
    """The document, or a `LeftOut` that equals INVALID and says where the fault is.

    mends: whether it also takes `nan`, a comma at the end, and other quotes or none.
    """
    try:
        return json.loads(text)
    except RecursionError:
        return TOO_DEEP
    except json.JSONDecodeError as error:
        # No excerpt: it could be a password without the key that marks it as one.
        is_cut = error.pos >= len(text.rstrip()) or error.msg.startswith("Unterminated")
        where = f"at character {error.pos + 1} of {len(text)}"
        where = f"it ends too early, after {len(text)} characters" if is_cut else where
    except ValueError:
        where = "a number is too long"
    if not mends:
        return LeftOut(INVALID.reason, where)
    text = re.sub("[“”]", '"', text)
    found = _load_loosely(text)
    found = _load_loosely(_MEMBER.sub(_mended, text)) if found is INVALID else found
    return LeftOut(INVALID.reason, where) if found is INVALID else found


def _load_loosely(text: str) -> Any:
    try:
        return json.loads(_LOOSE.sub(_as_json, text), strict=False)
    except ValueError, RecursionError:
        return INVALID


def _mended(member: re.Match[str]) -> str:
    """One broken member does not cost the others."""
    if member.lastindex is None or _load_loosely(member[0][1:]) is not INVALID:
        return member[0]
    return f":{json.dumps((member[2] or '').strip() or None)}"


def _as_json(found: re.Match[str]) -> str:
    if found[2] is not None:
        return f'"{found[2]}"'
    if found[5]:
        return str(int(found[5]) if found[5].isdecimal() else float(found[5]))
    if found[6]:
        word = found[6].strip()
        return word if word in ("true", "false", "null") else f'"{word}"'
    return found[1] or ("null" if found[3] else (found[4] or "").lower())
