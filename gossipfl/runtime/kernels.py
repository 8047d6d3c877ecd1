"""Compiles or loads all kernels that a node can need, before other nodes depend on its replies."""

import sys
import time
from collections.abc import Sequence
from contextlib import closing
from typing import TYPE_CHECKING, Final

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.kernels import engine, kinds, layout
from gossipfl.kernels.entry_points import simulation
from gossipfl.kernels.toolchain import executable, native
from gossipfl.kernels.toolchain.presence import DECLINED, MISSING
from gossipfl.learning.trainer import training
from gossipfl.learning.trainer.training import class_weights
from gossipfl.protocol import compression
from gossipfl.runtime.compiling import ReportProgress, compile_missing
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.registry import has_plain_outputs

if TYPE_CHECKING:
    from rich.progress import Progress

EXCHANGES: Final = (
    engine.WIDTH_KERNEL.name,
    *("deltas.payload.encode", "deltas.payload.decode"),
    *("deltas.updates.difference", "deltas.updates.advance", "deltas.updates.approach"),
    *(
        "deltas.scatter.scatter_add",
        "deltas.scatter.add_two",
        "deltas.scatter.displace",
        "deltas.scatter.merge",
    ),
)
STEPS: Final = (
    "training.steps.run_steps",
    "training.steps.run_forward",
    "training.orders.draw_orders",
)
EXTRACTOR: Final = "signals.features.features"
QUICK_LAYER: Final = (
    "quick.changes.find_changes",
    "quick.sizes.refine_sizes",
    "quick.filters.run_filters",
    "quick.curves.locate",
    "quick.curves.simplify",
    "quick.curves.add_curves",
    "quick.units.make_units",
    "quick.scores.weigh_values",
)
ANSWERS: Final = "inputs.cells.make_inputs", "answers.rows.answer_rows"
CLIPPING: Final = "training.clipping.run_clipped"
# Layers, losses and optimizers of perceptrons, which `training.warm` runs. Own models and lone
# twins need these layers and optimizers beside any model.
PLAIN: Final = (
    {layout.DENSE, layout.RELU},
    {layout.CROSS_ENTROPY, layout.SQUARED_ERROR},
    {layout.SGD, layout.ADAM},
)
REPORT_S: Final = 0.5
"""Seconds between two changes of the bar."""


class CompilingBar:
    """A bar on a terminal that shows how far the compilation of kernels is.

    A `ReportProgress`. The bar appears with the first report. A notebook gets a line instead.
    """

    def __init__(self) -> None:
        self._bar: Progress | None = None
        self._is_announced = False
        self._began_s = time.monotonic()

    def close(self) -> None:
        if self._bar is not None:
            self._bar.stop()

    def __call__(self, what: str, kernels: int, about_s: int) -> None:
        # An open bar replaces the stream by one that need not be a terminal.
        if self._bar is None and not sys.stderr.isatty():
            if "ipykernel" in sys.modules and not self._is_announced:
                about = f", about {about_s} s" if about_s else ""
                print(f"{what}{about}", file=sys.stderr, flush=True)
            self._is_announced = True
            return
        if self._bar is None:
            self._bar = _open(what)
        (task,) = self._bar.task_ids
        past_s = time.monotonic() - self._began_s
        if kernels:
            total = past_s + about_s
            left = f"about {about_s} s"
            self._bar.update(task, description=what, total=total, completed=past_s, left=left)
        else:  # another process compiles, and does not say how far it is
            self._bar.update(task, description=what)


def _open(what: str) -> "Progress":
    # Imported here, because programs seldom compile.
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn

    columns = TextColumn("{task.description}"), BarColumn(), TextColumn("{task.fields[left]}")
    bar = Progress(*columns, console=Console(file=sys.stderr), refresh_per_second=4)
    bar.add_task(what, total=None, left="")
    bar.start()
    return bar


def warm_kernels(
    *,
    trains: bool = True,
    manifest: Agreement | None = None,
    simulates: bool = False,
    tell: ReportProgress | None = None,
) -> int:
    """Loads all kernels, and compiles missing ones; returns the number of compiled ones.

    Blocks for a moment if they are cached, and for 10 to 15 s otherwise.

    trains: the program trains models of layers. Seeds and learners of other frameworks only
        exchange.
    manifest: of the model. Without one, the kernels are those of all perceptrons.
    simulates: the program runs large simulations.
    tell: receives the progress. Default: a bar on the terminal.
    """
    before = len(native.compiled)
    model = manifest if isinstance(manifest, Manifest) else None
    events = [kernel.name for kernel in simulation.KERNELS] if simulates else []
    needed = [*events, *EXCHANGES, *(_for_node(model) if trains else ())]
    compiled = _compile(needed) if tell is None else compile_missing(needed, tell)
    if trains and model is not None:
        training.warm_model(model.model(), model.training)
        if not MISSING:
            native.array_of(_parts_of(model))  # loads them
    elif trains:
        training.warm()
    compression.warm()
    engine.vector_bits()
    return compiled + len(native.compiled) - before


