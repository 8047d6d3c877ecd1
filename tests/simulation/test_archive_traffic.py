"""Certificates that member records contain are not sent a second time."""

import pytest
import trio

from gossipfl.jobs.topics import certificates
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.wire.archive import wrap
from tests.simulation.cluster import until
from tests.simulation.holders import Holders, credentials

NODES = 8


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Holders:
    return Holders(tmp_path, monkeypatch)


@pytest.fixture
def sent(monkeypatch) -> list[int]:
    """The bytes of each message about archives."""
    sizes = []

    def count(message):
        wrapped = wrap(message)
        sizes.append(len(wrapped.frame))
        return wrapped

    monkeypatch.setattr(certificates, "wrap", count)
    return sizes


def admitted_on(machine) -> set[str]:
    return {each.certificate.name for each in credentials(machine).archive.admitted.values()}


def add_nodes(cluster: Holders) -> list:
    """Each one knows only the address of the one before it."""
    for number in range(NODES):
        cluster.add(f"pi{number}", peer=[each.config.listen for each in cluster.machines[-1:]])
    return cluster.machines


@pytest.mark.parametrize(("has_key", "bytes_per_link"), [(False, 130), (True, 300)])
async def test_nodes_that_start_together_get_all_certificates_for_few_bytes(
    cluster, sent, autojump_clock, has_key, bytes_per_link, sized
):
    """To send each certificate over each link takes more than 400 bytes per link."""
    machines = add_nodes(cluster)
    if has_key:
        cluster.move_key(machines[0])
    async with cluster.open():
        await until(lambda: all(len(admitted_on(x)) == NODES for x in machines), within_s=30)
        await trio.sleep(sized(30, 90))
        links = sum(len(each.found("link.up")) for each in machines) / 2
        assert 0 < sum(sent) <= bytes_per_link * links


async def test_a_newcomer_gets_the_certificate_of_a_member_that_is_no_longer_announced(
    cluster, autojump_clock
):
    hall, gone = cluster.add("hall"), cluster.add("gone")
    async with cluster.open():
        await until(lambda: "gone" in admitted_on(hall), within_s=30)
        await cluster.stop(gone)
        await trio.sleep(120)
        late = cluster.add("late", peer=["hall:7411"])
        cluster.start(late)
        await until(lambda: admitted_on(late) == {"hall", "gone", "late"}, within_s=30)
        assert [each.certificate.name for each in late.agent.records()] == ["hall"]


async def test_an_admission_does_not_wait_until_new_links_have_settled(cluster, autojump_clock):
    machines = add_nodes(cluster)
    holder = cluster.move_key(machines[0])
    async with cluster.open():
        await trio.sleep(5)
        holder.admit("spare", DeviceKey.generate().public, ("peer",))
        await until(lambda: all("spare" in admitted_on(x) for x in machines), within_s=10)
