"""How a database keeps the model that answers, and passes it on to that of the next definition."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import numpy as np
from attrs import astuple, evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import pack_floats
from gossipfl.errors import StateError, Untrusted
from gossipfl.jobs.answering import stored_local
from gossipfl.jobs.answering.encoding import decode_base, encode_base, read_experience
from gossipfl.jobs.answering.handover import Handover
from gossipfl.jobs.answering.snapshot import FixedModel, Snapshot
from gossipfl.learning.own import stored as stored_own
from gossipfl.learning.own.training import FIRST_ROUND
from gossipfl.runtime.state.saved import ANSWERING_BASE, Saved
from gossipfl.runtime.state.shared_model import stored_parameters, stored_scale
from gossipfl.tasks.live.registry import live_task

# Names in the store.
TEMPERATURE: Final = "temperature"
OFFSETS: Final = "offsets"
WIDENING: Final = "widening"
HANDOVER: Final = "handover"
WITHDRAWALS: Final = "withdrawals"
EXPERIENCE: Final = "experience"
TEACHERS: Final = "teachers"
NAMES: Final = ANSWERING_BASE, HANDOVER, *stored_own.NAMES, *stored_local.NAMES


def encode_fixed(fixed: FixedModel, agreement: Agreement) -> dict[str, Any]:
    """The values for the store."""
    values: dict[str, Any] = {ANSWERING_BASE: encode_base(fixed.base, agreement)}
    if fixed.own is not None:
        values[stored_own.OWN_VECTOR] = pack_floats(fixed.own.vector)
        values[stored_own.OWN_TEMPERATURE] = fixed.own.temperature
    return values


def read_snapshot(manifest: Manifest, saved: Saved) -> Snapshot:
    """The models that were stored last, or those with which the node will begin."""
    snapshot = read_of_cluster(manifest, saved)
    local, experience = stored_local.read(manifest, saved.kept)
    return snapshot if local is None else evolve(snapshot, fixed=local, experience=experience)


def read_of_cluster(manifest: Manifest, saved: Saved) -> Snapshot:
    """The same without a local model."""
    learnt = saved.model or saved.carried
    snapshot = Snapshot(
        parameters=stored_parameters(saved, manifest),
        scale=stored_scale(learnt.moments if learnt else (), manifest),
        offsets=np.array(saved.kept.get(OFFSETS) or (), np.float32),
        temperature=saved.kept.get(TEMPERATURE) or 1.0,
        experience=read_experience(manifest, saved.kept.get(EXPERIENCE)),
    )
    with suppress(StateError):  # the next fit replaces it
        return evolve(snapshot, fixed=_read_fixed(manifest, saved.kept))
    return snapshot


def _read_fixed(manifest: Manifest, kept: Mapping[str, Any]) -> FixedModel | None:
    packed = kept.get(ANSWERING_BASE)
    if not packed:
        return None
    base = decode_base(packed, manifest)
    return FixedModel(base, stored_own.read_own(kept, base.manifest.model()))


def read_handover(kept: Mapping[str, Any]) -> Handover | None:
    """None unless a former model answered when the node stopped."""
    match kept.get(HANDOVER):
        case (int(ready_round), bool(company), bool(classes)):
            return Handover(ready_round=ready_round, needs_company=company, adds_classes=classes)
    return None


def carry_answers(old: Manifest, new: Manifest, saved: Saved) -> dict[str, Any]:
    """The values for the database of `new`, with which the model of `old` goes on answering."""
    # The thresholds of a detector suit one model only, so a handover would raise false alarms.
    if live_task(new).can_accept:
        return {}
    try:
        snapshot = read_snapshot(old, saved)
        fixed: FixedModel | None = snapshot.as_fixed(old)
        assert fixed is not None
        is_local = fixed.is_local
        fixed = stored_local.continued(fixed, new) if is_local else fixed.translated(new)
    except StateError, Untrusted:  # training had diverged, or the start is lost
        return {}
    if fixed is None:
        return {}
    rounds = saved.model.rounds if saved.model else 0
    had_company = bool(saved.links or saved.rows) or old.has_groups
    pending = read_handover(saved.kept) or Handover(ready_round=0)
    handover = pending.followed_by(old, new, rounds, had_company=had_company)
    values: dict[str, Any] = {HANDOVER: astuple(handover)}
    if is_local:
        values |= {name: saved.kept.get(name) for name in stored_local.NAMES}
    else:
        values |= encode_fixed(fixed, new)
    teachers = read_teachers(old, saved.kept)
    if new.protection.measures and had_company and rounds >= FIRST_ROUND:
        # The last one is the oldest, which can have learnt without any noise.
        with suppress(StateError):  # only the fixed model has survived a divergence
            teachers = [snapshot.shared(old), *teachers[-1:]]
    if packed := _encode_teachers(teachers, new):
        values[TEACHERS] = packed
    if WITHDRAWALS in saved.kept:
        values[WITHDRAWALS] = saved.kept[WITHDRAWALS]
    if EXPERIENCE in saved.kept and _meaning(old) == _meaning(new):
        values[EXPERIENCE] = saved.kept[EXPERIENCE]
    return values


def read_teachers(manifest: Manifest, kept: Mapping[str, Any]) -> list[TrainedModel]:
    """The former shared models, see answers/local/teachers.py."""
    with suppress(StateError, TypeError):
        return [decode_base(packed, manifest) for packed in kept.get(TEACHERS) or ()]
    return []


def _encode_teachers(teachers: Sequence[TrainedModel], new: Manifest) -> list[bytes]:
    if not teachers:
        return []
    from gossipfl.answers.local.teachers import can_teach  # only protected clusters have any

    translated = filter(None, (FixedModel(teacher).translated(new) for teacher in teachers))
    models = [fixed.base for fixed in translated]
    return [encode_base(model, new) for model in models if can_teach(model.manifest, new)]


def _meaning(manifest: Manifest) -> object:
    """What the numbers of an experience depend on."""
    schema = manifest.schema
    units = [rule.unit for rule in schema.rules]
    return schema.names, schema.offsets, units, schema.increases, schema.target, schema.units
