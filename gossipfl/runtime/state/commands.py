"""The commands that messages suggest for a state directory."""

import os
import shlex
from pathlib import Path

from gossipfl.runtime.state.home import UNADMITTED, is_locked
from gossipfl.runtime.state.settings_file import find_settings_file


def state_flag(state: Path, program: str = "node") -> str:
    """The flag with which a command finds this directory. Empty for the program's default."""
    default = os.path.expanduser(f"~/.gossipfl/{program}")
    is_default = os.path.abspath(os.path.expanduser(state)) == os.path.abspath(default)
    return "" if is_default else f" --state {shlex.quote(str(state))}"


def start_command(state: Path, words: str = "node") -> str:
    """What starts a program in this directory.  words: its command, such as "gateway run"."""
    command = f"gossipfl {words}{state_flag(state, words.split()[0])}"
    needs_flags = words == "node" and find_settings_file(state) is None
    return f"`{command}` and its options, such as --data" if needs_flags else f"`{command}`"


def describe_waiting(state: Path, program: str = "node") -> str:
    """A clause for a device that still lacks its admission, or "". Joining takes no lock."""
    has_begun = os.path.exists(state / "device.key") or os.path.exists(state / UNADMITTED)
    if not has_begun or os.path.exists(state / "admission.join"):
        return ""
    if os.path.exists(state / UNADMITTED) and not is_locked(state):
        return "this device is not admitted yet: start it again with --join"
    return (
        "this device is not admitted yet. If it was started with --join, it may be waiting for "
        f"the inviting device. Its log says why: see `journalctl --user-unit gossipfl-{program}` "
        "(-u for a system service), or the output of its container or terminal"
    )
