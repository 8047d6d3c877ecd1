"""Decides which flags can hold a secret. In doubt, a flag does."""

import re
from typing import Any, Final

from gossipfl.common.addresses import COMMAND, NETWORK_CAMERAS, Address
from gossipfl.common.vocabulary.privacy import may_name_secret

_NUMBER_OR_SWITCH: Final = re.compile(r"(?i)true|false|[-+]?[\d.]{1,12}(e[-+]?\d+)?")
_LOGIN_OR_QUERY: Final = re.compile(r"[@?]")


def may_be_secret(key: str, value: Any) -> bool:
    """Whether this value of a setting, or an entry of its list, can hold one."""
    if isinstance(value, tuple | list):
        return any(may_be_secret(key, entry) for entry in value)
    if isinstance(value, Address):
        return _may_have_secret(value)
    if key in ("alarm_url", "alarm_receiver"):  # even a topic's name is its password
        return True
    if key in ("run_config", "node_config"):
        name, _, text = value.partition("=")
        return may_name_secret(name) or not _NUMBER_OR_SWITCH.fullmatch(text)
    return key in ("peer", "page_url", "mqtt") and bool(_LOGIN_OR_QUERY.search(value))


def _may_have_secret(address: Address) -> bool:
    if address.password is not None:
        return True
    if address.scheme in NETWORK_CAMERAS:  # some have a key as their path, or under any name
        return bool(address.path.strip("/") or address.options)
    if address.scheme == COMMAND and address.option("args"):
        return True
    names = (name for name, _ in address.options if not name.endswith("_file"))
    return any(map(may_name_secret, names))
