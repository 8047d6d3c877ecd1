"""Merges the present schema, the needs of devices and the owner's options. It does no I/O."""

from collections.abc import Collection, Mapping, Sequence, Set
from typing import Final

from attrs import Factory, evolve, frozen

from gossipfl.cluster.additions import Additions
from gossipfl.common.options import options_of
from gossipfl.data.cells.words import find_name
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.preprocessing.switches import with_texts
from gossipfl.data.quality.sizes import OUTGROWN, widened
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema, infer_classes
from gossipfl.data.schema_inference.outline import Range
from gossipfl.errors import DataError
from gossipfl.operator.definitions.changes import schema_changes
from gossipfl.tasks.draft_options import Declared, Options, read_specs, unnamed, without_files
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import ReadingSpec

# The options that decide what a model reads.
OF_SCHEMA: Final = frozenset({*options_of(ReadingSpec), "states", "range", "front_end"})
OF_PIECES: Final = frozenset({"pieces", "linear", "model", "standardise", "basis", "window"})


@frozen
class Needs:
    """What devices need of a model.

    proposed: the schema that a file or all offers would get in a new cluster. Columns that it lacks
        are dropped. With None, the present ones stay.
    additions: what one device has beyond the present model.
    usual: a usual reading of each present input, for the machines that lack it.
    history_s: the half-life of running means by which the devices have gained, or 0.
    """

    proposed: Schema | None = None
    additions: Additions = Factory(Additions)
    usual: Mapping[str, float] = Factory(dict)
    history_s: float = 0.0


def is_outlined(schema: Schema) -> bool:
    """Whether the offers of devices describe what the model reads: the columns of a log."""
    is_whole = schema.is_signal or schema.has_features or schema.dimensions or schema.captures
    has_own_rows = schema.grid or schema.chip_forecast or schema.plugin or schema.pictures
    return bool(schema.row_columns) and not (is_whole or has_own_rows)


def is_row_model(schema: Schema) -> bool:
    """Whether the model predicts classes or values from the columns of a log."""
    return is_outlined(schema) and task_of(schema).outline_proposer.has_separate_inputs


def next_schema(present: Schema | None, needs: Needs, options: Options, named: Set[str]) -> Schema:
    """The schema of a task's next model. Raises ConfigError or DataError.

    named: the options that the owner has just given.
    Returns `present` itself if nothing is proposed, added or named.
    """
    new = needs.proposed
    if present is None:
        assert new is not None
        return new
    if new is None:
        new = _amended(present, needs, options, named)
        if new == present and not named:
            return present
        named = {*named, "kind"}  # a switch can have become a number
    at_present_stride = evolve(new.windowing, stride=present.windowing.stride)
    if at_present_stride == present.windowing and named.isdisjoint({"window", "stride"}):
        new = evolve(new, windowing=present.windowing)  # a default must not change a cluster
    if is_row_model(present) and is_row_model(new):
        new = _continued(present, new, named)
    elif named.isdisjoint({*OF_SCHEMA, *OF_PIECES, "privacy"}) and not schema_changes(present, new):
        new = _rescaled(present, new)
    return evolve(new, independent=False)


def _amended(schema: Schema, needs: Needs, options: Options, named: Set[str]) -> Schema:
    """With the owner's classes and exclusions, and the additions that these allow."""
    additions = needs.additions
    fixed = Declared.of(options).states
    if schema.classes:
        target = schema.target[0]
        stated = find_name(target, fixed)
        labels = fixed[stated] if stated else additions.classes.get(target, ())
        schema = evolve(schema, classes=_united(schema.classes, labels, target))
    # In anomaly detection, a new text or range is what the model has to find.
    if is_row_model(schema):
        schema = _with_states(schema, additions, fixed)
        schema = _with_ranges(schema, additions.ranges)
        if "without" in named:
            schema = _without_columns(schema, options.get("without", ()))
    if task_of(schema).outline_proposer.takes_optional(schema):
        schema = _with_columns(schema, needs, options)
    return schema


def _united(classes: tuple[str, ...], labels: Sequence[str], target: str) -> tuple[str, ...]:
    """Known classes keep their spelling, and without new ones their order."""
    known = set(map(label_key, classes))
    new = {label_key(label): label for label in labels if label_key(label) not in known}
    return infer_classes({*classes, *new.values()}, target) if new else classes


