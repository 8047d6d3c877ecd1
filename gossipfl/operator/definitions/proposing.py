"""Proposes a cluster's next definition from the offers of its devices."""

import math
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.offer import COLUMNS_MAX
from gossipfl.common.durations import SYMBOLS, WORDS, describe_duration
from gossipfl.common.limits import SETTLED_ROWS
from gossipfl.common.listing import join_names
from gossipfl.common.options import flag_of
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.cells.words import find_name
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline, with_names
from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
from gossipfl.data.transforms.statistics import EXAMPLE
from gossipfl.errors import ConfigError, DataError, TooFewRows
from gossipfl.operator.definitions.common_columns import (
    NO_RANGE,
    PATIENT_ROWS,
    Compared,
    Offers,
    compare,
    remarks,
    unhidden,
    with_optional,
    with_used_columns,
)
from gossipfl.operator.definitions.deriving import Former, derive, derive_from_file
from gossipfl.operator.definitions.merge import OF_SCHEMA, Needs, is_outlined
from gossipfl.operator.definitions.stated_ranges import (
    ask_for_ranges,
    former_ranges,
    with_ranges,
    with_scales,
    without_range,
)
from gossipfl.protocol.groups.columns import CHANGES_MIN
from gossipfl.protocol.groups.ranges import READINGS_MIN
from gossipfl.sources.live.names import find_sensor
from gossipfl.tasks.draft_options import (
    HISTORY,
    NAMED_COLUMNS,
    UNEQUAL,
    UNOFFERED,
    Declared,
    Options,
    name_of,
    specs_of,
    unnamed,
    without_files,
)
from gossipfl.tasks.manifests import scale_hints, sums_statistics
from gossipfl.tasks.private_layers import with_hidden_layer
from gossipfl.tasks.registry import chosen_task, task_of
from gossipfl.tasks.spec import SELECTORS, ClusterSpec, ModelSpec

NOT_NAMED: Final = "--use-column adds it"
_OF_ONE_COLUMN: Final = frozenset({"column", "without", "kind", "states", "range", "fill"})
_UNITS: Final = (*WORDS[:2], SYMBOLS[2])
# Offers say nothing about these, since they need the rows themselves.
_OF_ROWS: Final = frozenset({"plugin", "every"})


@frozen
class Wait:
    """A reason to define later.

    seconds: until it ends by itself at the latest. Infinite if that is unknown.
    is_advice: whether the devices could learn now, but perhaps without a column.
    """

    reason: str
    seconds: float = math.inf
    is_advice: bool = False


@frozen(kw_only=True)
class Proposal:
    """manifest: None if there is a `problem`, or nothing to learn from yet."""

    columns: Sequence[Compared] = ()
    manifest: Manifest | None = None
    waits: Sequence[Wait] = ()
    remarks: Sequence[str] = ()
    problem: str = ""

    @property
    def is_ready(self) -> bool:
        """Whether enough is known."""
        return self.manifest is not None and not self.waits


def propose_task(
    name: str, offers: Offers, options: Options, former: Former | None, like: Path | None
) -> Proposal:
    """The next manifest of one task: from a file, the offers of devices, or its present manifest.

    like: the file that the offers describe, if they are not from devices.
    Raises ConfigError for wrong options.
    """
    needs_rows = bool(options.keys() & _OF_ROWS) or options.get("front_end", "none") != "none"
    if former is not None:
        schema = former.manifest.schema
        fits_offer = len({*schema.row_columns, *schema.target}) < COLUMNS_MAX
        is_cut = any(len(each.columns) >= COLUMNS_MAX for each in offers.values())
        needs_rows |= not is_outlined(schema) or not fits_offer or (is_cut and schema.is_tabular)
    if like is not None and (needs_rows or not offers):
        return Proposal(manifest=derive_from_file(name, options, like, former))
    if former is not None and (needs_rows or not offers):
        return _from_manifest(name, options, former, needs_rows=needs_rows)
    found = propose(name, offers, options, former, like)
    is_stated = options.keys() & {"range", "states", *SELECTORS}
    if like is not None and found.manifest is not None and former is None and not is_stated:
        with suppress(TooFewRows):  # its rows give better pieces and scales than their outline
            manifest = derive_from_file(name, options, like)
            # Live devices record at the step of the schema.
            schema = evolve(manifest.schema, step_s=found.manifest.schema.step_s)
            return evolve(found, manifest=evolve(manifest, schema=schema))
    return found


