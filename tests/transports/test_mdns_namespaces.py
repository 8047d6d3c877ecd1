"""Multicast DNS between hosts in network namespaces on one bridge. Needs root and `ip`."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager

import pytest
import trio

from tests.chance import system_bytes

NODE = """
import json, os, attrs, trio
from gossipfl.transports.discovery import Announcement, DiscoveryUnavailable
from gossipfl.transports.mdns import MdnsDiscovery

def tell(sighting):
    print(json.dumps(attrs.asdict(sighting)), flush=True)

async def main():
    async with trio.open_nursery() as nursery:
        nursery.start_soon(MdnsDiscovery().run, Announcement(port=7400, cluster_tag="ab"), tell)
        await trio.to_thread.run_sync(os.read, 0, 1, abandon_on_cancel=True)
        nursery.cancel_scope.cancel()

try:
    trio.run(main)
except* DiscoveryUnavailable as group:
    print(json.dumps(str(group.exceptions[0])), flush=True)
"""

RESOLVER = """
import socket
from zeroconf import DNSAddress, DNSIncoming
from gossipfl.transports.mdns_records import query_of

with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as resolver:
    resolver.settimeout(0.5)
    while True:
        resolver.sendto(query_of({}).packets()[0], ("224.0.0.251", 5353))
        try:
            packet, source = resolver.recvfrom(9000)
            break
        except TimeoutError:
            pass
records = [each for each in DNSIncoming(packet).answers() if isinstance(each, DNSAddress)]
print(*source, *(socket.inet_ntoa(each.address) for each in records if len(each.address) == 4))
"""

# Announces a node on each of two interfaces, and prints the first one that each has received.
OLD_LINUX = """
import errno, os, socket, sys, trio
from gossipfl.transports.discovery import Announcement
from gossipfl.transports.interfaces import interfaces
from gossipfl.transports.mdns_port import MdnsPort

def set_option(self, level, option, value, original=socket.socket.setsockopt):
    if (level, option) == (socket.IPPROTO_IPV6, 29):  # IPV6_MULTICAST_ALL came with Linux 4.20
        raise OSError(errno.ENOPROTOOPT, "Protocol not available")
    if (level, option) == (socket.SOL_SOCKET, socket.SO_BINDTODEVICE):  # for root only until 5.7
        raise OSError(errno.EPERM, "Operation not permitted")
    if (level, option) == (socket.SOL_SOCKET, 62):  # SO_BINDTOIFINDEX came with 5.0
        raise OSError(errno.ENOPROTOOPT, "Protocol not available")
    original(self, level, option, value)

def open_port(name, *hosts):
    (interface,) = [each for each in interfaces() if each.name == name]
    return MdnsPort(interface, int(sys.argv[1]), Announcement(port=1, cluster_tag="ab"), hosts)

async def main():
    await open_port("eth0").close()  # another user may be unable to read the modules
    os.setuid(65534)
    listeners = open_port("docker0"), open_port("eth0")
    senders = open_port("docker0", "172.17.0.1"), open_port("eth0", "10.123.0.1")
    for sender, listener in zip(senders, listeners):
        sender.announce()
        print(*(await listener.sightings.receive()).addresses)
    for port in senders + listeners:
        await port.close()

socket.socket.setsockopt = set_option
trio.run(main)
"""

# Another program shares the port with one option, and starts before or after the node's socket.
# Prints how many of 20 unicast packets it gets. Linux chooses a socket by their source ports.
OTHER_PROGRAM = """
import socket, sys, trio
from gossipfl.transports.discovery import Announcement
from gossipfl.transports.interfaces import interfaces
from gossipfl.transports.mdns_port import MdnsPort

(interface,) = [each for each in interfaces() if each.name == "eth0"]
version = int(sys.argv[1])
host = interface.addresses[0 if version == 4 else -1]
family, *_, address = socket.getaddrinfo(host, 5353)[0]

async def count(option, is_first):
    with socket.socket(family, socket.SOCK_DGRAM) as other:
        other.setsockopt(socket.SOL_SOCKET, option, 1)
        other.settimeout(10)
        if is_first:
            other.bind(("", 5353))
        port = MdnsPort(interface, version, Announcement(port=1, cluster_tag="ab"), [host])
        if not is_first:
            other.bind(("", 5353))
        for _ in range(20):
            with socket.socket(family, socket.SOCK_DGRAM) as sender:
                sender.sendto(b"printer", address)
        print([other.recv(100) for _ in range(20)].count(b"printer"))
        await port.close()

