"""Measures the time to compress 50,000 floats, and the size of the result relative to its entropy.

Run it as scripts/bench/speed codec [--quick] [--vectors BITS].

One call is a complete offer, including the Python code: it computes the difference of model and
anchor, selects the exact top k and encodes SparseCodec's payload. The NumPy version computes the
difference, uses argpartition, and packs int32 positions and float32 values with msgpack. Both run
alternately in one process with one thread.

The result is the smallest CPU time, because other programs on the machine can only increase it. All
cases are repeated in several passes, because a machine can be slow for a while. The time to copy
the vector once is printed too: it shows the current speed of the memory. NumPy's results use memory
that the process already has, as in any program that has run for a while. Fresh pages would take
several times as long as the computation.

The entropy of a payload is log2 C(d, k) bits for its positions, 1 bit per sign, 8 bits per scale,
and, if entries have two bits, the entropy of the levels for the known number of raised ones.
"""

import math
import time
from collections.abc import Callable

import msgpack
import numpy as np
from attrs import frozen

from gossipfl.data.dataset import Dataset
from gossipfl.kernels.engine import scatter
from gossipfl.lab.swarm.demo import WATCH
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.trainer.training import Trainer, TrainingSettings
from gossipfl.protocol.compression import SparseCodec
from scripts.bench.common.environments import add_option, restart_with
from scripts.bench.common.figures import Figures, make_parser, progress, small

SIZE = 50_000
TARGETS_US = {0.01: 25.0, 0.1: 70.0}
FASTER_MIN = {0.01: 5.0, 0.1: 4.0}
OVER_ENTROPY_MAX = 1.03
CALLS = 20  # per measurement, so that the resolution of the clock does not matter
PASSES = small(6, 1)


@frozen
class Case:
    """A model, the anchor that it is compared with, and (start, stop) of each tensor in both."""

    name: str
    model: np.ndarray
    anchor: np.ndarray
    tensors: tuple[tuple[int, int], ...]


@frozen
class Found:
    """Smallest CPU times in microseconds, and sizes in bytes."""

    offer: float
    rival: float
    decode: float
    copy: float
    payload: int
    entropy: float


def synthetic(name: str) -> Case:
    """Independent differences from the NumPy distribution `name`, as one layer with biases."""
    rng = np.random.default_rng(0)
    anchor = rng.normal(0, 0.05, SIZE).astype(np.float32)
    delta = getattr(rng, name)(size=SIZE).astype(np.float32) * np.float32(1e-3)
    return Case(name, anchor + delta, anchor, ((0, SIZE - 100), (SIZE - 100, SIZE)))


def trained() -> Case:
    """An MLP 600-82-7 after 25 steps on the data of one smartwatch wearer."""
    with np.load(WATCH / "wearer-1.npz") as file:
        features = file["X"].reshape(len(file["X"]), -1).astype(np.float32)
        targets = file["y"].astype(np.int64)
    features = (features - features.mean(0)) / (features.std(0) + 1e-6)
    names = tuple(f"x{i}" for i in range(features.shape[1]))
    rows = Dataset(features=features, targets=targets, columns=names, source="watch")
    spec = Sequential(
        *perceptron((82,)), Dense(7), shape=(features.shape[1],), loss="cross-entropy"
    )
    start = spec.initial(0)
    settings = TrainingSettings(learning_rate=0.05, batch_size=16, local_steps=25)
    fit = Trainer(spec, rows, None, settings, seed=0).fit(start, np.zeros_like(start))
    return Case(
        "trained", fit.parameters, start, tuple((start, stop) for _, start, stop in spec.tensors)
    )


def entropy_bytes(codec: SparseCodec, payload: bytes) -> float:
    """The entropy of a payload, in bytes."""
    delta = codec.decode(payload)
    count = delta.indices.size
    scales = levels = 0.0
    for start, stop in codec.tensors:
        inside = (delta.indices >= start) & (delta.indices < stop)
        magnitudes, each = np.unique(np.abs(delta.values[inside]), return_counts=True)
        scales += 8 * magnitudes.size
        levels += log2_choices(int(each.sum()), int(each[0])) if each.size == 2 else 0.0
    return (log2_choices(delta.size, count) + count + levels + scales) / 8


