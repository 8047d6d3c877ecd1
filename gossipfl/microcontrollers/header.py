"""Files for the firmware of a cluster's microcontrollers: a C header and a MicroPython module.

Both contain the order of the features, the numbers of the classes, the scales of the inputs, and
the sizes that the model needs.
"""

from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.answers.combined import first_of
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.recipe import PERIODS
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.transforms.targets import VALUE_MAX
from gossipfl.exports.c_names import c_text, legend
from gossipfl.exports.formats.c_signals import library_tables, work_floats
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER, DEVICE_PARAMETERS_MAX
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.room import check_size
from gossipfl.protocol.devices.messages import FLOAT_MAX
from gossipfl.tasks.conflicts import refuse

# Sizes that suit every model, as in config.h.
ENTRIES_MIN: Final = 96
BATCH_MAX: Final = 16
MESSAGE_MAX: Final = 320
# A slot has room for a checkpoint and for the messages of 30 exchanges, in whole flash pages.
PAGE_BYTES: Final = 4096
RECORDS_BYTES: Final = 400 + 60 * MESSAGE_MAX
# The default of config.h.
SLOT_BYTES_MIN: Final = 49_152
# Vectors of the model's length on a device: anchor, residual, model and velocity. Values add the
# gradient.
VECTORS: Final = 4


