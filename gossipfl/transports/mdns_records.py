"""The mDNS records of a node, and the validation of others' records.

`zeroconf` reads and writes the packets. Any device can send records, so they are checked here.
The records of one node have random names (RFC 6763):

    PTR  _gossipfl._tcp.local.            -> 0123456789abcdef._gossipfl._tcp.local.
    SRV  0123456789abcdef._gossipfl...    -> 0123456789abcdef.local., port
    TXT  0123456789abcdef._gossipfl...    -> v=1, c=cluster tag
    A    0123456789abcdef.local.          -> IPv4 addresses, AAAA for IPv6
"""

import ipaddress
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from zeroconf import (
    DNSAddress,
    DNSIncoming,
    DNSOutgoing,
    DNSPointer,
    DNSQuestion,
    DNSRecord,
    DNSService,
    DNSText,
)

from gossipfl.transports.address import format_address
from gossipfl.transports.discovery import (
    ADDRESSES_MAX,
    CLUSTER_TAG_PATTERN,
    INSTANCE_PATTERN,
    Announcement,
    Sighting,
)
from gossipfl.transports.mdns_port import MESSAGE_MAX

SERVICE: Final = "_gossipfl._tcp.local."
# Programs that list all services of a network ask for this name (RFC 6763, section 9).
ALL_SERVICES: Final = "_services._dns-sd._udp.local."
TXT_MAX: Final = 64
# Lifetimes from RFC 6762, section 10, of records with a host's name or address, and of all others.
HOST_TTL_S: Final = 120
OTHER_TTL_S: Final = 4500
# Section 6.7: ordinary resolvers do not notice changes, so their records expire soon.
RESOLVER_TTL_S: Final = 10
_PTR = 12
_TXT = 16
_SRV = 33
_ANY = 255
_ADDRESS: Final = {4: 1, 6: 28}  # A and AAAA
_IN = 1
_UNIQUE = 0x8001  # the class, and the same with the bit that flushes caches
_QUERY = 0x0000
_RESPONSE = 0x8400
# Messages with another opcode or response code are ignored (RFC 6762, section 18).
_UNUSED_FLAGS: Final = 0x780F
_NAME = re.compile(rf"({INSTANCE_PATTERN})\.{re.escape(SERVICE)}")
_HOST = re.compile(rf"({INSTANCE_PATTERN})\.local\.")
_VERSION = re.compile(rb"[0-9]{1,3}")
_CLUSTER_TAG = re.compile(CLUSTER_TAG_PATTERN.encode())


def read(packet: bytes) -> DNSIncoming | None:
    """The message in a packet; None if it is invalid."""
    if len(packet) > MESSAGE_MAX:
        return None
    message = DNSIncoming(packet)
    return message if message.valid and not message.flags & _UNUSED_FLAGS else None


def _packet(flags: int, records: Iterable[DNSRecord], *questions: DNSQuestion) -> bytes:
    """A packet. All that a node sends fits into one."""
    message = DNSOutgoing(flags)
    for question in questions:
        message.add_question(question)
    for record in records:
        message.add_answer_at_time(record, 0)
    return message.packets()[0]


def service_name(instance: str) -> str:
    """The DNS-SD name of an instance."""
    return f"{instance}.{SERVICE}"


def instance_of(name: str) -> str | None:
    """The instance in a service name; None if the name has another form."""
    match = _NAME.fullmatch(name)
    return match[1] if match else None


def host_name(instance: str) -> str:
    """The name of an instance's addresses."""
    return f"{instance}.local."


def instance_of_host(name: str) -> str | None:
    """The instance in the name of addresses; None if the name has another form."""
    match = _HOST.fullmatch(name)
    return match[1] if match else None


def properties_of(announcement: Announcement) -> dict[str, str]:
    """The entries of the TXT record."""
    return {"v": str(announcement.version), "c": announcement.cluster_tag}


def announce(ours: Announcement, hosts: Sequence[str]) -> bytes:
    """All records of this node. `hosts` are its addresses on the interface through which the
    message is sent.
    """
    return _packet(_RESPONSE, _records(ours, hosts))


def answer_resolver(query: DNSIncoming, ours: Announcement, hosts: Sequence[str]) -> bytes | None:
    """The unicast response to an ordinary DNS resolver (RFC 6762, section 6.7), or None if it asks
    for nothing of this node.
    """
    if len(query.questions) != 1:
        return None
    (question,) = query.questions
    own = [*_records(ours, hosts, RESOLVER_TTL_S), _pointer(ALL_SERVICES, SERVICE, RESOLVER_TTL_S)]
    asked = [r for r in own if r.key == question.key and question.type in (r.type, _ANY)]
    if not asked:
        return None
    # Without multicast, the id is written, and the bit that flushes caches is not.
    message = DNSOutgoing(_RESPONSE, multicast=False, id_=query.id)
    message.add_question(question)
    for record in own:
        if record in asked:
            message.add_answer_at_time(record, 0)
        elif question.key == SERVICE and record.name != ALL_SERVICES:
            message.add_additional_answer(record)
    return message.packets()[0]


