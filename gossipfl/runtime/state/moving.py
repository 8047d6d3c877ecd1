"""Moves a device from one cluster to another, and back.

The join file of another cluster waits in the file `joining`. The next start takes it, and moves the
device only if everything suits that cluster. The files of the cluster before are then in the folder
`former`. Joining that cluster again brings them back. To leave a cluster is a move to none.

One rename decides to which cluster the device belongs: that of a folder to `arriving`, with the
files of the new cluster. If the program ends before all files are in their places, the next start
continues. All copies are made before that rename, so a full disk leaves the device where it was.
"""

import contextlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import frozen

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.inventory import note_written
from gossipfl.common.paths import expand
from gossipfl.common.systems import system
from gossipfl.errors import ConfigError, GossipFLError, StateError, Untrusted
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, Admission, open_with
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.certificates import viewer_beside
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.settings_file import NAME, START_BYTES, find_settings_file
from gossipfl.runtime.state.written import begin_inventory, is_written, vacate

JOINING: Final = "joining"
ARRIVING: Final = "arriving"
LEAVING: Final = "leaving"
FORMER: Final = "former"
ADMISSION: Final = "admission.join"
COPY: Final = "admission.copy"  # in `leaving`, until all other files are there
NOWHERE: Final = "nowhere"  # in `arriving` instead of an admission
INVITER: Final = "inviter"  # a cluster's id, and the address that answered its invitation
DISCLOSED: Final = "disclosed"  # the owner's consent holds for one cluster
FOLDERS: Final = ("earlier", "jobs")
DATABASES: Final = ("state.db", "state.db-wal", "state.db-shm", "state.db.backup")
# The other files that belong to a cluster. All others belong to the device or to its readings.
FILES: Final = (
    *FOLDERS,
    *DATABASES,
    "archive",
    *("revocations", "release", "groups", "definition", "definition.adopted", DISCLOSED),
)
# These have the path of the signing key. A device that leaves must not take that for its next one.
POINTERS: Final = ("own-cluster", "inviting")


@frozen
class Joining:
    """A cluster that the device is to join.

    sealed: the join file.  returns: whether `former` has the files of this cluster.
    """

    home: Home
    sealed: bytes
    admission: Admission
    returns: bool

    @property
    def revocations(self) -> Path:
        """The list that the device stored before it left that cluster.

        Lists of other clusters are ignored.
        """
        return self.home.path / FORMER / "revocations"


def take_admission(home: Home, sealed: bytes) -> None:
    """Store a join file, unless a newer one of the same cluster is stored.

    So services can have the option --join for ever, although certificates are renewed. A file of
    another cluster waits for the next start. Raises ConfigError or Untrusted if the file is not for
    this device.
    """
    settle_move(home)
    key = home.device_key()
    given = open_with(key, sealed)
    if not home.admission.exists() and (joining := _to_join(home, key, sealed)).returns:
        move(home, joining.sealed, returns=True)
        return
    stored = stored_admission(home.admission, key)
    if stored is not None and stored.authority != given.authority:
        write_private(home.path / JOINING, sealed)
        return
    (home.path / JOINING).unlink(missing_ok=True)
    if stored is None or _edition(stored, key) <= _edition(given, key):
        write_private(home.admission, sealed)


def note_inviter(home: Home, cluster_id: bytes, *addresses: str) -> None:
    """Without mDNS, an invited device knows no other member. Raises StateError."""
    write_private(home.path / INVITER, cluster_id + " ".join(addresses).encode())


def noted_inviter(home: Home, cluster_id: bytes) -> str | None:
    """The addresses of the first members that this device knew, with spaces between, or None."""
    with contextlib.suppress(StateError, UnicodeError):
        noted = read_bytes(home.path / INVITER)
        if noted.startswith(cluster_id):
            return noted.removeprefix(cluster_id).decode()
    return None


def stored_admission(path: Path, key: DeviceKey) -> Admission | None:
    """The admission in a join file of this device; None if it is missing or damaged."""
    with contextlib.suppress(ConfigError, Untrusted, StateError):
        return open_with(key, read_bytes(path, JOIN_FILE_MAX))
    return None


def take_request(home: Home, key: DeviceKey) -> Joining | None:
    """The cluster that a join file asks for, once.

    Raises StateError, and Untrusted for a damaged file.
    """
    path = home.path / JOINING
    if not path.exists():
        return None
    sealed = read_bytes(path, JOIN_FILE_MAX)
    with file_errors(path):
        path.unlink()
    return _to_join(home, key, sealed)


