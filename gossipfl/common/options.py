"""Makes a class of settings from the flags of a command or the keywords of a function.

Each field that `setting` declares is an option. A field that `part` declares holds further classes
of settings, whose options are given beside the others. A field named `given` gets the names of the
options that the user has chosen.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from types import NoneType, UnionType
from typing import Any, Final, Literal, Union, get_args, get_origin

import attrs

from gossipfl.common.suggestion import find_closest
from gossipfl.common.toml import pairs_of, setting
from gossipfl.errors import OptionError

Field = Any  # attrs.Attribute of any type
Pairs = tuple[tuple[str, str], ...]
PARTS: Final = "parts"
# The options whose flags differ from their names in files and in Python. As flags, the names would
# be confused with --columns, --state, and --model for a trained model.
FLAGS: Final = {
    "column": "--use-column",
    "states": "--categories",
    "model": "--architecture",
    "own_offsets": "--own-models",
}


@attrs.frozen(kw_only=True)
class Details:
    """What `setting` says about an option, beside its type, default and validators.

    metavar: placeholder of the value in the help.
    flag: its flags, if they do not follow from the name.
    is_switch: whether it can only be turned on.
    parse: makes the value from text or objects, instead of the field's type. Raises ValueError.
    presets: the values that this option's value brings for other options that are not given.
    """

    help: str
    metavar: str | None = None
    flag: str | None = None
    is_switch: bool = False
    parse: Callable[[Any], Any] | None = None
    presets: Callable[[Any], Mapping[str, Any]] | None = None


@attrs.frozen
class Within:
    """Validator for numbers, and for None if the field's type allows it.

    The help shows its limits. With a `remedy`, which ends the error, the help text names them.
    """

    low: float
    high: float | None = None
    open_low: bool = False
    open_high: bool = False
    remedy: str = ""

    def __call__(self, _: object, field: Field, value: Any) -> None:
        """Called by attrs. Raises OptionError. Commands check the limits of flags before."""
        if value is None and NoneType in get_args(field.type):
            return
        span = f"{'above' if self.open_low else 'at least'} {self.low}"
        if self.high is not None:
            span += f" and {'below' if self.open_high else 'at most'} {self.high}"
        is_whole = element_of(field.type)[0] is int
        is_number = type(value) is int if is_whole else isinstance(value, int | float)
        if not (is_number and self._holds(value)):
            text = f"{field.name} is {'an integer ' * is_whole}{span}, not {value!r}"
            raise OptionError(f"{text}: {self.remedy}" if self.remedy else text)

    def _holds(self, value: float) -> bool:
        fits = self.high is None or (value < self.high if self.open_high else value <= self.high)
        return fits and (value > self.low if self.open_low else value >= self.low)


POSITIVE: Final = Within(0, open_low=True)
SHARE: Final = Within(0, 1, open_high=True)


def switch(help: str) -> Any:
    """A setting that is off unless its flag is given."""
    return setting(False, help, is_switch=True)


def part[T](kind: type[T]) -> T:
    """A field that holds another class of settings."""
    return attrs.field(factory=kind, metadata={PARTS: kind})


def parts[T](*kinds: type[T]) -> tuple[T, ...]:
    """A field that holds one instance of each of these classes of settings."""
    return attrs.field(factory=lambda: tuple(kind() for kind in kinds), metadata={PARTS: kinds})


def flag_of(name: str) -> str:
    """The flag for the name of a field."""
    return FLAGS.get(name) or f"--{name.replace('_', '-')}"


def keyword_of(flag: str) -> str:
    """The name of the field for a flag."""
    names = {text: name for name, text in FLAGS.items()}
    return names.get(flag) or flag.removeprefix("--").replace("-", "_")


def with_keywords(text: str) -> str:
    """The text with the keywords of Python in place of flags."""
    return re.sub(r"(?<![\w/-])--[a-z-]+", lambda flag: keyword_of(flag[0]), text)


@contextmanager
def keywords_in_errors() -> Iterator[None]:
    """Lets errors about options name the keywords of Python instead of flags. Also a decorator."""
    try:
        yield
    except OptionError as error:
        raise OptionError(with_keywords(str(error))) from None


def options_of(*kinds: Any) -> dict[str, Field]:
    """The options of these classes and of their parts, by name."""
    found: dict[str, Field] = {}
    for field in (field for kind in kinds for field in attrs.fields(kind)):
        if inner := field.metadata.get(PARTS):
            found |= options_of(*_listed(inner))
        elif field.metadata:
            found[field.name] = field
    return found


def values_of(settings: Any) -> Iterator[tuple[Field, Any]]:
    """Each option of an instance and of its parts, with its value."""
    for field in attrs.fields(type(settings)):
        value = getattr(settings, field.name)
        if PARTS in field.metadata:
            yield from (pair for each in _listed(value) for pair in values_of(each))
        elif field.metadata:
            yield field, value


def read_options[T](kind: type[T], given: Mapping[str, Any]) -> T:
    """An instance from options by name. None and empty lists stand for options that are not given.

    Values can be text. One value stands for a list of one, and a mapping for a list of NAME=VALUE.
    Raises ConfigError.
    """
    known = options_of(kind)
    for name in sorted(given.keys() - known.keys()):
        near = find_closest(name, known)
        hint = f": did you mean {near}?" if near else ""
        raise OptionError(f"there is no option {name}{hint}")
    values = _values(known, given)
    for name, value in list(values.items()):
        if presets := Details(**known[name].metadata).presets:
            values = _values(known, presets(value)) | values
    return _instance(kind, values)


def shared_values(kind: Any, settings: Any) -> dict[str, Any]:
    """The values that an instance has for the fields of a class, by name."""
    return {name: getattr(settings, name) for name in attrs.fields_dict(kind)}


def element_of(annotation: Any) -> tuple[Any, bool]:
    """The type of one value of an option, and whether the option has a list of them."""
    if get_origin(annotation) in (Union, UnionType):
        return element_of(get_args(annotation)[0])
    is_list = get_origin(annotation) is tuple
    return get_args(annotation)[0] if is_list else annotation, is_list


def read_value(field: Field, given: Any) -> Any:
    """The value of one option; see `read_options`."""
    parse = Details(**field.metadata).parse
    try:
        return parse(given) if parse else _value(field.type, given)
    except ValueError as error:
        raise OptionError(f"{flag_of(field.name)}: {error}") from None


def _values(known: Mapping[str, Field], given: Mapping[str, Any]) -> dict[str, Any]:
    found = {}
    for name, value in given.items():
        is_off = Details(**known[name].metadata).is_switch and not value
        is_empty = isinstance(value, list | tuple | Mapping) and not value
        if not (value is None or is_off or is_empty):
            found[name] = read_value(known[name], value)
    return found


def _value(annotation: Any, given: Any) -> Any:
    kind, is_list = element_of(annotation)
    if isinstance(given, Mapping):
        given = [f"{name}={each}" for name, each in given.items()]
    if is_list:
        if annotation == Pairs:
            return pairs_of([str(each) for each in _listed(given)])
        return tuple(_value(kind, each) for each in _listed(given))
    if kind is bool:
        return bool(given)
    text = ",".join(map(str, _listed(given)))
    if get_origin(kind) is Literal and text not in get_args(kind):
        raise ValueError(f"{text[:40]!r} is none of {', '.join(get_args(kind))}")
    try:
        return kind(text) if kind in (int, float, Path) else text
    except ValueError:
        raise ValueError(f"{text[:40]!r} is not a {'whole ' * (kind is int)}number") from None


def _instance[T](kind: type[T], values: Mapping[str, Any]) -> T:
    arguments: dict[str, Any] = {}
    for field in attrs.fields(kind):  # type: ignore[arg-type]
        inner = field.metadata.get(PARTS)
        if isinstance(inner, tuple):
            arguments[field.name] = tuple(_instance(each, values) for each in inner)
        elif inner is not None:
            arguments[field.name] = _instance(inner, values)
        elif field.name == "given":
            arguments[field.name] = frozenset(values.keys() & options_of(kind).keys())
        elif field.metadata and field.name in values:
            arguments[field.name] = values[field.name]
    return kind(**arguments)


def _listed(value: Any) -> list[Any] | tuple[Any, ...]:
    return value if isinstance(value, list | tuple) else (value,)
