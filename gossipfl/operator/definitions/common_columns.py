"""Compares the offers of devices, and finds the columns that all of them have."""

import shlex
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from difflib import SequenceMatcher
from typing import Final

from attrs import evolve, frozen

from gossipfl.common.limits import SETTLED_ROWS
from gossipfl.common.listing import first_names, join_names
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import name_key, name_words
from gossipfl.data.cells.opaque_texts import is_opaque, known_form
from gossipfl.data.cells.units import conversion, find_unit, stated_unit
from gossipfl.data.cells.words import Names, find_name
from gossipfl.data.quality.spellings import abbreviates
from gossipfl.data.recipe import CATEGORIES_MAX, ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline, Range, converted
from gossipfl.errors import OptionError

Offers = Mapping[str, Outline]
# Rows for which a sensor that is announced may stay silent. Battery sensors pause for an hour.
PATIENT_ROWS: Final = 120
NEAR: Final = 0.7
# Names are compared in pairs, so only this number of columns gets advice.
NEAR_MAX: Final = 60
# One device can see that a meter only rises, while that of another has not moved yet.
_KINDS: Final = ("total", "angle", "amount", "level", "state", "diagnostic")
NO_RANGE = "no range yet"
NO_STATES = "--categories does not name its states"
# Reasons for leaving a column out that do not apply once a model uses it.
_OF_NEW_COLUMNS: Final = (
    *(NO_RANGE, NO_STATES, "text", "counts or names things"),
    *("too new on ", "words, but numbers on "),
)


@frozen
class Compared:
    """One column of all devices.

    column: as the cluster would use it.  offers: as each device that knows it has it.
    reason: why it is left out, or "".  is_lacking: the reason is that some devices lack it.
    is_optional: it is used, and the devices that lack it need no setting.
    """

    column: ColumnOutline
    offers: Mapping[str, ColumnOutline]
    reason: str = ""
    is_lacking: bool = False
    is_optional: bool = False


def compare(offers: Offers, choices: Choices, needed: Iterable[str] = ()) -> list[Compared]:
    """All columns by name. Raises OptionError if a choice names none of them.

    needed: columns that count as chosen with --use-column, such as targets.
    """
    groups = _grouped(offers)
    wanted = _spelt(choices.columns, groups, "--use-column") | {
        find_name(n, groups) for n in needed
    }
    without = _spelt(choices.without, groups, "--without")
    _spelt(choices.all_kinds, groups, "--kind")
    found = []
    for name, own in sorted(groups.items()):
        column = _merged(name, list(own.values()), choices)
        reason = "--without" if name in without else _unusable(column, own)
        is_settled = reason or name in wanted
        each = (
            Compared(column, own, reason) if is_settled else _unless_unwanted(column, own, offers)
        )
        found.append(evolve(each, reason=each.reason or _undisclosed(column)))
    return found


def with_optional(
    compared: list[Compared], offers: Offers, targets: Iterable[str]
) -> list[Compared]:
    """With the inputs that only some devices have, if all have another one in common.

    A column stays out if the other devices probably have it under another name.
    """
    inputs = [each for each in compared if not find_name(each.column.name, targets)]
    partial = [each for each in inputs if len(each.offers) < len(offers)]
    if all(each.reason or len(each.offers) < len(offers) for each in inputs):
        return compared
    changed = {}
    for each in partial:
        apart = [x.column for x in partial[:NEAR_MAX] if not x.offers.keys() & each.offers.keys()]
        if not each.reason:
            changed[each.column.name] = evolve(each, is_optional=True)
        elif each.is_lacking and not nearest(each.column, apart):
            reason = _too_few_readings(each.offers, offers) or _undisclosed(each.column)
            used = Compared(each.column, each.offers, reason, is_optional=not reason)
            changed[each.column.name] = used
    return [changed.get(each.column.name, each) for each in compared]


def _grouped(offers: Offers) -> dict[str, dict[str, ColumnOutline]]:
    """Name -> device -> its column. Names match as they do in files."""
    groups: dict[str, dict[str, ColumnOutline]] = {}
    for device, offer in sorted(offers.items()):
        known = Names(groups)
        exact = {each.name for each in offer.columns}
        for column in offer.columns:
            name = known.find(column.name)
            if name is None or name in exact or device in groups[name]:
                name = column.name
            groups.setdefault(name, {})[device] = column
    return groups


def _spelt(names: Iterable[str], known: Iterable[str], flag: str) -> set[str | None]:
    found = {name: find_name(name, known) for name in names}
    for name in (name for name, spelt in found.items() if spelt is None):
        listed = first_names(sorted(known), 12)
        raise OptionError(f"{flag}: no device has a column {name[:60]!r}; they have {listed}")
    return set(found.values())


