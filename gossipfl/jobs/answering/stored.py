"""How a database keeps the model that answers, and passes it on to that of the next definition."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import msgpack
import numpy as np
from attrs import astuple, evolve

from gossipfl.answers.measured.experience import Experience, decode_experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.common.arrays import pack_floats, unpack_floats
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.jobs.answering.handover import Handover
from gossipfl.jobs.answering.snapshot import FixedModel, Snapshot
from gossipfl.learning.own import stored as stored_own
from gossipfl.learning.own.training import FIRST_ROUND
from gossipfl.runtime.state.saved import ANSWERING_BASE, LOCAL_MODEL, LOCAL_STATE, UNREADABLE, Saved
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
# A local model belongs to the device, and outlasts each definition.
LOCAL_NAMES: Final = LOCAL_MODEL, LOCAL_STATE
NAMES: Final = ANSWERING_BASE, HANDOVER, *stored_own.NAMES, *LOCAL_NAMES
# The number of devices that were revoked with --forget, and the Unix time of --forget-before.
NO_WITHDRAWALS: Final = 0, 0.0


def encode_base(base: TrainedModel, agreement: Agreement) -> bytes:
    """`FixedModel.base`, for a reader that knows this agreement."""
    body = b"" if base.manifest.id == agreement.id else base.manifest.body
    scale = () if base.scale is None else (base.scale.mean, base.scale.inverse_deviation)
    vectors = map(pack_floats, (base.parameters, *scale))
    return bytes(msgpack.packb([body, float(base.temperature), *vectors]))


def decode_base(packed: bytes, agreement: Agreement) -> TrainedModel:
    """The reverse of `encode_base`. Raises StateError."""
    with suppress(*UNREADABLE, Untrusted):
        body, temperature, parameters, *vectors = msgpack.unpackb(packed)
        own = decode_manifest(body) if body else agreement
        scale = None
        if vectors:
            mean, inverse = map(unpack_floats, vectors)
            scale = Scale(mean=mean, inverse_deviation=inverse)
        if isinstance(own, Manifest) and 0 < temperature < np.inf:
            return TrainedModel(own, unpack_floats(parameters), scale, temperature=temperature)
    raise StateError("the node's model is of another version: restart the node")


def read_experience(manifest: Manifest, packed: bytes | None) -> Experience | None:
    """None if none is stored, or if it is unreadable. The node then measures it again."""
    with suppress(*UNREADABLE):
        return decode_experience(packed, manifest.schema) if packed else None
    return None


def encode_fixed(fixed: FixedModel, agreement: Agreement) -> dict[str, Any]:
    """The large values for the store.  agreement: the cluster's, which a local model suits."""
    if fixed.is_local:
        return {LOCAL_MODEL: (agreement.id, encode_base(fixed.base, agreement))}
    values: dict[str, Any] = {ANSWERING_BASE: encode_base(fixed.base, agreement)}
    if fixed.own is not None:
        values[stored_own.OWN_VECTOR] = pack_floats(fixed.own.vector)
        values[stored_own.OWN_TEMPERATURE] = fixed.own.temperature
    return values


def read_snapshot(manifest: Manifest, saved: Saved) -> Snapshot:
    """The models that were stored last, or those with which the node will begin."""
    snapshot = read_of_cluster(manifest, saved)
    local, experience = read_local(manifest, saved.kept)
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


def read_local(
    agreement: Agreement, kept: Mapping[str, Any]
) -> tuple[FixedModel | None, Experience | None]:
    """The stored local model, as a device with this agreement uses it.

    A fit replaces a damaged one.
    """
    with suppress(KeyError, StateError, TypeError, ValueError):
        suited_id, packed = kept[LOCAL_MODEL]
        temperature, packed_experience = kept.get(LOCAL_STATE) or (1.0, None)
        stored = FixedModel.of_local(decode_base(packed, agreement), float(temperature))
        local: FixedModel | None = stored
        if isinstance(agreement, Manifest) and suited_id != agreement.id:
            local = _continued(stored, agreement)
        if local is not None:
            manifest = local.base.manifest
            has_same_inputs = manifest.schema.names == stored.base.manifest.schema.names
            return local, read_experience(manifest, packed_experience) if has_same_inputs else None
    return None, None


def _continued(local: FixedModel, new: Manifest) -> FixedModel | None:
    """The model whose columns and classes begin with those of a later definition, if it suits."""
    from gossipfl.answers.local.columns import extend  # most nodes never switch
    from gossipfl.answers.local.definition import is_table, local_manifest

    own = local.base.manifest.schema
    if not is_table(new):
        return None
    with suppress(ConfigError):  # it predicts something else
        return local.translated(local_manifest(new, extend(new.schema, own, own.row_columns, ())))
    return None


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
        fixed = _continued(fixed, new) if is_local else fixed.translated(new)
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
        values |= {name: saved.kept.get(name) for name in LOCAL_NAMES}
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


class StoreChanges:
    """Remembers what the store has, so that only changes are written.

    Each method returns values by name, which the caller has to store. None deletes one.

    names: of the stored values of the fixed model.  withdrawals: the stored ones.
    """

    def __init__(
        self, agreement: Agreement, kept: Mapping[str, Any], *, has_teachers: bool
    ) -> None:
        self.names = {name for name in NAMES if kept.get(name)}
        self.withdrawals = tuple(kept.get(WITHDRAWALS) or NO_WITHDRAWALS)
        self._agreement = agreement
        self._has_teachers = has_teachers
        self._experience = kept.get(EXPERIENCE)
        self._base: TrainedModel | None = None

    def of_model(self, fixed: FixedModel | None, handover: Handover | None) -> dict[str, Any]:
        """The vectors are large and seldom change, so they are written only then."""
        if fixed is not None and fixed.base is self._base:
            if fixed.own is None or fixed.is_local:
                return {}
            return {stored_own.OWN_TEMPERATURE: fixed.own.temperature}
        values = {}
        if fixed is not None:
            values = encode_fixed(fixed, self._agreement)
            if handover is not None:
                values[HANDOVER] = astuple(handover)
        removed = dict.fromkeys(sorted(self.names))
        self.names = {*values}
        if fixed is not None and fixed.is_local:
            self.names.update(LOCAL_NAMES)
        self._base = None if fixed is None else fixed.base
        return removed | values

    def of_forgetting(
        self, withdrawals: tuple[float, ...], *, has_teachers: bool
    ) -> dict[str, Any]:
        values: dict[str, Any] = {}
        if self._has_teachers and not has_teachers:
            values[TEACHERS] = None
            self._has_teachers = False
        if withdrawals != self.withdrawals:
            values[WITHDRAWALS] = self.withdrawals = withdrawals
        return values

    def of_experience(
        self, fixed: FixedModel | None, experience: Experience | None
    ) -> dict[str, Any]:
        if fixed is not None and fixed.is_local:
            assert fixed.own is not None
            return {LOCAL_STATE: (float(fixed.own.temperature), experience and experience.encode())}
        if experience is None or (packed := experience.encode()) == self._experience:
            return {}
        self._experience = packed
        return {EXPERIENCE: packed}
