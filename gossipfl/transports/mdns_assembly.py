"""Puts the records of each node together, and says which ones to ask for.

A node sends all its records in one packet. A reflector between two networks passes them on in
several, and any responder may leave out those that were not asked for (RFC 6763, section 12).
"""

import ipaddress
import re
from collections.abc import Collection, Iterator
from typing import Final

from attrs import define, field
from zeroconf import DNSAddress, DNSIncoming, DNSRecord, DNSService, DNSText

from gossipfl.transports.discovery import ADDRESSES_MAX, Sighting
from gossipfl.transports.interfaces import with_zone
from gossipfl.transports.mdns_records import (
    HOST_TTL_S,
    TXT_MAX,
    goodbyes_in,
    host_name,
    instance_of,
    instance_of_host,
    named_in,
    service_name,
    sighting_of,
)

INSTANCES_MAX: Final = 1024
# RFC 6762, section 5.2: the first repetition of a question waits a second, later ones ever longer.
_FIRST_WAIT_S: Final = 1.0
# Other names from outside may not fit into a question.
_ASKABLE_HOST = re.compile(r"[A-Za-z0-9-]{1,63}\.local\.")


@define
class _Parts:
    """The records of one instance that have arrived.

    server: the name of its addresses.  hosts: the addresses since its last sighting.
    next_question_s: for each kind of question, the time from which it may be repeated.
    """

    began_s: float
    server: str
    port: int | None = None
    text: bytes | None = None
    hosts: set[str] = field(factory=set)
    was_complete: bool = False
    next_question_s: dict[str, float] = field(factory=dict)


class Assembly:
    """Keeps records for as long as an address is valid."""

    def __init__(self) -> None:
        self._parts: dict[str, _Parts] = {}  # the oldest first

    def __len__(self) -> int:
        return len(self._parts)

    def take(self, response: DNSIncoming, zone: str, now_s: float) -> list[Sighting]:
        """The nodes whose records are complete and valid with this packet.

        zone: that of the interface on which it arrived. Link-local addresses need it.
        """
        self._expire(now_s)
        for instance in goodbyes_in(response):
            self._parts.pop(instance, None)
        for instance in sorted(named_in(response)):
            self._begin(instance, now_s)
        hosts: dict[str, set[str]] = {}
        for record in response.answers():
            if record.ttl and isinstance(record, DNSAddress):
                host = str(ipaddress.ip_address(record.address))
                hosts.setdefault(record.name, set()).add(with_zone(host, zone))
            elif record.ttl:
                self._note(record)
        for instance in filter(None, map(instance_of_host, hosts)):
            self._begin(instance, now_s)
        return list(self._complete(hosts))

    def questions(self, instances: Collection[str], now_s: float) -> Iterator[str]:
        """The names to ask for now, so that these instances become complete.

        The pauses grow, because each answer can be incomplete again and cause the next question.
        """
        for instance in sorted(instances):
            parts = self._parts.get(instance)
            if parts is None or parts.was_complete:
                continue
            if parts.port is None or parts.text is None:
                kind, name = "service", service_name(instance)
            elif _ASKABLE_HOST.fullmatch(parts.server):
                kind, name = "addresses", parts.server
            else:
                continue
            if now_s >= parts.next_question_s.get(kind, now_s):
                parts.next_question_s[kind] = now_s + max(_FIRST_WAIT_S, now_s - parts.began_s)
                yield name

    def _note(self, record: DNSRecord) -> None:
        parts = self._parts.get(instance_of(record.name) or "")
        if parts is None:
            return
        if isinstance(record, DNSText):
            parts.text = record.text[: TXT_MAX + 1]  # a longer one stays invalid
        elif isinstance(record, DNSService):
            if record.server != parts.server:
                parts.hosts.clear()
            parts.server = record.server
            parts.port = record.port

    def _complete(self, hosts: dict[str, set[str]]) -> Iterator[Sighting]:
        """hosts: the addresses in a packet, by their name."""
        for instance, parts in self._parts.items():
            if parts.server in hosts:
                united = sorted(parts.hosts | hosts[parts.server])
                parts.hosts = set(united[: ADDRESSES_MAX + 1])  # too many stay invalid
            if parts.hosts and parts.port is not None and parts.text is not None:
                sighting = sighting_of(service_name(instance), parts.hosts, parts.port, parts.text)
                parts.hosts.clear()
                parts.was_complete = True
                if sighting is not None:
                    yield sighting

    def _begin(self, instance: str, now_s: float) -> None:
        if instance not in self._parts:
            if len(self._parts) == INSTANCES_MAX:
                del self._parts[next(iter(self._parts))]
            self._parts[instance] = _Parts(now_s, host_name(instance))

    def _expire(self, now_s: float) -> None:
        for instance, parts in list(self._parts.items()):
            if now_s - parts.began_s < HOST_TTL_S:
                return
            del self._parts[instance]