def prepare_model(model: Manifest) -> None:
    """Compiles the kernels of a model for training and predictions, with progress on a terminal."""
    _compile([*_to_train(model), *_to_answer(model)])


def prepare_window_classifier() -> None:
    """The same for nodes that classify windows, whose manifest is made with the extractor."""
    names = [EXTRACTOR, *EXCHANGES, *_to_train(None)]
    names.remove(kinds.LOSSES[layout.SQUARED_ERROR].name)
    _compile(names)


def compile_model(model: Manifest, observer: Observer) -> None:
    """Compiles the kernels of a node, with events. It loads none, so it can be abandoned."""
    compile_missing([*EXCHANGES, *_for_node(model)], compiling_events(observer))


def compile_extractor(model: Agreement, observer: Observer) -> None:
    """Compiles the kernel that makes a model's examples, which are read before the others run."""
    compile_missing(_to_read(model), compiling_events(observer))


def compiling_events(observer: Observer) -> ReportProgress:

    def tell(what: str, kernels: int, about_s: int) -> None:
        observer.emit(
            "kernels.compiling", what=what, kernels=kernels or None, about_s=about_s or None
        )

    return tell


def _compile(names: Sequence[str]) -> int:
    with closing(CompilingBar()) as bar:
        return compile_missing(names, bar, REPORT_S)


def _to_read(model: Agreement | None) -> list[str]:
    return [EXTRACTOR] if isinstance(model, Manifest) and model.schema.extractor else []


def _to_train(model: Manifest | None) -> list[str]:
    names = [*STEPS, *_to_read(model), *(kernel.name for kernel in _parts_of(model))]
    if model is not None and model.privacy:
        names.append(CLIPPING)
    return names


def _to_answer(model: Manifest | None) -> list[str]:
    """Otherwise the first question would compile them, in the event loop."""
    if model is None:
        return [*ANSWERS]
    schema = model.schema
    has_single_rows = schema.has_readings_as_inputs and schema.inputs == schema.width
    return [*ANSWERS] if has_single_rows and has_plain_outputs(schema) else []


def _for_node(model: Manifest | None) -> list[str]:
    is_table = model is None or model.schema.is_tabular
    return [*_to_train(model), *(QUICK_LAYER if is_table else ()), *_to_answer(model)]


def _parts_of(model: Manifest | None) -> list[native.Kernel]:
    """The kernels that a training step calls."""
    layers, losses, optimizers = map(set, PLAIN)
    joined = False
    if model is not None:
        table = model.model().plan(1).table
        *above, loss = table[:, layout.KIND].tolist()
        joined = any(kinds.joined(table, layout.SGD))  # predictions use the program of SGD
        layers |= set(above)
        losses = {loss}
        if class_weights(model.model(), model.training) is not None:
            losses.add(layout.WEIGHTED_CROSS_ENTROPY)
        optimizers.add(model.training.kernel)
    shared = [part for part in kinds.SHARED if kinds.is_called(part, layers)]
    found = [
        *([kinds.DESCENT_KERNEL] if joined else []),
        *(kernel for kind in layers for kernel in kinds.LAYERS[kind]),
        *(kinds.LOSSES[kind] for kind in losses),
        *(kinds.OPTIMIZERS[kind] for kind in optimizers),
        *(kinds.SHARED[kind] for kind in shared),
    ]
    if model is not None and model.privacy:
        found += [kernel for kind, kernel in kinds.CLIPPED.items() if kind in layers]
    return found


def report_kernels(observer: Observer) -> None:
    """Emits an event if the kernels do not run in the usual way."""
    if MISSING and MISSING != DECLINED:
        observer.emit(
            "kernels.slow", reason=MISSING, advice="NumPy replaces them; run `gossipfl doctor`"
        )
    elif executable.mapped:
        reason = "this service denies executable memory (MemoryDenyWriteExecute)"
        observer.emit(
            "kernels.mapped",
            reason=reason,
            advice="no action is needed: the kernels run from files",
        )
