"""The addresses that a device announces, on hosts with bridges, tunnels and several networks."""

import ifaddr
import pytest

from gossipfl.transports import netlink
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.interfaces import (
    interfaces,
    outward_addresses,
    outward_interfaces,
    own_addresses,
)
from gossipfl.transports.netlink import Address, DefaultRoute, Link

READY = 0x1 | 0x2 | 0x40 | 0x1000
LOOPBACK = Link(1, "lo", 0x1 | 0x8 | 0x40, "", 0)


class Host:
    """Simulated results of netlink. Interfaces are numbered in the order of `add`."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.links = [LOOPBACK]
        self.addresses = [Address(1, "127.0.0.1", 0), Address(1, "::1", 0)]
        self.routes: list[DefaultRoute] = []
        monkeypatch.setattr(netlink, "links", lambda: self.links)
        monkeypatch.setattr(netlink, "addresses", lambda: self.addresses)
        monkeypatch.setattr(netlink, "default_routes", lambda: self.routes)

    def add(
        self, name: str, *hosts: str, kind: str = "", flags: int = READY, master: int = 0
    ) -> int:
        index = len(self.links) + 1
        self.links.append(Link(index, name, flags, kind, master))
        self.addresses += [Address(index, host, 0) for host in hosts]
        return index


@pytest.fixture
def host(monkeypatch: pytest.MonkeyPatch) -> Host:
    return Host(monkeypatch)


def test_the_default_route_comes_first_and_docker_is_not_announced(host: Host) -> None:
    for number in range(4):
        docker = host.add(f"br-{number}", f"172.{17 + number}.0.1", kind="bridge")
        host.add(f"veth{number}", "fe80::1", kind="veth", master=docker)
    host.add("tun0", "10.8.0.2", kind="tun")
    host.routes.append(DefaultRoute(host.add("wlan0", "192.168.1.20"), 600))
    host.routes.append(DefaultRoute(host.add("eth0", "192.168.1.21"), 100))
    assert outward_addresses() == ["192.168.1.21", "192.168.1.20", "10.8.0.2"]
    assert "172.17.0.1" in own_addresses()
    assert not any(each.name.startswith("veth") for each in interfaces())
    assert "br-0" in [each.name for each in outward_interfaces()], "containers may be members too"


@pytest.mark.parametrize("port", ["", "vlan"])
def test_bridges_with_hardware_are_announced(host: Host, port: str) -> None:
    host.add("eth0", "192.168.1.20")
    bridge = host.add("br0", "10.0.0.1", kind="bridge")
    host.add("wlan0", master=bridge, kind=port)
    assert outward_addresses() == ["192.168.1.20", "10.0.0.1"]


def test_an_inner_bridge_is_announced_if_there_is_nothing_else(host: Host) -> None:
    host.add("docker0", "172.17.0.1", kind="bridge")
    assert outward_addresses() == ["172.17.0.1"]


def test_first_addresses_of_all_interfaces_come_before_second_ones(host: Host) -> None:
    host.routes.append(
        DefaultRoute(host.add("eth0", "fd00::2", "fe80::2", "2001:db8::2", "10.0.0.2"), 0)
    )
    host.add("wlan0", "10.1.0.2")
    assert outward_addresses() == ["10.0.0.2", "fd00::2", "10.1.0.2", "2001:db8::2"]
    assert interfaces()[0].addresses[-1] == "fe80::2%eth0"


def test_disconnected_interfaces_are_not_announced_but_keep_their_addresses(
    host: Host,
) -> None:
    host.add("eth0", "192.168.1.20", flags=0x1 | 0x2 | 0x1000)
    assert outward_addresses() == ["127.0.0.1", "::1"]
    assert "192.168.1.20" in own_addresses()


def test_in_a_sandbox_without_netlink_there_are_no_interfaces(host: Host, monkeypatch) -> None:
    def refuse() -> list[Link]:
        raise OSError(97, "Address family not supported by protocol")

    monkeypatch.setattr(netlink, "links", refuse)
    assert interfaces() == []


def test_the_system_reports_loopback() -> None:
    found = {each.name: each for each in interfaces()}
    assert "127.0.0.1" in found["lo"].addresses
    assert found["lo"].is_loopback


def test_the_zone_of_a_link_local_address_on_windows_is_the_index(monkeypatch) -> None:
    name = "{846EE342-7039-11DE-9D20-806E6F6E6963}"
    adapter = ifaddr.Adapter(name, "Wi-Fi", [ifaddr.IP(("fe80::2", 0, 12), 64, "Wi-Fi")], index=12)
    monkeypatch.setattr(ifaddr, "get_adapters", lambda: [adapter])
    monkeypatch.setattr("gossipfl.transports.interfaces.IS_LINUX", False)
    monkeypatch.setattr("gossipfl.transports.interfaces.IS_WINDOWS", True)
    (found,) = interfaces()
    assert found.zone == "12"
    assert parse_address(format_address(*found.addresses, 7411)) == ("fe80::2%12", 7411)
