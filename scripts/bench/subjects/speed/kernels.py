"""Measures training steps beside the peak, NumPy and PyTorch, and compilation.

Run it as scripts/bench/speed kernels [--quick] [--vectors BITS] [--profile] [MODEL ...].

The peak is that of the fastest square matrix product, gossipfl's or NumPy's, with the same vectors
as the steps. All run alternately, each in its own process with one thread. The result is the
smallest CPU time of a step, because other programs on the machine can only increase it. All models
are repeated in several passes, because a machine can be slow for a while. `training/models.py`
lists the models and their targets.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack

from scripts.bench.common.environments import ONE_THREAD, ROOT, add_option, limited_to, own_width
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from scripts.bench.subjects.speed.training.models import BATCH, MODELS, Model
from scripts.bench.subjects.speed.training.shares import shares_of
from scripts.bench.subjects.speed.training.trainers import Contest, Worker, peak_of

TRAINERS = ("gossipfl", "numpy", "pytorch")
ROUNDED = "mlp_784_60_10"  # the model that is also trained for int8
ROUNDING_MAX = 1.5  # largest time of its step, relative to a step without rounding
PASSES = 20
QUICK_PASSES = small(5, 1)
TURNS = small(16, 1)  # per pass, because a machine can be slow for half a second


def main() -> None:
    """Measure, print the table and report the figures."""
    arguments = parse()
    passes = QUICK_PASSES if arguments.quick else PASSES
    models = [MODELS[name] for name in arguments.model or MODELS]
    if arguments.profile:
        for model in models:
            shares = (f"{name} {s:.0%}" for name, s in shares_of(model).items() if s >= 0.01)
            print(f"{model.name}: {', '.join(shares)}")
        return
    figures = Figures()
    measure_steps(figures, models, passes, arguments.vectors or own_width())
    if not arguments.model and not arguments.vectors:
        add_rounding(figures, passes * TURNS)
        add_starts(figures)
    figures.finish()


def parse() -> argparse.Namespace:
    parser = make_parser(__doc__, "fewer repetitions: about four minutes")
    add_option(parser, "measure only steps, with vectors of this width.")
    parser.add_argument(
        "--profile", action="store_true", help="print only each kernel's share of the time"
    )
    parser.add_argument(
        "model", nargs="*", help=f"models to measure: {', '.join(MODELS)}; default: all"
    )
    arguments = parser.parse_args()
    for name in arguments.model:
        if name not in MODELS:
            parser.error(f"unknown model {name!r}; choose from {', '.join(MODELS)}")
    return arguments


def measure_steps(figures: Figures, models: list[Model], passes: int, bits: int) -> None:
    """Prints a table, and adds the figures of each model that has targets."""
    variables = limited_to(bits)
    peak = 0.0
    with ExitStack() as stack:
        workers = {name: Worker(name, **variables) for name in ("gossipfl", "numpy")}
        if not SMOKE and bits == own_width():
            workers["pytorch"] = Worker("pytorch")
        for worker in workers.values():
            stack.enter_context(worker)
        for_all = {name: worker for name, worker in workers.items() if name != "numpy"}
        contests = []
        for model in models:
            progress(f"{model.name}: preparing with {bits}-bit vectors")
            contests.append(Contest(model, workers if model.versus_numpy else for_all))
        for number in range(passes):
            progress(f"pass {number + 1} of {passes}")
            for contest in contests:
                peak = max(peak, peak_of(workers))
                contest.measure(TURNS)
    print(
        f"batch {BATCH}, SGD with momentum, {bits}-bit vectors, one thread; matrix products reach "
        f"{peak:.1f} GFLOP/s"
    )
    titles = "".join(f"{name + ' us':>12}" for name in TRAINERS)
    print(f"{'model':16}{titles}{'GFLOP/s':>9}{'of peak':>9}")
    for contest in contests:
        add_steps(figures, contest, peak, bits)


def add_steps(figures: Figures, contest: Contest, peak: float, bits: int) -> None:
    """Prints a model's line, and adds its speed relative to the other trainers and to the peak."""
    model = contest.model
    seconds = contest.best["gossipfl"]
    numpy = contest.best.get("numpy")
    rate = model.operations / seconds / 1e9
    cells = {name: f"{1e6 * best_s:.2f}" for name, best_s in contest.best.items()}
    times = "".join(f"{cells.get(name, '-'):>12}" for name in TRAINERS)
    print(f"{model.name:16}{times}{rate:9.1f}{rate / peak:9.1%}")
    if pytorch_s := contest.best.get("pytorch"):
        figures.add(f"{model.name}_vs_pytorch", pytorch_s / seconds, "x", ">=", 1)
    if numpy and model.versus_numpy:
        figures.add(f"{model.name}_vs_numpy", numpy / seconds, "x", ">=", model.versus_numpy)
    if model.shares:
        target = model.shares[0 if bits == 128 else 1]
        figures.add(f"{model.name}_of_peak_{bits}_bits", 100 * rate / peak, "%", ">=", target)