@frozen
class DeviceFacts:
    """What a firmware has to know about its cluster.

    scale: None if the cluster does not standardise.
    classes: what the device states as its classes, see `DevicePlan.classes`.
    fingerprint: see `fingerprint_of`.
    """

    manifest: Manifest
    widths: tuple[int, ...]
    entries: int
    batch: int
    scale: Scale | None
    classes: int
    fingerprint: int

    @property
    def values(self) -> dict[str, Any]:
        """How values are learnt, as arguments of MicroPython's `Values`. Empty for classes."""
        schema = self.manifest.schema
        training = self.manifest.training
        if schema.classes:
            return {}
        return {
            "code": self.classes,
            "scales": schema.target_scale or ((0.0, 1.0),) * schema.values,
            "reach": VALUE_MAX if schema.target_scale else FLOAT_MAX / 2,
            "huber": self.manifest.model().loss == "huber",
            "clip_norm": float(training.clip_norm),
            "weight_decay": float(training.weight_decay),
        }

    @property
    def sizes(self) -> dict[str, int]:
        """The values of config.h, without the prefix GFL_."""
        parameters = self.manifest.parameters
        slot = 12 * parameters + RECORDS_BYTES
        return {
            "PARAMETERS_MAX": parameters,
            "LAYERS_MAX": len(self.widths) - 1,
            "INPUTS_MAX": self.widths[0],
            "UNITS_MAX": sum(self.widths[1:]),
            "BATCH_MAX": self.batch,
            "ENTRIES_MAX": self.entries,
            "SLOT_BYTES": max(SLOT_BYTES_MIN, -(-slot // PAGE_BYTES) * PAGE_BYTES),
        }


def room_text(facts: DeviceFacts) -> str:
    """How much memory a device needs for the model, or that it is too large to train."""
    parameters = facts.manifest.parameters
    if parameters > DEVICE_PARAMETERS_MAX:
        return (
            f"with {parameters:,} parameters, the model is too large for the device, which can "
            "only send its samples (GFL_UPLOAD 1)"
        )
    size = (VECTORS + bool(facts.values)) * BYTES_PER_PARAMETER * parameters
    text = f"to train, the device needs {size:,} bytes of memory for the model"
    if extractor := facts.manifest.schema.extractor:
        text += (
            f", {4 * work_floats(extractor.plan):,} for the feature extractor, and "
            f"{4 * extractor.inputs + 2:,} for each sample"
        )
    return text


def facts_of(model: UsableModel) -> DeviceFacts:
    """Raises ConfigError if microcontrollers cannot take part in the model's cluster."""
    manifest = first_of(model).manifest if isinstance(model, TrainedModel) else model.manifest
    plan = plan_for(manifest, NodeConfig())  # the fingerprint needs the cluster's names
    manifest = evolve(manifest, schema=manifest.schema.readable(model.known.texts))
    kept = max(1, round(manifest.keep_ratio * manifest.parameters))
    return DeviceFacts(
        manifest=manifest,
        widths=plan.widths,
        entries=min(max(ENTRIES_MIN, kept), manifest.parameters),
        batch=min(manifest.training.batch_size, BATCH_MAX),
        scale=model.scale,
        classes=plan.classes,
        fingerprint=plan.fingerprint,
    )


def preparation(schema: Schema) -> tuple[str, ...]:
    """How a program makes the inputs that do not equal readings. Empty if all do."""
    found = list[str]()
    rules = schema.named_rules
    if schema.chip_forecast:
        found.append(
            f"the library makes the samples, to forecast {c_text(schema.chip_forecast.sensor)}"
        )
    for name in (each for each in schema.increases if each in schema.target):
        found.append(f"{c_text(name)}: the value is the increase since the previous row")
    if schema.extractor:
        found.append("a sample is the features of a window, which window.h computes")
    if any(rule.kind == "category" for rule in rules.values()):
        found.append('an input "column=text" is 1 if the column has this text, otherwise 0')
    for column, rule in rules.items():
        name = c_text(column)
        if rule.kind == "clock":
            found.append(f"{name}: of 2 pi times the local time / {PERIODS[rule.unit]:.0f} s")
        if rule.offset:
            found.append(f"{name}: subtract {rule.offset:.0f} from the reading")
        if rule.kind == "category" and rule.fill:
            cases = "an unknown" if rule.marked else "an unknown or missing"
            found.append(f"{name}: each input is 1.0f / {len(rule.values)} for {cases} text")
        if rule.marked and rule.kind != "category":
            found.append(f"{name}: the input is {rule.fill:g} if the reading is missing")
    return tuple(found)


def device_header(facts: DeviceFacts) -> str:
    """A header for GFL_CONFIG."""
    schema = facts.manifest.schema
    names = ", ".join(map(c_text, schema.classes))
    lines = [
        "/* What the firmware of a microcontroller has to know about its cluster.",
        " *",
        " * Written by `gossipfl device header`. Compile the library and your program with",
        " * -DGFL_CONFIG='\"this-file.h\"'. The device reads the same units as other nodes.",
        " *",
        legend(schema),
        *(f" * {line}." for line in preparation(schema)),
        " */",
        "#ifndef GFL_CLUSTER_H",
        "#define GFL_CLUSTER_H",
        "",
        f"#define GFL_FEATURES {schema.inputs}",
        f"#define GFL_CLASSES {facts.classes}",
        f"#define GFL_FINGERPRINT {facts.fingerprint}",
        *(_value_macros(facts) if facts.values else [f"#define GFL_CLASS_NAMES {names}"]),
        "",
        *(f"#define GFL_{name} {value}" for name, value in facts.sizes.items()),
    ]
    if facts.scale is not None:
        lines += [
            "",
            f"#define GFL_MEANS {_floats(facts.scale.mean)}",
            f"#define GFL_INVERSE_DEVIATIONS {_floats(facts.scale.inverse_deviation)}",
        ]
    if schema.knots:
        macros = piece_macros(Pieces(schema.knots))
        lines += ["", *(f"#define GFL_{name} {value}" for name, value in macros.items())]
    return "\n".join([*lines, *_window_macros(facts.manifest), "", "#endif", ""])


def _value_macros(facts: DeviceFacts) -> list[str]:
    """The lines for values.h and forecast.h."""
    schema = facts.manifest.schema
    values = facts.values
    forecast = schema.chip_forecast
    macros = {
        "VALUES": schema.values,
        "VALUE_NAMES": ", ".join(
            map(c_text, [forecast.sensor] if forecast else schema.value_names)
        ),
        "VALUE_UNITS": ", ".join(map(c_text, [forecast.unit] if forecast else schema.units)),
        "VALUE_SCALES": ", ".join(
            f"{{ {_floats(each)} }}" for each in np.array(values["scales"], "f4")
        ),
        "VALUE_REACH": f"{values['reach']:.7e}f",
        "HUBER": int(values["huber"]),
        "CLIP_NORM": f"{values['clip_norm']}f",
    }
    if values["weight_decay"] and not schema.extractor:  # which has its own line
        macros["WEIGHT_DECAY"] = f"{values['weight_decay']}f"
    if forecast:
        low, high = (f"({float(each)}f)" for each in (forecast.low, forecast.high))
        macros |= {"AHEAD_S": f"{forecast.ahead_s}u", "LOW": low, "HIGH": high}
        if forecast.power_on:
            macros["POWER_ON"] = f"{forecast.power_on}f"
    return [
        *(f"#define GFL_{name} {value}" for name, value in macros.items()),
        "#if defined GFL_CONFIG_H && !defined GFL_KNOWS_VALUES",
        '#error "this cluster predicts values: replace the library by version 0.5 or newer"',
        "#endif",
    ]


def _window_macros(manifest: Manifest) -> list[str]:
    """The lines for window.h, and the weight decay that belongs to a feature extractor."""
    schema = manifest.schema
    extractor = manifest.schema.extractor
    if extractor is None:
        return []
    macros = {
        "WEIGHT_DECAY": f"{float(manifest.training.weight_decay)}f",
        "WINDOW_ROWS": extractor.rows,
        "WINDOW_CHANNELS": extractor.channels,
        "WINDOW_HZ": schema.rate_hz and f"{float(schema.rate_hz)}f",
        "WINDOW_WORK": work_floats(extractor.plan),
        "WINDOW_TABLES": library_tables(extractor.plan).replace("\n", " \\\n"),
    }
    return ["", *(f"#define GFL_{name} {value}" for name, value in macros.items() if value)]


def piece_macros(pieces: Pieces) -> dict[str, str]:
    """The values of config.h for the pieces of the features, without the prefix GFL_."""
    return {
        "PIECES": str(len(pieces.columns)),
        "PIECE_COLUMNS": ", ".join(map(str, pieces.columns)),
        "PIECE_SIZES": ", ".join(f"{{ {_floats(each)} }}" for each in pieces.table.T),
    }


def device_module(facts: DeviceFacts) -> str:
    """A module for boards with MicroPython. Raises ConfigError if they cannot train the model."""
    if facts.manifest.schema.extractor:
        refuse("MicroPython", "front_end", "a feature extractor")
    check_size(facts.manifest)
    schema = facts.manifest.schema
    sizes = facts.sizes
    names = ("parameters", "layers", "units", "batch", "entries")
    room = ", ".join(f'"{name}": {sizes[f"{name.upper()}_MAX"]}' for name in names)
    units = {name: unit for name, unit in schema.column_units.items() if unit}
    scale = "None"
    if facts.scale is not None:
        lists = (facts.scale.mean, facts.scale.inverse_deviation)
        parts = [str(tuple(map(float, each))) for each in lists]
        if schema.knots:
            pieces = Pieces(schema.knots)
            rows = zip(pieces.columns.tolist(), pieces.table.T.tolist(), strict=True)
            parts.append(str(tuple((column, *row) for column, row in rows)))
        scale = f"({', '.join(parts)})"
    return "\n".join(
        [
            '"""Facts about the cluster of this board, written by `gossipfl device header`."""',
            "",
            *(f"# {line}." for line in preparation(schema)),
            f"FEATURES = {schema.names!a}",
            f"# The units of the readings: {units!a}",
            "# The number of a class is its place in this list.",
            f"CLASSES = {schema.classes!a}",
            "# For gossipfl_device.room.Room(**ROOM).",
            f'ROOM = {{{room}, "fingerprint": {facts.fingerprint}}}',
            "# For gossipfl_device.scaling.ScaledRows(rows, *SCALE), unless it is None.",
            f"SCALE = {scale}",
            *_value_lines(facts),
            "",
        ]
    )


def _value_lines(facts: DeviceFacts) -> list[str]:
    forecast = facts.manifest.schema.chip_forecast
    lines = list[str]()
    if facts.values:
        lines += ["# For gossipfl_device.values.Values(**VALUES).", f"VALUES = {facts.values!a}"]
    if forecast:
        given = {"low": forecast.low, "high": forecast.high, "ahead_s": forecast.ahead_s}
        given |= {"power_on": forecast.power_on} if forecast.power_on else {}
        lines += [
            f"SENSOR, UNIT = {forecast.sensor!a}, {forecast.unit!a}",
            "# For gossipfl_device.forecast.Forecast(values, **FORECAST).",
            f"FORECAST = {given!a}",
        ]
    return lines


def _floats(numbers: NDArray[np.float32]) -> str:
    return ", ".join(f"{number}f" for number in numbers)
