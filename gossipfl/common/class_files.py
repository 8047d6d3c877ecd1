"""Loads a class from FILE.py:Class, so that an idea needs no package.

Only options that the owner of this computer has given may reach `load_class`. Other devices learn
of such a class only as `class:Name`, which has no path.
"""

import re
import sys
import traceback
from collections.abc import Collection
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Final

from gossipfl.common.paths import expand
from gossipfl.errors import ConfigError

_CLASS_FILE: Final = re.compile(r"(.+\.py):(\w+)")
_SHARED_NAME: Final = re.compile(r"class:\w{1,64}", re.ASCII)
SHARED_PREFIX: Final = "class:"


def split_class_file(given: object) -> tuple[Path, str] | None:
    """File and class of a text with the form FILE.py:Class, or else None."""
    parts = _CLASS_FILE.fullmatch(given) if isinstance(given, str) else None
    return (expand(Path(parts[1])), parts[2]) if parts else None


def shared_name(given: str | type) -> str:
    """`class:Name` for a class or for FILE.py:Class. Any other text stays. Nothing is imported."""
    if isinstance(given, type):
        return SHARED_PREFIX + given.__name__
    parts = split_class_file(given)
    return SHARED_PREFIX + parts[1] if parts else given


def is_shared_name(name: str) -> bool:
    """Whether this has the form `class:Name`."""
    return _SHARED_NAME.fullmatch(name) is not None


def load_class(path: Path, name: str) -> object:
    """What the file defines under this name. Raises ConfigError with the file and the line."""
    path = path.absolute()
    try:
        source = path.read_bytes()
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}") from None
    module = _run(path, source)
    if not hasattr(module, name):
        own = (each for each in vars(module).values() if isinstance(each, type))
        names = ", ".join(each.__name__ for each in own if each.__module__ == module.__name__)
        raise ConfigError(f"{path} has no class {name}. Its classes: {names or 'none'}")
    return getattr(module, name)


@cache  # a file with several classes runs once, and again after a change
def _run(path: Path, source: bytes) -> ModuleType:
    module = ModuleType(f"own_classes_{hash((path, source)):x}")
    module.__file__ = str(path)
    sys.modules[module.__name__] = module  # `dataclasses` and `inspect` look there
    sys.path.append(str(path.parent))  # last, so that no file there hides an installed module
    try:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except (Exception, SystemExit) as error:  # the owner's code can raise anything
        del sys.modules[module.__name__]
        place = place_in_files(error, [str(path)]) or f"{path}:{getattr(error, 'lineno', 1)}"
        text = " ".join(str(error).split())
        raise ConfigError(
            f"{path.name} cannot be imported: {type(error).__name__} at {place}: {text:.300}"
        ) from error
    finally:
        sys.path.remove(str(path.parent))
    return module


def files_beside(path: Path) -> list[Path]:
    """The files of the imported modules and packages that are in the folder of this one."""
    found = []
    for name, module in sorted(sys.modules.items()):
        top = name.partition(".")[0]
        file = Path(getattr(module, "__dict__", {}).get("__file__") or "")  # loads no lazy module
        is_beside = file == path.with_name(f"{top}.py") or file.is_relative_to(path.parent / top)
        if is_beside and top != "gossipfl":
            found.append(file)
    return found


def place_in_files(error: BaseException, files: Collection[str]) -> str:
    """FILE:LINE of the error's innermost frame that is in one of these files, or ""."""
    for frame, line in reversed([*traceback.walk_tb(error.__traceback__)]):
        if frame.f_code.co_filename in files:
            return f"{frame.f_code.co_filename}:{line}"
    return ""
