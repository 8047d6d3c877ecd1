"""The agreement that is in force in a state directory, and what happens when it changes."""

import sqlite3
from contextlib import closing, suppress
from typing import Final

import msgpack

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Definition, Draft, open_definition, prevailing
from gossipfl.cluster.manifest import Manifest, decode_manifest, open_agreement
from gossipfl.common.files import read_bytes
from gossipfl.common.inventory import note_written
from gossipfl.common.systems import system
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.state.audit_table import HISTORY, note_model_end
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.reading import KEPT_PREFIX
from gossipfl.runtime.state.recovery import RUNNING, TABLES, settle
from gossipfl.runtime.state.saved import (
    LOCAL_MODEL,
    LOCAL_STATE,
    OWN_SUMMARIES,
    QUICK_LAYER,
    SIGNED_SUMMARIES,
    with_checksum,
)
from gossipfl.runtime.state.store import backup_path, writing
from gossipfl.runtime.state.written import begin_inventory

NO_MODEL: Final = (
    "this cluster has no model yet: its devices record until the operator confirms the columns "
    "with `gossipfl cluster define`"
)
# Name under which the store of each job keeps the names, if there are several.
MACHINES: Final = "machines"
# Name under which the store keeps that the only machine has had its own name from the first start.
TITLED: Final = "titled"
# Folder with the database of the definition before the present one.
EARLIER: Final = "earlier"
# What services keep in the database that does not depend on the model: all of the alarms, the
# local model, what is known about other members, what the MQTT broker has got, and the device's
# group with its shares of ranges. On a gateway also the key and counter of the chip, and whether
# those are the newest.
LASTING: Final = (
    *("alarms", "alarm messages", "alarm runs", "past alarms", "silence"),
    *("beyond limits", "delivery", "levels", "watched", "ended alarms", "limit units"),
    *("members", "fleet", "timeline", "absences", "mqtt topics", MACHINES, TITLED),
    *("groups", "own group", "ranges", "concerns", "sizes", "answers", "steady answers"),
    *("device", "stamp", RUNNING),
    *(SIGNED_SUMMARIES, OWN_SUMMARIES, LOCAL_MODEL, LOCAL_STATE, QUICK_LAYER),
)


def is_lasting(name: str) -> bool:
    """Whether a kept value is in `LASTING`. That of a machine has its name and a slash in front."""
    return name.rpartition("/")[2] in LASTING


def current_agreement(home: Home, admission: Admission) -> Agreement:
    """The first task of the newest definition, or else the agreement in the join file.

    Raises Untrusted, also for a manifest that needs a newer version.
    """
    return first_agreement(open_agreement(admission), newest_definition(home, admission))


def first_agreement(joined: Agreement, definition: Definition | None) -> Agreement:
    """The same from the agreement in the join file."""
    if definition is None or definition.body == joined.body:  # only that one has its start
        return joined
    return decode_manifest(definition.body)


def find_task(
    joined: Agreement, definition: Definition | None, name: str | None
) -> tuple[str, Agreement]:
    """The task with this name, or without one the first. Raises ConfigError and Untrusted.

    Returns its name, or "" for the first task, and its agreement.
    """
    first = first_agreement(joined, definition)
    further = further_manifests(definition)
    if name is None or name == first.task_name or isinstance(first, Draft):
        return "", first
    if name not in further:
        known = ", ".join((first.task_name, *further))
        raise ConfigError(f"the cluster has no task {name!r}; it has: {known}")
    return name, further[name]


def further_manifests(definition: Definition | None) -> dict[str, Manifest]:
    """Those of the tasks after the first one that this version can read, by their names."""
    found = {}
    tasks = () if definition is None else zip(definition.names, definition.bodies, strict=True)
    for name, body in list(tasks)[1:]:
        with suppress(Untrusted):
            if isinstance(manifest := decode_manifest(body), Manifest):
                found[name] = manifest
    return found


def newest_definition(home: Home, admission: Admission) -> Definition | None:
    """The newer of the adopted one and that of the join file.

    One that is damaged or of another cluster does not count. Neighbours then send it again.
    """
    found = []
    authority = admission.authority
    with suppress(StateError, Untrusted):
        found.append(open_definition(read_bytes(home.adopted_definition, SIGNED_MAX), authority))
    with suppress(Untrusted):
        found.append(open_definition(admission.definition, authority))
    return prevailing(*found)


def hand_over(home: Home, manifest_id: bytes) -> None:
    """Give the closed database to another agreement, with only `LASTING` and the audit chain.

    It is one transaction, so no crash repeats an alarm. Raises StateError.
    """
    settle(home.database)
    with writing(home.database), closing(sqlite3.connect(home.database)) as db:
        if db.execute("SELECT 1 FROM model").fetchone():
            _copy_aside(db, home)
        with db:
            note_model_end(db)
            for table in TABLES.keys() - {"meta", "audit"}:
                db.execute(f"DELETE FROM {table}")
            every = db.execute("SELECT key FROM meta").fetchall()
            keys = {key for (key,) in every if not is_lasting(key.removeprefix(KEPT_PREFIX))}
            db.executemany("DELETE FROM meta WHERE key=?", [(key,) for key in keys - {HISTORY}])
            owner = with_checksum(msgpack.packb(manifest_id))
            db.execute("INSERT INTO meta VALUES('manifest', ?)", (owner,))
    with suppress(OSError):
        backup_path(home.database).unlink()


def _copy_aside(db: sqlite3.Connection, home: Home) -> None:
    """A disk without room for the copy must not keep the node from the new definition."""
    path = home.path / EARLIER / home.database.name
    with suppress(OSError, sqlite3.Error):
        system.make_private_folder(path.parent, exist_ok=True)
        begin_inventory(path.parent)
        note_written(path)
        path.unlink(missing_ok=True)
        with closing(sqlite3.connect(path)) as copy:
            db.backup(copy)
