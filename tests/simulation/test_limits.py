"""Nodes with a byte limit keep it, and learn together with nodes that may send more."""

import attrs
import trio

from gossipfl.data.dataset import Dataset
from gossipfl.transports.base import HEADER_BYTES
from tests.simulation.cluster import MANIFEST, Cluster
from tests.simulation.device import Device
from tests.simulation.readings import clouds, skewed

HALF_HOUR_S = 1800.0
DAY = 200_000


async def test_a_node_keeps_its_daily_byte_limit(autojump_clock, tmp_path, rng):
    """Pings, handshakes, acknowledgements and the headers of packets count too."""
    settings = {"interval_s": 10.0, "resend_s": 30.0}
    cluster = Cluster(tmp_path, readings(rng), bytes_per_day=DAY, **settings)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(HALF_HOUR_S)
        first = [line_bytes(device) for device in cluster.devices]
        await trio.sleep(HALF_HOUR_S)
        second = [line_bytes(device) for device in cluster.devices]
        assert all(device.status()["exchanges"] > 20 for device in cluster.devices)
        assert min(cluster.accuracy(device, clouds(rng, 300)) for device in cluster.devices) > 0.85
    spent = [after - before for before, after in zip(first, second, strict=True)]
    assert min(spent) > 0.55 * DAY / 48  # a quarter repays the start
    # Bytes that the first half hour left over may be sent in the second.
    assert max(spent) <= 2 * DAY / 48


async def test_exchanges_replace_most_probes(autojump_clock, tmp_path, rng, sized):
    """At the usual pace, few messages are neither requests nor replies."""
    cluster = Cluster(tmp_path, skewed(rng, 4), interval_s=5.0)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        before = [device.status() for device in cluster.devices]
        await trio.sleep(sized(300, HALF_HOUR_S))
        for device, known in zip(cluster.devices, before, strict=True):
            status = device.status()
            exchanges = status["exchanges"] - known["exchanges"]
            others = status["sent_frames"] - known["sent_frames"] - exchanges
            assert others < 0.4 * exchanges


def line_bytes(device: Device) -> int:
    status = device.status()
    packets = status["sent_frames"] + status["received_frames"] // 2
    return int(status["sent_bytes"] + HEADER_BYTES * packets)


def readings(rng) -> list[Dataset]:
    return skewed(rng, 3)


async def test_the_ends_of_a_link_may_have_different_message_sizes(
    autojump_clock, tmp_path, rng, sized
):
    assert MANIFEST.keep_ratio == 0.34
    cluster = Cluster(tmp_path, readings(rng), round_s=sized(0.1, 0.0))
    small = cluster.devices[0]
    small.config = attrs.evolve(small.config, max_message_bytes=64)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(80)
        assert min(cluster.accuracy(device, clouds(rng, 300)) for device in cluster.devices) > 0.85
        assert all(device.status()["links_seeded"] == 0 for device in cluster.devices)
