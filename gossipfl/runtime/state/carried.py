"""Brings what a device has learnt into the new database of a model that continues an earlier one.

It serves a new definition and a new cluster alike. The earlier database is only read, and one
transaction stores the result. So after a power cut, the next start has it or repeats the step.
"""

import sqlite3
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest, decode_manifest, open_agreement
from gossipfl.data.transforms.statistics import START_OWNER, MomentSet
from gossipfl.errors import StateError, Untrusted
from gossipfl.runtime.state.definition import EARLIER, MACHINES, TITLED
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import FORMER, stored_admission
from gossipfl.runtime.state.reading import OtherCluster, check_owner, load, open_newest
from gossipfl.runtime.state.recovery import RUNNING
from gossipfl.runtime.state.saved import (
    ANSWERING_BASE,
    CARRIED,
    OWN_SUMMARIES,
    SIGNED_SUMMARIES,
    Carried,
    Kept,
    Saved,
)
from gossipfl.runtime.state.store import Store

# Name under which a database keeps its encoded manifest, which outlasts the definition's file.
MANIFEST: Final = "manifest body"
# What services keep about the model on this device. It suits only the same columns and layers.
LEARNT: Final = (
    *("temperature", "offsets"),
    *("predictions", "anomalies", "baseline of words", "columns"),
    *("drift", "drift verdict"),
)
# The part of `LASTING` that does not depend on the cluster either.
OF_DEVICE: Final = (
    *("alarms", "alarm messages", "alarm runs", "past alarms", "silence"),
    *("beyond limits", "delivery", "levels", "mqtt topics", MACHINES, TITLED),
    *(SIGNED_SUMMARIES, OWN_SUMMARIES),
)

# Returns further values to keep, from the old manifest, the new one and the old database.
CarryMore = Callable[[Manifest, Manifest, Saved], dict[str, Any]]


def carry_model(
    home: Home, store: Store, saved: Saved, manifest: Manifest | None, more: CarryMore
) -> Saved:
    """The content of the store, after it has got the model that this manifest continues."""
    kept = {name: value for name, value in saved.kept.items() if name != MANIFEST}
    if saved.model is not None and kept.pop(CARRIED, None):
        _write(store, {CARRIED: None})
    if manifest is None or saved.kept.get(MANIFEST) == manifest.body:
        return evolve(saved, kept=kept)
    carried = {} if saved.model else find_learnt(home, manifest, more)
    _write(store, {**carried, MANIFEST: manifest.body})
    return evolve(saved, kept=kept | carried)


def carry_alarms(home: Home, store: Store, saved: Saved) -> Saved:
    """The same with the alarms and summaries from the former cluster, if the database is new."""
    path = home.path / FORMER / home.database.name
    if saved.model or saved.kept.keys() - {RUNNING} or not path.exists():
        return saved
    carried = {}
    with suppress(StateError), open_newest(path) as db:
        carried = _only(load(db, path).kept, OF_DEVICE)
    _write(store, carried)
    return evolve(saved, kept=saved.kept | carried)


def _write(store: Store, values: Mapping[str, Any]) -> None:
    with suppress(StateError):  # a node also runs on a full disk
        store.write([Kept(name, value) for name, value in values.items()])


def _only(kept: Mapping[str, Any], names: tuple[str, ...]) -> dict[str, Any]:
    """The value of a machine has its name and a slash in front."""
    return {name: value for name, value in kept.items() if name.rpartition("/")[2] in names}


def find_learnt(home: Home, new: Manifest, more: CarryMore, *first: Path) -> dict[str, Any]:
    """From the newest database that has a model of the same task.  first: are tried before."""
    for path in (*first, *_databases(home)):
        with suppress(StateError, Untrusted), open_newest(path) as db:
            saved = load(db, path)
            old = _manifest_of(home, db, path, saved)
            # The start of another cluster takes the place of the former cluster's model.
            is_replaced = new.start is not None and path.is_relative_to(home.path / FORMER)
            model = _model_in(saved)
            has_learnt = model or saved.kept.get(ANSWERING_BASE)
            if has_learnt and isinstance(old, Manifest) and old.task_name == new.task_name:
                learnt = _learnt(old, new, model, saved) if model and not is_replaced else {}
                return learnt | more(old, new, saved)
    return {}


def _model_in(saved: Saved) -> Carried | None:
    """None unless it has learnt something."""
    if saved.model is None or not saved.model.rounds:
        return saved.carried
    *_, average = saved.model.vectors
    return Carried(average, saved.model.rounds, saved.model.moments)


def _databases(home: Home) -> Iterator[Path]:
    name = home.database.name
    former = home.path / FORMER
    for folder, first in ((home.path, EARLIER), (former, ""), (former, EARLIER)):
        paths = [folder / first / name, *(folder / home.jobs.name).glob(f"*/{name}")]
        with suppress(OSError):
            present = [path for path in paths if path.exists()]
            yield from sorted(present, key=lambda path: -path.stat().st_mtime)


def _manifest_of(home: Home, db: sqlite3.Connection, path: Path, saved: Saved) -> Agreement | None:
    """Databases up to release 0.6 have none, and only a join file has the content of a start."""
    body = saved.kept.get(MANIFEST)
    stored = decode_manifest(body) if body else None
    if stored is not None and stored.start is None:
        return stored
    from gossipfl.runtime.state.leaving import former_agreements  # few devices need it

    admission = stored_admission(home.admission, home.device_key())
    joined = [] if admission is None else [open_agreement(admission)]
    for agreement in (*joined, *former_agreements(home)):
        with suppress(OtherCluster):
            check_owner(db, path, agreement.id)
            return agreement
    return stored


def _learnt(old: Manifest, new: Manifest, before: Carried, saved: Saved) -> dict[str, Any]:
    from gossipfl.cluster.carrying import carry_over  # most nodes never switch

    parameters = carry_over(old, new, before.parameters)
    if parameters is None:
        return {}
    has_same_inputs = (old.schema.names, old.standardise) == (new.schema.names, new.standardise)
    # Statistics under a protection were never the device's own to pass on in plain form.
    keeps_scale = has_same_inputs and old.protection == new.protection
    moments = _start_moments(old, new, before) + (before.moments if keeps_scale else ())
    carried = Carried(parameters, before.rounds, moments)
    found = {CARRIED: carried.encode()}
    is_same = old.schema == new.schema and np.array_equal(parameters, before.parameters)
    return found | _only(saved.kept, LEARNT) if is_same else found


def _start_moments(old: Manifest, new: Manifest, before: Carried) -> tuple[bytes, ...]:
    """A definition has no start, but the model still needs the scale that came with it."""
    from gossipfl.answers.translating import translate_scale  # most nodes never switch

    kept = MomentSet(old.groups, given=old.given_scale)
    for entry in map(kept.decode, before.moments):
        if entry.owner == START_OWNER:
            kept.add(entry)
    if not new.pools_statistics or not (old.has_given_scale or kept.entries()):
        return ()
    return (translate_scale(kept.scale(), old, new).as_moments().encode(),)
