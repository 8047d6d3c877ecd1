"""The feature extractor in C: tables for the firmware's `signals.c`, and that code for exports.

- The code reads a window in pieces, through a function. So integers need no copy in floats, and
  exported models replace missing readings on the way. The spectrogram of one channel is the largest
  buffer of the small form.
- It uses float32, and its own logarithm, root and cosine. With `-ffp-contract=off`, a Cortex-M4F
  and an RV32IMC give the same bits.
- It subtracts the first reading before the mean, because it has no float64 for a small wave on a
  large constant.

Raw readings must never pass as features, even if their numbers are equal. So `gfl_start` does not
compile for such a cluster unless the program includes `window.h`, and HELLO has a flag that the
gateway compares with the cluster.
"""

import re
import textwrap
from importlib.resources import files
from typing import Final

import numpy as np

from gossipfl.data.signals.extractor import FeatureExtractor
from gossipfl.data.transforms.steps import Fill
from gossipfl.exports.formats.c_program import WIDTH, Program, listed
from gossipfl.exports.formats.c_steps import FIRST, Flow, reading
from gossipfl.kernels.signal_plan import Patterns, SignalPlan, Spectrum

_FUNCTION: Final = r"^\w[\w ]* {}\(.*?^}}\n"
# The first comment, directives other than constants, and the brackets for C++.
_FRAME: Final = re.compile(
    r"\A/\*.*?\*/\n|^#ifdef __cplusplus\n.*?#endif\n|^#(?!define \w+ )[^\n]*\n", re.M | re.S
)


def work_floats(plan: SignalPlan) -> int:
    """The size of the argument `work` of `gfl_signal_features`."""
    timing = plan.timing
    kept = 3 * plan.channels
    energies = plan.frames * plan.spectrum.bands.shape[1]
    scratch = [energies + max(plan.spectrum.size + 1, plan.frames)]
    if timing is not None:
        scratch.append(timing.envelope.size + 1)
        if timing.patterns is not None:
            kept += plan.channels * timing.cepstrum.shape[1] * plan.frames
    if plan.patterns is not None:
        scratch.append(plan.channels * plan.rows + plan.patterns.places.shape[2])
    return int(kept + max(scratch))


def library_tables(plan: SignalPlan) -> str:
    """The definitions that the library's `window.c` needs."""
    program = Program()
    _add_plan(program, plan)
    return re.sub("@NAME@_(front_)?", "gfl_", "\n".join(program.tables))


def begin_extractor(
    program: Program, extractor: FeatureExtractor, missing: Fill, *, keeps: bool = False
) -> Flow:
    """Add the code and tables, and begin the body. Returns the flow of the features.

    keeps: whether they stay in the buffer `kept`, for a task's function.
    """
    program.types["signals"] = _own(_source("spectrum.h"), _source("signals.h"))
    _add_plan(program, extractor.plan)
    borrowed = (
        match[0]
        for file, name in (("arithmetic.h", "gfl_magnitude"), ("arithmetic.c", "gfl_log"))
        for match in re.finditer(_FUNCTION.format(name), _source(file), re.M | re.S)
    )
    program.functions["signals"] = _own(*borrowed, _source("spectrum.c"), _source("signals.c"))
    program.use("read_floats", READING=reading(program, missing))
    work = program.buffer("work", work_floats(extractor.plan))
    features = program.buffer("kept" if keeps else FIRST, extractor.inputs)
    program.add(f"@NAME@_front_signal_features(&@NAME@_plan, signal, {work}, {features});")
    return Flow(program, (extractor.inputs,), f"{features}[i]")


def end_extractor(program: Program) -> None:
    """Move the body to a function that the ones for floats and for integers share."""
    program.use("window", BODY=textwrap.indent("\n".join(program.body), "    "))
    program.body = [
        "const struct @NAME@_front_signal signal = {@NAME@_read_floats, features, 1};",
        "@NAME@_window(&signal, outputs);",
    ]


