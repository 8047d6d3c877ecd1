"""The options of the tasks of a cluster, from `create` to each definition."""

import json
import math
from collections.abc import Mapping, Sequence, Set
from pathlib import Path
from typing import Any, Final

import attrs

from gossipfl.common.class_files import shared_name
from gossipfl.common.options import flag_of, options_of, read_options
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.words import find_name
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.schema_inference.outline import END_MAX, WORD_MAX, Range
from gossipfl.errors import OptionError, StateError
from gossipfl.tasks.conflicts import check, features_of
from gossipfl.tasks.spec import BALANCED, SELECTORS, TASK_OPTIONS, ClusterSpec, ModelSpec

# The flags of `ModelSpec` and `ClusterSpec` by name, "show_predictions", "states", "range".
Options = Mapping[str, Any]
ANOMALIES: Final = "anomalies"
# Whether a model gets columns that only some machines have. Drafts of releases up to 0.5 lack this
# option.
UNEQUAL: Final = "unequal_machines"
# Whether a model gets a further column only by --use-column. Clusters of releases up to 0.6 have no
# record of which columns of a file the operator has left out, and members never know them. Its
# value is True, or the columns that need no such option.
NAMED_COLUMNS: Final = "named_columns"
# The one option whose False is stored, since evidence decides without it.
HISTORY: Final = "history"
WITHOUT: Final = "without"
# Those of WITHOUT that the first device leaves out. Its offers lack them, which is no error.
UNOFFERED: Final = "unoffered"
# The notes of `operator/definitions/restrictions.py`.
RESTRICTIONS: Final = "restrictions"
DEFAULT_TASK: Final = {ANOMALIES: True}
# A new task replaces all of these.
OF_TASK: Final = frozenset({"target", "predict", "plugin", *options_of(*TASK_OPTIONS.values())})
# New values are added to the earlier ones.
_LISTS: Final = ("column", "without", "kind", "states", "range")
# Their values have the form COLUMN=VALUE.
_BY_COLUMN: Final = ("kind", "states", "range", "fill")
# These need readings, which an offer lacks, or rows that a node does not record.
_NEED_FILE: Final = ("standardise=example", "every")
# These have gone into the manifest, and their files can be on another computer.
FROM_FILES: Final = ("model", "class_weights")
# Each of these defines the layers, and replaces the others.
_LAYERS: Final = frozenset({"hidden", "linear", "model"})
_OF_ANOMALIES: Final = frozenset(options_of(TASK_OPTIONS[SELECTORS[ANOMALIES]]))
_OF_TARGETS: Final = ("pieces", "stride", "horizon", "class_weights", HISTORY)
# Options that are left to the other tasks of a cluster, by the option that selects a task.
_UNSUITED: Final = {
    ANOMALIES: {*_OF_TARGETS, "window_label", "loss_function"},
    "ahead": {*_OF_TARGETS, "window", "clock", "column"},
}


def given_only(options: Options) -> dict[str, Any]:
    """The options that the user has given, with tuples for lists."""
    given = {key: each for key, each in options.items() if each is not False or key == HISTORY}
    found = {key: tuple(each) if isinstance(each, list) else each for key, each in given.items()}
    return {key: each for key, each in found.items() if each not in (None, ())}


def decode_choices(content: bytes, origin: Path) -> dict[str, Options]:
    """The options of each task, by its name. Raises StateError."""
    try:
        return {name: given_only(each) for name, each in json.loads(content).items()}
    except ValueError, TypeError, AttributeError:
        raise StateError(f"{origin} is damaged: restore a copy, or delete it") from None


def for_members(options: Options) -> dict[str, Any]:
    """The options for a draft, which all members read. It must not name a left-out column."""
    private = WITHOUT, UNOFFERED, NAMED_COLUMNS, RESTRICTIONS
    public = {key: each for key, each in options.items() if key not in private}
    if public.get("scheme"):
        public["scheme"] = shared_name(public["scheme"])  # without the operator's path
    hidden = options.get(WITHOUT, ())
    for key in public.keys() & _BY_COLUMN if hidden else ():
        public[key] = tuple(x for x in public[key] if not find_name(x.partition("=")[0], hidden))
    return public


def left_out_by(names: Sequence[str]) -> dict[str, Any]:
    """The options for the columns that a cluster's first device leaves out."""
    return given_only({"without": tuple(names), UNOFFERED: tuple(names)})


def unnamed(options: Options, columns: Sequence[str], used: Sequence[str] = ()) -> list[str]:
    """The columns that NAMED_COLUMNS keeps out.  used: those of the present model."""
    listed = options.get(NAMED_COLUMNS)
    if not listed:
        return []
    named = [*used] if listed is True else [*used, *listed]
    named += [name for key in ("column", "target", "known") for name in options.get(key, ())]
    return [name for name in columns if not find_name(name, named)]


def name_of(options: Options) -> str:
    """The name of the task that these options select, or ""."""
    given = given_only(options)
    return ANOMALIES if ANOMALIES in given else "+".join(given.get("target", ()))


def split(options: Options) -> list[dict[str, Any]]:
    """The options of each task. Anomaly detection has no target, so a target is a second task."""
    given = {key for key, each in options.items() if each}
    if ANOMALIES not in given or not given & {"target", "ahead"}:
        return [dict(options)]
    left_out = OF_TASK - _OF_ANOMALIES, _OF_ANOMALIES
    tasks = [{key: each for key, each in options.items() if key not in keys} for keys in left_out]
    return [suited(each, each) for each in tasks]


