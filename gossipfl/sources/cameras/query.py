"""Rebuilds the path and query that a camera expects from the address that names it."""

import re
from collections.abc import Collection
from typing import Final
from urllib.parse import quote

from gossipfl.common.addresses import ESCAPE, PATH_SECRET, Address, is_camera_secret, parse_option
from gossipfl.common.suggestion import find_closest
from gossipfl.common.vocabulary.privacy import CAMERA_USERS
from gossipfl.errors import ConfigError

PASSWORD_VARIABLE: Final = "GOSSIPFL_CAMERA_PASSWORD"
LOGIN_OPTIONS: Final = {
    "password_file": "File with the password.",
    "secret_as": "The camera's parameter that takes the password, if it has no other login.",
}
_SAFE: Final = "/:@!$()*+,;=&"
_LONE_PERCENT: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")


def check_query(address: Address, known: Collection[str]) -> None:
    """Raises ConfigError for a password that nothing takes, or probably a misspelt option."""
    has_secret = address.password or address.option("password_file")
    has_receiver = address.user or address.option("secret_as")
    if has_secret and not has_receiver and CAMERA_USERS & {x.lower() for x, _ in address.options}:
        raise ConfigError(
            f"{address.place}: name the camera's parameter for the password, as in "
            "password_file=FILE&secret_as=password"
        )
    for name in (name for name, _ in address.options if name not in known):
        is_of_camera = name.startswith(ESCAPE) or is_camera_secret(name)
        close = None if is_of_camera else find_closest(name, known, 0.8)
        if close:
            raise ConfigError(
                f"{address.place}: no option {name[:40]!r}; write {close}=, or "
                f"{ESCAPE}{name[:40]}= if it is a parameter of the camera"
            )


def variable_of(address: Address) -> str:
    """The password of other cameras must not reach one that has no login."""
    return PASSWORD_VARIABLE if address.user or address.option("secret_as") else ""


def target_of(address: Address, own: Collection[str], secret: str | None) -> str:
    """Path and query as they were written, but in ASCII without quotes or blanks.

    own: options that are left out.
    """
    path, _, query = address.written.partition("?")
    path = _as_written(path or "/")
    passed = [option for option in address.options if option[0] not in own]
    parts = [part.removeprefix(ESCAPE) for part in query.split("&") if parse_option(part) in passed]
    if secret is not None and (name := address.option("secret_as")):
        parts = [part for part in parts if part.removesuffix("=") != name]
        if any(found == name for found, _ in PATH_SECRET.findall(path)):
            filled = quote(f"{name}={secret}", _SAFE)
            path = PATH_SECRET.sub(lambda match: filled if match[1] == name else match[0], path)
        else:
            parts.append(f"{quote(name)}={quote(secret, '')}")
    return f"{path}?{'&'.join(map(_parameter, parts))}" if parts else path


def _parameter(written: str) -> str:
    name, value = parse_option(written)
    if is_camera_secret(name):  # a + in it must not become a blank
        return f"{name}={quote(value, '')}"
    return _as_written(written)


def _as_written(text: str) -> str:
    return quote(_LONE_PERCENT.sub("%25", text), f"{_SAFE}%")
