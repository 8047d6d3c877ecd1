"""The mDNS records of a node, and the validation of others' records.

Any device can send records, so they are checked here. The records of one node have random names
(RFC 6763):

    PTR  _gossipfl._tcp.local.            -> 0123456789abcdef._gossipfl._tcp.local.
    SRV  0123456789abcdef._gossipfl...    -> 0123456789abcdef.local., port
    TXT  0123456789abcdef._gossipfl...    -> v=1, c=cluster tag
    A    0123456789abcdef.local.          -> IPv4 addresses, AAAA for IPv6
"""

import ipaddress
import re
from collections.abc import Mapping, Sequence
from typing import Final

from zeroconf import (
    DNSAddress,
    DNSOutgoing,
    DNSPointer,
    DNSQuestion,
    DNSRecord,
    DNSService,
    DNSText,
    ServiceInfo,
    const,
)

from gossipfl.transports.address import format_address
from gossipfl.transports.discovery import (
    ADDRESSES_MAX,
    CLUSTER_TAG_PATTERN,
    INSTANCE_PATTERN,
    Announcement,
    Sighting,
)
from gossipfl.transports.interfaces import with_zone

SERVICE: Final = "_gossipfl._tcp.local."
TXT_MAX: Final = 64
POINTER_TTL_S: Final = 4500  # RFC 6762, section 10
_NAME = re.compile(rf"({INSTANCE_PATTERN})\.(?:{re.escape(SERVICE)}|local\.)")
_VERSION = re.compile(rb"[0-9]{1,3}")
_CLUSTER_TAG = re.compile(CLUSTER_TAG_PATTERN.encode())


def service_name(instance: str) -> str:
    """The DNS-SD name of an instance."""
    return f"{instance}.{SERVICE}"


def host_name(instance: str) -> str:
    """The name of an instance's addresses."""
    return f"{instance}.local."


def service_of(ours: Announcement, hosts: Sequence[str]) -> ServiceInfo:
    """All records of this node. `hosts` are its addresses on one interface."""
    return ServiceInfo(
        SERVICE,
        service_name(ours.instance),
        port=ours.port,
        properties={"v": str(ours.version), "c": ours.cluster_tag},
        server=host_name(ours.instance),
        other_ttl=POINTER_TTL_S,
        parsed_addresses=[host.partition("%")[0] for host in hosts],
    )


def probe_of(instance: str) -> DNSOutgoing:
    """A message that announces nothing. If it comes back, multicast works."""
    message = DNSOutgoing(const._FLAGS_QR_RESPONSE | const._FLAGS_AA)
    empty = DNSText(host_name(instance), const._TYPE_TXT, const._CLASS_IN, 1, b"\0")
    message.add_answer_at_time(empty, 0)
    return message


def pointer_to(instance: str, ttl_s: int = POINTER_TTL_S) -> DNSPointer:
    return DNSPointer(SERVICE, const._TYPE_PTR, const._CLASS_IN, ttl_s, service_name(instance))


def query_of(known: Mapping[str, int]) -> DNSOutgoing:
    """A query for all nodes. The known ones, each with the remaining seconds of its record, do
    not answer.
    """
    message = DNSOutgoing(const._FLAGS_QR_QUERY)
    message.add_question(DNSQuestion(SERVICE, const._TYPE_PTR, const._CLASS_IN))
    for instance, ttl_s in known.items():
        message.add_answer_at_time(pointer_to(instance, ttl_s), 0)
    return message


def instance_of(record: DNSRecord) -> str | None:
    """The instance that a record describes; None if it cannot be a record of a node."""
    match record:
        case DNSPointer() if record.name == SERVICE:
            named = _NAME.fullmatch(record.alias)
        case DNSText() if len(record.text) > TXT_MAX or not record.name.endswith(SERVICE):
            return None
        case DNSText() | DNSService() | DNSAddress():
            named = _NAME.fullmatch(record.name)
        case _:
            return None
    return named[1] if named else None


def sighting_of(instance: str, service: ServiceInfo, zone: str) -> Sighting | None:
    """The node with these records; None if any part is invalid.

    zone: that of the interface on which they arrived. Link-local addresses need it.
    """
    version = service.properties.get(b"v") or b""
    tag = service.properties.get(b"c") or b""
    if not service.port or not _VERSION.fullmatch(version) or not _CLUSTER_TAG.fullmatch(tag):
        return None
    hosts = [with_zone(host, zone) for host in service.parsed_addresses() if _is_dialable(host)]
    if not 1 <= len(hosts) <= ADDRESSES_MAX:
        return None
    addresses = tuple(sorted(format_address(host, service.port) for host in hosts))
    return Sighting(instance, addresses, tag.decode(), int(version), True)


def _is_dialable(host: str) -> bool:
    address = ipaddress.ip_address(host)
    return not (address.is_multicast or address.is_unspecified or address.is_reserved)
