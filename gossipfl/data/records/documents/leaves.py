"""Finds the values in a JSON document, and gives each a name with dots."""

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

from attrs import define, field

from gossipfl.common.vocabulary.answers import names_explanation
from gossipfl.common.vocabulary.kinds import names_diagnostic
from gossipfl.data.records.documents.identities import Identities, as_label
from gossipfl.data.records.documents.layouts import (
    LIST_MAX,
    SENML_UNITS,
    Batch,
    arrange,
    arrange_list,
    failed_flag,
    order_of,
    summary,
    time_key,
)
from gossipfl.data.records.documents.loading import DEPTH_MAX, INVALID, TOO_DEEP
from gossipfl.data.records.keys import why_no_reading
from gossipfl.data.records.readings import Readings, Sensor
from gossipfl.data.records.values import LeftOut, Quantity, canonical_unit, read_value

# Name -> a number, a switch, a text, None, a `Quantity` or `LeftOut`.
Leaves = dict[str, object]

VALUES_MAX: Final = 1000
KEY_MAX: Final = 100
TOO_MANY: Final = LeftOut(f"more than {VALUES_MAX} values in one message")
_NESTED: Final = (dict, list, Batch)
_sensor: Final = lru_cache(1024)(Sensor)
# Objects with these keys add nothing to a name.
_WRAPPERS: Final = frozenset(
    {
        *("data", "payload", "values", "fields", "readings", "measurements", "metrics"),
        *("telemetry", "d", "messages", "Messages", "Payload"),
    }
)


def joined(first: str, second: str) -> str:
    return f"{first}.{second}" if first and second else first or second


@define
class Rules:
    """How the documents of one stream are read.

    open_text: takes the name and the text of a leaf, and returns the text or a document.
    keeps: whether the user has asked for a name that a rule leaves out.
    has_units: see `arrange`.
    """

    identities: Identities
    open_text: Callable[[str, str], object] | None = None
    keeps: Callable[[str], bool] = field(default=lambda _: False)
    has_units: bool = True


def flatten(document: object, known: str = "", rules: Rules | None = None) -> Leaves:
    """The leaves of a document. That of a bare value is called "".

    known: the name before all of them. A label that repeats one of its parts is not added.
    """
    found: Leaves = {}
    _add(found, "", document, 0, rules or Rules(Identities(known, learns=False)))
    return found


def _add(found: Leaves, name: str, value: Any, depth: int, rules: Rules) -> None:
    kind = type(value)
    if len(found) >= VALUES_MAX:
        found["*"] = TOO_MANY
    elif kind is str and rules.open_text is not None:
        opened = rules.open_text(name, value)
        if type(opened) in _NESTED:
            _add(found, name, opened, depth + 1, rules)
        else:
            found[name] = opened
    elif kind is LeftOut and value.raw is not None and value != INVALID and rules.keeps(name):
        _add(found, name, value.raw, depth + 1, rules)
    elif kind not in _NESTED:
        found[name] = value
    elif depth >= DEPTH_MAX:
        found[name] = TOO_DEEP
    elif kind is Batch:
        for each in _by_time(value):
            _add(found, name, each, depth + 1, rules)
    elif kind is list:
        _add_list(found, name, value, depth, rules)
    elif labelled := rules.identities.label(name, value, depth):
        _add_record(found, joined(name, labelled[0]), labelled[1], depth, rules)


def _add_record(found: Leaves, name: str, record: dict[str, Any], depth: int, rules: Rules) -> None:
    flag = failed_flag(record)
    if flag is None or len(found) >= VALUES_MAX or rules.keeps(joined(name, flag)):
        _add_members(found, name, record, depth, rules)
        return
    own: Leaves = {}
    _add_members(own, name, record, depth, rules)
    for key, raw in own.items():
        if len(found) >= VALUES_MAX:
            found["*"] = TOO_MANY
            return
        found[key] = raw
        value, unit = read_value(raw)
        if not isinstance(value, float | bool) or why_no_reading(key, value):
            continue
        last = key[len(name) :].rpartition(".")[2]
        if not names_explanation(last) and not names_diagnostic(last, "", value):
            found[key] = Quantity(None, unit, is_bad=True)


def _add_members(
    found: Leaves, name: str, record: dict[str, Any], depth: int, rules: Rules
) -> None:
    record = arrange(record, has_units=rules.has_units)
    if dict in map(type, record.values()):
        record = rules.identities.with_former_keys(name, record)
    for key, inner in record.items():
        kind = type(inner)
        own = key[:KEY_MAX]
        if (kind is float or kind is int) and len(found) < VALUES_MAX:
            found[joined(name, own) if name else own] = inner
            continue
        has_names = kind is dict or (kind is list and inner and type(inner[0]) is dict)
        if has_names and key in _WRAPPERS and not _clashes(record, key):
            own = ""
        _add(found, joined(name, own), inner, depth + 1, rules)


