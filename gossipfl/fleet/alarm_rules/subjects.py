"""What an alarm can refer to in a cluster, and in the files of a device."""

from collections import ChainMap
from collections.abc import Mapping
from typing import Final

from attrs import Factory, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import shortened
from gossipfl.common.suggestion import is_misspelt, suggest
from gossipfl.common.vocabulary.answers import answer_of
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.opaque_texts import find_text, is_opaque
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names, find_name
from gossipfl.data.streaming.signals import Measure
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.live.targets import Targets

# Columns of these kinds have numbers that can have a limit.
_MEASURED: Final = ("number", "flag")
# Characters of a message that lists names.
_SHOWN_MAX: Final = 300


@frozen
class Subjects:
    """classes: target and class by the name that an alarm uses.
    predicted, readings: unit of each predicted value and of each column, or "".
    has_readings: False for viewers, which get predictions only.
    measured: predicted values whose readings count too.
    switches: readings that are on or off.
    texts: columns with other states, such as `locked`, and the states that they have had.
    """

    classes: Mapping[str, tuple[str, str]] = Factory(dict)
    predicted: Mapping[str, str] = Factory(dict)
    readings: Mapping[str, str] = Factory(dict)
    has_readings: bool = True
    measured: tuple[str, ...] = ()
    switches: tuple[str, ...] = ()
    texts: Mapping[str, tuple[str, ...]] = Factory(dict)

    def find_class(self, name: str) -> tuple[str, str] | None:
        """Target and class. The name can differ in case and blanks."""
        found = find_name(name, self.classes)
        return None if found is None else self.classes[found]

    def find_value(self, name: str) -> tuple[str, str, bool] | None:
        """Name and unit of a value, and whether it is predicted.

        The given name can also lack the unit at its end, or the start of a name such as
        `binary_sensor.door`, if only one ends like this.
        """
        for values in (self.predicted, self.readings if self.has_readings else {}):
            found = find_name(name, values)
            if found is not None:
                return found, values[found], values is self.predicted
        ends = [each for each in self.readings if find_name(name, _endings(each))]
        if len(ends) == 1 and self.has_readings:
            return self.find_value(ends[0])
        return None

    def find_text(self, name: str) -> str | None:
        """The name of a column of texts. It can be shortened as for `find_value`."""
        ends = [each for each in self.texts if find_name(name, _endings(each))]
        return find_name(name, self.texts) or (ends[0] if len(ends) == 1 else None)

    def explain_unknown(self, name: str) -> str:
        """Says why this name cannot be used, and what exists."""
        readings = self.readings if self.has_readings else {}
        if find_name(name, self.readings) not in (None, *readings):
            return f"devices do not send {name!r}: start `gossipfl node` there with this alarm"
        if self.find_text(name):
            return f"{name!r} has texts: write '{name} is WORD' or '{name} is not WORD'"
        hint = suggest(name, {**self.classes, **self.predicted, **readings, **self.texts})
        return f"no class or column {name!r}: {shortened(hint, _SHOWN_MAX)}"

    def resembles(self, text: str) -> bool:
        """Whether a text probably means one of these, also with a limit that lacks its sign."""
        names = [*self.classes, *self.predicted, *self.readings, *self.texts]
        names += [*map(without_unit, names), *(end for name in names for end in _endings(name))]
        start, _, last = text.rpartition(" ")
        is_limit = last.lstrip("-")[:1].isdigit() and is_misspelt(start, names)
        return is_limit or is_misspelt(text, names)

    def doubt_state(self, column: str, state: str) -> str:
        """A warning if a column has had only other states. It is no error: faults can be rare."""
        known = self.texts[column]
        plain = sorted(text for text in known if not is_opaque(text))
        if not plain or find_name(state, plain) or find_text(state, known) >= 0:
            return ""
        hint = shortened(suggest(state, plain), _SHOWN_MAX)
        return f"{column!r} has never been {state!r}: {hint}"


def _endings(name: str) -> list[str]:
    return [name[place + 1 :] for place, mark in enumerate(name) if mark in "./"]


def subjects_of(
    *manifests: Manifest, has_readings: bool = True, own: Mapping[str, Measure] | None = None
) -> Subjects:
    """What alarms can refer to. Of two tasks with the same name for something, the first counts.

    has_readings: see `Subjects`.  own: the columns of this device's files.
    """
    found = [_of_task(each, has_readings, own) for each in manifests]
    if not found:
        return Subjects()
    first = found[0]
    return Subjects(
        classes=dict(ChainMap(*(dict(each.classes) for each in found))),
        predicted=dict(ChainMap(*(dict(each.predicted) for each in found))),
        readings=first.readings,  # they are read with its schema
        has_readings=has_readings,
        measured=tuple(name for each in found for name in each.measured),
        switches=first.switches,
        texts=first.texts,
    )


def _of_task(manifest: Manifest, has_readings: bool, own: Mapping[str, Measure] | None) -> Subjects:
    targets = live_task(manifest).targets
    assert targets is not None
    schema = manifest.schema
    readings = {
        column: rule.unit or unit_of_name(column)
        for column, rule in schema.named_rules.items()
        if rule.kind in _MEASURED
    }
    switches = [column for column, rule in schema.named_rules.items() if rule.kind == "flag"]
    known = Names(readings)
    for column, measure in (own or {}).items():
        if measure.is_text:
            continue
        name = known.find(column) or column
        readings.setdefault(name, measure.unit)
        switches += [name] if measure.is_switch else []
    predicted = {} if targets.classes else dict(zip(targets.names, targets.units, strict=True))
    # Of a meter, the model predicts the increase. No limit suits both that and the total.
    measured = tuple(name for name in predicted if has_readings and name not in schema.increases)
    texts = [(column, each.states) for column, each in (own or {}).items() if each.is_text]
    if own is not None:  # the files can be empty
        rules = schema.named_rules.items()
        texts += [(column, rule.values) for column, rule in rules if rule.kind == "category"]
    taken = Names([*readings, *targets.names])
    named = Names(schema.named_rules)
    states: dict[str, tuple[str, ...]] = {}
    for column, seen in texts:
        if not taken.find(column):
            name = named.find(column) or column
            states[name] = (*{*states.get(name, ()), *seen},)
    classes = _classes_of(targets)
    return Subjects(classes, predicted, readings, has_readings, measured, tuple(switches), states)


def _classes_of(targets: Targets) -> dict[str, tuple[str, str]]:
    """The classes, and targets that are a question with the answer yes."""
    yes = [*filter(answer_of, targets.classes)]
    found = {}
    if len(targets.classes) == 2 and yes:
        found = {name: (name, yes[0]) for name in targets.names}
    if not targets.has_labels:
        found |= {label: (targets.names[0], label) for label in targets.classes}
    return found