def _merged(name: str, own: list[ColumnOutline], choices: Choices) -> ColumnOutline:
    """The column with the most frequent unit, and with the states and ranges of all devices."""
    read = [each for each in own if each.form != "empty"] or own
    units = Counter(each.unit for each in read if each.unit).most_common(1)
    unit = next((text for key, text in choices.units.items() if find_name(key, [name])), "")
    named = [kind for key, kind in choices.all_kinds.items() if find_name(key, [name])]
    kind = named[-1] if named else min((each.kind for each in read), key=_KINDS.index)
    forms = {each.form for each in read}
    # A switch is a word in a file, and a number in a recording.
    form = next(f for f in ("text", "counter", "words", "number", "switch", "empty") if f in forms)
    words = {name_key(word): word for each in reversed(read) for word in each.words}
    plain = tuple(word for word in words.values() if not is_opaque(word))
    texts = {known_form(word, plain) for word in words.values()}  # one device can hide a text
    has_words = form != "number" or (kind == "state" and all(each.words for each in read))
    unit = find_unit(unit) or (units[0][0] if units else "")
    ranged = [each for each in read if each.has_range]
    return evolve(
        read[0],
        name=name,
        unit=unit,
        kind=kind,
        form=form,
        words=tuple(sorted(texts)) if has_words else (),
        share=min(each.share for each in own),
        known_s=min(each.known_s for each in ranged or read),
        bounds=_union(converted(each.bounds, each.unit, unit) for each in ranged),
        rises=_union(converted(each.rises, each.unit, unit, is_difference=True) for each in ranged),
        has_range=bool(ranged),
    )


def _union(ranges: Iterable[Range]) -> Range:
    ends = [end for each in ranges for end in each]
    return min(ends, default=0.0), max(ends, default=0.0)


def _unusable(column: ColumnOutline, own: Mapping[str, ColumnOutline]) -> str:
    """Why no option can make this column an input, or ""."""
    if column.form == "empty":
        return "no reading yet"
    if column.form == "text" or (column.form == "words" and len(column.words) > CATEGORIES_MAX):
        return "text"
    if column.form == "counter":
        return "counts or names things"
    numbers = [device for device, each in own.items() if each.form == "number"]
    if column.form == "words" and numbers:
        return f"words, but numbers on {join_names(numbers)}"
    for device, each in own.items():
        if conversion(each.unit, column.unit) is None:
            return f"{each.unit} on {device} cannot become {column.unit}"
    return ""


def _undisclosed(column: ColumnOutline) -> str:
    """What a model needs of a column, and bare offers lack, or ""."""
    if column.form == "words" and not column.words:
        return NO_STATES
    return NO_RANGE if column.form == "number" and not column.has_range else ""


def _unless_unwanted(
    column: ColumnOutline, own: Mapping[str, ColumnOutline], offers: Offers
) -> Compared:
    """A column that --use-column does not name, with the reason if it is left out."""
    if column.kind == "diagnostic":
        return Compared(column, own, "diagnostic")
    if lacking := [device for device in offers if device not in own]:
        is_rare = len(own) <= len(lacking)
        reason = f"only on {join_names(list(own))}" if is_rare else f"not on {join_names(lacking)}"
        return Compared(column, own, reason, is_lacking=True)
    return Compared(column, own, _too_few_readings(own, offers))


def _too_few_readings(own: Mapping[str, ColumnOutline], offers: Offers) -> str:
    for device, each in own.items():
        if each.form == "empty":
            return f"no reading yet on {device}"
        if each.silent_s > DAY_S:
            return f"no reading for over a day on {device}"
        if each.has_range and each.known_s < _needed_s(offers[device]):
            return f"too new on {device}"
    return ""


def _needed_s(offer: Outline) -> float:
    """Seconds of readings that a column needs. In a young recording, the proposal waits instead."""
    if offer.span_s > DAY_S / 2:
        # With the other rows, the learning phase could end on the first minutes of this column.
        return min(DAY_S, offer.span_s / 2)
    return SETTLED_ROWS * offer.step_s if offer.span_s >= PATIENT_ROWS * offer.step_s else 0.0