def suited(options: Options, task: Options) -> dict[str, Any]:
    """Those options for several tasks that concern this one."""
    unsuited = {key for name, keys in _UNSUITED.items() if task.get(name) for key in keys}
    found = {key: each for key, each in options.items() if key not in unsuited}
    if found.get("fill"):  # a word is the class of rows without a label
        pairs = [(each, *each.rpartition("=")[::2]) for each in found["fill"]]
        own = task.get("target", ())
        found["fill"] = tuple(
            e for e, name, text in pairs if is_plain(text) or find_name(name, own)
        )
    return found


def corrected(former: Options, given: Options) -> dict[str, Any]:
    """The options of one task after a correction. Without a task, they select anomaly detection."""
    found = given_only({**former, **{key: None for key, each in given.items() if each is False}})
    given = given_only(given)
    is_same = (
        name_of(given) == name_of(found) and given.keys() & SELECTORS == found.keys() & SELECTORS
    )
    if given.keys() & {"target", *SELECTORS} and not is_same:
        kept = {"target"} if given.keys() & SELECTORS.keys() - DEFAULT_TASK.keys() else set()
        found = {key: each for key, each in found.items() if key not in OF_TASK - kept}
    if found.get(HISTORY) and given.keys() & {"privacy", "window", "horizon", *SELECTORS}:
        del found[HISTORY]
    if given.keys() & _LAYERS:
        found = {key: each for key, each in found.items() if key not in _LAYERS}
    for one, other in (("column", "without"), ("without", "column")):
        found[one] = tuple(name for name in found.get(one, ()) if name not in given.get(other, ()))
    for key, value in given.items():
        earlier = found.get(key, ()) if key in _LISTS else None
        found[key] = value if earlier is None else (*(e for e in earlier if e not in value), *value)
    if not found.keys() & {"target", *SELECTORS}:
        found |= DEFAULT_TASK
    return given_only(found)


def without_files(options: Options, named: Set[str]) -> dict[str, Any]:
    """The options for a task that has a manifest.  named: those that have just been given."""
    return {key: each for key, each in options.items() if key in named or key not in FROM_FILES}


def _read_states(given: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """The words of each column in values of --categories. Raises OptionError."""
    found = {}
    for text in given:
        name, _, listed = text.partition("=")
        words = sorted({each.strip() for each in listed.split(",")})
        is_short = all(0 < len(each) <= WORD_MAX and each.isprintable() for each in words)
        if not (name and is_short and 2 <= len(words) <= CATEGORIES_MAX):
            raise OptionError(
                f"--categories takes a column and its 2 to {CATEGORIES_MAX} states, such as "
                f"mode=eco,boost, not {text[:60]!r}"
            )
        found[name.strip()] = tuple(words)
    return found


def _read_ranges(given: Sequence[str]) -> dict[str, Range]:
    """The ends of each column in values of --range. Raises OptionError."""
    found = {}
    for text in given:
        name, _, ends = text.rpartition("=")
        low, high = (float(x) if is_plain(x) else math.nan for x in ends.partition(":")[::2])
        if not (name.strip() and -END_MAX <= low < high <= END_MAX):
            raise OptionError(
                "--range takes a column with its lowest and its highest usual reading, such as "
                f"air=-5:15, not {text[:60]!r}"
            )
        found[name.strip()] = low, high
    return found


@attrs.frozen
class Declared:
    """What the operator says of columns whose devices hide it, by the name of the column."""

    states: dict[str, tuple[str, ...]] = attrs.field(default=(), converter=_read_states)
    range: dict[str, Range] = attrs.field(default=(), converter=_read_ranges)

    @classmethod
    def of(cls, options: Options) -> Declared:
        """Raises OptionError."""
        return cls(**{key: options[key] for key in options.keys() & attrs.fields_dict(cls).keys()})


def read_specs(options: Options) -> tuple[ModelSpec, ClusterSpec]:
    """Raises ConfigError for wrong values."""

    def own(kind: type) -> dict[str, Any]:
        return {key: options[key] for key in options.keys() & options_of(kind).keys()}

    return read_options(ModelSpec, own(ModelSpec)), read_options(ClusterSpec, own(ClusterSpec))


def specs_of(options: Options, *, has_rows: bool = False) -> tuple[ModelSpec, ClusterSpec]:
    """Raises ConfigError for options that are wrong whatever the devices offer.

    has_rows: whether a file gives the schema, or has given it.
    """
    spec, cluster = read_specs(options)
    has_layers = spec.model is not None and spec.model.layers is not None
    facts = {"file layers": has_layers, "balanced": spec.class_weights == BALANCED}
    facts["feature extractor"] = spec.front_end in ("full", "small")
    facts["codec"] = bool(cluster.codec())
    facts["like" if has_rows else "draft"] = True
    features = features_of(spec, cluster) | {name for name, holds in facts.items() if holds}
    check(features)
    for feature in (each for each in _NEED_FILE if each in features and not has_rows):
        flag = flag_of(feature).replace("=", " ")
        raise OptionError(f"{flag} needs a file of readings: name one with --like FILE")
    if "target" not in options and not options.keys() & DEFAULT_TASK.keys():
        raise OptionError("name the column to predict with --target")
    _ = spec.choices(), spec.windowing(), Declared.of(options)
    return attrs.evolve(spec, target=spec.target if "target" in options else ()), cluster
