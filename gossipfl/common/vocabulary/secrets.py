"""Is it a secret? The less a wrong yes costs, the more names a question takes for one."""

import re
from typing import Final

from gossipfl.common.vocabulary.names import ends_with

# The parameters in which cameras take their login.
CAMERA_USERS: Final = frozenset(("user", "usr", "username", "loginuse"))
CAMERA_SECRETS: Final = ("pwd", "pass", "passwd", "password", "loginpas", "token")
# The Wi-Fi driver of ESP-IDF stores passwords as `sta.pswd`, and keys as `sta.pmk`.
_PARTS: Final = "pwd|pswd|psk|pmk|token|secret|credential|private"
# How the name of a setting ends. `scan` reports each one, so it takes only sure words.
IN_FILES: Final = rb"passw(?:or)?d|passphrase|psk|secret|token|api_?key"

_ends_with_secret: Final = ends_with(
    r"(?:pass ?(?:word|wd|key|phrase|code)|pwd|pswd|psk|(?:access|auth)?token|secret"
    r"|credentials?|(?:api|app|nwk)?s?key|authorization)(?: \d+)*"
)


def names_secret(key: str) -> bool:
    """Whether a value of a message is no reading, but a secret.  key: dots part its levels."""
    *before, last = key.split(".")
    return _ends_with_secret(f"{before[-1]} {last}" if before and last.isdigit() else last)


def may_name_secret(name: str) -> bool:
    """Whether a setting is to be stored as a secret. `key` and `authority` name files."""
    pattern = rf"(?i){_PARTS}|pass(?!es)|api_?key|.key$|^(?:auth|pw|pin)$"
    return re.search(pattern, name) is not None


def mentions_secret(text: str) -> bool:
    """Whether a name with its value is better not shown."""
    return re.search(rf"(?i){_PARTS}|pass|key|auth|://.*@", text) is not None
