"""The names of a schema's features and outputs in C."""

from collections.abc import Callable

from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import FeatureExtractor


def c_text(text: str) -> str:
    """A string literal with the UTF-8 bytes of the text. It can also stand in a comment."""
    plain = set(range(32, 127)) - set(b'"\\?*')
    return '"' + "".join(chr(b) if b in plain else f"\\{b:03o}" for b in text.encode()) + '"'


def with_units(names: tuple[str, ...], schema: Schema, quoted: Callable[[str], str]) -> list[str]:
    """Each name of a feature or a target, with its unit if that is known."""
    units = schema.column_units
    return [
        f"{quoted(name)} in {quoted(units[name])}" if units.get(name) else quoted(name)
        for name in names
    ]


def subtractions(schema: Schema) -> str:
    """What C programs have to do with large readings, or "" if there are none."""
    pairs = zip(schema.row_names, schema.offsets, strict=False)
    listed = ", ".join(f"{offset:.0f} from {name}" for name, offset in pairs if offset)
    return listed and f"before the call, subtract {listed}"


def legend(schema: Schema, own: tuple[tuple[str, ...], tuple[str, ...]] | None = None) -> str:
    """Lines of a comment with the order of features and outputs.  own: other names for both."""
    features, outputs = own or (schema.row_names, schema.classes or schema.value_names)
    rows = schema.windowing.length
    lines = list[str]()
    if schema.extractor:
        lines += _window(schema, schema.extractor)
    elif not isinstance(schema.columns, int):
        each = f" of each of {rows} rows, the oldest first" if rows > 1 else ""
        lines += _listed(f"Features{each}", features, schema)
    if outputs == schema.value_names and len(outputs) > len(schema.target) and schema.extractor:
        return "\n".join(lines)  # only numbered
    return "\n".join(lines + _listed("Classes" if schema.classes else "Values", outputs, schema))


def _window(schema: Schema, extractor: FeatureExtractor) -> list[str]:
    """What a program has to match: the rate, and the unit, which the usual readings show."""
    rate = f"{schema.rate_hz:g} Hz" if schema.rate_hz else "the rate of the training data"
    named = zip(with_units(schema.channel_names, schema, c_text), extractor.scale, strict=True)
    return [
        f" * Channels of each of {extractor.rows} rows at {rate}, the oldest first:",
        *(
            f" * {place:5} {name}, usually {mean:.3g} +- {deviation:.3g}"
            for place, (name, (mean, deviation)) in enumerate(named)
        ),
    ]


def _listed(title: str, names: tuple[str, ...], schema: Schema) -> list[str]:
    named = with_units(names, schema, c_text)
    return [f" * {title}:", *(f" * {place:5} {name}" for place, name in enumerate(named))]
