"""Service records: ours are read unchanged, invalid ones are refused."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from zeroconf import DNSText, ServiceInfo

from gossipfl.transports.discovery import Announcement, Sighting
from gossipfl.transports.mdns_records import SERVICE, instance_of, service_name, sighting_of

INSTANCE = "0123456789abcdef"
NAME = service_name(INSTANCE)
TXT = b"\x03v=1\x06c=ab12"
HOSTS = ["10.0.0.2", "fd00::2"]


def read(hosts: list[str], port: int | None, txt: bytes) -> Sighting | None:
    service = ServiceInfo(SERVICE, NAME, port, properties=txt, parsed_addresses=hosts)
    return sighting_of(INSTANCE, service, "eth0")


def test_link_local_addresses_get_the_zone_of_their_interface() -> None:
    assert read(["fe80::2"], 7400, TXT).addresses == ("[fe80::2%eth0]:7400",)


def test_a_long_text_belongs_to_no_node() -> None:
    assert instance_of(DNSText(NAME, 16, 1, 120, TXT)) == INSTANCE
    assert instance_of(DNSText(NAME, 16, 1, 120, TXT + b"\x01x" * 40)) is None


def test_a_node_is_read_from_its_records() -> None:
    expected = Sighting(INSTANCE, ("10.0.0.2:7400", "[fd00::2]:7400"), "ab12", 1, True)
    assert read(HOSTS, 7400, TXT) == expected


@pytest.mark.parametrize(
    "name",
    [
        "",
        INSTANCE,
        f"{INSTANCE}._http._tcp.local.",
        f"alice-phone.{NAME}",
        f"{INSTANCE.upper()}._gossipfl._tcp.local.",
        f"{NAME}\n",
        f"{INSTANCE}0._gossipfl._tcp.local.",
    ],
)
def test_other_names_contain_no_instance(name: str) -> None:
    assert instance_of(DNSText(name, 16, 1, 120, TXT)) is None


@pytest.mark.parametrize("port", [None, 0])
def test_ports_out_of_range(port: int | None) -> None:
    assert read(HOSTS, port, TXT) is None


@pytest.mark.parametrize(
    "txt",
    [
        b"",
        b"\x03v=1",
        b"\x06c=ab12",
        b"\x03v=x\x06c=ab12",
        b"\x06v=1000\x06c=ab12",
        b"\x03v=1\x06c=AB12",
        b"\x03v=1\x02c=",
        b"\x03v=1\x23c=" + b"a" * 33,
    ],
)
def test_invalid_txt_records_are_refused(txt: bytes) -> None:
    assert read(HOSTS, 7400, txt) is None


def test_unknown_keys_are_ignored() -> None:
    sighting = read(HOSTS, 7400, b"\x05x=new" + TXT + b"\x03v=2")
    assert sighting is not None
    assert sighting.version == 1, "the first one counts"


@pytest.mark.parametrize(
    ("hosts", "count"),
    [
        ([], None),
        (["224.0.0.1", "0.0.0.0", "255.255.255.255", "::", "ff02::1"], None),
        (["224.0.0.1", "10.0.0.2"], 1),
        ([f"10.0.0.{i}" for i in range(8)], 8),
        ([f"10.0.0.{i}" for i in range(9)], None),
    ],
)
def test_invalid_or_too_many_addresses_are_refused(hosts: list[str], count: int | None) -> None:
    sighting = read(hosts, 7400, TXT)
    assert (len(sighting.addresses) if sighting else None) == count


@given(st.lists(st.ip_addresses().map(str), max_size=12), st.binary(max_size=100) | st.just(TXT))
def test_any_record_is_read_or_refused(hosts: list[str], txt: bytes) -> None:
    sighting = read(hosts, 7400, txt)
    assert sighting is None or 1 <= len(sighting.addresses) <= 8


@pytest.mark.parametrize(
    "wrong", [{"port": 0}, {"port": 65536}, {"cluster_tag": "my home"}, {"version": 1000}]
)
def test_announcements_are_checked(wrong: dict[str, object]) -> None:
    with pytest.raises(ValueError, match=next(iter(wrong))):
        Announcement(**{"port": 7400, "cluster_tag": "ab12", **wrong})
