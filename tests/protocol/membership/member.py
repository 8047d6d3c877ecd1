"""An authority and members for tests, without a network."""

import numpy as np

from gossipfl.protocol.membership.book import AddressBook
from gossipfl.protocol.membership.overlay import Overlay
from gossipfl.protocol.membership.own_record import OwnRecord
from gossipfl.protocol.membership.records import Record, id_of, open_record
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.certificates import Certificate, verify
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.revocations import RevocationList

LAN = Settings()


class FakeCluster:
    """An authority that admits members. All members use the same checks."""

    def __init__(self, seed: int = 0) -> None:
        self.rng = np.random.default_rng(seed)
        self.authority = Authority.from_seed(self.rng.bytes(32))
        self.revoked = RevocationList()

    def judge(self, signed: bytes, public_key: bytes) -> Certificate:
        return verify(
            signed,
            authority=self.authority.public,
            cluster_id=self.authority.cluster_id,
            public_key=public_key,
            now_s=0.0,
            revocations=self.revoked,
        )

    def read(self, blob: bytes) -> Record:
        return open_record(blob, self.judge)

    def admit(self, name: str, settings: Settings = LAN, now_s: float = 0.0) -> FakeMember:
        return FakeMember(self, name, DeviceKey(self.rng.bytes(32)), settings, now_s)


class FakeMember:
    """One member. The test calls its overlay directly."""

    def __init__(
        self, cluster: FakeCluster, name: str, key: DeviceKey, settings: Settings, now_s: float
    ) -> None:
        self.serial = serial = 1 + int(cluster.rng.integers(2**31))
        self.name, self.key, self.id = name, key, id_of(key.public)
        self.certificate = cluster.authority.admit(name, key.public, ("peer",), serial, 0.0, 9)
        self.own_record = OwnRecord(key, self.certificate, cluster.rng.bytes(8))
        self.book = AddressBook(cluster.rng, 99, lambda *_: False, lambda name: True, lambda: None)
        self.overlay = Overlay(
            self.own_record, settings, cluster.read, self.book, cluster.rng, now_s
        )
        self.overlay.announce((f"{name}:1",), now_s)
