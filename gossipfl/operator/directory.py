"""The operator's directory, with which a cluster is created and its devices are admitted and
revoked.
"""

import contextlib
import json
import math
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve

from gossipfl.cluster.archive import Archive
from gossipfl.cluster.disputes import Dispute, find_disputes
from gossipfl.cluster.lineage import NO_EDITION, seal_choices, sign_lineage, unseal_choices
from gossipfl.common.files import read_bytes, read_present, write_private
from gossipfl.common.paths import readable
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.operator.ledger import Ledger, Member, read_ledger, write_ledger
from gossipfl.operator.places import ENDED, NODES, cluster_flag
from gossipfl.protocol.invitations.messages import write_proof
from gossipfl.protocol.security.admission import START_MAX, Admission, seal_for
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.certificates import Certificate, decode, is_beside
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.marks import new_secret
from gossipfl.protocol.security.revocations import (
    KnownRevocations,
    RevocationList,
    open_revocations,
    split_lists,
)
from gossipfl.protocol.security.signed import SIGNATURE_BYTES, SIGNED_MAX
from gossipfl.protocol.wire.releases import COURSE, GROUPS, MODEL, SETTINGS
from gossipfl.runtime.state.home import CLUSTERS as CLUSTERS
from gossipfl.runtime.state.home import IN_STATE as IN_STATE
from gossipfl.runtime.state.home import REMOVED as REMOVED
from gossipfl.runtime.state.home import Home, refuse_open_to_others

if TYPE_CHECKING:  # commands that only show or ask start without NumPy
    from gossipfl.cluster.agreement import Agreement
    from gossipfl.cluster.draft import Definition, Draft
    from gossipfl.cluster.releases.release import Release
    from gossipfl.tasks.draft_options import Options

# Seconds to wait while a node or another command changes the directory, and between two looks.
LOCK_S: Final = 3.0
LOCK_RETRY_S: Final = 0.05
VALID_DAYS: Final = 3650
SIGNED_BYTES_MAX: Final = 128 * 1024
SECRET_BYTES: Final = 32
# The role of a program that only watches; see `Certificate.is_viewer`.
VIEWER: Final = "viewer"
PEER: Final = "peer"
# An empty file in the directory of a cluster that its only device defines.
ALONE: Final = "alone"
DEFINITION: Final = "definition"
CHOICES: Final = "choices.json"
# Files that hold the newest release of each subject.
RELEASES: Final = {
    MODEL: "release",
    SETTINGS: "settings-release",
    COURSE: "course",
    GROUPS: "groups",
}