def _from_manifest(name: str, options: Options, former: Former, *, needs_rows: bool) -> Proposal:
    """The columns stay. Layers, messages and the classes that the operator names can change."""
    schema = former.manifest.schema
    asked = former.named & OF_SCHEMA - {"states"}
    if "privacy" in former.named and options.get("privacy") and not schema.input_scale:
        asked |= {"privacy"}
    if HISTORY in former.named and options.get(HISTORY) and not (schema.history_s or schema.step_s):
        asked |= {HISTORY}
    if asked and needs_rows:
        flag = flag_of(min(asked))
        return Proposal(problem=f"{flag} needs a sample of this model's data: add --like FILE")
    if asked:
        return Proposal()
    try:
        return Proposal(manifest=derive(name, Needs(), options, former))
    except (ConfigError, DataError) as error:
        return Proposal(problem=str(error))


def propose(
    name: str,
    offers: Offers,
    options: Options,
    former: Former | None = None,
    like: Path | None = None,
) -> Proposal:
    """The definition of the cluster with this name. Raises ConfigError for wrong options.

    like: the file that the offers describe, if they are not from devices.
    """
    offers = {key: _with_stated_keys(offer, options) for key, offer in offers.items()}
    options = _without_unoffered(_respelt(options, offers), offers)
    if former is not None:
        options = _beside(former, options, offers)
    spec, cluster = specs_of(options, has_rows=former is not None or like is not None)
    offers = {key: _with_states(each, Declared.of(options).states) for key, each in offers.items()}
    choices = spec.choices()
    proposer_class = chosen_task(choices).outline_proposer
    waits = list[Wait]()
    notes = list[str]()
    for machine, offer in offers.items():
        own = [*_waits(machine, offer, proposer_class)]
        if offer.is_behind and own and not own[0].is_advice:  # it must not stop the others
            notes.append(f"{own[0].reason}, so its columns are not compared")
            offers = {key: each for key, each in offers.items() if key != machine}
        else:
            waits += own
    offers = {device: offer for device, offer in offers.items() if _has_rows(offer)}
    if not offers:
        return Proposal(waits=waits)
    columns: list[Compared] = []
    needed = (*spec.target, *choices.known)
    is_protected = cluster.privacy or cluster.secure_aggregation
    needs_scales = _needs_scales(spec, cluster, former)
    try:
        columns = compare(offers, choices, needed)
        if options.get(UNEQUAL) and not is_protected:
            columns = with_optional(columns, offers, needed)
        columns = with_ranges(columns, Declared.of(options).range)
        if former is not None:
            old = former.manifest.schema
            wanted = (*choices.columns, *needed)
            columns = with_used_columns(columns, old, former.named, wanted)
            columns = with_ranges(columns, former_ranges(columns, old))
        columns = _only_named(columns, options, former)
        used = {each.column.name: each.column for each in columns if not each.reason}
        if cluster.privacy:
            notes += ask_for_ranges(columns, spec.target, needs_scales=needs_scales)
        elif cluster.secure_aggregation:
            waits += _unsummed(columns, needed)
        notes += unhidden(columns, offers) if cluster.secure_aggregation else ()
        _check_states(columns, options, is_bare=any(x.is_bare for x in offers.values()))
        if not used:
            raise DataError("the devices have no usable column in common")
        choices = evolve(choices, fills=_spelt_fills(choices.fills, columns))
        step_s = max(each.step_s for each in offers.values())
        span_s = min(each.span_s for each in offers.values())
        outline = Outline(columns=tuple(used.values()), step_s=step_s, span_s=span_s)
        proposer = proposer_class(outline, spec.target, spec.windowing(), choices)
        schema = proposer.schema()
        if optional := [each.column.name for each in columns if each.is_optional]:
            schema = proposer.with_optional(schema, optional)
        if needs_scales and not schema.extractor and not without_range(columns):
            schema = with_scales(schema, used)
        manifest = derive(name, Needs(schema), options, former, like)
        if former is None or not former.manifest.privacy:
            rows = max(offer.rows for offer in offers.values())
            manifest = with_hidden_layer(manifest, rows, options.keys())
        notes += (*scale_hints(spec, manifest),)
    except TooFewRows as error:
        return Proposal(columns=columns, waits=[*waits, Wait(str(error))])
    except (ConfigError, DataError) as error:
        found = (*notes, *remarks(columns, offers))
        return Proposal(columns=columns, waits=waits, remarks=found, problem=str(error))
    read = {*schema.row_columns, *schema.target}
    columns = [
        each if each.reason or each.column.name in read else evolve(each, reason="not needed")
        for each in columns
    ]
    found = (*notes, *remarks(columns, offers))
    return Proposal(columns=columns, manifest=manifest, waits=waits, remarks=found)


