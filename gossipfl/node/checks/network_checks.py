"""Network checks of `gossipfl doctor`: the port, multicast, and the peers in the settings."""

from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Final

import trio

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.node.checks.finding import Finding
from gossipfl.transports.interfaces import interfaces, outward_interfaces, version_of
from gossipfl.transports.mdns_port import TAKEN, multicast_fault
from gossipfl.transports.tcp import TcpTransport
from gossipfl.transports.web.transport import WebTransport

PEER_TIMEOUT_S: Final = 3.0
NAME_A_PEER: Final = "or name peers with --peer HOST:PORT"


async def check_network(config: NodeConfig, running: bool) -> AsyncIterator[Finding]:
    """running: a node with this state directory is running."""
    yield await check_port(config.listen, running)
    if config.listen_web is not None:
        yield await check_port(config.listen_web, running, "--listen-web")
    if config.mdns:
        hosts = config.interface or tuple(_hosts())
        for host in hosts:
            yield await check_multicast(host)
        if not hosts:
            remedy = f"connect this device to a network, {NAME_A_PEER}"
            yield Finding("multicast", "warning", "no network interface is up", remedy)
    for address in config.peer:
        yield await check_peer(address, config.web_authority)


async def check_port(listen: str, running: bool, flag: str = "--listen") -> Finding:
    """Whether the node can listen at its address. A running node may occupy the port already."""
    transport = TcpTransport(listen)
    reason = ""
    try:
        async with trio.open_nursery() as nursery:
            await nursery.start(transport.serve, trio.abc.AsyncResource.aclose)
            nursery.cancel_scope.cancel()
    except* ConfigError as group:
        reason = str(group.exceptions[0])
    if not reason:
        return Finding("port", "ok", f"{listen} is free")
    if running:
        return Finding("port", "ok", f"{listen} is in use, probably by the node that runs here")
    return Finding("port", "failed", reason, f"choose another {flag}")


async def check_multicast(host: str) -> Finding:
    """Whether a packet to the mDNS group returns on the interface with this address."""
    fault = await multicast_fault(host)
    if not fault:
        return Finding("multicast", "ok", f"works on {host}")
    if TAKEN in fault:
        remedy = "configure that program to share the port (Avahi: disallow-other-stacks=no)"
    else:
        remedy = "open UDP port 5353 in the firewall of this device"
    return Finding("multicast", "warning", fault, f"{remedy}, {NAME_A_PEER}")


async def check_peer(address: str, authority: Path | None = None) -> Finding:
    """Whether a program accepts connections there.

    Only a link shows whether it is a node of the cluster.
    """
    try:
        with trio.fail_after(PEER_TIMEOUT_S):
            link = await WebTransport(TcpTransport(), authority=authority).dial(address)
        await link.aclose()
    except ConfigError as error:
        return Finding("peer", "failed", str(error), "correct --peer")
    except Unreachable as error:
        remedy = "start the node there, or correct --peer"
        return Finding("peer", "warning", str(error), remedy)
    except trio.TooSlowError:
        remedy = "switch that device on, or open the port in its firewall"
        text = f"{address} does not answer within {PEER_TIMEOUT_S:g} s"
        return Finding("peer", "warning", text, remedy)
    return Finding("peer", "ok", f"{address} accepts connections")


def _hosts() -> Iterator[str]:
    """For each interface that a node would use, the first address of each IP version."""
    for interface in outward_interfaces(interfaces()):
        for version in interface.versions:
            yield next(host for host in interface.addresses if version_of(host) == version)