def _records(ours: Announcement, hosts: Sequence[str], ttl_s: int | None = None) -> list[DNSRecord]:
    """ttl_s: None for the usual lifetimes."""
    name = service_name(ours.instance)
    server = host_name(ours.instance)
    host_s = ttl_s or HOST_TTL_S
    other_s = ttl_s or OTHER_TTL_S
    entries = [f"{key}={value}".encode() for key, value in properties_of(ours).items()]
    text = b"".join(bytes([len(entry)]) + entry for entry in entries)
    addresses = [ipaddress.ip_address(host.partition("%")[0]) for host in hosts]
    return [
        _pointer(SERVICE, name, other_s),
        DNSService(name, _SRV, _UNIQUE, host_s, 0, 0, ours.port, server),
        DNSText(name, _TXT, _UNIQUE, other_s, text),
        *(DNSAddress(server, _ADDRESS[e.version], _UNIQUE, host_s, e.packed) for e in addresses),
    ]


def say_goodbye(instance: str) -> bytes:
    """The goodbye of RFC 6762, section 10.1."""
    return _packet(_RESPONSE, [_pointer(SERVICE, service_name(instance), 0)])


def name_service() -> bytes:
    """The answer to programs that list all services."""
    return _packet(_RESPONSE, [_pointer(ALL_SERVICES, SERVICE)])


def ask(known: Iterable[tuple[str, int]] = ()) -> bytes:
    """A query for all nodes. The known ones, each with the remaining seconds of its record, do
    not answer.
    """
    records = [_pointer(SERVICE, service_name(instance), ttl_s) for instance, ttl_s in known]
    return _packet(_QUERY, records, DNSQuestion(SERVICE, _PTR, _IN))


def ask_about(name: str) -> bytes:
    """A query for all records with this name."""
    return _packet(_QUERY, (), DNSQuestion(name, _ANY, _IN))


def _pointer(name: str, to: str, ttl_s: int = OTHER_TTL_S) -> DNSPointer:
    return DNSPointer(name, _PTR, _IN, ttl_s, to)


def is_asked(query: DNSIncoming, instance: str) -> bool:
    """Whether the instance must answer a query."""
    name = service_name(instance)
    for record in query.answers():
        # RFC 6762, section 7.1: no answer is needed if the sender's record is valid for at least
        # half of its lifetime.
        if (
            isinstance(record, DNSPointer)
            and record.alias == name
            and 2 * record.ttl >= OTHER_TTL_S
        ):
            return False
    return asks_for(query, SERVICE, name, host_name(instance))


def asks_for(query: DNSIncoming, *names: str) -> bool:
    """Whether a query contains one of these names. Case does not matter."""
    return any(question.name.lower() in names for question in query.questions)


def goodbyes_in(response: DNSIncoming) -> Iterator[str]:
    """The instances that leave."""
    for pointer in _pointers(response):
        instance = instance_of(pointer.alias)
        if instance is not None and not pointer.ttl:
            yield instance


def named_in(response: DNSIncoming) -> set[str]:
    """The instances of which a message has a PTR, SRV or TXT record."""
    names = [pointer.alias for pointer in _pointers(response) if pointer.ttl]
    for record in response.answers():
        if record.ttl and isinstance(record, DNSService | DNSText):
            names.append(record.name)
    return set(filter(None, map(instance_of, names)))


def _pointers(response: DNSIncoming) -> list[DNSPointer]:
    """The records that name instances."""
    records = response.answers()
    return [each for each in records if isinstance(each, DNSPointer) and each.name == SERVICE]


def sighting_of(name: str, hosts: Iterable[str], port: int | None, txt: bytes) -> Sighting | None:
    """The node with these records; None if any part is invalid."""
    instance = instance_of(name)
    entries = _entries(txt)
    version = entries.get(b"v", b"")
    tag = entries.get(b"c", b"")
    if instance is None or port is None or not 1 <= port <= 65535:
        return None
    if not _VERSION.fullmatch(version) or not _CLUSTER_TAG.fullmatch(tag):
        return None
    addresses = tuple(sorted(format_address(host, port) for host in hosts if _is_dialable(host)))
    if not 1 <= len(addresses) <= ADDRESSES_MAX:
        return None
    return Sighting(instance, addresses, tag.decode(), int(version), True)


def _entries(txt: bytes) -> dict[bytes, bytes]:
    """The key=value entries, each after a length byte. Empty if the record is too long."""
    found: dict[bytes, bytes] = {}
    while len(txt) <= TXT_MAX and txt and len(txt) > txt[0]:
        entry = txt[1 : 1 + txt[0]]
        txt = txt[1 + txt[0] :]
        key, _, value = entry.partition(b"=")
        found.setdefault(key, value)  # RFC 6763, section 6.4: the first one counts
    return found


def _is_dialable(host: str) -> bool:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    return not (address.is_multicast or address.is_unspecified or address.is_reserved)