def log2_choices(size: int, count: int) -> float:
    """log2 of the number of subsets with `count` of `size` elements."""
    lost = math.lgamma(count + 1) + math.lgamma(size - count + 1)
    return (math.lgamma(size + 1) - lost) / math.log(2)


def with_numpy(case: Case, kept: int) -> bytes:
    """Encodes the largest entries with NumPy and msgpack only."""
    delta = case.model - case.anchor
    magnitudes = np.abs(delta)
    places = np.sort(np.argpartition(magnitudes, delta.size - kept)[delta.size - kept :])
    content = places.astype(np.int32).tobytes(), delta[places].tobytes()
    packed: bytes = msgpack.packb(content)
    return packed


class Contest:
    """Measures the codec and NumPy on one case, and keeps the smallest time of each."""

    def __init__(self, case: Case, ratio: float) -> None:
        self.case = case
        self.ratio = ratio
        self._codec = codec = SparseCodec(case.model.size, case.tensors, ratio)
        self._payload = payload = codec.encode_difference(case.model, case.anchor)[0]
        kept = round(ratio * case.model.size)
        target = case.anchor.copy()

        def receive() -> None:
            delta = codec.decode(payload)
            scatter.scatter_add(target, delta.indices, delta.values, 0.5)

        self._calls: tuple[Callable[[], object], ...] = (
            lambda: codec.encode_difference(case.model, case.anchor)[0],
            lambda: with_numpy(case, kept),
            receive,
            lambda: np.copyto(target, case.anchor),
        )
        self._best = [math.inf] * len(self._calls)

    def measure(self, turns: int) -> None:
        for _ in range(turns):
            taken = map(turn, self._calls)
            self._best = list(map(min, self._best, taken, strict=False))

    def found(self) -> Found:
        entropy = entropy_bytes(self._codec, self._payload)
        return Found(*self._best, payload=len(self._payload), entropy=entropy)


def turn(call: Callable[[], object]) -> float:
    """CPU time of one call, in microseconds."""
    start = time.process_time_ns()
    for _ in range(CALLS):
        call()
    return (time.process_time_ns() - start) / CALLS / 1000


def keep_memory() -> None:
    """Makes the C library reuse freed memory, as it does once a large block has been freed."""
    np.zeros(1 << 22, np.uint8)


def main() -> None:
    parser = make_parser(__doc__, "fewer repetitions")
    add_option(parser, "use vectors of this width, also in NumPy.")
    arguments = parser.parse_args()
    restart_with(arguments.vectors)
    turns = small(50, 1) if arguments.quick else 250
    figures = Figures()
    keep_memory()
    cases = synthetic("laplace"), synthetic("normal"), trained()
    contests = [Contest(case, ratio) for case in cases for ratio in TARGETS_US]
    for number in range(PASSES):
        progress(f"pass {number + 1} of {PASSES}")
        for contest in contests:
            contest.measure(turns)
    print(
        f"{'delta':10}{'kept':>6}{'offer us':>10}{'NumPy us':>10}{'decode us':>11}{'copy us':>9}"
        f"{'bytes':>8}{'entropy':>9}"
    )
    for contest in contests:
        report(contest, figures)
    figures.finish()


def report(contest: Contest, figures: Figures) -> None:
    """Prints one line of the table, and adds its three figures."""
    case = contest.case
    ratio = contest.ratio
    found = contest.found()
    print(
        f"{case.name:10}{ratio:6.0%}{found.offer:10.1f}{found.rival:10.1f}"
        f"{found.decode:11.1f}{found.copy:9.1f}{found.payload:8}{found.entropy:9.1f}"
    )
    name = f"{case.name}_{ratio:.0%}".replace("%", "pc")
    figures.add(f"{name}_offer", found.offer, "us", "<=", TARGETS_US[ratio])
    figures.add(f"{name}_vs_numpy", found.rival / found.offer, "x", ">=", FASTER_MIN[ratio])
    over = found.payload / found.entropy
    figures.add(f"{name}_over_entropy", over, "x", "<=", OVER_ENTROPY_MAX)