def add_rounding(figures: Figures, turns: int) -> None:
    """Adds the time of a step with int8 rounding, relative to a step without it."""
    progress(f"{ROUNDED}: with and without rounding for int8")
    with Worker("gossipfl") as plain, Worker("rounded") as rounded:
        contest = Contest(MODELS[ROUNDED], {"gossipfl": plain, "rounded": rounded})
        contest.measure(turns)
    ratio = contest.best["rounded"] / contest.best["gossipfl"]
    figures.add("qat_step", ratio, "x", "<=", ROUNDING_MAX)


COLD_S_MAX = 5.0
WARM_S_MAX = 0.6
MEMORY_MB_MAX = 160
COLD_STARTS = small(5, 1)

START = """
import resource, time
import numpy as np
from gossipfl.data.dataset import Dataset
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.trainer.training import Trainer, TrainingSettings
imported = time.process_time()
features = np.random.default_rng(0).normal(size=(200, 64)).astype(np.float32)
rows = Dataset(features=features, targets=np.arange(200) % 10,
    columns=tuple(f"x{i}" for i in range(64)), source="benchmark")
spec = Sequential(*perceptron((32,)), Dense(10), shape=(64,), loss="cross-entropy")
trainer = Trainer(spec, rows, rows, TrainingSettings(momentum=0.9), seed=0)
fit = trainer.fit(spec.initial(0), np.zeros(spec.parameters, np.float32))
trainer.evaluate(fit.parameters)
resident = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
print(imported, time.process_time() - imported, resident)
"""


def add_starts(figures: Figures) -> None:
    """Adds the CPU seconds from the first trainer to the first result, without and with a cache.

    The result is the smallest time, because other programs on the machine can only increase it.
    """
    cold = []
    for number in range(COLD_STARTS):
        progress(f"start without compiled kernels, {number + 1} of {COLD_STARTS}")
        with tempfile.TemporaryDirectory() as cache:
            folder = small(cache, None)  # compiling takes longer than all of --smoke
            cold.append(start(folder))
            warm = [start(folder) for _ in range(small(5, 1))]
    imported = min(found[0] for found in warm)
    print(f"imports take {imported:.2f} s more; {warm[0][2]:.0f} MB resident with compiled kernels")
    figures.add("cold_compile", min(found[1] for found in cold), "s", "<=", COLD_S_MAX)
    figures.add("warm_start", min(found[1] for found in warm), "s", "<=", WARM_S_MAX)
    figures.add("training_memory", warm[0][2], "MB", "<=", MEMORY_MB_MAX)


def start(cache: str | None) -> tuple[float, float, float]:
    """CPU seconds of the imports, CPU seconds from there to the first result, and resident MB.

    cache: the folder of compiled kernels. None is the usual one.
    """
    place = {} if cache is None else {"NUMBA_CACHE_DIR": cache}
    run = subprocess.run(
        [sys.executable, "-c", START],
        env={**os.environ, **ONE_THREAD, **place, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=True,
    )
    imported, seconds, resident = map(float, run.stdout.split())
    return imported, seconds, resident