def _is_outgrown(old: Schema, scales: Sequence[tuple[float, float]]) -> bool:
    pairs = zip(old.target_scale, scales, strict=False)
    return any(now[1] > OUTGROWN * was[1] for was, now in pairs)


def _without_columns(schema: Schema, names: Collection[str]) -> Schema:
    kept = {name: rule for name, rule in schema.named_rules.items() if not find_name(name, names)}
    inputs = {each for name, rule in kept.items() for each in rule.names(name)}
    scales = zip(schema.row_names, schema.input_scale, strict=False)
    return evolve(
        schema,
        columns=[*kept],
        recipe=[*kept.values()] if schema.recipe else (),
        optional=[name for name in schema.optional if name in kept],
        increases=[name for name in schema.increases if name in (*kept, *schema.target)],
        input_scale=[scale for name, scale in scales if name in inputs],
        knots=(),
    )


def _with_states(schema: Schema, additions: Additions, fixed: Collection[str]) -> Schema:
    """A column takes texts until it is full. A switch with measurements becomes a number."""
    measured = [each.name for each in additions.columns if each.form == "number"]
    recipe = []
    for name, rule in schema.named_rules.items():
        if rule.kind not in ("flag", "category") or find_name(name, fixed):
            recipe.append(rule)
        elif rule.kind == "flag" and name in measured:
            recipe.append(evolve(rule, kind="number"))
        else:
            recipe.append(_with_offered(rule, additions.texts.get(name, ())))
    if not schema.recipe or tuple(recipe) == schema.recipe:
        return schema
    return evolve(schema, recipe=recipe, knots=())  # `derive` keeps the former ones


def _with_offered(rule: ColumnRule, texts: Sequence[str]) -> ColumnRule:
    """A text that arrives plainly replaces its opaque name, which release 0.11 cannot find."""
    return with_texts(rule.with_plain_texts(texts), texts)


def _with_ranges(schema: Schema, ranges: Mapping[str, Range]) -> Schema:
    scales = zip(schema.target, schema.target_scale, strict=False)
    wider = [widened(scale, ranges[name]) if name in ranges else scale for name, scale in scales]
    fits = len(wider) == len(schema.target_scale)
    return evolve(schema, target_scale=wider) if fits and _is_outgrown(schema, wider) else schema


def _with_columns(schema: Schema, needs: Needs, options: Options) -> Schema:
    additions = needs.additions
    proposer = task_of(schema).outline_proposer
    spec, _ = read_specs(without_files(options, frozenset()))
    choices = spec.choices()
    diagnostics = [name for name, kind in choices.kinds.items() if kind == "diagnostic"]
    taken = [*schema.row_columns, *schema.target, *choices.without, *diagnostics]
    taken += unnamed(options, [each.name for each in additions.columns])
    new = []
    for column in additions.columns:
        if proposer.suits(column) and not find_name(column.name, taken):
            new.append(column)
            taken.append(column.name)
    lacking = [name for name in schema.required_columns if name in additions.lacking]
    if not (new or lacking):
        return schema
    if len(lacking) == len(schema.required_columns):
        raise DataError("no column would be left that all machines have")
    schema = _with_fills(schema, needs.usual)
    for column in new:
        schema = proposer.with_column(schema, column)
    return proposer.with_optional(schema, [*lacking, *(each.name for each in new)])


def _with_fills(schema: Schema, usual: Mapping[str, float]) -> Schema:
    """Without a recipe, a missing reading follows from the others, which a machine may not have."""
    if schema.recipe:
        return schema
    recipe = []
    for name, rule in schema.named_rules.items():
        own = find_name(name, usual)
        if own is None:
            raise DataError(f"no readings of {name} are known here")
        recipe.append(evolve(rule, fill=usual[own]))
    return evolve(schema, recipe=recipe)


