"""How a database keeps a local model. It belongs to the device, and outlasts each definition."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from gossipfl.answers.measured.experience import Experience
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError, StateError
from gossipfl.jobs.answering.encoding import decode_base, encode_base, read_experience
from gossipfl.jobs.answering.snapshot import FixedModel
from gossipfl.runtime.state.saved import LOCAL_MODEL, LOCAL_STATE

NAMES: Final = LOCAL_MODEL, LOCAL_STATE


def encode_model(local: FixedModel, agreement: Agreement) -> dict[str, Any]:
    """The large value.  agreement: that of the cluster, which the local definition suits."""
    return {LOCAL_MODEL: (agreement.id, encode_base(local.base, agreement))}


def encode_state(local: FixedModel, experience: Experience | None) -> dict[str, Any]:
    """The value that changes between two fits."""
    assert local.own is not None
    return {LOCAL_STATE: (float(local.own.temperature), experience and experience.encode())}


def read(
    agreement: Agreement, kept: Mapping[str, Any]
) -> tuple[FixedModel | None, Experience | None]:
    """The stored model, as a device with this agreement uses it. A fit replaces a damaged one."""
    with suppress(KeyError, StateError, TypeError, ValueError):
        suited_id, packed = kept[LOCAL_MODEL]
        temperature, packed_experience = kept.get(LOCAL_STATE) or (1.0, None)
        stored = FixedModel.of_local(decode_base(packed, agreement), float(temperature))
        local: FixedModel | None = stored
        if isinstance(agreement, Manifest) and suited_id != agreement.id:
            local = continued(stored, agreement)
        if local is not None:
            manifest = local.base.manifest
            has_same_inputs = manifest.schema.names == stored.base.manifest.schema.names
            return local, read_experience(manifest, packed_experience) if has_same_inputs else None
    return None, None


def continued(local: FixedModel, new: Manifest) -> FixedModel | None:
    """The model whose columns and classes begin with those of a later definition, if it suits."""
    from gossipfl.answers.local.columns import extend  # most nodes never switch
    from gossipfl.answers.local.definition import is_table, local_manifest

    own = local.base.manifest.schema
    if not is_table(new):
        return None
    with suppress(ConfigError):  # it predicts something else
        return local.translated(local_manifest(new, extend(new.schema, own, own.row_columns, ())))
    return None
