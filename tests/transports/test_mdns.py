"""Multicast DNS on loopback. The tests are skipped if loopback does not support multicast."""

import secrets
import socket
import tracemalloc
from collections.abc import Callable, Iterator

import attrs
import pytest
import trio
from zeroconf import DNSIncoming, DNSOutgoing, DNSRecord, DNSText, IPVersion, ServiceInfo, Zeroconf

from gossipfl.errors import ConfigError
from gossipfl.transports.discovery import Announcement, DiscoveryUnavailable, Sighting
from gossipfl.transports.interfaces import Interface
from gossipfl.transports.mdns import MdnsDiscovery
from gossipfl.transports.mdns_port import PORT, MdnsPort, multicast_fault
from gossipfl.transports.mdns_records import SERVICE, pointer_to, query_of
from tests.chance import system_bytes

LOOPBACK = ["127.0.0.1"]
GROUP = "224.0.0.251"
# Written by release 0.12 for the cluster ab12, with port 7411 on 192.168.1.20 and fd00::2.
RELEASED = bytes.fromhex(
    "000084000000000500000000095f676f73736970666c045f746370056c6f63616c00000c0001000011940013"
    "1030313233343536373839616263646566c00cc02c00218001000000780019000000001cf310303132333435"
    "36373839616263646566c01bc02c0010800100001194000b03763d3106633d61623132c05100018001000000"
    "780004c0a80114c051001c8001000000780010fd000000000000000000000000000002"
)


