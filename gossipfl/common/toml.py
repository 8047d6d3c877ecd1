"""Reads TOML files strictly. Errors are one line with file, key and the most similar valid key."""

import math
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Final

import attrs

from gossipfl.common.addresses import Addresses, Files, parse_data
from gossipfl.common.conversion import InvalidValue, Reader
from gossipfl.common.encodings import marked_encoding
from gossipfl.common.files import read_start
from gossipfl.common.paths import expand
from gossipfl.common.suggestion import suggest
from gossipfl.errors import ConfigError

FILE_BYTES_MAX: Final = 1024 * 1024


def setting(default: Any, help: str, *validators: Any, **details: Any) -> Any:
    """A field of a class of settings. `--help` and the reference page show `help`.

    details: the other fields of `options.Details`.
    """
    metadata = {"help": help, **details}
    return attrs.field(default=default, validator=list(validators), metadata=metadata)


def read_toml(path: Path) -> dict[str, Any]:
    """The tables of a file. Raises ConfigError if it cannot be read or is not valid TOML."""
    import tomllib  # many commands read no file of settings

    content = read_start(path, FILE_BYTES_MAX + 1, ConfigError)
    if len(content) > FILE_BYTES_MAX:
        raise ConfigError(f"{path} is above {FILE_BYTES_MAX >> 20} MiB: not a file of settings")
    try:
        return tomllib.loads(content.decode(marked_encoding(content) or "utf-8"))
    except (tomllib.TOMLDecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ConfigError(f"{path} is not valid TOML: {error}") from None


def build[T](kind: type[T], settings: dict[str, Any], where: str) -> T:
    """The attrs class `kind` from plain values; `where` is named in errors. Raises ConfigError."""
    known = [field.name for field in attrs.fields(kind)]  # type: ignore[arg-type]
    check_keys(settings, known, where)
    try:
        return _READER.read(kind, settings)
    except InvalidValue as error:
        reason = str(error) if error.key in str(error) else f"{error.key}: {error}"
        raise ConfigError(f"{where}: {reason}") from None


def check_keys(settings: Iterable[str], known: Iterable[str], where: str) -> None:
    """Raises ConfigError for the first unknown key, with the most similar known one."""
    names = list(known)
    for key in settings:
        if key not in names:
            raise ConfigError(f"{where}: unknown key {key[:40]!r}; {suggest(key, names)}")


def _string(value: object) -> str:
    if not isinstance(value, str | Path):
        raise ValueError(f"{value!r} is not text in quotes")
    if "\0" in str(value):
        raise ValueError("a text has no NUL character in it")
    return str(value)


def _name_or_class(value: object) -> str | type | None:
    """Only Python can give a class."""
    return value if value is None or isinstance(value, type) else _string(value)


def _list(value: object) -> list[Any] | tuple[Any, ...]:
    if not isinstance(value, list | tuple):
        raise ValueError(f"{value!r} is not a list: write [{value!r}]")
    return value


def _one_or_more(value: object) -> tuple[str, ...] | None:
    """For settings that have become repeatable. An error does not show them, as they are secret."""
    values = value if isinstance(value, list | tuple) else [] if value is None else [value]
    if not all(isinstance(each, str) for each in values):
        raise ValueError("write a text in quotes, or a list of such texts")
    return tuple(map(_string, values)) or None


def _boolean(value: object) -> bool:
    if isinstance(value, bool):
        return value
    raise ValueError(f"{value!r} is not true or false")


def _whole(value: object) -> int:
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    raise ValueError(f"{value!r} is not a whole number")


def _real(value: object) -> float:
    if isinstance(value, int | float) and not isinstance(value, bool) and math.isfinite(value):
        return float(value)
    raise ValueError(f"{value!r} is not a finite number")


def pairs_of(value: object) -> tuple[tuple[str, str], ...]:
    """A table of texts, or a list of NAME=TEXT as options give it."""
    if isinstance(value, dict):
        return tuple((key, _string(text)) for key, text in value.items())
    pairs = [re.split(r"(?<!\\)=", _string(each), maxsplit=1) for each in _list(value)]
    if not all(len(pair) == 2 and pair[0] for pair in pairs):
        raise ValueError(f"{value!r} is not made of NAME=TEXT")
    return tuple((name.replace(r"\=", "="), text) for name, text in pairs)


def write_pair(name: str, text: str) -> str:
    """As `pairs_of` reads it. An equals sign in the name gets a backslash."""
    return name.replace("=", r"\=") + f"={text}"


# Without these, "4", 4.7 and true would be read as integers.
_READER: Final = Reader(
    {
        str: _string,
        str | type | None: _name_or_class,
        bool: _boolean,
        int: _whole,
        float: _real,
        Path: lambda value: expand(Path(_string(value))),
        Path | Files | Addresses | None: lambda value: None if value is None else parse_data(value),
        tuple[str, ...]: lambda value: tuple(map(_string, _list(value))),
        tuple[int, ...]: lambda value: tuple(map(_whole, _list(value))),
        tuple[float, ...]: lambda value: tuple(map(_real, _list(value))),
        tuple[str, ...] | None: _one_or_more,
        tuple[tuple[str, str], ...]: pairs_of,
    }
)
