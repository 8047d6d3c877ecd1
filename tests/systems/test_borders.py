"""Calls that differ between systems are only in common/systems, and in drivers that need Linux."""

import ast
import re
from functools import cache

import pytest

from tests.test_layers import MODULES, PACKAGE, title

SYSTEMS = PACKAGE / "common/systems"
DRIVERS = (
    # Elsewhere, these say that they need Linux.
    *("cli/service.py", "cli/support/service_sources.py", "monitoring/alarms/program.py"),
    *("runtime/terminals.py", "sources/serial/port.py", "sources/modbus/link.py"),
    *("microcontrollers/gateway/uart.py", "sources/live/child.py"),
    *("lab/swarm/namespaces.py", "lab/swarm/switchboard.py", "lab/swarm/python_device.py"),
    # Elsewhere, a node works without these: it polls, uses the disk, or lets LLVM load its code.
    *("runtime/file_watch.py", "runtime/conditions/", "runtime/state/memory_folder.py"),
    *(f"transports/{name}.py" for name in ("netlink", "routes", "tcp_costs")),
    *(f"kernels/toolchain/{name}.py" for name in ("executable", "loader", "processor")),
    "microcontrollers/firmware/",  # runs on chips
)
# Of these modules, all names are special but those that every system has.
PORTABLE = {
    "os": """
        PathLike DirEntry stat_result environ getenv sep pathsep devnull curdir pardir path fspath
        fsencode fsdecode strerror urandom getpid cpu_count getcwd chdir times _exit
        get_terminal_size isatty stat lstat fstat access listdir scandir walk makedirs rmdir unlink
        remove rename link readlink utime truncate chmod open fdopen close dup dup2 read fsync
        R_OK W_OK X_OK SEEK_END SEEK_CUR SEEK_SET O_RDONLY O_WRONLY O_RDWR O_CREAT O_EXCL O_APPEND
    """,
    "signal": """
        signal getsignal raise_signal default_int_handler Signals SIGINT SIGTERM SIG_IGN SIG_DFL
    """,
}
SPECIAL = re.compile(
    r"""(fcntl|termios|tty|pty|resource|pwd|grp|select|msvcrt|winreg|psutil|win32\w+)(\..*)?
    |multiprocessing(\.(get_context|Process|Pool))?|sys\.platform|ctypes\.(CDLL|windll)
    |mmap\.(PROT|MAP|MADV)_\w+|time\.(CLOCK_\w+|clock_\w+|tzset)|trio\.open_unix_socket
    |socket\.(AF_UNIX|AF_NETLINK|SO_(REUSEPORT|PEERCRED|BINDTODEVICE)|TCP_(INFO|QUICKACK))
    |\.(st_uid|st_gid|st_ctime_ns|symlink_to|is_socket|send_signal)
    |(start_new_session|preexec_fn|pass_fds|dir_fd)=|mkdir\(mode\)|os\.open\(mode\)
    |"/(proc|sys|dev/shm)(/.*)?""",
    re.VERBOSE,
)


def names_in(node: ast.AST, modules: set[str]) -> list[str]:
    match node:
        case ast.Import():
            return [alias.name for alias in node.names]
        case ast.ImportFrom():
            return [f"{node.module}.{alias.name}" for alias in node.names]
        case ast.Attribute(value=ast.Name(id=owner)) if owner in modules:
            return [f"{owner}.{node.attr}"]
        case ast.Attribute():
            return [f".{node.attr}"]
        case ast.keyword():
            return [f"{node.arg}="]
        case ast.Constant(value=str(text)):
            return [f'"{text}']
        case ast.Call(func=ast.Attribute(attr="mkdir")):
            has_mode = node.args or any(keyword.arg == "mode" for keyword in node.keywords)
            return ["mkdir(mode)"] if has_mode else []
        case ast.Call(func=ast.Attribute(value=ast.Name(id="os"), attr="open"), args=[_, _, _]):
            return ["os.open(mode)"]
    return []


@cache
def is_special(name: str) -> bool:
    module, _, rest = name.partition(".")
    if module in PORTABLE and rest:
        return rest.partition(".")[0] not in PORTABLE[module].split()
    return SPECIAL.fullmatch(name) is not None


def special_names(code: str) -> set[str]:
    nodes = list(ast.walk(ast.parse(code)))
    modules = {alias.name for x in nodes if isinstance(x, ast.Import) for alias in x.names}
    return {name for node in nodes for name in names_in(node, modules) if is_special(name)}


def test_only_drivers_bypass_the_folder_of_the_systems():
    outside = (path for path in MODULES if not path.is_relative_to(SYSTEMS))
    found = {title(x): names for x in outside if (names := special_names(x.read_text("utf-8")))}
    misplaced = {name: found[name] for name in found if not name.startswith(DRIVERS)}
    assert not misplaced, "use or extend gossipfl/common/systems"
    assert not [x for x in DRIVERS if not any(name.startswith(x) for name in found)]


@pytest.mark.parametrize(
    "code",
    [
        "import fcntl",
        "from os import geteuid",
        "import signal; signal.SIGHUP",
        "import socket; socket.AF_UNIX",
        "folder.mkdir(mode=0o700)",
        "os.open(path, flags, 0o600)",
        "path.stat().st_uid",
        "run(command, start_new_session=True)",
        "Path('/proc/locks')",
    ],
)
def test_a_planted_call_is_found(code):
    assert special_names(code)


def test_windows_has_all_names_of_unix():
    unix = (SYSTEMS / "unix.py").read_text()
    defined = re.findall(r"^(?:def |async def |class |(?=\w+: Final))([A-Za-z]\w*)", unix, re.M)
    exported = re.findall(r'^    "(\w+)",', (SYSTEMS / "windows/__init__.py").read_text(), re.M)
    assert sorted(defined) == sorted(exported)
