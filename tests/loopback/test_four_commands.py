"""Three devices in network namespaces form a cluster with four commands, and copy no file."""

import json

import pytest
from attrs import evolve

from gossipfl.errors import ConfigError
from gossipfl.lab.swarm.namespaces import Namespaces
from gossipfl.protocol.invitations.text import read_invitation, write_invitation
from tests.loopback.hosts import form_cluster, open_hosts


@pytest.fixture
async def namespaces() -> None:
    try:
        async with Namespaces(1, seed=0).running():
            return
    except* ConfigError as refused:
        reason = str(refused.exceptions[0])
    pytest.skip(reason)


def log_of(host) -> bytes:
    return b"".join(path.read_bytes() for path in host.home.rglob("*.jsonl"))


async def test_three_devices_exchange_after_four_commands_and_a_fourth_stays_out(namespaces):
    async with open_hosts(4) as (*members, late):
        text = await form_cluster(*members)
        assert sum(len(host.commands) for host in members) == 4
        for host in members:
            await host.wait_for("peer.sighted")
        first, *invited = [(await host.wait_for("node.ready"))["name"] for host in members]
        assert sorted(invited) == [f"{first}-2", f"{first}-3"]
        has_key = [any(host.home.rglob("authority.key")) for host in members]
        assert has_key == [True, False, False]

        # Without an address, only mDNS leads to the inviting device.
        invitation = evolve(read_invitation(text), addresses=())
        refusal = await late.run(
            "node", "--join", write_invitation(invitation), "--data", "rows.csv"
        )
        assert refusal.returncode != 0
        assert b"the invitation is used up" in refusal.stderr

        journal = (await members[0].run("journal")).stdout
        for name in invited:
            assert f"Invitation 1 admitted {name},".encode() in journal
        shown = journal + refusal.stderr
        for host in members:
            shown += json.dumps(host.events).encode() + log_of(host)
        for secret in (text[32:57], invitation.secret.hex(), invitation.key.hex()):
            assert secret.encode() not in shown