for option in (socket.SO_REUSEADDR, socket.SO_REUSEPORT):
    for is_first in (True, False):
        trio.run(count, option, is_first)
"""

# Has a port on each of two interfaces. Prints the interfaces at which 20 nodes of eth0 are seen.
TWO_INTERFACES = """
import json, trio
from gossipfl.transports.discovery import Announcement
from gossipfl.transports.interfaces import interfaces
from gossipfl.transports.mdns_port import MdnsPort

async def main():
    ours = Announcement(port=1, cluster_tag="ab")
    ports = [MdnsPort(each, 4, ours) for each in interfaces() if each.name in ("eth0", "docker0")]
    print('"ready"', flush=True)
    seen = []
    while len(seen) < 20:
        await trio.sleep(0.01)
        for port in ports:
            while port.sightings.statistics().current_buffer_used:
                await port.sightings.receive()
                seen.append(port.interface.name)
    print(json.dumps(sorted(set(seen))), flush=True)
    for port in ports:
        await port.close()

trio.run(main)
"""

ANNOUNCER = """
import socket
from zeroconf import DNSOutgoing
from gossipfl.transports.discovery import Announcement
from gossipfl.transports.mdns_records import service_of

for number in range(20):
    message = DNSOutgoing(0x8400)
    ours = Announcement(port=1, cluster_tag="ab")
    service = service_of(ours, ["10.123.0.2"])
    for record in (service.dns_service(), service.dns_text(), *service.dns_addresses()):
        message.add_answer_at_time(record, 0)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.sendto(message.packets()[0], ("224.0.0.251", 5353))
"""


def ip(*arguments: str) -> str:
    done = subprocess.run(["ip", *arguments], check=True, capture_output=True, text=True)
    return done.stdout


@pytest.fixture
def hosts() -> Iterator[list[str]]:
    """Namespaces with 10.123.0.1 and .2 on a bridge in a third one, and a fourth without a link."""
    if not shutil.which("ip") or os.geteuid() != 0:
        pytest.skip("needs root and ip(8)")
    stem = f"gfl{system_bytes(3).hex()}"
    names = [f"{stem}{suffix}" for suffix in ("sw", "a", "b", "alone")]
    try:
        try:
            for name in names:
                ip("netns", "add", name)
        except subprocess.CalledProcessError:
            pytest.skip("network namespaces are not permitted here")
        _wire(*names[:3])
        yield names[1:]
    finally:
        for name in names:
            subprocess.run(["ip", "netns", "del", name], check=False, capture_output=True)


def _wire(switch: str, *hosts: str) -> None:
    """Connects the hosts. Each one also has Docker's bridge, with the same address everywhere."""
    ip("-n", switch, "link", "add", "br0", "type", "bridge", "mcast_snooping", "0")
    ip("-n", switch, "link", "set", "br0", "up")
    for number, host in enumerate(hosts, start=1):
        port = f"port{number}"
        ip("-n", switch, "link", "add", port, "type", "veth", "peer", "eth0", "netns", host)
        ip("-n", switch, "link", "set", port, "master", "br0", "up")
        ip("-n", host, "address", "add", f"10.123.0.{number}/24", "dev", "eth0")
        ip("-n", host, "link", "set", "eth0", "up")
        ip("-n", host, "route", "add", "default", "dev", "eth0")
        ip("-n", host, "link", "add", "docker0", "type", "bridge")
        ip("-n", host, "link", "add", "web", "type", "veth", "peer", "name", "inside")
        ip("-n", host, "link", "set", "web", "master", "docker0", "up")
        ip("-n", host, "link", "set", "inside", "up")
        ip("-n", host, "address", "add", "172.17.0.1/16", "dev", "docker0")
        ip("-n", host, "link", "set", "docker0", "up")