class Operator:
    """A cluster's directory with its authority key. Read access to it gives full control over
    the cluster.

    knows_releases: whether most members have just stated theirs, so that numbers need not skip.
    """

    def __init__(self, path: Path) -> None:
        """Open an existing directory. Raises StateError if it contains no cluster."""
        if not (readable(path) / "authority.key").exists():
            raise StateError(
                f"{path} contains no cluster: create one with `gossipfl node --data FILE --target "
                "COLUMN`, or bring its key here with `gossipfl cluster restore FILE`"
            )
        refuse_open_to_others(path)
        self.path = path
        self.knows_releases = False
        self._authority = Authority.from_seed(self._secret("authority.key"))
        self._cluster_key = self._secret("cluster.key")

    @classmethod
    def create(cls, path: Path, manifest: "Agreement", cluster_key: bytes = b"") -> Operator:
        """Create a cluster. Raises ConfigError if the directory already contains one.

        cluster_key: the new secret, if the manifest's opaque names have needed it already.
        """
        from gossipfl.cluster.manifest import KIND

        if (path / "authority.key").exists():
            raise ConfigError(f"{path} already contains a cluster; choose another name")
        Home(path)  # creates the directory, readable only for its owner
        authority = Authority.create()
        write_private(path / "cluster.key", cluster_key or new_secret("cluster key"))
        write_private(path / "manifest", authority.sign(KIND, manifest.body))
        if manifest.start is not None:
            from gossipfl.runtime.state.weights_file import write_weights

            write_private(path / "start", manifest.start.content)
            write_weights(path, manifest)
        write_private(path / "revocations", authority.revoke(RevocationList()))
        write_ledger(path, Ledger([]))
        # Written last, because this file marks a complete cluster directory.
        write_private(path / "authority.key", authority.seed)
        return cls(path)

    @property
    def manifest(self) -> "Agreement":
        """That of the cluster's first task, or the draft."""
        return self.manifests[0]

    @property
    def manifests(self) -> tuple["Agreement", ...]:
        """Those of the newest definition, or else the agreement in the join files."""
        from gossipfl.cluster.manifest import decode_manifest

        first = self.joined
        definition = self.definition
        if definition is None:
            return (first,)
        return tuple(first if e == first.body else decode_manifest(e) for e in definition.bodies)

    @property
    def draft(self) -> "Draft | None":
        """What the join files contain, if the cluster began without a file."""
        from gossipfl.cluster.draft import Draft

        first = self.joined
        return first if isinstance(first, Draft) else None

    @property
    def definition(self) -> "Definition | None":
        """The newest definition, or None."""
        from gossipfl.cluster.draft import open_definition

        signed = read_present(self.path / DEFINITION, SIGNED_MAX)
        return open_definition(signed, self._authority.public) if signed else None

    @property
    def choices(self) -> dict[str, "Options"]:
        """The options of each task that was not made from a file, by its name."""
        from gossipfl.tasks.draft_options import decode_choices, name_of, split

        newest = self.definition
        path = self.path / CHOICES
        if newest is not None and newest.header.choices:
            return self.open_choices(newest.header.choices)
        if not path.exists():
            draft = self.draft
            return {name_of(each): each for each in split(draft.options)} if draft else {}
        return decode_choices(read_bytes(path, SIGNED_BYTES_MAX), path)

    def open_choices(self, sealed: bytes) -> dict[str, "Options"]:
        """Those in a header or a lineage. Raises StateError."""
        from gossipfl.tasks.draft_options import decode_choices

        content = unseal_choices(self._authority, sealed)
        return decode_choices(content or b"{}", self.path / DEFINITION)

    def define(
        self,
        manifests: Sequence["Agreement"],
        choices: Mapping[str, "Options"],
        step: int = 1,
        **public: Any,
    ) -> "Definition":
        """Sign and store the next definition. Raises ConfigError.

        step: a `Step`.  public: fields of its `Header`.
        """
        from gossipfl.cluster.draft import Header, open_definition, sign_definition

        with self.locked():
            ledger = self.ledger
            archive = self.archive(ledger)
            newest = self.definition
            former = newest.header if newest else Header()
            parent = newest.edition if newest else NO_EDITION
            earlier = {parent, former.parent} if former.ordinal else {parent}
            sealed = former.choices
            if archive.newest is not None and archive.newest.edition == parent:
                earlier.update(archive.newest.earlier)
                sealed = sealed or archive.newest.choices
            options = json.dumps(choices).encode()
            # Sealing is random, and two nodes that answer one request must sign the same bytes.
            if not sealed or self.open_choices(sealed) != choices:
                sealed = seal_choices(self._authority, options)
            public.setdefault("grows", former.grows)
            # Programs rely on a rising number, also if the last one is a Unix time, as in 0.7.
            ordinal = newest.ordinal + 1 if newest else 1
            header = Header(ordinal=ordinal, parent=parent, choices=sealed, **public)
            signed = sign_definition(self._authority, parent[0] + step, *manifests, header=header)
            write_private(self.path / DEFINITION, signed)  # this alone puts it into force
            # If a power cut prevents the lineage, the next merge signs it with these options.
            write_private(self.path / CHOICES, options)
            definition = open_definition(signed, self._authority.public)
            archive.add(sign_lineage(self._authority, definition.edition, earlier, sealed))
            write_ledger(self.path, evolve(ledger, signed=[*archive.items.values()]))
        return definition

    @property
    def authority(self) -> Authority:
        return self._authority

    def archive(self, ledger: Ledger) -> Archive:
        return Archive(self._authority.public, ledger.signed)

    def disputes(self) -> list[Dispute]:
        """Where another holder of the key has decided differently, as far as it is known here."""
        ledger = self.ledger
        if not ledger.has_copies:
            return []
        return find_disputes(self.archive(ledger), self._revocations().serials)

    def settle_dispute(self) -> bool:
        """Sign that the owner knows of a lost definition. Returns whether there is one."""
        with self.locked():
            ledger = self.ledger
            archive = self.archive(ledger)
            newest = archive.newest
            if newest is None or archive.lost is None:
                return False
            earlier = (*newest.earlier, *archive.lost.earlier, archive.lost.edition)
            signed = sign_lineage(self._authority, newest.edition, earlier, newest.choices)
            write_ledger(self.path, ledger.adding(signed))
        return True

    @property
    def joined(self) -> "Agreement":
        """The agreement in the join files."""
        from gossipfl.cluster.manifest import open_manifest

        signed = read_bytes(self.path / "manifest", SIGNED_BYTES_MAX)
        manifest = open_manifest(signed, self._authority.public)
        return manifest.beginning_with(read_present(self.path / "start", START_MAX))

    @property
    def ledger(self) -> Ledger:
        """The admitted devices and the unused numbers."""
        return read_ledger(self.path, time.time())

    @property
    def members(self) -> list[Member]:
        """All devices that were ever admitted, by serial number."""
        return self.ledger.members

    @property
    def devices(self) -> list[Member]:
        """The members without viewers and revoked ones."""
        return [each for each in self.members if not (each.revoked or VIEWER in each.roles)]

    @property
    def witnesses(self) -> set[int]:
        """Serial numbers of devices from before a restore. Others may know only the backup."""
        restored_at = self.ledger.numbers_from or math.inf
        return {each.serial for each in self.devices if each.serial < restored_at}

    def is_majority(self, serials: set[int]) -> bool:
        """Two majorities share a device, whereas a single one can be as outdated as a backup."""
        witnesses = self.witnesses
        return 2 * len(serials & witnesses) > len(witnesses)

    @property
    def learners(self) -> list[Member]:
        """The devices that train."""
        return [each for each in self.members if PEER in each.roles and not each.revoked]

    @property
    def box_key(self) -> DeviceKey:
        """Opens what members have encrypted for the holders of the authority key."""
        return self._authority.box_key

    @property
    def text_key(self) -> str:
        """The key of the opaque names that this cluster gives to texts."""
        return text_key_of(self._cluster_key)

    @property
    def cluster_id(self) -> bytes:
        """The cluster's id, 16 bytes."""
        return self._authority.cluster_id

    def admit(
        self, name: str, public_key: bytes, roles: tuple[str, ...], valid_days: int = VALID_DAYS
    ) -> bytes:
        """A join file for one device.

        If the device is a member already, with the same name and key, this renews its certificate.
        The serial number stays the same, so that one revocation ends both certificates.
        Raises ConfigError if another device has this name, or if the device has another name.
        Otherwise, a revocation by name could miss a certificate. Also raises ConfigError for a new
        name that commands would take for an option or a folder.
        """
        with self.locked():
            stored = self.ledger
            ledger, certificate = self.enter(stored, name, public_key, roles, valid_days)
            join_file = self.join_file(public_key, certificate)
            if ledger is not stored:
                write_ledger(self.path, ledger)
        return join_file

    def enter(
        self,
        ledger: Ledger,
        name: str,
        public_key: bytes,
        roles: tuple[str, ...],
        valid_days: int = VALID_DAYS,
    ) -> tuple[Ledger, bytes]:
        """The ledger with this device, and its certificate. Raises ConfigError as `admit` does.

        The caller is in a block of `locked`, and writes the ledger unless it is the given one.
        """
        known = _same_device(ledger.members, name, public_key.hex())
        if known is None and name.startswith(("-", ".")):
            raise ConfigError(f"begin the name with a letter or digit, not {name[0]!r}")
        revoked = self._revocations().serials
        serial = known.serial if known else ledger.next_serial(revoked, public_key, time.time())
        certificate = self._certify(name, public_key, roles, serial, valid_days)
        member = Member(name, serial, public_key.hex(), list(roles))
        # An invited device can repeat its request without end, which must not wear out the disk.
        if (
            member != known
            or ledger.restored
            or not _is_repeated(self.archive(ledger), certificate)
        ):
            ledger = ledger.replacing(known, member).adding(certificate)
        return ledger, certificate

    def join_file(self, public_key: bytes, certificate: bytes) -> bytes:
        return seal_for(public_key, self._admission(certificate))

    def prove_inviter(self, public_key: bytes) -> bytes:
        """The proof for invited devices that the owner of this key speaks for the cluster."""
        return write_proof(self._authority, public_key)

    def admit_all(self, devices: Sequence[Member], folder: Path) -> list[str]:
        """Write a join file for each of these devices of another cluster. Returns their names."""
        Home(folder)  # creates the directory, readable only for its owner
        for each in devices:
            join_file = self.admit(each.name, bytes.fromhex(each.public_key), tuple(each.roles))
            write_private(folder / f"{each.name}.join", join_file)
        return [each.name for each in devices]

    def renew(self, name: str, valid_days: int = VALID_DAYS) -> tuple[Member, bytes]:
        """A device and its new signed certificate. Raises ConfigError if it is not admitted."""
        with self.locked():
            ledger = self.ledger
            member = _find_named(ledger.members, name, self.path)
            if member.revoked:
                raise ConfigError(f"{name} is revoked: admit it again instead")
            key = bytes.fromhex(member.public_key)
            certificate = self._certify(name, key, tuple(member.roles), member.serial, valid_days)
            write_ledger(self.path, ledger.adding(certificate))
        return member, certificate

    def revoke(self, name: str, known: bytes | None = None) -> bytes:
        """Revoke a device, also again. Returns the new signed list. Raises ConfigError.

        known: a file with an earlier list, whose revocations are added. This directory lacks some
            if it was restored from a backup. Lists of other clusters are ignored.
        """
        with self.locked():
            return self.revoke_locked(name, known)

    def revoke_locked(self, name: str, known: bytes | None = None) -> bytes:
        """`revoke` for a caller that is in a block of `locked`."""
        ledger = self.ledger
        member = _find_named(ledger.members, name, self.path)
        return self.revoke_serials(ledger, admissions_of(ledger.members, member.serial), known)

    def revoke_serial(self, serial: int, known: bytes | None = None) -> bytes:
        """Revoke a device that this directory does not know, or whose name another one has too."""
        with self.locked():
            ledger = self.ledger
            for member in (each for each in ledger.members if not each.revoked):
                if member.serial == serial and len(_keys_named(ledger.members, member.name)) < 2:
                    raise ConfigError(
                        f"number {serial} belongs to {member.name}: revoke it by its name"
                    )
            return self.revoke_serials(ledger, {serial}, known)

    def viewers_of(self, device: Member) -> list[Member]:
        """Those that end with a device. One beside this directory has to deliver the revocation."""
        if self._is_here(device):
            return []
        viewers = (member for member in self.members if member.roles == [VIEWER])
        return [viewer for viewer in viewers if is_beside(viewer.name, device.public_key)]

    def _is_here(self, device: Member) -> bool:
        return (self.path / NODES / str(device.serial)).exists()

    def has_ended(self, viewer: Certificate) -> bool:
        """Whether a revocation from this directory would have included it, had it been known."""
        for note in (self.path / ENDED).glob("[0-9a-f]*"):
            if viewer.is_viewer and is_beside(viewer.name, note.name):
                ended_s = read_bytes(note)
                return not ended_s.isdigit() or viewer.not_before_s <= int(ended_s)
        return False

    def revoke_serials(self, ledger: Ledger, serials: set[int], known: bytes | None) -> bytes:
        """Revoke these numbers and their viewers without a check, in a block of `locked`."""
        ending = [each for each in ledger.members if each.serial in serials and not each.revoked]
        serials = serials | {viewer.serial for each in ending for viewer in self.viewers_of(each)}
        revocations = self._revocations()
        if known is not None:
            with contextlib.suppress(Untrusted):
                found = KnownRevocations.open(split_lists(known), self._authority.public)
                revocations = revocations.uniting(found.united)
        # After a restore from a backup, the list needs a higher version than any that devices
        # already have. `revoke` adds 1.
        before = evolve(revocations, version=ledger.after(revocations.version) - 1)
        signed = self._authority.revoke(before, *serials)
        write_private(self.path / "revocations", signed)
        for device in ending:
            if not self._is_here(device):
                write_private(Home(self.path / ENDED).path / device.public_key, b"%d" % time.time())
        revoked = before.serials | serials
        members = [evolve(e, revoked=True) if e.serial in revoked else e for e in ledger.members]
        write_ledger(self.path, evolve(ledger, members=members))
        return signed

    def _revocations(self) -> RevocationList:
        signed = read_bytes(self.path / "revocations", SIGNED_BYTES_MAX)
        return open_revocations(signed, authority=self._authority.public)

    def remove(self) -> Path:
        """Rename the directory, so that the cluster can be restored. Returns its new path."""
        aside = self.path.with_name(f"{self.path.name}{REMOVED}{int(time.time())}")
        with self.locked():
            try:
                return self.path.rename(aside)
            except OSError as error:
                raise StateError(f"cannot rename {self.path}: {error.strerror}") from None

    def newest_release(self, subject: int = MODEL) -> "Release | None":
        """The newest release of this subject, or None."""
        from gossipfl.cluster.releases.envelope import FILE_MAX, decode_file
        from gossipfl.cluster.releases.release import open_release

        path = self.path / RELEASES[subject]
        if not path.exists():
            return None
        signed, _ = decode_file(read_bytes(path, FILE_MAX))
        return open_release(signed, self._authority.public)

    def release(
        self, subject: int, compose: "Callable[[int, Release | None], tuple[Release, bytes]]"
    ) -> bytes:
        """Sign the next release. Returns its file.

        compose: creates the release and its content, from its number and the previous release of
            the subject.
        """
        from gossipfl.cluster.releases.envelope import encode_file
        from gossipfl.cluster.releases.release import sign_release

        with self.locked():
            ledger = self.ledger
            newest = self.newest_release(subject)
            last = newest.number if newest else 0
            # The number of groups shows whether they were signed since a restore.
            is_next = self.knows_releases and subject != GROUPS
            release, content = compose(last + 1 if is_next else ledger.after(last), newest)
            file = encode_file(sign_release(self._authority, release), content)
            write_private(self.path / RELEASES[subject], file)
            write_ledger(self.path, ledger)
        return file

    def _certify(
        self, name: str, key: bytes, roles: tuple[str, ...], serial: int, valid_days: int
    ) -> bytes:
        """In a cluster without a draft, a viewer gets a peer's certificate with a mark."""
        is_marked = roles == (VIEWER,) and self.draft is None
        roles = (PEER,) if is_marked else roles
        return self._authority.admit(
            name, key, roles, serial, time.time(), valid_days, marks_viewer=is_marked
        )

    def _admission(self, certificate: bytes) -> Admission:
        definition = self.definition
        # The join file omits a definition that only repeats its manifest.
        if definition and definition.bodies == (self.joined.body,) and not definition.header.grows:
            definition = None
        return Admission(
            definition=b"" if definition is None else definition.signed,
            authority=self._authority.public,
            cluster_key=self._cluster_key,
            certificate=certificate,
            manifest=read_bytes(self.path / "manifest", SIGNED_BYTES_MAX),
            revocations=read_bytes(self.path / "revocations", SIGNED_BYTES_MAX),
            start=read_present(self.path / "start", START_MAX),
        )

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Prevents two processes from using the same serial number."""
        home = Home(self.path)
        with _thread_lock(self.path):
            wait_for_lock(home)
            try:
                yield
            finally:
                home.unlock()

    def _secret(self, name: str) -> bytes:
        path = self.path / name
        refuse_open_to_others(path)
        secret = read_bytes(path)
        if len(secret) != SECRET_BYTES:
            raise StateError(f"{path} is damaged: restore a copy of {self.path}")
        return secret


@cache
def _thread_lock(_directory: Path) -> contextlib.AbstractContextManager[bool]:
    """A node admits, merges and defines in threads. On a slow board, each can exceed LOCK_S."""
    return threading.RLock()


def wait_for_lock(home: Home) -> None:
    """Raises DirectoryBusy if another command holds the directory for too long."""
    for _ in range(round(LOCK_S / LOCK_RETRY_S)):
        with contextlib.suppress(StateError):
            home.lock()
            return
        time.sleep(LOCK_RETRY_S)
    home.lock()


def _is_repeated(archive: Archive, signed: bytes) -> bool:
    """Whether the archive has this certificate for as many days, from less than a day before."""
    fresh = decode(signed[SIGNATURE_BYTES:])
    known = archive.find(fresh)
    if known is None:
        return False
    later_s = fresh.not_before_s - known.certificate.not_before_s
    return 0 <= later_s < DAY_S and fresh.not_after_s - known.certificate.not_after_s == later_s


def _keys_named(members: list[Member], name: str) -> set[str]:
    return {each.public_key for each in members if each.name == name and not each.revoked}


def _same_device(members: list[Member], name: str, public_key: str) -> Member | None:
    """The member whose admission is renewed, or None."""
    for member in members:
        if member.revoked:
            continue
        if (member.name, member.public_key) == (name, public_key):
            return member
        if member.name == name:
            raise ConfigError(
                f"{name} is already admitted with another key: revoke it first, or choose another "
                "name"
            )
        if member.public_key == public_key:
            raise ConfigError(f"this device is already admitted as {member.name}: revoke it first")
    return None


def admissions_of(members: list[Member], serial: int) -> set[int]:
    """The serial numbers of the same key, which two holders of the signing key can have admitted.

    A device that has returned since its revocation stays a member.
    """
    chosen = next((member for member in members if member.serial == serial), None)
    if chosen is None:
        return {serial}
    same = [member for member in members if member.public_key == chosen.public_key]
    return {member.serial for member in same if member.revoked or not chosen.revoked}


def _find_named(members: list[Member], name: str, directory: Path) -> Member:
    """Returns a revoked member only if no present member has the name."""
    found = [member for member in members if member.name == name]
    if len(_keys_named(members, name)) > 1:
        numbers = " and ".join(str(each.serial) for each in found if not each.revoked)
        raise ConfigError(f"the devices {numbers} have the name {name}: choose one with --serial")
    if found:
        return min(found, key=lambda member: member.revoked)
    show = f"gossipfl cluster show{cluster_flag(directory)}"
    raise ConfigError(f"no device named {name} is admitted; see `{show}`")
