"""Keeps the secrets of a command out of the list of processes, which all users can read."""

import os
import re
import sys
from collections.abc import Iterator, Sequence
from typing import Final
from urllib.parse import quote, unquote

from gossipfl.common.systems import IS_WINDOWS

# A service gets its secret arguments in this variable, because all users can read its unit.
VARIABLE: Final = "GOSSIPFL_SECRET_ARGUMENTS"
_NAME: Final = "GOSSIPFL_PROCESS_NAME"
# Arguments are hidden before the slow imports and the parsing, so their text has to decide.
# These flags take secrets of any form.
_SECRET_FLAGS: Final = (
    *("--join", "--alarm-url", "--alarm-receiver"),
    *("--run-config", "--node-config"),
)
# An address, a login, a query or an invitation, after any flag.
_SECRET_FORM: Final = re.compile(r"://|[@?]|gfli1-", re.IGNORECASE)
_FLAG_WITH_VALUE: Final = re.compile(r"(--[\w-]+)=")


def protect_arguments() -> None:
    """Hide the secrets of `sys.argv` from other users, and add those of a service to it."""
    arguments = sys.argv[1:]
    shown = [*mask_secrets(arguments)]
    # Windows shows arguments only to their user and to administrators.
    if shown != [*map(os.fsencode, arguments)] and not IS_WINDOWS:
        _show_arguments(shown)
    # Removed, so that no child process inherits it.
    for word in os.environ.pop(VARIABLE, "").split():
        sys.argv.append(unquote(word, errors="surrogateescape"))


def _show_arguments(shown: Sequence[bytes]) -> None:
    import setproctitle

    interpreter = map(os.fsencode, sys.orig_argv[: -len(shown)])
    name = setproctitle.getthreadtitle()
    # The library finds the arguments by the first variable of the environment. There can be none,
    # or Python can have replaced it. The command then starts again, once, with one.
    if not setproctitle.getproctitle() and _NAME not in os.environ:
        from gossipfl.common.systems.processes import start_again

        start_again({_NAME: name, **os.environ})
    setproctitle.setproctitle(b" ".join([*interpreter, *shown]).decode(errors="replace"))
    setproctitle.setthreadtitle(os.environ.pop(_NAME, name))  # `pgrep` looks for the old name


def mask_secrets(arguments: Sequence[str]) -> Iterator[bytes]:
    """Each argument, with an asterisk for each byte of a value that can hold a secret."""
    flag = ""
    for word in arguments:
        start = ""
        if joined := _FLAG_WITH_VALUE.match(word):
            start = joined[0]
            flag = joined[1]
        if flag in _SECRET_FLAGS or _SECRET_FORM.search(word):
            yield os.fsencode(start).ljust(len(os.fsencode(word)), b"*")
        else:
            yield os.fsencode(word)
        flag = word


def write_variable(arguments: Sequence[str]) -> str:
    """The content of an `EnvironmentFile` of systemd that passes these arguments."""
    words = (quote(word, safe="/:=", errors="surrogateescape") for word in arguments)
    return f'{VARIABLE}="{" ".join(words)}"\n'