def remarks(compared: list[Compared], offers: Offers) -> Iterator[str]:
    """What owners have to do on their devices, or should check."""
    partial = [each for each in compared if len(each.offers) < len(offers)][:NEAR_MAX]
    partial.sort(key=lambda each: -len(each.offers))  # the rarer name gives way
    for place, each in enumerate(partial):
        name = each.column.name
        for device in (device for device in offers if device not in each.offers):
            others = (other.offers.get(device) for other in partial[place + 1 :])
            near = nearest(each.column, [other for other in others if other is not None])
            machine = offers[device].machine
            option = shlex.quote(f"{machine}:{name}={near}" if machine else f"{name}={near}")
            if near:
                yield f"If {near} on {device} is {name}, start that node with --columns {option}"
            elif not (each.reason or each.is_optional):
                yield f"{device} lacks {name}: start that node with --columns {option}"
    for each in (each for each in compared if each.column.unit and not each.reason):
        name = each.column.name
        unit = each.column.unit
        if bare := [device for device, own in each.offers.items() if not own.unit]:
            yield (
                f"{name} has no unit on {join_names(bare)}, and is taken for {unit}; "
                f"--unit {shlex.quote(f'{name}=UNIT')} on that node names another one"
            )


def unhidden(compared: list[Compared], offers: Offers) -> Iterator[str]:
    """A device adds a known constant for a column that it lacks, and members can subtract that."""
    for each in (each for each in compared if not each.reason):
        read = {device for device, own in each.offers.items() if own.form != "empty"}
        if lacking := [device for device in offers if device not in read]:
            yield (
                f"{each.column.name} has no readings on {join_names(lacking)}. If only one device "
                "of a group has some, the group's sums do not hide them: leave the column out with "
                f"--without {shlex.quote(each.column.name)}"
            )


def nearest(column: ColumnOutline, others: list[ColumnOutline]) -> str:
    """The name of the column that is probably the same, or ""."""

    def likeness(other: ColumnOutline) -> float:
        if conversion(other.unit, column.unit) is None:
            return 0.0
        own = name_words(column.name)
        theirs = name_words(other.name)
        is_part = abbreviates(own, theirs) or abbreviates(theirs, own)
        is_alike = is_part or (column.unit and other.unit and len(others) == 1)
        return max(SequenceMatcher(None, own, theirs).ratio(), NEAR if is_alike else 0.0)

    best = max(others, key=likeness, default=None)
    return best.name if best is not None and likeness(best) >= NEAR else ""


def lacking_units(offers: Offers, schemas: Sequence[Schema]) -> dict[str, str]:
    """The unit in the schemas, for each offered column that has none.

    A file of `cluster define --like` can lack units that the models have from a node's --unit.
    """
    pairs = list[tuple[str, str]]()
    for schema in schemas:
        rules = schema.named_rules.items()
        pairs += [(name, rule.unit) for name, rule in rules if rule.kind == "number"]
        pairs += zip(schema.target, schema.units, strict=True)
    known = {name: unit for name, unit in pairs if stated_unit(unit)}
    bare = [each.name for offer in offers.values() for each in offer.columns if not each.unit]
    return {name: known[spelt] for name in bare if (spelt := find_name(name, known))}


def with_units(offer: Outline, units: Mapping[str, str]) -> Outline:
    columns = (evolve(each, unit=units.get(each.name, each.unit)) for each in offer.columns)
    return evolve(offer, columns=tuple(columns))


def with_used_columns(
    columns: Sequence[Compared], old: Schema, named: Set[str], wanted: Sequence[str]
) -> list[Compared]:
    """The offered columns, completed by what the present model knows of them.

    wanted: the columns that options select.
    """
    return [_completed(each, old, named, wanted) for each in columns]


def _completed(compared: Compared, old: Schema, named: Set[str], wanted: Sequence[str]) -> Compared:
    column = compared.column
    name = find_name(column.name, (*old.row_columns, *old.target))
    if name is None:
        if compared.reason or not old.is_tabular or find_name(column.name, wanted):
            return compared
        return evolve(compared, reason=_reason_of_file(column, old, named))
    rule = old.named_rules.get(name, ColumnRule())
    words = old.classes if name in old.target else rule.values
    if words and not column.words:
        column = evolve(column, words=words, form="words")
    elif not words and column.form in ("text", "counter"):
        column = evolve(column, form="number")
    is_diagnostic = compared.reason == "diagnostic" and "kind" not in named
    stays = is_diagnostic or compared.reason.startswith(_OF_NEW_COLUMNS)
    return evolve(compared, column=column, reason="" if stays else compared.reason)


def _reason_of_file(column: ColumnOutline, old: Schema, named: Set[str]) -> str:
    """Why the model of a file does without this column on purpose, or ""."""
    if _is_constant(column):
        return "constant"
    follows_kinds = old.step_s or named & {"kind", "increase"}
    return "a meter; --use-column adds it" if column.kind == "total" and not follows_kinds else ""


def _is_constant(column: ColumnOutline) -> bool:
    low, high = column.bounds
    return column.has_range and low == high if column.form == "number" else len(column.words) == 1
