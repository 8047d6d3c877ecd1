"""What a device stores about the protection of its rows.

It stays out of clusters that protect them less than its owner expects, and keeps what the owner has
released.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Final

import trio

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.privacy.terms import Privacy, parse_privacy
from gossipfl.cluster.protection import (
    GUARDED,
    PER_DAY,
    PRIVACY,
    PROMISES,
    RELEASABLE,
    SECURE_AGGREGATION,
    Protection,
    Release,
)
from gossipfl.common.files import read_present, write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.decisions import DOWNGRADE, may_decide, record_decision
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import DISCLOSED

# Among the stored protections, from `gossipfl leave` until the next start.
LEFT: Final = "left"
# The file of a device whose protection is no longer that of its join file.
PROMISED: Final = "promised"
# The terms of a cluster that the device is about to make.
NEW_CLUSTER: Final = ""
FILE_MAX: Final = 1000
DISCLOSED_MAX: Final = 2**22
OPTIONS: Final = {
    SECURE_AGGREGATION: "--secure-aggregation",
    PRIVACY: "--privacy epsilon=3",
    PER_DAY: "--privacy epsilon=3,per=day",
}


class Disclosures:
    """What the owner has released to the present cluster. Each change is stored, then logged."""

    def __init__(self, directory: Path, observer: Observer, run_blocking: RunBlocking) -> None:
        self._path = directory / DISCLOSED
        self._observer = observer
        self._run_blocking = run_blocking
        self._lock = trio.Lock()

    @cached_property
    def released(self) -> Mapping[Release, str]:
        """Each with its name for people. A damaged file releases nothing."""
        with suppress(StateError, ValueError, TypeError, RecursionError):
            rows = json.loads(read_present(self._path, DISCLOSED_MAX))
            return {(item, str(key)): str(name) for item, key, name in rows if item in RELEASABLE}
        return {}

    async def begin(self, release: Release, name: str, sentence: str) -> None:
        """sentence: what the owner has agreed to. Raises StateError."""
        async with self._lock:
            if release not in self.released:
                await self._keep({**self.released, release: name})
                self._observer.emit("disclosure.began", what=name, sentence=sentence)

    async def end(self, release: Release, reason: str) -> None:
        """Raises StateError."""
        async with self._lock:
            if (name := self.released.get(release)) is not None:
                await self._keep({key: x for key, x in self.released.items() if key != release})
                self._observer.emit("disclosure.ended", what=name, reason=reason)

    async def _keep(self, released: Mapping[Release, str]) -> None:
        content = json.dumps([(*release, name) for release, name in released.items()]).encode()
        with trio.CancelScope(shield=True):
            await self._run_blocking(write_private, self._path, content)
        self.released = released


def read_promise(home: Home, authority: bytes) -> Protection | None:
    """The protection that the device's rows have had in the cluster with this public key."""
    with suppress(StateError, ValueError, TypeError, ConfigError):
        cluster, privacy, is_summed = json.loads(read_present(home.path / PROMISED, FILE_MAX))
        if cluster == authority.hex():
            return Protection(
                parse_privacy(str(privacy)) if privacy else Privacy(), bool(is_summed)
            )
    return None


def keep_promise(home: Home, authority: bytes, promised: Protection) -> None:
    """Store what `read_promise` returns."""
    content = json.dumps([authority.hex(), promised.privacy.text, promised.secure_aggregation])
    with suppress(StateError):  # a node also runs on a full disk
        write_private(home.path / PROMISED, content.encode())


def has_consent(config: NodeConfig, home: Home, terms: str) -> bool:
    """Whether --allow-downgrade covers these terms. A start without it ends its record."""
    if not config.allow_downgrade:
        record_decision(home, DOWNGRADE, None)
    return config.allow_downgrade and may_decide(home, DOWNGRADE, terms)


def how_to_consent(config: NodeConfig) -> str:
    if config.allow_downgrade:
        return (
            "start the node once without --allow-downgrade, which was given for earlier terms, and "
            "then with it"
        )
    return "start the node once with --allow-downgrade"


def check_protections(
    config: NodeConfig, home: Home, agreement: Agreement, terms: str = NEW_CLUSTER
) -> None:
    """Raises ConfigError if the device must not run in this cluster."""
    for name in config.require:
        if name in agreement.protection.promises:
            continue
        option = OPTIONS[name]
        if terms == NEW_CLUSTER:
            raise ConfigError(
                f"--require demands {PROMISES[name]}, and this device makes a new cluster: add "
                f"{option}"
            )
        raise ConfigError(
            f"cluster {agreement.cluster} is without {PROMISES[name]}, which --require "
            f"demands: ask the operator for `gossipfl cluster define {option}`"
        )
    if not has_consent(config, home, terms) and (lost := _needs_consent(home, agreement)):
        risk = "would get its own updates and statistics"
        if lost == PER_DAY:
            risk = "could learn what happened on a day"
        raise ConfigError(
            f"cluster {agreement.cluster} has no {PROMISES[lost]}, which this device had so far, "
            f"so members {risk}: to accept that, {how_to_consent(config)}"
        )


def expected_measures(config: NodeConfig, home: Home) -> set[str]:
    """The protections that the owner demands, and those that the device has had last."""
    return {*config.require, *(_stored(home) & PROMISES.keys())}


def note_consent(home: Home, agreement: Agreement) -> None:
    """Store that the owner accepts this cluster, in case the power fails during the move.

    `note_protections` removes the note. Raises StateError.
    """
    if _needs_consent(home, agreement):
        _store(home, _stored(home) | {agreement.id.hex()})


def note_protections(
    home: Home, agreement: Agreement, observer: Observer, former: frozenset[str] = frozenset()
) -> None:
    """Store those of the device's cluster, and report those that it has lost.

    They have their own file, because a damaged join file is replaced without a move.
    former: those of the cluster that the device has just left.
    """
    stored = _stored(home)
    present = agreement.protection.promises
    for name in sorted((PROMISES.keys() & stored | former) - present):
        observer.emit(
            "cluster.downgraded",
            problem=f"Cluster {agreement.cluster} is without {PROMISES[name]}, which "
            "protected this device's rows so far.",
            advice=f"If that is not intended, stop the node now. `--require {name}` refuses such "
            "clusters.",
        )
    if stored != present:
        with suppress(StateError):  # a node also runs on a full disk
            _store(home, present)


def note_leaving(home: Home) -> None:
    """Makes the next cluster need consent if it lacks any protection. Raises StateError."""
    if stored := _stored(home):
        _store(home, stored | {LEFT})


def _needs_consent(home: Home, agreement: Agreement) -> str | None:
    """The name of a protection that the agreement lacks, unless the owner has accepted that."""
    stored = _stored(home)
    # Released versions let devices move out of differential privacy, so that only causes a warning.
    guarded = PROMISES.keys() if LEFT in stored else GUARDED
    lost = (stored & guarded) - agreement.protection.promises
    return max(lost) if lost and agreement.id.hex() not in stored else None


def _store(home: Home, words: frozenset[str]) -> None:
    write_private(home.protections, "\n".join(sorted(words)).encode())


def _stored(home: Home) -> frozenset[str]:
    return frozenset(read_present(home.protections, FILE_MAX).decode(errors="replace").split())