def _needs_scales(spec: ModelSpec, cluster: ClusterSpec, former: Former | None) -> bool:
    """Groups need them for blank inputs."""
    is_example = spec.standardise == EXAMPLE
    if former is not None and former.named.isdisjoint({"privacy", "standardise"}):
        is_example |= former.manifest.standardise == EXAMPLE
    is_private = bool(cluster.privacy) and spec.standardise is None
    return is_example or is_private or sums_statistics(spec, cluster)


def _beside(former: Former, options: Options, offers: Offers) -> Options:
    """Without earlier options for columns that are gone, and with the kind of the same target."""
    names = {each.name for offer in offers.values() for each in offer.columns}
    found = without_files(options, former.named)
    for key in found.keys() & _OF_ONE_COLUMN - former.named:
        found[key] = tuple(x for x in found[key] if find_name(x.partition("=")[0], names))
    old = former.manifest.schema
    usual = task_of(old).outline_proposer.options_for(old)
    if name_of(usual) == name_of(options) and usual.keys() & SELECTORS == found.keys() & SELECTORS:
        for key in usual.keys() & {"predict", "judge"}:
            found.setdefault(key, usual[key])
    return found


def _only_named(
    columns: Sequence[Compared], options: Options, former: Former | None
) -> list[Compared]:
    if former is None and options.get(NAMED_COLUMNS) is True:
        return list(columns)
    used = () if former is None else former.manifest.schema.row_columns
    names = unnamed(options, [each.column.name for each in columns if not each.reason], used)
    return [evolve(x, reason=NOT_NAMED) if x.column.name in names else x for x in columns]


def spell_column(name: str, columns: Sequence[tuple[str, str]], machines: Iterable[str]) -> str:
    """The column for the id of an entity, or for a quantity such as "power".

    columns: their names and units.
    """
    names = {own for own, _ in columns}
    if find_name(name, names):
        return name
    alike = {own for own, unit in columns if quantity_of(unit) == name.casefold()}
    return find_sensor(name, names, machines) or (alike.pop() if len(alike) == 1 else name)


def _respelt(options: Options, offers: Offers) -> Options:
    columns = [(each.name, each.unit) for offer in offers.values() for each in offer.columns]
    found = dict(options)
    for key in {"target", "known", "column", "without"} & found.keys():
        given = [found[key]] if isinstance(found[key], str) else found[key]
        found[key] = tuple(spell_column(name, columns, offers) for name in given)
    return found


def _with_stated_keys(offer: Outline, options: Options) -> Outline:
    """A private device does not list the keys of its lessons, so the operator's word counts."""
    declared = Declared.of(options)
    return with_names(offer, [*declared.range, *declared.states]) if offer.hides_keys else offer


def _without_unoffered(options: Options, offers: Offers) -> Options:
    names = {each.name for offer in offers.values() for each in offer.columns}
    absent = [name for name in options.get(UNOFFERED, ()) if not find_name(name, names)]
    without = tuple(name for name in options.get("without", ()) if not find_name(name, absent))
    return {**options, "without": without} if absent else options


