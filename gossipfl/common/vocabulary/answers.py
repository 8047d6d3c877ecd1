"""Does a word mean yes or no, and does it say that the readings beside it are not valid?"""

import re
from typing import Final

from gossipfl.common.vocabulary.names import has_part, has_word, is_only, name_key

_ANSWERS: Final = {"1": True, "yes": True, "true": True, "0": False, "no": False, "false": False}
# As classes, single letters are more likely names.
_MARKS: Final = {
    **dict.fromkeys(("1.0", "y", "x", "ja"), True),
    **dict.fromkeys(("0.0", "n", "nein"), False),
}

_INVALID: Final = (
    "reject(?:ed)?|invalid(?:ated)?|not valid|cancell?ed|void(?:ed)?|withdrawn|retracted|deleted"
    "|discarded|superseded|ung(?:ü|ue?)ltig|storniert|verworfen|abgelehnt"
)
# Other errors are those of a machine, whose readings then matter most.
_UNREAD: Final = (
    r"(?i)time[d ]*out|invalid|crc|checksum|disconnected|no[t _]+(?:resp|found|connected|data)"
    r"|(?:read|sensor).{0,20}(?:fail|err|fault)|fail.{0,20}read"
)
_FAILURE: Final = r"(?i)(?<!no[ _])(?:\berr|error|fail|fault\b|time[d ]*out|exception)"
# Instruments write "OL" for an overload.
_FAILED: Final = r"(?i)ol|overflow|none|err|error|fail|failed|fault|timeout|invalid|disconnected"
_TEXT_MAX: Final = 100

_names_valid: Final = is_only("(?:is )?valid|g(?:ü|ue?)ltig")
_names_invalid: Final = is_only(rf"(?:is )?(?:{_INVALID})")
_begins_invalid: Final = has_word(rf"^(?:{_INVALID})")
_names_status: Final = has_word(r"\w*status|state|flag|qualifier|qc|validity|validation|approval")
# A rejected lot has a true result, and one that a model needs most. So has one that has "failed".
_names_product: Final = has_word(r"lot|batch|charge\w*|product|part|order|spec")
# It tells why the values beside it have failed.
names_explanation: Final = has_part("valid|ok$|success|err|fault|code|status|quality|alarm|online")
# Beside such a key, a bad "quality" is that of the air.
names_air: Final = has_part(r"air|aqi|iaq|co ?2|voc|pm ?\d")


def answer_of(label: str) -> bool | None:
    """For a class whose target is a question, such as `fault`. None for other classes."""
    return _ANSWERS.get(name_key(label))


def flag_of(cell: str) -> bool | None:
    """For a cell with which somebody has marked a line. None for other cells."""
    return _MARKS.get(name_key(cell), answer_of(cell))


def marks_invalid(heading: str, cell: str) -> bool:
    """Whether a laboratory calls a line invalid with this cell."""
    heading = heading[:_TEXT_MAX]
    if _names_valid(heading) or _names_invalid(heading):
        return flag_of(cell) is _names_invalid(heading)
    is_status = _names_status(heading) and not _names_product(heading)
    return is_status and _begins_invalid(cell[:_TEXT_MAX])


def means_failed(cell: str) -> bool:
    """Whether a word stands in place of a reading."""
    return re.fullmatch(_FAILED, cell) is not None


def means_unread(error: str) -> bool:
    """Whether the text of an error says that a sensor could not be read."""
    return re.search(_UNREAD, error[:_TEXT_MAX]) is not None


def reports_failure(key: str, text: str) -> bool:
    """Whether a text of a message without readings says that the device has failed."""
    if key in ("alive", "online", "connected"):
        return text.lower() == "false"
    is_fine = re.match(r"(?i)(?:no\b|no_|none|ok|false|0|$)", text)
    return not is_fine and re.search(_FAILURE, f"{key} {text[:_TEXT_MAX]}") is not None