def _source(name: str) -> str:
    return _FRAME.sub(
        "", files("gossipfl").joinpath("microcontrollers/firmware/src", name).read_text("utf-8")
    )


def _own(*sources: str) -> str:
    """The sources with static functions and the header's prefix, so that no name clashes."""
    text = re.sub(r"^(?=(void|float) gfl_)", "static ", "\n".join(sources), flags=re.M)
    text = re.sub(r"\n{3,}", "\n\n", text).lstrip("\n")
    return text.replace("gfl_", "@NAME@_front_").replace("GFL_", "@UPPER@_FRONT_")


def _add_plan(program: Program, plan: SignalPlan) -> None:
    """Add the tables and structures of `signals.h`. The last one is `@NAME@_plan`."""
    timing = plan.timing
    sizes = (0, 0, 0)
    cepstrum = np.zeros((0, 0), np.float32)
    if timing is not None:
        sizes = timing.block, timing.cepstrum.shape[1], timing.courses
        cepstrum = timing.cepstrum.T
    fields = (
        *(plan.rows, plan.channels, plan.hop, plan.frames, len(plan.pairs), *sizes),
        program.table("plan_gains", plan.gains),
        program.table("plan_pairs", plan.pairs.astype(np.uint8)),
        program.table("plan_cepstrum", cepstrum),
        _spectrum(program, "plan_frame", plan.spectrum),
        _spectrum(program, "plan_envelope", timing.envelope) if timing else 0,
        _patterns(program, "plan_patterns", plan.patterns),
        _patterns(program, "plan_changes", timing.patterns if timing else None),
    )
    _structure(program, "signal_plan", "plan", fields)


def _structure(program: Program, kind: str, name: str, fields: tuple[object, ...]) -> str:
    """Add a constant structure. Returns its address."""
    line = f"static const struct @NAME@_front_{kind} @NAME@_{name} = {listed(fields)};"
    size = 4 * len(fields)  # each is a uint32_t or a pointer
    program.constant(textwrap.fill(line, WIDTH, subsequent_indent="    "), size)
    return f"&@NAME@_{name}"


def _spectrum(program: Program, name: str, spectrum: Spectrum) -> str:
    bands = spectrum.bands.T
    length = len(spectrum.taper)
    size = spectrum.size
    spans = np.stack([(bands > 0).argmax(1), (bands > 0).sum(1)], 1)
    sines = np.sin(2 * np.pi * np.arange(3 * size // 4 + 1) / size).round(12)
    fields = (
        *(length, size, len(bands)),
        program.table(f"{name}_taper", spectrum.taper[: (length + 1) // 2]),
        program.table(f"{name}_sines", sines.astype(np.float32)),
        program.table(f"{name}_spans", spans.astype(np.uint16)),
        program.table(f"{name}_weights", bands[bands > 0]),
    )
    return _structure(program, "spectrum", name, fields)


def _patterns(program: Program, name: str, patterns: Patterns | None) -> str:
    if patterns is None:
        return "0"
    dilations, taps, count = patterns.places.shape
    positions = patterns.places[0, taps // 2]
    # At the first position, no later tap is cut off. The earlier ones mirror them.
    later = patterns.places[:, taps // 2 :, 0]
    offsets = np.hstack([-later[:, :0:-1], later])
    assert (patterns.places == np.clip(positions + offsets[..., None], 0, positions[-1])).all()
    used = patterns.weights.any(3)
    fields = (
        *(dilations, used.shape[1], taps, count, patterns.limits.shape[2]),
        program.table(f"{name}_positions", positions.astype(np.uint16)),
        program.table(f"{name}_offsets", offsets.astype(np.int32)),
        program.table(f"{name}_reads", used.sum(2).astype(np.uint8)),
        program.table(f"{name}_channels", patterns.channels[used].astype(np.uint16)),
        program.table(f"{name}_weights", patterns.weights[used]),
        program.table(f"{name}_limits", patterns.limits),
    )
    return _structure(program, "patterns", name, fields)