def _clashes(record: dict[str, Any], wrapper: str) -> bool:
    """Whether a reading beside a wrapper has the name of one in it."""
    inner = record[wrapper]
    return type(inner) is dict and any(
        key != wrapper and type(record[key]) is float for key in inner.keys() & record.keys()
    )


def _by_time(documents: list[Any]) -> list[Any]:
    """The newest is last, so that its values count."""
    times = [each.get(time_key(each)) if type(each) is dict else None for each in documents]
    return [documents[at] for at in order_of(times)]


def _add_list(found: Leaves, name: str, values: list[Any], depth: int, rules: Rules) -> None:
    """Records are named by their ids, because their order can change. Others count from 1."""
    if _is_senml(values):
        _add_senml(found, name, values)
        return
    arranged = arrange_list(values)
    if arranged is not values:
        _add(found, name, arranged, depth + 1, rules)
        return
    records = _by_time([each for each in values if type(each) is dict][-VALUES_MAX - 1 :])
    labelled = rules.identities.labels(name, records) if records else []
    is_counted = all(label == str(at) for at, (label, _) in enumerate(labelled, 1))
    if len(values) > LIST_MAX and is_counted and not rules.keeps(name):
        summed = summary(values)
        if type(summed) is dict:
            _add_record(found, name, summed, depth, rules)
        else:
            _add(found, name, summed, depth + 1, rules)
        return
    if len(records) < len(values) and is_counted:
        labelled = []
    for label, record in labelled:
        _add_record(found, joined(name, label), record, depth + 1, rules)
    for number, inner in enumerate(values[: VALUES_MAX + 1], 1):
        if not labelled or type(inner) is not dict:
            _add(found, joined(name, str(number)), inner, depth + 1, rules)


def _is_senml(records: list[Any]) -> bool:
    first = records[0] if records else None
    return isinstance(first, dict) and ("bn" in first or ("n" in first and "v" in first))


def _add_senml(found: Leaves, before: str, records: list[Any]) -> None:
    """RFC 8428. Of several records with one name, the newest counts."""
    base: dict[str, Any] = {}
    times: dict[str, float] = {}
    for record in records:
        if not isinstance(record, dict):
            continue
        if len(found) >= VALUES_MAX:
            found["*"] = TOO_MANY
            return
        base |= {key: record[key] for key in ("bn", "bu", "bv", "bs", "bt") if key in record}
        key = next((key for key in ("v", "vb", "vs", "s") if key in record), None)
        if key is None:
            continue
        raw = record[key]
        unit = as_label(record.get("u")) or as_label(base.get("bu"))
        if type(raw) in (int, float):
            raw = _number(raw) + _number(base.get(f"b{key}"))
        name = (as_label(base.get("bn")) + as_label(record.get("n"))).removeprefix("urn:dev:")
        name = re.sub("[:/]+", ".", name).strip(".")
        name = name if "n" in record else joined(name, unit)
        time = _number(base.get("bt")) + _number(record.get("t"))
        if time >= times.get(name, time):
            times[name] = time
            found[joined(before, name)] = Quantity(raw, canonical_unit(SENML_UNITS.get(unit, unit)))


def _number(raw: object) -> float:
    if not isinstance(raw, int | float):
        return 0.0
    return float(raw) if abs(raw) < 1e300 else float("nan")


def report_limit(sink: Readings, name: str, limit: LeftOut, sample: str = "") -> None:
    """Something is too large to be read. It can have had readings, so that is a warning."""
    sink.leave_out(name, limit.reason, sample)
    sink.warn(f"{name} is left out: {limit.reason}; send less in it")


def report_document(sink: Readings, document: object, name: str, now_s: float) -> None:
    """Report each value of a document as a reading, or as left out.  name: before all names."""
    leaves = flatten(document, name)
    for key, raw in leaves.items():
        own = joined(name, key) or "value"
        value, unit = read_value(raw)
        reason = why_no_reading(own, value, now_s)
        if isinstance(value, LeftOut) and value in (TOO_DEEP, TOO_MANY):
            report_limit(sink, own, value)
        elif isinstance(value, LeftOut):
            sink.leave_out(own, reason or value.reason)
        elif reason:
            sink.leave_out(own, reason)
        else:
            sink.put(_sensor(own, unit), value)
