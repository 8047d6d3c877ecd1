"""Reads the settings of a node from its file and from flags or keywords."""

import json
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve

from gossipfl.common.addresses import Files, is_address, parse_source_address
from gossipfl.common.listing import escaped, join
from gossipfl.common.options import flag_of
from gossipfl.common.paths import readable
from gossipfl.common.toml import read_toml
from gossipfl.config import COMMAND_LINE, NodeConfig, load_config
from gossipfl.errors import ConfigError, OptionError
from gossipfl.transports.address import parse_address
from gossipfl.transports.web.address import parse_web_address

if TYPE_CHECKING:
    from gossipfl.topologies.base import Topology

ADDRESSES: Final = ("listen", "listen_web", "peer", "advertise", "page")
# The settings by which an owner answers the questions of a node.
ANSWER_KEYS: Final = ("columns", "labels", "unit")
# Lists whose entries can be secrets, even if they do not look like addresses.
SECRET_LISTS: Final = ("alarm_url", "alarm_receiver", "run_config", "node_config")


def given_config(path: Path | None, flags: dict[str, Any], where: str = COMMAND_LINE) -> NodeConfig:
    """The settings from the file and the options, with checked addresses.

    where: source of the options, for messages.
    Raises ConfigError with file or option, key and remedy.
    """
    given = {key: value for key, value in flags.items() if value not in (None, ())}
    settings = load_config(path, given, where)
    check_addresses(given, path, settings)
    return settings


def check_addresses(flags: dict[str, Any], path: Path | None, settings: NodeConfig) -> None:
    """Raises ConfigError with option or file, key and remedy."""
    for key in ADDRESSES:
        value = getattr(settings, key)
        for address in (value,) if isinstance(value, str) else value or ():
            try:
                if key != "peer" or parse_web_address(address) is None:
                    parse_address(address)
            except ConfigError as error:
                if key in flags:
                    raise OptionError(f"{flag_of(key)}: {error}") from None
                raise ConfigError(f"{path}: {key}: {error}") from None


def check_data_exists(settings: NodeConfig) -> None:
    """Raises ConfigError for a missing file or folder."""
    for data in settings.data if isinstance(settings.data, Files) else [settings.data]:
        if isinstance(data, Path) and not readable(data, ConfigError).exists():
            raise ConfigError(f"--data {data}: there is no such file or folder")


def replaced_lists(path: Path | None, flags: Mapping[str, Any]) -> dict[str, str]:
    """Key -> the end of a sentence, for each list of the file that loses entries to an option.

    Entries that can hold a secret are only counted. Raises ConfigError.
    """
    if path is None or not path.is_file():  # a pipe cannot be read again
        return {}
    sentences = {}
    for key, written in read_toml(path).items():
        given = flags.get(key)
        is_list = isinstance(written, list | dict) or isinstance(given, list | tuple)
        if given in (None, ()) or not is_list:
            continue
        used = {*map(_spelling, _entries(given))}
        unused = [entry for entry in _entries(written) if _spelling(entry) not in used]
        if not unused:
            continue
        if key in SECRET_LISTS or any("://" in entry for entry in unused):
            shown = f"{len(unused)} of its entries"
        else:
            shown = join([f'"{escaped(entry)}"' for entry in unused])
        verb = "is" if len(unused) == 1 else "are"
        sentences[key] = (
            f"replaces the list {key} of {path}, so {shown} {verb} not used; "
            "to use all, give them in one place"
        )
    return sentences


def _entries(value: object) -> list[str]:
    if isinstance(value, dict):
        return [f"{name}={text}" for name, text in value.items()]
    return [*map(str, value)] if isinstance(value, list | tuple) else [str(value)]


def _spelling(entry: str) -> str:
    """The addresses of --data are already parsed, which can change their text."""
    with suppress(ConfigError):
        if is_address(entry):
            return str(parse_source_address(entry))
    return entry


def with_answer(config: NodeConfig, answer: str) -> NodeConfig:
    """The settings with other values of --columns, --labels or --unit. Raises ConfigError.

    answer: a JSON object with the pairs of each.
    """
    try:
        pairs: dict[str, Any] = {
            key: tuple((str(name), str(text)) for name, text in own)
            for key, own in json.loads(answer).items()
            if key in ANSWER_KEYS
        }
    except ValueError, TypeError, AttributeError, RecursionError:
        raise ConfigError("the answer is not readable") from None
    return evolve(config, **pairs)


def read_own_topology(text: str | None, name: str, seed: int) -> "Topology | None":
    """The topology from the settings. Raises ConfigError if it lacks the node of this name."""
    if text is None:
        return None
    from gossipfl.data.readers.edge_file import read_topology  # slow, and most nodes need none
    from gossipfl.topologies.members import padded

    topology = read_topology(text, seed)
    if topology.ids is not None and padded(name) not in topology.ids:
        raise ConfigError(f"topology {text}: this node, {name}, is not in it: add its edges")
    return topology
