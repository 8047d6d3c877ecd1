"""Recognises the files in a folder without an inventory, as releases up to 0.7 leave it.

Both name and content must fit. Files of later releases need no entry here.
"""

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.inventory import Fingerprint
from gossipfl.common.systems import system

_START_BYTES: Final = 4096
_DAY_BYTES_MAX: Final = 16_000_000
_BYTE_ORDER_MARK: Final = b"\xef\xbb\xbf"
# Keys, signatures and checksums have no fixed beginning. They are neither text nor ZIP or gzip.
_BINARY: Final = rb"\Z|(?!PK\x03\x04|\x1f\x8b\x08).*?([\0-\x08\x0e-\x1f]|(^|[\0-\x7f])[\x80-\xaf])"
# The beginning of the content, by the name.
_FORMS: Final = {
    r"device\.key": rb".{32}\Z",
    r"stamp": rb".{16}\Z",
    r"admission\.join|joining|\.invited\.join": rb"GFLJOIN",
    r"state\.db": rb"SQLite format 3\0|\Z",
    r"state\.db\.(backup|damaged-\d+)|labels(\.copy|\.damaged)?|words|archive": _BINARY,
    r"revocations|definition(\.adopted)?|enrolment|inviter|knocks|sent": _BINARY,
    r"(split|windows)(-[^.]+)?": _BINARY,
    r"(format|alarm-columns)(-.+)?": rb"[\x80-\x9f\xdc\xde]",
    r"maintenance(-.+)?|disclosed": rb"\[[][]",
    r"regions(-.+)?": rb'\{(\}|".*"region")',
    r"release|groups|privacy\.rows": rb"gossipfl (release|used rows) \d",
    r"used-invitations": rb"GFLKNOCK",
    r"own-cluster|inviting": rb"/[^\n]*\Z",
    r"events\.jsonl(\.1)?": rb'\{"time_s": [^\n]*"event": ',
    r"clock|lock|compiling\.lock|rotate|leaving|nowhere|unanswered|[0-9a-f]{16,}": rb"\Z",
    r"[0-9a-f]{12}-\d+\.picture": rb"\x93\x93",
    r"\.(columns|index|labelled|successors|unfinished|cameras)": _BINARY + rb"|[{[]",
    r"\.(machine|step)": rb"[^\n]*\Z",
    r".+\.kernel": _BINARY,
}
_DAY_NAME: Final = r"day-\d{4}-\d\d-\d\d(_\d{6})?\.csv"
# A power cut can have torn the last line.
_DAY: Final = rb"time,[^\r\n]*\n(?:[\d-]{10}T[\d:.]+Z,[^\r\n]*\n)*+[^\n]*"


def is_older_name(name: str) -> bool:
    return any(re.fullmatch(pattern, name) for pattern in (*_FORMS, _DAY_NAME))


def recognise(path: Path) -> Fingerprint | None:
    """The entry that an inventory would have for this file, or None if it is in doubt."""
    if path.is_symlink() or not path.is_file():
        return None
    with suppress(OSError), path.open("rb") as file:
        if re.fullmatch(_DAY_NAME, path.name):
            return _recognise_day(path, file.read(_DAY_BYTES_MAX))
        for name, form in _FORMS.items():
            if re.fullmatch(name, path.name) and re.match(form, file.read(_START_BYTES), re.DOTALL):
                return Fingerprint()
    return None


def is_private(path: Path) -> bool:
    """Whether it has the rights that `write_private` gives. Raises OSError."""
    return system.is_private(path, follows=False)


def _recognise_day(path: Path, content: bytes) -> Fingerprint | None:
    if not (path.parent / ".columns").exists():  # no node has recorded here
        return None
    # The first releases wrote no byte order mark.
    if not (content.startswith(_BYTE_ORDER_MARK) or is_private(path)):
        return None
    if not re.fullmatch(_DAY, content.removeprefix(_BYTE_ORDER_MARK)):
        return None
    return Fingerprint.of(content[: content.rfind(b"\n") + 1])
