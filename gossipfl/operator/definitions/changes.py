"""Says what a new definition changes, as clauses that follow "The new definition"."""

from collections.abc import Sequence
from typing import Final

from attrs import asdict

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.protection import MEASURES
from gossipfl.common.listing import join_names
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import find_name
from gossipfl.data.preprocessing.switches import STATES
from gossipfl.data.quality.sizes import OUTGROWN
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.history import describe_span
from gossipfl.tasks.registry import task_name, task_of

WIDENS: Final = "widens the range of "


def changes(old: Manifest, new: Manifest) -> list[str]:
    """Those that concern the user, without marks and small changes of scales."""
    found = schema_changes(old.schema, new.schema)
    if old.layers != new.layers or (not found and old.parameters != new.parameters):
        found.append(f"has {new.parameters:,} parameters instead of {old.parameters:,}")
    before = old.protection
    after = new.protection
    found += [f"switches {MEASURES[name]} on" for name in sorted(after.measures - before.measures)]
    if before.measures and after.is_continual and not before.is_continual:
        found.append("lets devices learn new rows by themselves, and send protected summaries")
    if lost := before.lost_in(after):
        found.append(f"has {lost}")
    if old.show_predictions != new.show_predictions:
        found.append(f"{'shows' if new.show_predictions else 'hides'} the devices' predictions")
    return found


def fill_changes(before: Schema, after: Schema) -> list[str]:
    """Those of --fill. Unlike `changes`, they cause no definition unless the owner asks."""
    clauses = []
    for name, rule in after.named_rules.items():
        spelt = find_name(name, before.named_rules)
        former = _given_fill(before.named_rules[spelt]) if spelt else ""
        fill = _given_fill(rule)
        if fill and fill != former:
            clauses.append(f"fills gaps in {name} with {fill}")
        elif former and not fill:
            clauses.append(f"no longer fills gaps in {name} with {former}")
    return clauses


def _given_fill(rule: ColumnRule) -> str:
    return f"{rule.fill + rule.offset:.10g}" if rule.is_fill_given else ""


def is_alike(old: Manifest | Schema, new: Manifest | Schema) -> bool:
    """Whether they differ at most in what any definition renews: start and scale of the inputs."""
    if isinstance(old, Manifest) and isinstance(new, Manifest):
        return _lasting(old) == _lasting(new) and is_alike(old.schema, new.schema)
    return _lasting(old) == _lasting(new)


def _lasting(record: Manifest | Schema) -> dict[str, object]:
    others = "start", "schema", "input_scale"
    return asdict(record, recurse=False, filter=lambda field, _: field.name not in others)


def _name_texts(texts: Sequence[str]) -> str:
    names = [text for text in texts if not is_opaque(text)]
    if hidden := len(texts) - len(names):
        names.append("1 hidden text" if hidden == 1 else f"{hidden} hidden texts")
    return join_names(names)


def schema_changes(before: Schema, after: Schema) -> list[str]:
    """The same for columns, classes and task."""
    names, others = (
        [*dict.fromkeys((*each.row_columns, *each.target))] for each in (before, after)
    )
    # A file has "power (kW)" where an offer has "power" and a unit.
    former = {name: spelt for name in others if (spelt := find_name(name, names))}
    found = [f"adds {name}" for name in others if name not in former]
    found += [f"drops {name}" for name in names if name not in former.values()]
    for name, spelt in former.items():
        was = before.named_rules.get(spelt)
        now = after.named_rules.get(name)
        # While a machine stands still, its levels look like states and its meters like amounts.
        # Schemas without `kinds` know only their totals.
        old_kind = before.kind_of(spelt)
        kind = after.kind_of(name)
        is_known = (before.kinds and after.kinds) or "total" in (old_kind, kind)
        if is_known and old_kind != kind and kind not in ("state", "amount"):
            found.append(f"takes {name} for a {kind}")
        if was is not None and now is not None:
            unit = now.unit or unit_of_name(name)
            if unit != (was.unit or unit_of_name(spelt)):
                found.append(f"has {name} in {unit or 'no unit'}")
            if (was.kind, now.kind) == ("flag", "number"):
                found.append(f"takes {name} for a number")
            known = STATES if was.kind == "flag" else was.values
            if words := [word for word in now.values if word not in known]:
                found.append(f"adds {_name_texts(words)} to {name}")
    if optional := [name for name in after.optional if former.get(name) in before.required_columns]:
        found.append(f"lets machines do without {join_names(optional)}")
    if classes := [each for each in after.classes if each not in before.classes]:
        found.append(f"adds the classes {join_names(classes)}")
    was_asked, is_asked = (task_of(x).outline_proposer.options_for(x) for x in (before, after))
    if task_name(before) != task_name(after):
        found.append(f"is for {task_name(after).replace('_', ' ')}")
    elif was_asked.get("target") != is_asked.get("target"):
        found.append(f"predicts {join_names(after.target)}")
    elif was_asked.get("judge") == is_asked.get("judge"):
        scales = dict(zip(before.target, before.target_scale, strict=False))
        for name, (_, deviation) in zip(after.target, after.target_scale, strict=False):
            scale = scales.get(former.get(name, name))
            if scale is not None and deviation > OUTGROWN * scale[1]:
                found.append(f"{WIDENS}{name}")
    if after.history_s not in (0, before.history_s):
        found.append(f"adds running means of {describe_span(after.history_s)}")
    elif before.history_s and not after.history_s:
        found.append("drops the running means")
    if before.step_s != after.step_s and after.step_s:
        found.append(f"has a row every {after.step_s:g} s")
    return found
