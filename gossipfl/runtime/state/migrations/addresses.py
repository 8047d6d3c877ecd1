"""Converts the values in which releases up to 0.5 named the addresses of live data.

Those releases had their addresses only on the command line, so a node calls these functions at its
start. They work in memory, and the next save writes the result.
"""

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

import msgpack

from gossipfl.common.addresses import Address, stored_text


def migrate_note(note: bytes, addresses: Iterable[Address]) -> bytes:
    """Replaces whole addresses by their `stored_text` in a note of the recorder.

    The notes `columns` and `unfinished` begin with the `repr` of the settings. The second one
    continues with the state of the listener, as JSON.
    """
    texts = {str(address): stored_text(address) for address in addresses}
    changed = {whole: text for whole, text in texts.items() if whole != text}
    if not changed:
        return note
    with suppress(ValueError, TypeError, AttributeError):  # it is missing or damaged
        settings, second, *rest = msgpack.unpackb(note)
        for whole, text in changed.items():
            settings = settings.replace(repr(whole), repr(text))
            if isinstance(second, bytes):
                second = second.replace(json.dumps(whole).encode(), json.dumps(text).encode())
        return bytes(msgpack.packb((settings, second, *rest)))
    return note


def migrate_outages(stored: Any, addresses: Mapping[str, Address]) -> Any:
    """Replaces the location of each address by its name in the result of `Outages.encode`.

    addresses: by their names.
    """
    names = {address.location: name for name, address in addresses.items()}
    names |= {name: name for name in addresses}
    with suppress(ValueError, TypeError):  # it is missing or damaged
        present, failures, out = stored
        present = [(kind, since_s, names.get(name, name)) for kind, since_s, name in present]
        out = [(names.get(name, name), since_s, out_s) for name, since_s, out_s in out]
        return present, failures, out
    return stored