def _continued(old: Schema, new: Schema, named: Set[str]) -> Schema:
    """The columns of `new` with the names, order, rules and scales of `old`, without pieces.

    Both are row models.  named: the options that the operator has just given.
    """
    proposed = {find_name(name, old.row_columns) or name: x for name, x in new.named_rules.items()}
    columns = [name for name in old.row_columns if name in proposed]
    columns += [name for name in proposed if name not in columns]
    recipe = [_rule(old, name, proposed[name], named) for name in columns]
    targets = _of_target(old, new, named)

    def renamed(names: Sequence[str]) -> list[str]:
        known = [*columns, *targets.target]
        return [own for name in names if (own := find_name(name, known))]

    optional = renamed((*old.optional, *new.optional))
    is_plain = all(rule == evolve(ColumnRule(), fill=rule.fill) for rule in recipe)
    needs_recipe = old.recipe or optional or "fill" in named or not is_plain
    follows_kinds = old.step_s or named & {"kind", "increase"}
    increases = renamed(new.increases)
    if not follows_kinds:  # the file has shown more than an offer does
        added = [name for name in increases if name not in (*old.row_columns, *old.target)]
        increases = [*renamed(old.increases), *added]
    has_step = old.step_s or old.windowing != new.windowing
    merged = evolve(
        targets,
        columns=columns,
        recipe=recipe if needs_recipe else (),
        optional=[name for name in columns if name in optional] if optional != columns else (),
        increases=increases,
        step_s=new.step_s if has_step else 0.0,
    )
    return evolve(merged, input_scale=_input_scale(old, new, merged, named))


def _rescaled(old: Schema, new: Schema) -> Schema:
    """The old schema, with scales of its inputs only if the new one needs them."""
    if old.has_features or bool(old.input_scale) == bool(new.input_scale):
        return old
    return evolve(old, input_scale=_input_scale(old, new, old, frozenset()))


def _of_target(old: Schema, new: Schema, named: Set[str]) -> Schema:
    """The new schema, with what the old one knows of the same target."""
    bare = evolve(new, knots=(), input_scale=(), optional=(), increases=())
    is_same = tuple(find_name(name, old.target) for name in new.target) == old.target
    if not is_same or bool(old.classes) != bool(new.classes):
        return bare
    bare = evolve(bare, target=old.target, target_units=old.target_units)
    if new.classes:
        kept = () if "states" in named else old.classes
        classes = _united(kept, new.classes, old.target[0])
        is_empty_kept = "fill" not in named and old.empty_class in classes
        return evolve(
            bare,
            classes=old.classes if {*classes} == {*old.classes} else classes,
            empty_class=old.empty_class if is_empty_kept else new.empty_class,
        )
    is_outgrown = _is_outgrown(old, new.target_scale)
    was_total, is_total = (bool({*each.target} & {*each.increases}) for each in (old, new))
    follows_kinds = old.step_s or named & {"kind", "increase"}
    if is_outgrown or "range" in named or (follows_kinds and was_total != is_total):
        return evolve(bare, target_units=new.target_units)
    return evolve(bare, target_scale=old.target_scale)


def _rule(old: Schema, name: str, proposed: ColumnRule, named: Set[str]) -> ColumnRule:
    rule = old.named_rules.get(name)
    if rule is None or ("kind" in named and rule.kind != proposed.kind):
        return proposed
    is_given = proposed.is_fill_given
    fill = proposed.fill + (proposed.offset - rule.offset)
    refilled = evolve(rule, fill=fill, is_fill_given=is_given)
    if not old.recipe:  # there, a missing reading follows from the others
        return refilled
    has_chosen_state = rule.kind == "flag" and (is_given or rule.is_fill_given)
    if "fill" in named and (rule.kind == "number" or has_chosen_state):
        rule = refilled
    return _with_offered(rule, proposed.values) if rule.kind in ("flag", "category") else rule


def _input_scale(
    old: Schema, new: Schema, merged: Schema, named: Set[str]
) -> list[tuple[float, float]]:
    if not new.input_scale:
        return []
    known = dict(zip(new.row_names, new.input_scale, strict=True))
    for name, rule in merged.named_rules.items():  # an offer knows no offsets
        own = find_name(name, known)
        if own and rule.offset and not new.named_rules[own].offset:
            known[own] = known[own][0] - rule.offset, known[own][1]
    if "range" not in named:
        known |= dict(zip(old.row_names, old.input_scale, strict=False))
    # A mark for missing readings is 0 or 1.
    return [known.get(find_name(name, known) or "", (0.5, 0.5)) for name in merged.row_names]