class Watch:
    """The discovery service of one node, and the sightings that it reported."""

    def __init__(self, port: int, cluster_tag: str, version: int = 1) -> None:
        self.announcement = Announcement(port=port, cluster_tag=cluster_tag, version=version)
        self.seen: list[Sighting] = []
        self.instance = ""
        self.scope = trio.CancelScope()
        self.done = trio.Event()

    async def run(
        self,
        discovery: MdnsDiscovery | None = None,
        *,
        task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        discovery = discovery or MdnsDiscovery(LOOPBACK)
        with self.scope:
            await discovery.run(self.announcement, self.seen.append, task_status=task_status)
        self.done.set()

    def sees(self, other: Watch, *, present: bool = True) -> bool:
        return any(
            sighting.instance == other.instance and sighting.present == present
            for sighting in self.seen
        )


async def until(condition: Callable[[], bool]) -> None:
    """Polls by the real clock, because sockets and threads are real."""
    with trio.fail_after(60):
        while True:
            if condition():
                return
            await trio.sleep(0.01)


async def start(nursery: trio.Nursery, *watches: Watch) -> None:
    for watch in watches:
        watch.instance = await nursery.start(watch.run)


@pytest.fixture
async def tag() -> str:
    """A separate cluster for each test, because other programs share the loopback interface."""
    if await multicast_fault("127.0.0.1"):
        pytest.skip("no multicast on loopback")
    return system_bytes(8).hex()


async def test_nodes_report_joins_and_goodbyes(tag: str, nursery) -> None:
    watches = [Watch(7001 + i, tag) for i in range(3)]
    await start(nursery, *watches)
    await until(lambda: all(a.sees(b) for a in watches for b in watches if a is not b))
    first, second, third = watches
    assert not first.sees(first)
    assert {s.addresses for s in first.seen} == {("127.0.0.1:7002",), ("127.0.0.1:7003",)}
    third.scope.cancel()
    await until(lambda: first.sees(third, present=False) and second.sees(third, present=False))
    assert first.seen[-1] == Sighting(third.instance, (), tag, 1, False)
    assert len(first.seen) == 3, "nothing is reported twice"


async def test_other_clusters_and_versions_are_not_reported(tag: str, nursery) -> None:
    ours, same = Watch(7001, tag), Watch(7002, tag)
    stranger, newer = Watch(7003, secrets.token_hex(8)), Watch(7004, tag, version=2)
    await start(nursery, stranger, newer, ours, same)
    await until(lambda: ours.sees(same) and same.sees(ours))
    stranger.scope.cancel()
    newer.scope.cancel()
    await stranger.done.wait()
    await newer.done.wait()
    assert {sighting.instance for sighting in ours.seen} == {same.instance}


@pytest.mark.long
async def test_malicious_records_are_ignored(tag: str, nursery) -> None:
    ours, friend = Watch(7001, tag), Watch(7002, tag)
    await start(nursery, ours)
    hostile = await trio.to_thread.run_sync(_announce_hostile_records, tag)
    await start(nursery, friend)
    await until(lambda: ours.sees(friend))
    await trio.to_thread.run_sync(hostile.close)
    assert {sighting.instance for sighting in ours.seen} == {friend.instance}


def _announce_hostile_records(tag: str) -> Zeroconf:
    zeroconf = Zeroconf(LOOPBACK, ip_version=IPVersion.V4Only, use_asyncio=False)
    sound = {"instance": "", "port": 7400, "hosts": ["127.0.0.9"], "txt": {"v": "1", "c": tag}}
    wrong = [
        {"instance": "mallory"},
        {"port": 0},
        {"hosts": ["224.0.0.1"]},
        {"hosts": [f"127.0.0.{i}" for i in range(9)]},
        {"txt": {"v": "1", "c": tag, "padding": "x" * 200}},
        {"txt": {}},
    ]
    for each in wrong:
        record = {**sound, "instance": secrets.token_hex(8), **each}
        zeroconf.register_service(
            ServiceInfo(
                SERVICE,
                f"{record['instance']}.{SERVICE}",
                addresses=[socket.inet_aton(host) for host in record["hosts"]],
                port=record["port"],
                properties=record["txt"],
                server=f"{record['instance']}.local.",
            ),
            cooperating_responders=True,
        )
    return zeroconf


async def test_packets_contain_no_names(tag: str, nursery) -> None:
    packets: list[bytes] = []

    async def listen(task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        with trio.socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            membership = socket.inet_aton(GROUP) + socket.inet_aton("127.0.0.1")
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
            await sock.bind((GROUP, PORT))
            task_status.started()
            while True:
                packets.append(await sock.recv(9000))

    await nursery.start(listen)
    first, second = Watch(7001, tag), Watch(7002, tag)
    await start(nursery, first, second)
    await until(lambda: first.sees(second) and second.sees(first))
    second.scope.cancel()
    await until(lambda: first.sees(second, present=False))
    ours = [packet for packet in packets if tag.encode() in packet]
    assert ours
    name = socket.gethostname().lower().encode()
    assert not any(name in packet.lower() for packet in ours)
    assert max(len(packet) for packet in ours) < 400


@pytest.mark.long
async def test_new_address_is_announced(tag: str, nursery) -> None:
    own = ["127.0.0.1"]

    def look() -> list[Interface]:
        return [Interface(name="lo", index=1, addresses=tuple(own))] if own else []

    roaming, other = Watch(7001, tag), Watch(7002, tag)
    other.instance = await nursery.start(other.run, MdnsDiscovery(LOOPBACK))
    roaming.instance = await nursery.start(roaming.run, MdnsDiscovery(recheck_s=0.1, look=look))
    await until(lambda: other.sees(roaming))
    own.append("127.0.0.2")
    await until(lambda: other.seen[-1].addresses == ("127.0.0.1:7001", "127.0.0.2:7001"))
    assert {sighting.instance for sighting in other.seen} == {roaming.instance}
    own[:] = ["127.0.0.3"]  # another network: the old addresses are removed
    await until(lambda: other.seen[-1].addresses == ("127.0.0.3:7001",))


async def test_only_addresses_that_we_listen_on_are_announced(tag: str, nursery) -> None:
    """A node that listens on loopback only still discovers others on the network."""
    found = [
        Interface(name="eth0", index=1, addresses=("127.0.0.2",)),
        Interface(name="lo", index=1, addresses=("127.0.0.1",), is_loopback=True),
    ]
    inward, other = Watch(7001, tag), Watch(7002, tag)
    inward.announcement = attrs.evolve(inward.announcement, host="127.0.0.1")
    other.instance = await nursery.start(other.run, MdnsDiscovery(LOOPBACK))
    inward.instance = await nursery.start(inward.run, MdnsDiscovery(look=lambda: found))
    await until(lambda: other.sees(inward) and inward.sees(other))
    assert {sighting.addresses for sighting in other.seen} == {("127.0.0.1:7001",)}


async def test_without_multicast_the_error_names_a_remedy() -> None:
    discovery = MdnsDiscovery(["192.0.2.77"])
    with pytest.raises(DiscoveryUnavailable, match=r"no network interface is up.*--peer HOST:PORT"):
        await discovery.run(Announcement(port=7001, cluster_tag="ab"), lambda sighting: None)
    assert "no network interface is up" in discovery.explain()


def test_interfaces_are_named_by_their_addresses() -> None:
    for interface in ("eth0", "192.168.1", ""):
        with pytest.raises(ConfigError, match="not an IP address"):
            MdnsDiscovery([interface])


@pytest.fixture
def program() -> Iterator[socket.socket]:
    """The socket of another program, which sends to the group on loopback."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
        sock.setblocking(False)
        yield sock


def response(*records: DNSRecord) -> bytes:
    message = DNSOutgoing(0x8400)
    for record in records:
        message.add_answer_at_time(record, 0)
    return message.packets()[0]


@pytest.mark.parametrize("is_reflected", [False, True])
async def test_a_node_of_an_earlier_release_is_found(tag, nursery, program, is_reflected) -> None:
    """A reflector passes its records on in several packets."""
    ours = Watch(7001, "ab12")
    await start(nursery, ours)
    parts = [response(record) for record in DNSIncoming(RELEASED).answers()]
    for packet in [b"", RELEASED[:50], *(parts if is_reflected else [RELEASED])]:
        program.sendto(packet, (GROUP, PORT))
    expected = ("192.168.1.20:7411", "[fd00::2]:7411")
    await until(lambda: expected in [sighting.addresses for sighting in ours.seen])


async def test_each_packet_is_paid_or_stays_unsent(tag: str, nursery) -> None:
    asked: list[tuple[int, bool]] = []
    discovery = MdnsDiscovery(LOOPBACK)
    discovery.pay = lambda size, is_query: bool(asked.append((size, is_query)))
    poor, other = Watch(7001, tag), Watch(7002, tag)
    await start(nursery, other)
    poor.instance = await nursery.start(poor.run, discovery)
    await until(lambda: poor.sees(other) and len(asked) >= 4)
    assert {is_query for _, is_query in asked} == {True, False}
    assert all(60 < size < 400 for size, _ in asked)
    assert not other.sees(poor)


@pytest.mark.long
async def test_a_noisy_network_fills_no_memory(tag: str, nursery, program) -> None:
    ours, friend = Watch(7001, tag), Watch(7002, tag)
    await start(nursery, ours)
    tracemalloc.start()
    for number in range(2000):
        name = f"{number:016x}.{SERVICE}" if number % 2 else f"printer{number}._ipp._tcp.local."
        program.sendto(response(DNSText(name, 16, 1, 4500, bytes(8000))), (GROUP, PORT))
        await trio.sleep(0.001)
    kept, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert kept < 2_000_000
    await start(nursery, friend)
    await until(lambda: ours.sees(friend))


async def test_a_flood_of_queries_gets_few_responses(tag: str, nursery, program) -> None:
    paid: list[bool] = []
    discovery = MdnsDiscovery(LOOPBACK)
    discovery.pay = lambda size, is_query: not paid.append(is_query)
    began_s = trio.current_time()
    await nursery.start(Watch(7001, tag).run, discovery)
    (query,) = query_of({}).packets()
    for number in range(200):
        program.sendto(number.to_bytes(2) + query[2:], (GROUP, PORT))
        await trio.sleep(0.001)
    await trio.lowlevel.wait_readable(program)
    assert paid.count(False) <= 2 * (6 + 5 * (trio.current_time() - began_s))


@pytest.mark.long
async def test_a_node_does_not_answer_its_own_queries(tag: str, nursery) -> None:
    paid: list[bool] = []
    discovery = MdnsDiscovery(LOOPBACK)
    discovery.pay = lambda size, is_query: not paid.append(is_query)
    await nursery.start(Watch(7001, tag).run, discovery)
    await until(lambda: paid.count(True) == 3)
    assert paid == [False, True] * 3


async def test_a_new_port_hears_the_goodbye_of_a_node_that_need_not_answer(tag, program) -> None:
    """A port is opened anew when an address changes."""
    loopback = Interface(name="lo", index=socket.if_nametoindex("lo"), addresses=("127.0.0.1",))
    known = secrets.token_hex(8)
    port = MdnsPort(loopback, 4, Announcement(port=7001, cluster_tag=tag))
    try:
        port.ask({known: 4000})
        port.announce()
        await until(lambda: port.hears_itself)
        program.sendto(response(pointer_to(known, 0)), (GROUP, PORT))
        with trio.fail_after(60):
            while (await port.sightings.receive()).instance != known:
                pass
    finally:
        await port.close()