@asynccontextmanager
async def node_on(host: str, program: str = NODE) -> AsyncIterator[trio.Process]:
    """A node that runs until its stdin is closed."""
    process = await trio.lowlevel.open_process(
        ["ip", "netns", "exec", host, sys.executable, "-c", program],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    async with process.stdin, process.stdout:
        try:
            yield process
        finally:
            process.kill()
            with trio.CancelScope(shield=True):
                await process.wait()


async def read_line(process: trio.Process) -> dict[str, object] | str:
    assert process.stdout is not None
    line = b""
    while not line.endswith(b"\n"):
        line += await process.stdout.receive_some(1)
    return json.loads(line)


async def test_hosts_report_joins_and_goodbyes(hosts: list[str]) -> None:
    with trio.fail_after(120):
        async with node_on(hosts[0]) as first, node_on(hosts[1]) as second:
            seen = await read_line(first), await read_line(second)
            assert [each["addresses"][0] for each in seen] == ["10.123.0.2:7400", "10.123.0.1:7400"]
            assert not any("172.17." in str(each) or "docker0" in str(each) for each in seen)
            await second.stdin.aclose()
            while (goodbye := await read_line(first))["present"]:
                pass  # IPv6 addresses are available later
            assert goodbye == {**seen[0], "addresses": [], "present": False}
            await first.stdin.aclose()
            assert [await first.wait(), await second.wait()] == [0, 0]


async def confirmed(host: str, interface: str = "eth0") -> None:
    """Waits until the kernel has checked that no other host has the same link-local address."""
    while True:
        shown = ip("-n", host, "-6", "address", "show", "dev", interface)
        if "fe80::" in shown and "tentative" not in shown:
            return
        await trio.sleep(0.05)


@pytest.mark.long
async def test_hosts_find_each_other_without_ipv4(hosts: list[str]) -> None:
    for host in hosts[:2]:
        ip("-n", host, "-4", "address", "flush", "dev", "eth0")
        with trio.fail_after(60):
            await confirmed(host)
    with trio.fail_after(120):
        async with node_on(hosts[0]) as first, node_on(hosts[1]) as second:
            for process in (first, second):
                seen = await read_line(process)
                assert [each.startswith("[fe80::") for each in seen["addresses"]] == [True]
                assert "%eth0]:7400" in seen["addresses"][0]


@pytest.mark.long
@pytest.mark.parametrize("version", ["4", "6"])
async def test_interfaces_stay_apart_without_root_on_an_old_linux(hosts, version) -> None:
    with trio.fail_after(120):
        for interface in ("eth0", "docker0"):
            await confirmed(hosts[0], interface)
        command = ["ip", "netns", "exec", hosts[0], sys.executable, "-c", OLD_LINUX, version]
        done = await trio.run_process(command, capture_stdout=True)
    assert done.stdout.split() == [b"172.17.0.1:1", b"10.123.0.1:1"]


async def test_a_host_without_a_network_gets_an_explanation(hosts: list[str]) -> None:
    with trio.fail_after(120):
        async with node_on(hosts[2]) as alone:
            assert "--peer HOST:PORT" in await read_line(alone)
            assert await alone.wait() == 0


async def test_a_resolver_on_another_port_gets_a_unicast_response(hosts: list[str]) -> None:
    with trio.fail_after(120):
        async with node_on(hosts[0]):
            command = ["ip", "netns", "exec", hosts[1], sys.executable, "-c", RESOLVER]
            done = await trio.run_process(command, capture_stdout=True)
    assert done.stdout.split() == [b"10.123.0.1", b"5353", b"10.123.0.1"]


@pytest.mark.parametrize("version", ["4", "6"])
async def test_another_program_gets_all_its_unicast_packets(hosts, version) -> None:
    ip("-n", hosts[0], "link", "set", "lo", "up")
    with trio.fail_after(120):
        await confirmed(hosts[0])
        command = ["ip", "netns", "exec", hosts[0], sys.executable, "-c", OTHER_PROGRAM, version]
        done = await trio.run_process(command, capture_stdout=True)
    assert done.stdout.split() == [b"20"] * 4


async def test_a_packet_reaches_only_the_port_of_its_interface(hosts) -> None:
    with trio.fail_after(120):
        async with node_on(hosts[0], TWO_INTERFACES) as node:
            assert await read_line(node) == "ready"
            await trio.run_process(
                ["ip", "netns", "exec", hosts[1], sys.executable, "-c", ANNOUNCER]
            )
            assert await read_line(node) == ["eth0"]
