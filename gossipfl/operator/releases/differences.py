"""Finds out why a trained model would compute something else than a cluster's models.

Medians, offsets, scales, pieces, and the choice of columns and texts may differ. `fitting.py`
converts a model for these, and compares its answers.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.durations import describe_exactly
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.pace import TOLERANCE
from gossipfl.data.preprocessing.examples import STEP_RATIO, WHOLE_ROWS
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import LOCAL
from gossipfl.learning.models.declaration import describe
from gossipfl.learning.models.layers import Layer
from gossipfl.operator.definitions.merge import is_row_model
from gossipfl.tasks.registry import task_name, task_of

KINDS: Final = {"number": "a number", "flag": "a switch", "category": "a text", "clock": "a time"}


def find_differences(model: Manifest, cluster: Manifest, any_layers: bool = False) -> Iterator[str]:
    """Sentences such as "it reads 'pressure' in kPa, not in bar: see --unit"."""
    yield from _schema(model.schema, cluster.schema)
    if not any_layers and _layers(model.layers) != _layers(cluster.layers):
        yield f"its layers are {_layers(model.layers)}, not {_layers(cluster.layers)}"
    for name in ("standardise", "basis", "shape", "loss", "quantise"):
        own, wanted = (str(getattr(each, name)).removeprefix(LOCAL) for each in (model, cluster))
        if own != wanted:
            yield f"its {name} is {own}, not {wanted}"


def _layers(layers: Sequence[Layer]) -> str:
    """Such as "Dense 32, ReLU"."""
    return ", ".join(" ".join(map(str, describe(each).values())) for each in layers) or "none"


def _schema(model: Schema, cluster: Schema) -> Iterator[str]:
    if [*map(name_key, model.target)] != [*map(name_key, cluster.target)]:
        yield f"it predicts {', '.join(model.target)}, not {', '.join(cluster.target)}"
    elif _units(model) != _units(cluster):
        yield f"it predicts {' and '.join(_units(model))}, not {' and '.join(_units(cluster))}"
    if model.classes != cluster.classes:
        yield from _classes(model.classes, cluster.classes)
    elif model.values != cluster.values:
        yield f"it predicts {model.values} values, not {cluster.values}"
    own_medium = medium_of(model)
    wanted_medium = medium_of(cluster)
    if own_medium != wanted_medium:
        yield f"its inputs are from {own_medium.describe()}, not from {wanted_medium.describe()}"
    elif isinstance(model.columns, int) or isinstance(cluster.columns, int):
        if model.columns != cluster.columns:
            yield f"its columns are {model.columns}, not {cluster.columns}"
    else:
        yield from _columns(model, cluster)
        if model.extractor and [*map(name_key, model.row_names)] != [
            *map(name_key, cluster.row_names)
        ]:
            yield f"its channels are {_listed(model.row_names)}, not {_listed(cluster.row_names)}"
    windowing = evolve(model.windowing, stride=cluster.windowing.stride)  # it changes no answer
    if (windowing, model.dimensions) != (cluster.windowing, cluster.dimensions):
        yield f"its examples are {model.shape} from {model.windowing}, not {cluster.windowing}"
    elif model.extractor != cluster.extractor:
        form, right = (x.extractor.form if x.extractor else "none" for x in (model, cluster))
        reason = f"is {form}, not {right}: use --front-end {right}"
        yield f"its feature extractor {'was measured on other data' if form == right else reason}"
    if model.rate_hz and cluster.rate_hz and abs(model.rate_hz / cluster.rate_hz - 1) > TOLERANCE:
        yield f"its rate is {model.rate_hz:g} Hz, not {cluster.rate_hz:g} Hz"
    task = task_name(model)
    other = task_name(cluster)
    if task == other:
        yield from task_of(model).differences(cluster)
    else:
        yield f"its task is {task}, not {other}".replace("_", " ")
    if {*model.increases} != {*cluster.increases}:
        increases = _listed(model.increases), _listed(cluster.increases)
        yield f"it uses the increase of {increases[0]}, not of {increases[1]}"
    own, wanted = (s.grid.step_s if s.grid else s.step_s for s in (model, cluster))
    # A model of single rows has a step only so that its members record alike.
    is_timeless = is_row_model(model) and model.windowing == WHOLE_ROWS and not model.increases
    has_same_step = (is_timeless and model.grid is None) or are_near(own, wanted)
    if (model.grid is None) != (cluster.grid is None) or not has_same_step:
        yield f"it takes a row every {describe_exactly(own)}, not every {describe_exactly(wanted)}"


def _units(schema: Schema) -> tuple[str, ...]:
    return tuple(unit or name for unit, name in zip(schema.units, schema.target, strict=True))


def _classes(model: Sequence[str], cluster: Sequence[str]) -> Iterator[str]:
    more = [each for each in model if each not in cluster]
    lacking = [each for each in cluster if each not in model]
    if more:
        yield f"it knows the class {_listed(more)}, which the cluster cannot learn"
    if lacking:
        yield f"it does not know the class {_listed(lacking)}"
    if not more and not lacking:
        yield "its classes have another order"


def _columns(model: Schema, cluster: Schema) -> Iterator[str]:
    theirs = cluster.named_rules
    known = Names(theirs)
    for name, rule in model.named_rules.items():
        wanted = known.find(name)
        if wanted is None:
            continue
        kinds = model.kind_of(name), cluster.kind_of(wanted)
        if model.kinds and cluster.kinds and kinds[0] != kinds[1] and "state" not in kinds:
            yield f"it takes {name!r} for {kinds[0]}, not for {kinds[1]}: see --kind"
        if kinds == ("state", "state") and (rule.kind, theirs[wanted].kind) == ("number", "flag"):
            continue  # the share of time that a switch was on is mostly 0 or 1
        other = theirs[wanted]
        if rule.kind != other.kind:
            yield f"it reads {name!r} as {KINDS[rule.kind]}, not as {KINDS[other.kind]}"
        own_unit = rule.unit or unit_of_name(name)
        unit = other.unit or unit_of_name(wanted)
        # Numbers without a unit are taken for the one that is known, as in the files of devices.
        if own_unit and unit and own_unit != unit:
            yield f"it reads {name!r} in {own_unit}, not in {unit}: see --unit"


def are_near(one: float, other: float) -> bool:
    return one == other or (min(one, other) > 0 and max(one, other) / min(one, other) < STEP_RATIO)


def _listed(names: Sequence[str]) -> str:
    return ", ".join(map(repr, names)) or "none"