def _with_states(offer: Outline, states: Mapping[str, tuple[str, ...]]) -> Outline:
    """With the words that the operator has named. Offers lack names, and bare ones all words."""

    def complete(column: ColumnOutline) -> ColumnOutline:
        name = find_name(column.name, states)
        if name is None or column.form == "empty":
            return column
        form = "words" if column.form == "text" else column.form
        return evolve(column, words=states[name], kind="state", form=form)

    return evolve(offer, columns=tuple(map(complete, offer.columns)))


def _check_states(columns: Sequence[Compared], options: Options, *, is_bare: bool) -> None:
    """Raises ConfigError for the states of an unknown column, and for a target without any."""
    known = {each.column.name: each for each in columns}
    for name in Declared.of(options).states:
        if find_name(name, known) is None:
            raise ConfigError(f"--categories: no device has a column {name[:60]!r}")
    for name in filter(None, (find_name(each, known) for each in options.get("target", ()))):
        column = known[name].column
        is_class = options.get("predict") == "class"
        is_numbered = column.kind == "state" and not options.get("predict")
        has_states = is_class or is_numbered or column.form in ("words", "switch")
        if is_bare and has_states and not column.words and "ahead" not in options:
            flag = shlex.quote(f"{name}=ONE,OTHER")
            raise ConfigError(
                f"the devices keep the classes of {name} to themselves: name them with "
                f"--categories {flag}"
            )


def _unsummed(columns: Sequence[Compared], needed: Sequence[str]) -> list[Wait]:
    """The wait for columns whose range no group has added. Raises TooFewRows if it is a must."""
    names = [each.column.name for each in columns if each.reason == NO_RANGE]
    reason = (
        f"no group has added up the range of {join_names(names)} yet, for which each of its "
        f"devices has to answer with {READINGS_MIN} readings and {CHANGES_MIN} changes among them, "
        "in units that convert. Waiting does not help a column that stays constant on a device: "
        "leave it out with --without"
    )
    if names and (all(x.reason for x in columns) or any(find_name(x, names) for x in needed)):
        raise TooFewRows(reason)
    return [Wait(reason, is_advice=True)] if names else []


def _spelt_fills(given: Mapping[str, float], columns: Sequence[Compared]) -> dict[str, float]:
    """The values by the spelling of the columns. Raises ConfigError."""
    names = [each.column.name for each in columns]
    found = {}
    for name, value in given.items():
        if (spelt := find_name(name, names)) is None:
            raise ConfigError(f"--fill: no device has a column {name[:60]!r}")
        found[spelt] = value
    return found


def _has_rows(offer: Outline) -> bool:
    return bool(offer.rows or (offer.is_bare and offer.columns))


def _waits(device: str, offer: Outline, task: type[OutlineProposer]) -> Iterator[Wait]:
    step_s = offer.step_s
    missing = task.rows_min - offer.rows
    own = f"the group of {device}" if offer.is_bare else device
    if not _has_rows(offer):
        yield Wait(f"{device} has no readings yet")
    elif not offer.rows:  # their number is not disclosed
        return
    elif step_s and offer.span_s < task.span_min_s:
        days = f"{offer.span_s / 86_400:.1f} of {task.span_min_s / 86_400:g} days"
        yield Wait(f"{own} has recorded {days}", task.span_min_s - offer.span_s)
    elif missing > 0:
        rows = f"{offer.rows} of {task.rows_min} rows"
        yield Wait(f"{own} has recorded {rows}", missing * step_s or math.inf)
    left_s = PATIENT_ROWS * step_s - offer.span_s
    if left_s <= 0 or not offer.rows:
        return
    if silent := [each.name for each in offer.columns if each.form == "empty"]:
        yield Wait(f"{device} has no reading of {join_names(silent)} yet", left_s, is_advice=True)
    read = (each for each in offer.columns if each.form != "empty" and each.has_range)
    newest = min(read, key=lambda each: each.known_s, default=None)
    if missing <= 0 and newest is not None and newest.known_s < SETTLED_ROWS * step_s:
        left_s = min(left_s, SETTLED_ROWS * step_s - newest.known_s)
        reason = f"{own} has just found {newest.name}, so more sensors may follow"
        yield Wait(reason, left_s, is_advice=True)


def about(seconds: float) -> str:
    """A time to wait, rounded up, such as "40 min"."""
    return describe_duration(seconds, _UNITS, math.ceil)
