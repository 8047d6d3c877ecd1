"""Checks whether a cluster can have microcontrollers, and derives their training plan."""

import math
import zlib

import msgpack
from attrs import evolve

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.recordings.media import medium_of
from gossipfl.errors import ConfigError
from gossipfl.learning.models.frequencies import PLAIN
from gossipfl.microcontrollers.room import check_size
from gossipfl.protocol.devices.messages import FINGERPRINT_MAX
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.tasks.conflicts import check, refuse
from gossipfl.tasks.registry import task_of


def obstacle_for_chips(manifest: Agreement) -> str:
    """Why no microcontroller can train this model, with the remedy, or ""."""
    try:
        plan_for(manifest, NodeConfig())
        assert isinstance(manifest, Manifest)
        check_size(manifest)
    except ConfigError as error:
        return str(error)
    return ""


def needs_new_firmware(old: Manifest, new: Manifest) -> bool:
    """Whether firmware with the header of `old` cannot train `new`."""
    if obstacle_for_chips(old) or obstacle_for_chips(new):
        return old.id != new.id
    before = plan_for(old, NodeConfig())
    after = plan_for(new, NodeConfig())
    return before.fingerprint != after.fingerprint or not (
        after.spec.parameters <= before.spec.parameters
        and len(after.widths) <= len(before.widths)
        and sum(after.widths[1:]) <= sum(before.widths[1:])
    )


def fingerprint_of(manifest: Manifest) -> int:
    """2 to 65,535, for the meaning that a header gives to the inputs and outputs of the model.

    Chips send it for as long as they run, so its calculation must never change.
    """
    schema = manifest.schema
    training = manifest.training
    rules = [(float(x.offset), x.unit) for x in schema.recipe if x.offset or x.unit]
    inputs: list[object] = [schema.names, rules, schema.knots, manifest.standardises]
    if extractor := schema.extractor:
        inputs += [extractor.rows, extractor.scale, float(training.weight_decay)]
    outputs: list[object] = [schema.target, schema.classes]
    if not schema.classes:
        outputs += [schema.target_scale, manifest.model().loss]
        outputs += [float(training.clip_norm), float(training.weight_decay)]
    if forecast := schema.chip_forecast:
        outputs += [float(forecast.low), float(forecast.high), forecast.ahead_s]
    return 2 + zlib.crc32(msgpack.packb([inputs, outputs])) % (FINGERPRINT_MAX - 1)


def served_plan(plan: DevicePlan, joined: Agreement) -> DevicePlan:
    """Firmware without a fingerprint is served only while the model of the join file lasts."""
    is_first = isinstance(joined, Manifest) and fingerprint_of(joined) == plan.fingerprint
    return evolve(plan, needs_fingerprint=not is_first)


def plan_for(manifest: Agreement, config: NodeConfig) -> DevicePlan:
    """Raises ConfigError, with the option of `gossipfl cluster define` that has to change."""
    if not isinstance(manifest, Manifest):
        refuse("microcontrollers", "app")
    protection = manifest.protection
    check({"microcontrollers", *task_of(manifest.schema).features, *protection.features})
    is_shared = manifest.pools_statistics or manifest.has_given_scale
    extractor = manifest.schema.extractor
    task = task_of(manifest.schema)
    is_plain = task.is_supervised and task.answers_each_row and not manifest.schema.plugin
    used = {
        "picture network": medium_of(manifest.schema).needs_network,
        "task with own examples": not (is_plain or manifest.schema.chip_forecast),
        "front_end=full": extractor is not None and extractor.form == "full",
        "summed statistics": manifest.pools_statistics and not protection.is_plain("statistics"),
        "own statistics": manifest.standardise != "none" and not is_shared,
        "basis": manifest.basis != "identity",
        "exchange_basis": manifest.exchange_basis != PLAIN,
        "quantise": manifest.quantise != "none",
        "history": bool(manifest.schema.history_s),
        "personal": manifest.has_own_parts,
        "scheme=plain": manifest.scheme != "anchored",
        "codec": bool(manifest.codec),
    }
    for feature in filter(used.get, used):
        refuse("microcontrollers", feature)
    forecast = manifest.schema.chip_forecast
    units = set(manifest.schema.units)
    return DevicePlan(
        spec=manifest.model(),
        settings=manifest.training.explicit(),
        keep_ratio=manifest.keep_ratio,
        # A device that is faster than its node would train twice from the same anchor.
        interval_s=math.ceil(config.usual_interval_s),
        standardises=manifest.standardises,
        has_extractor=extractor is not None,
        fingerprint=fingerprint_of(manifest),
        forecast=forecast,
        unit=forecast.unit if forecast else units.pop() if len(units) == 1 else "",
    )
