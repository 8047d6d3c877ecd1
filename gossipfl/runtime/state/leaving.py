"""Lets a device leave its cluster, and reads what it has kept of that cluster."""

from contextlib import suppress

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import open_agreement
from gossipfl.common.files import read_present, write_private
from gossipfl.errors import StateError, Untrusted
from gossipfl.protocol.security.admission import Admission
from gossipfl.runtime.state.definition import first_agreement, further_manifests, newest_definition
from gossipfl.runtime.state.home import IN_STATE, Home
from gossipfl.runtime.state.moving import (
    ADMISSION,
    FORMER,
    JOINING,
    file_errors,
    move,
    stored_admission,
)
from gossipfl.runtime.state.protections import note_leaving
from gossipfl.runtime.state.settings_file import NAME, START_BYTES

# Begins the new name of a cluster's directory that was inside the state directory.
LEFT_CLUSTER = f"{IN_STATE}.left-"


def leave(home: Home) -> None:
    """Put the membership into `former`. The caller has the lock. Raises StateError."""
    note_leaving(home)
    _rename_own_cluster(home)
    with file_errors(home.path):
        (home.path / JOINING).unlink(missing_ok=True)
    move(home, None)


def _rename_own_cluster(home: Home) -> None:
    """Makes room for the next one. A signing key must not be in `former`, which gets replaced."""
    inside = home.path / IN_STATE
    if not inside.exists():
        return
    number = 1 + len(list(home.path.glob(f"{LEFT_CLUSTER}*")))
    while (aside := home.path / f"{LEFT_CLUSTER}{number}").exists():
        number += 1
    write_private(home.own_cluster, bytes(aside.absolute()))
    with file_errors(home.path):
        inside.rename(aside)


def former_admission(home: Home) -> Admission | None:
    """That of the cluster before the present one, or of the one that the device has left."""
    path = home.path / FORMER / ADMISSION
    return stored_admission(path, home.device_key()) if path.exists() else None


def former_agreements(home: Home) -> tuple[Agreement, ...]:
    """Those of the tasks of that cluster, as far as this version can read them."""
    admission = former_admission(home)
    if admission is None:
        return ()
    return agreements_of(Home(home.path / FORMER), admission)


def agreements_of(home: Home, admission: Admission) -> tuple[Agreement, ...]:
    """The same for the cluster whose files are in this directory."""
    with suppress(Untrusted):
        definition = newest_definition(home, admission)
        joined = open_agreement(admission)
        first = first_agreement(joined, definition)
        # Only the join file has the content of a start.
        return joined if first.id == joined.id else first, *further_manifests(definition).values()
    return ()


def has_former_settings(home: Home) -> bool:
    """Whether the saved settings are still those with which the device has left its cluster."""
    with suppress(StateError):
        before = read_present(home.path / FORMER / NAME, START_BYTES)
        return bool(before) and before == read_present(home.path / NAME, START_BYTES)
    return False
