"""Many clients of one seed in one process. They load the seed like real ones but need little CPU.

Each has a certificate, an encrypted TCP link, its membership, its model and its end of the
exchange, like a real node. It omits only what the seed cannot notice: local training, which is
replaced by noise, and the journal. A client sends its next update as soon as it has the seed's
reply, so the seed always has work.
"""

import time
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import trio

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import open_manifest
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.protocol.coordinator.links import CentralLinks, Purpose, link_to
from gossipfl.protocol.gossip.exchange import Exchange
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.membership.effects import Effect, Send
from gossipfl.protocol.membership.overlay import Overlay
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.revocations import RevocationList
from gossipfl.protocol.wire.generation import marked_instance
from gossipfl.protocol.wire.messages import Hello, Members, Ping, Pong, Reply, Wish, decode, encode
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.runtime.environment import run_inline
from gossipfl.transports.secure import secure_dial
from gossipfl.transports.tcp import TcpTransport

SAMPLES = 30
HANDSHAKES_AT_A_TIME = 4
# Scale of the noise, and number of different updates. The scale is about a tenth of the difference
# between the weights of two digits.
STEP = 0.02
NOISES = 16


def admit(
    authority: Authority, cluster_key: bytes, manifest: bytes, count: int
) -> Iterator[DeviceCredentials]:
    """Creates admitted clients of a cluster. `manifest` is the signed one."""
    revocations = authority.revoke(RevocationList())
    for number in range(count):
        key = DeviceKey.generate()
        certificate = authority.admit(
            f"client-{number}", key.public, ("peer",), 1000 + number, time.time(), 1
        )
        yield DeviceCredentials(
            key,
            Admission(
                authority=authority.public,
                cluster_key=cluster_key,
                certificate=certificate,
                manifest=manifest,
                revocations=revocations,
            ),
            wall_clock=time.time,
            stored_revocations=None,
            keep_revocations=run_inline,
        )


def run_crowd(cluster: Path, count: int, address: str) -> None:
    """Runs `count` clients of the cluster in this directory. To be called in a new process."""
    authority = Authority.from_seed((cluster / "authority.key").read_bytes())
    cluster_key, signed = ((cluster / name).read_bytes() for name in ("cluster.key", "manifest"))
    members = list(admit(authority, cluster_key, signed, count))
    trio.run(Crowd(open_manifest(signed, authority.public), members).run, address)


class Crowd:
    """All clients. They send their first updates when the seed has replied to each of them once."""

    def __init__(self, manifest: Agreement, members: list[DeviceCredentials]) -> None:
        self._joined = 0
        self._all_joined = trio.Event()
        self._manifest = manifest
        self._members = members
        self._scheme = manifest.make_central(is_seed=False)
        rng = np.random.default_rng(0)
        self._noises = STEP * rng.normal(size=(NOISES, manifest.parameters)).astype(np.float32)

    async def run(self, address: str) -> None:
        """Runs until cancelled, or until a client's link fails, which is an error."""
        dials = trio.CapacityLimiter(HANDSHAKES_AT_A_TIME)
        async with trio.open_nursery() as nursery:
            for number, membership in enumerate(self._members):
                client = Client(self._manifest, self._scheme, membership, number)
                nursery.start_soon(self._live, client, dials, address)

    async def _live(self, client: Client, dials: trio.CapacityLimiter, address: str) -> None:
        async with dials:
            neighbour = await client.connect(address)
            await client.send_update(Purpose.JOIN)
            await client.wait_for_reply()
        self._joined += 1
        if self._joined == len(self._members):
            self._all_joined.set()
        await self._all_joined.wait()
        async with neighbour.link:
            for round_ in range(10**9):
                client.move_model(self._noises[(client.number + round_) % NOISES])
                await client.send_update(Purpose.UPDATE)
                await client.wait_for_reply()


class Client:
    """A client without local training."""

    def __init__(
        self, manifest: Agreement, scheme: CentralLinks, membership: DeviceCredentials, number: int
    ) -> None:
        self.number = number
        self._manifest_id = manifest.id
        self._membership = membership
        self._scheme = scheme
        self._replica = Replica(
            manifest.initial(), samples=SAMPLES, step_size=1.0, activity=2 * manifest.keep_ratio
        )
        rng = np.random.default_rng(number)
        instance = marked_instance(rng.bytes(8), membership.certificate.public_key)
        self._instance = bytes.fromhex(instance)
        own_record = membership.own_record(self._instance)
        self._overlay = Overlay(
            own_record, Settings(), membership.read_record, None, rng, trio.current_time()
        )

    async def connect(self, address: str) -> Neighbour:
        """Connects to the seed, and exchanges membership records with it."""
        link = await TcpTransport().dial(address)
        secure = await secure_dial(link, self._membership.for_handshake())
        hello = Hello(self._manifest_id, self._instance.hex(), 0, 0, Wish.LINK.value)
        await secure.send(encode(hello))
        theirs = decode(await secure.receive())
        assert isinstance(theirs, Hello), theirs
        now_s = trio.current_time()
        self._seed = Neighbour(secure, theirs, True, address, heard_s=now_s, is_central=True)
        public = self._membership.certificate.public_key
        self._exchange = Exchange(
            LinkState(self._scheme.new_anchor()),
            self._scheme,
            link=link_to(self._seed.key),
            ours_first=public < self._seed.key,
        )
        instance = bytes.fromhex(theirs.instance)
        await self._perform(self._overlay.linked(self._seed.id, instance, now_s))
        return self._seed

    def move_model(self, step: np.ndarray) -> None:
        """Moves the model, instead of local training."""
        start = self._replica.start().copy()
        self._replica.trained(start, start + step, 1.0)

    async def send_update(self, purpose: Purpose) -> None:
        """Sends an update to the seed."""
        self._scheme.purpose = purpose
        request, _ = self._exchange.offer(self._replica)
        await self._seed.send(request)

    async def wait_for_reply(self) -> None:
        """Handles the seed's messages until its reply arrives, then takes its model."""
        while True:
            match message := await self._seed.receive():
                case Reply():
                    outcome = self._exchange.receive(self._replica, message)
                    assert outcome.records, "the seed and its client have different anchors"
                    return
                case Members():
                    now_s = trio.current_time()
                    await self._perform(self._overlay.receive(self._seed.id, message, now_s))
                case Ping():
                    await self._seed.send(Pong())

    async def _perform(self, effects: list[Effect]) -> None:
        for effect in effects:
            if isinstance(effect, Send):
                await self._seed.send(effect.message)
