"""A dial avoids the route of a pulled cable. It needs root, for network namespaces."""

import shutil
import subprocess
import sys

import pytest
import trio

from tests.transports.ethernet import Ethernet

LISTEN = """
import socket, sys
with socket.create_server(("", 7411)):
    print(flush=True)
    sys.stdin.read()
"""
DIAL = """
import time, trio
from gossipfl.transports.interfaces import connected_interfaces, interfaces
from gossipfl.transports.tcp import TcpTransport
while [interface.name for interface in connected_interfaces(interfaces())] != ["eth1"]:
    time.sleep(0.1)
print(trio.run(TcpTransport().dial, "10.77.0.2:7411").local)
"""


@pytest.mark.long
@pytest.mark.skipif(not all(map(shutil.which, ("ip", "nsenter", "unshare"))), reason="needs ip")
async def test_a_dial_takes_the_cable_that_is_left():
    network = Ethernet(2, twice_plugged=0)
    async with network.running():
        network.pull_cable(0)
        assert await trio.to_thread.run_sync(dial, network) == "10.77.1.1"


def dial(network: Ethernet) -> str:
    listen = [*network.enter(1), sys.executable, "-c", LISTEN]
    with subprocess.Popen(listen, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as listener:
        listener.stdout.readline()
        command = [*network.enter(0), sys.executable, "-c", DIAL]
        return subprocess.check_output(command, text=True, timeout=120).strip()
