"""Turns the bytes of a message into a document, whatever their format."""

import re
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

from gossipfl.common.vocabulary.layouts import names_prose
from gossipfl.data.records.documents.layouts import is_moment, sample_keys, time_key, unix_seconds
from gossipfl.data.records.documents.loading import load_json
from gossipfl.data.records.values import LeftOut
from gossipfl.sources.mqtt.texts import unpack
from gossipfl.sources.mqtt.wishes import Layout

PAYLOAD_BYTES_MAX: Final = 65_536
BINARY: Final = LeftOut("binary data")
OTHER_SIZE: Final = LeftOut("its length does not fit binary=")
TOO_LONG: Final = LeftOut(f"longer than {PAYLOAD_BYTES_MAX // 1024} kB")
_NUMBER: Final = re.compile(rb"-?[\d.]+")
_CONTROLS: Final = re.compile(rb"[\x00-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f\x7f]")
# A small integer, whose high bytes look like the end of a text in C.
_SMALL: Final = re.compile(rb"(?s).\0|..\0\0|..\0{6}")
# Older firmware writes °C in Latin-1.
_LATIN: Final = re.compile(rb"[\t\n\r -~\xb0\xb2\xb3\xb5]{3,}")
_ONLINE: Final = {"online": True, "alive": True} | dict.fromkeys(
    ("offline", "dead", "died", "lost", "gone", "connection lost", "lost connection"), False
)
_MAY_BE_STATUS: Final = re.compile(rb"(?i)line|alive|dead|died|lost|gone|connected\W+[tf]")
# Only in topics that carry nothing else. A charger's `status` can be "disconnected".
_ALIVE: Final = _ONLINE | {
    **dict.fromkeys(("true", "1", "on", "connected", "yes", "available", "up"), True),
    **dict.fromkeys(("ready", "init", "sleeping", "alert", "asleep", "awake"), True),
    **dict.fromkeys(("false", "0", "off", "disconnected", "no", "unavailable", "down"), False),
}
_STATUS_BYTES_MAX: Final = 300


def read_text(payload: bytes) -> str | None:
    """None for binary data. Firmware in C can send the zero that ends its text."""
    payload = payload.rstrip(b"\0") or payload
    try:
        return payload.decode().lstrip("\ufeff").strip()
    except UnicodeDecodeError:
        return payload.decode("latin-1").strip() if _LATIN.fullmatch(payload) else None


def read_payload(payload: bytes, known: str = "", decimal: str = "") -> Any:
    """A document for `flatten`. See `unpack` for the arguments."""
    if len(payload) > PAYLOAD_BYTES_MAX:
        return TOO_LONG if payload.lstrip()[:1] in b"{[" else BINARY
    if _NUMBER.fullmatch(payload):
        return payload.decode()
    text = read_text(payload)
    if text is None or _SMALL.fullmatch(payload):
        return BINARY
    if text.startswith(('"{', '"[')):  # JSON that was encoded twice
        inner = load_json(text)
        text = inner if isinstance(inner, str) else text
    is_object = text.startswith("{") and text.endswith("}")
    if not is_object and _CONTROLS.search(payload.rstrip(b"\0") or payload):
        return BINARY
    is_log = names_prose(known) and not text.startswith("{")
    return text if is_log else unpack(text, known, decimal)


def read_binary(payload: bytes, layout: Layout) -> Any:
    """Its numbers. The layout can repeat, and the bytes can be written in hexadecimal."""
    if len(payload) == 2 * layout.size and re.fullmatch(rb"[\da-fA-F]+", payload):
        payload = bytes.fromhex(payload.decode())
    if not 0 < len(payload) <= PAYLOAD_BYTES_MAX or len(payload) % layout.size:
        return OTHER_SIZE
    # Seven digits are all that float32 has.
    digits = 7 if "f" in layout.format and "d" not in layout.format else 17
    rows = [
        [float(f"{each:.{digits}g}") if type(each) is float else each for each in row]
        for row in layout.rows(payload)
    ]
    found = [row[0] if len(row) == 1 else row for row in rows]
    return found[0] if len(found) == 1 else found


def read_status(payload: bytes, *, is_certain: bool) -> bool | None:
    """Whether a device is online, or None if the payload says something else.

    is_certain: the topic carries nothing else.
    """
    if len(payload) > _STATUS_BYTES_MAX or not (is_certain or _MAY_BE_STATUS.search(payload)):
        return None
    found = read_payload(payload)
    if isinstance(found, dict):
        for key in ("online", "connected", "alive"):
            if found.get(key) in (0, 1) and (is_certain or len(found) == 1):
                return bool(found[key])
        found = next((found[key] for key in ("state", "status", "value") if key in found), None)
    return (_ALIVE if is_certain else _ONLINE).get(
        str(found).strip('"!.').lower().replace("_", " ")
    )


def is_of_sample(document: object) -> bool:
    """Whether its time has a key such as `sampled_at`. Meters write `measured_at` too."""
    if not isinstance(document, dict):
        return False
    keys = (key for key in sample_keys(tuple(document)) if is_moment(document[key]))
    return next(keys, "").lower().startswith(("sampl", "collect"))


def stated_time(document: object) -> float | None:
    """The Unix time that a document states for itself. One without a zone is local."""
    if not isinstance(document, dict):
        return None
    of_sample = [key for key in sample_keys(tuple(document)) if is_moment(document[key])]
    value = document.get(of_sample[0] if of_sample else time_key(document) or "")
    if not is_moment(value):
        return None
    with suppress(ValueError, OverflowError, OSError):
        text = str(value)
        return unix_seconds(text) if text[4] != "-" else datetime.fromisoformat(text).timestamp()
    return None
