"""Tests whether multicast DNS works on an interface, with one harmless query."""

import secrets

import trio

from gossipfl.transports.interfaces import interfaces, version_of
from gossipfl.transports.mdns_port import PORT, MdnsPort, describe
from gossipfl.transports.mdns_records import ask_about, service_name


async def multicast_fault(interface: str, timeout_s: float = 1.0) -> str:
    """Why multicast does not work on the interface with this address; empty if it works.

    It works if a packet to the mDNS group comes back.
    """
    found = [each for each in interfaces() if interface in each.addresses]
    if not found:
        return f"{interface}: no interface of this device has this address"
    try:
        port = MdnsPort(found[0], version_of(interface))
    except OSError as error:
        return f"{interface}: {describe(error)}"
    try:
        query = ask_about(service_name(secrets.token_hex(8)))  # does not exist
        port.send(query)
        with trio.move_on_after(0 if port.fault else timeout_s):
            while (await port.receive())[0] != query:
                pass
            return ""
    finally:
        port.close()
    silence = f"packets to UDP port {PORT} do not come back within {timeout_s:g} s"
    return f"{interface}: {port.fault or silence}"
