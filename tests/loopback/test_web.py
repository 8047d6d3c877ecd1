"""Nodes that reach only a web server connect through the seed behind it.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.gossip.links import address_watch
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.transports.tcp import TcpTransport
from gossipfl.transports.web.transport import WebTransport
from tests.equipment.mosquitto import free_port, make_certificates
from tests.loopback.test_relay import NOBODY, PATIENCE_S, exchanged, relayed
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.readings import skewed
from tests.transports.web.servers import PROGRAMS, web_server


@pytest.mark.parametrize("server", PROGRAMS)
async def test_two_nodes_mesh_through_a_web_server(
    server: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if PROGRAMS[server] is None:
        pytest.skip(f"no {server} here: scripts/web-servers installs it")
    made, seed_port = make_certificates(tmp_path), free_port()
    cluster = SteadyCluster(
        tmp_path, [*skewed(np.random.default_rng(0), 2), CoordinatorSettings()], mdns=False
    )
    *nodes, seed = cluster.devices

    def transport(address: str) -> WebTransport:
        listen = f"127.0.0.1:{seed_port}" if address == seed.address else None
        return WebTransport(TcpTransport("127.0.0.1:0"), listen, made.authority)

    monkeypatch.setattr(cluster.network, "transport", transport)
    monkeypatch.setattr(address_watch, "LOOK_S", 0.5)
    monkeypatch.setenv("no_proxy", "localhost")
    for device in cluster.devices:
        device.clock_off_s = -trio.current_time()
        device.config = evolve(device.config, interval_s=0.1, advertise=(NOBODY,))
    with web_server(server, tmp_path, made, seed_port) as port:
        for device in nodes:
            device.config = evolve(device.config, peer=(f"wss://localhost:{port}/mesh",))
        async with cluster.open():
            await cluster.start()
            await until(lambda: all(map(relayed, nodes)), within_s=PATIENCE_S)
            before = [device.status()["exchanges"] for device in nodes]
            await until(
                lambda: all(map(exchanged, nodes, before, strict=False)), within_s=PATIENCE_S
            )
            assert seed.count("relay.opened") >= 1