def _to_join(home: Home, key: DeviceKey, sealed: bytes) -> Joining:
    given = open_with(key, sealed)
    former = home.path / FORMER / ADMISSION
    known = stored_admission(former, key)
    if known is None or known.authority != given.authority:
        return Joining(home, sealed, given, returns=False)
    if _edition(known, key) > _edition(given, key):
        return Joining(home, read_bytes(former, JOIN_FILE_MAX), known, returns=True)
    return Joining(home, sealed, given, returns=True)


def move(home: Home, sealed: bytes | None, *, returns: bool = False) -> None:
    """Give the device this admission or none, and set the files of its present cluster aside.

    returns: whether to bring back the files in `former`. Raises StateError.
    """
    for database in (home.database, *home.jobs.glob(f"*/{home.database.name}")):
        from gossipfl.runtime.state.recovery import settle  # it needs NumPy

        settle(database)
    source = home.path / (FORMER if returns else f".{ARRIVING}")
    if not returns:
        with file_errors(source):
            vacate(source)  # of an interrupted attempt
        Home(source)
    begin_inventory(source)
    write_private(source / (NOWHERE if sealed is None else ADMISSION), sealed or b"")
    with file_errors(home.path):
        if home.admission.exists():
            _copy_kept(home, source / LEAVING, is_leaving=sealed is None)
        source.rename(home.path / ARRIVING)
    finish_move(home)


def settle_move(home: Home) -> None:
    """`finish_move`, unless another program is at work. Raises StateError."""
    has_begun = any((home.path / name).is_dir() for name in (ARRIVING, LEAVING))
    if has_begun and not is_locked(home.path):
        finish_move(home)


def finish_move(home: Home) -> None:
    """Bring all files to their places, if a move has begun. Raises StateError."""
    arriving, leaving, former = (home.path / name for name in (ARRIVING, LEAVING, FORMER))
    with file_errors(home.path):
        if arriving.exists():
            is_leaving = (arriving / NOWHERE).exists()
            is_pending = is_leaving or (arriving / ADMISSION).exists()
            if is_pending and home.admission.exists() and not (leaving / ADMISSION).exists():
                _put_aside(home, is_leaving=is_leaving)
            if is_leaving:
                home.admission.unlink(missing_ok=True)
            _rename_all(arriving, home.path, (*FILES, *POINTERS, ADMISSION))
            vacate(arriving)
        if leaving.exists():
            vacate(former)
            leaving.rename(former)


def _put_aside(home: Home, *, is_leaving: bool) -> None:
    """Moves the files of the present cluster to `leaving`. The admission there marks the end."""
    leaving = home.path / LEAVING
    prepared = home.path / ARRIVING / LEAVING
    if prepared.exists() and not leaving.exists():
        prepared.rename(leaving)
    if not (leaving / COPY).exists():  # an earlier release has begun the move
        _copy_kept(home, leaving, is_leaving=is_leaving)
    _rename_all(home.path, leaving, FILES)
    replaced = (name for name in POINTERS if is_leaving or (home.path / ARRIVING / name).exists())
    _rename_all(home.path, leaving, tuple(replaced))
    (leaving / COPY).rename(leaving / ADMISSION)


def _copy_kept(home: Home, leaving: Path, *, is_leaving: bool) -> None:
    system.make_private_folder(leaving, exist_ok=True)
    begin_inventory(leaving)
    note_written(leaving / ADMISSION)
    if is_leaving and (settings := find_settings_file(home.path)):
        write_private(leaving / NAME, read_bytes(settings, START_BYTES))
    write_private(leaving / COPY, read_bytes(home.admission, JOIN_FILE_MAX))


def _rename_all(source: Path, target: Path, names: tuple[str, ...]) -> None:
    for name in names:
        path = source / name
        if is_written(path):
            note_written(target / name)
        if path.is_file() or (path.exists() and name in FOLDERS):
            path.replace(target / name)


@contextlib.contextmanager
def file_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StateError(
            f"cannot change {path}: {error.strerror}; check its owner and the free space"
        ) from None


def _edition(admission: Admission, key: DeviceKey) -> tuple[int, int]:
    """Later admissions have higher serial numbers, and renewed certificates begin later."""
    certificate = admission.certificate_of(key)
    return certificate.serial, certificate.not_before_s


def name_viewer(states: Iterable[Path], cluster_id: bytes) -> str:
    """`viewer_beside` for the first of these state directories that is in the cluster, or ""."""
    for state in states:
        with suppress(GossipFLError, OSError):  # it can belong to another user
            folder = expand(state)
            if (folder / ADMISSION).exists() and (folder / "device.key").exists():
                key = Home(folder).device_key()
                admission = stored_admission(folder / ADMISSION, key)
                if admission is not None and cluster_id_of(admission.authority) == cluster_id:
                    return viewer_beside(admission.certificate_of(key))
    return ""
