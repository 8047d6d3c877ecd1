"""Measures memory, traffic and accuracy of the microcontroller library on emulated parts.

Run it as scripts/bench/microcontrollers [--quick] [--seeds N] [--temperatures [FOLDER]].

The model is a perceptron 64-32-10 with 2,410 parameters, which learns digits. Each part runs two
firmwares:

The first has 16 rows and makes 20 steps on all of them. Its weights are compared with those of the
kernels that other nodes use. Its delta must be identical to the codec's, byte for byte.
The second has 200 rows and exchanges with a gateway that has no other neighbour. This gives the
mean message on the UART, including framing and tag, and the largest stack depth, from a painted
stack.

A third program counts the instructions of training steps and predictions (steps.c).

Training rows and the stored state count neither as flash nor as memory. Afterwards,
mesh.py measures a mesh with three parts. --quick omits it.

--temperatures measures chips that predict values instead, see temperatures.py.
"""

import os
import tempfile
import time
from pathlib import Path

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.data.dataset import Dataset
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.trainer.training import Trainer, TrainingSettings, predict
from gossipfl.microcontrollers.samples import write_rows
from gossipfl.protocol.compression import SparseCodec
from gossipfl.protocol.devices.keyring import keyring_of
from gossipfl.protocol.devices.keys import CODE_BYTES, print_code
from gossipfl.protocol.devices.messages import Offer
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.protocol.devices.session import DeviceSession
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.protocol.gossip.replica import Replica
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.figures import SMOKE, Figures, make_parser, need, progress, small
from scripts.bench.subjects.microcontrollers.mesh import SEEDS, measure_mesh
from scripts.bench.subjects.microcontrollers.temperatures import measure_temperatures
from tests.equipment.board_session import BoardSession
from tests.equipment.boards import KINDS, Kind, build, flash_bytes, running, sections, static_bytes

SPEC = Sequential(*perceptron((32,)), Dense(10), shape=(64,), loss="cross-entropy")
START = SPEC.initial(0)
# The part whose memory, flash and instructions have targets: at most those of the first release,
# and 0.7 of its 548,560 instructions for a training step.
SUBJECT = "mps2-an386"
MEMORY_MAX = 38_488
FLASH_MAX = 16_388
STEP_MAX = 383_992
MESSAGE_MAX = 400
OFF_MAX = 1e-5
# The part without a floating-point unit, where predictions in 8-bit integers have to be faster.
PLAIN = "riscv-virt"
INT8_SPEED_MIN = 10
SAME_CLASSES_MIN = 98
COMPARED_ROWS = 16
COMPARED_STEPS = 20
ROWS = 200
PROGRAM = Path(__file__).with_name("steps.c")
PATIENCE_S = 60


def plan_of(steps: int, rate: float) -> DevicePlan:
    """A plan with `steps` training steps per exchange and no pause between exchanges."""
    settings = TrainingSettings(learning_rate=rate, batch_size=16, local_steps=steps)
    return DevicePlan(spec=SPEC, settings=settings, interval_s=0)


def read(path: Path) -> tuple[np.ndarray, np.ndarray]:
    with np.load(path) as found:
        return found["X"].astype(np.float32), found["y"].astype(np.int64)


def load() -> tuple[tuple[np.ndarray, np.ndarray], tuple[np.ndarray, np.ndarray]]:
    """(training, test) features and classes. Even the first training rows contain all classes."""
    (train, classes), (test, test_classes) = map(read, digits_files())
    order = np.argsort(_rank(classes), kind="stable")
    return (train[order], classes[order]), (test, test_classes)


def first_rows() -> tuple[tuple[np.ndarray, np.ndarray], tuple[np.ndarray, np.ndarray]]:
    """The same, with the training rows that fit into a board."""
    (train, classes), test = load()
    return (train[:ROWS], classes[:ROWS]), test


def serve(
    kind: Kind, rows: tuple[np.ndarray, np.ndarray], plan: DevicePlan, offers: int, config: str = ""
):
    """Runs a board until it has made `offers` offers.

    Returns its session, the bytes of its stack, and its sections.
    config: lines for the firmware's configuration.
    """
    code = os.urandom(CODE_BYTES)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_rows(folder / "rows.h", *rows)
        (folder / "config.h").write_text(config)
        program = build(kind, folder / "rows.h", folder, folder / "config.h" if config else None)
        replica = Replica(START, samples=len(rows[1]), step_size=0.0, activity=0.04)
        session = DeviceSession(keyring_of(code), plan, replica, LinkState(np.zeros_like(START)))
        with running(kind, program, folder) as board:
            served = BoardSession(board, session, START.size)
            served.enrol(print_code(code))
            served.run_until(lambda: served.count(Offer) >= offers)
            return served, board.stack_bytes(), sections(kind, program)


def compare(kind: Kind, rows: tuple[np.ndarray, np.ndarray]) -> tuple[float, bool]:
    """Returns the relative error of the weights, and whether the delta equals the codec's."""
    plan = plan_of(COMPARED_STEPS, 0.1)
    features, classes = (part[:COMPARED_ROWS] for part in rows)
    served, _, _ = serve(kind, (features, classes), plan, 1)
    names = tuple(f"x{i}" for i in range(64))
    data = Dataset(features=features, targets=classes, columns=names, source="digits")
    trained = Trainer(SPEC, data, None, plan.settings, seed=0).fit(START, np.zeros_like(START))
    found = served.models[0]
    expected = trained.parameters
    first = next(message for message in served.messages if isinstance(message, Offer))
    codec = SparseCodec(START.size, tuple((start, stop) for _, start, stop in SPEC.tensors), 0.02)
    off = float(np.linalg.norm(found - expected) / np.linalg.norm(expected))
    return off, first.payload == codec.encode(found - START)


def _rank(classes: np.ndarray) -> np.ndarray:
    """The number of earlier rows with the same class, for each row."""
    ranks = np.zeros(len(classes), np.int64)
    for value in np.unique(classes):
        places = np.flatnonzero(classes == value)
        ranks[places] = np.arange(len(places))
    return ranks


def measure(kind: Kind, offers: int, figures: Figures) -> None:
    """Adds the figures of one part. Memory and flash have targets for SUBJECT only."""
    rows, test = first_rows()
    progress(f"{kind.name}: {COMPARED_STEPS} steps, compared with the kernels")
    off, equal = compare(kind, rows)
    progress(f"{kind.name}: {offers} exchanges")
    served, stack, found = serve(kind, rows, plan_of(5, 0.3), offers)
    replica = served.session.replica.parameters
    accuracy = (predict(SPEC, replica, test[0]).argmax(1) == test[1]).mean()
    sent = np.array(served.sent)
    memory = static_bytes(found) + stack
    print(
        f"{kind.name:12} flash {flash_bytes(found):7,}  static {static_bytes(found):7,}  stack "
        f"{stack:6,}  message mean {sent.mean():5.1f} longest {sent.max():4}  sent {sent.sum():7,} "
        f"in {offers} exchanges  accuracy {accuracy:.1%}",
        flush=True,
    )
    name = kind.name.replace("-", "_")
    figures.add(f"{name}_weights_off", off, "relative", "<=", OFF_MAX)
    figures.add(f"{name}_deltas_equal", float(equal), "yes", ">=", 1)
    figures.add(f"{name}_mean_message", float(sent.mean()), "bytes", "<=", MESSAGE_MAX)
    progress(f"{kind.name}: instructions")
    counted = count(kind, rows)
    same = 100 * counted.same_classes / ROWS
    figures.add(f"{name}_int8_same_classes", same, "%", ">=", SAME_CLASSES_MIN)
    if kind.name == PLAIN:
        speed = counted.prediction / counted.int8_prediction
        figures.add(f"{name}_int8_speed", speed, "times", ">=", INT8_SPEED_MIN)
    if kind.name == SUBJECT:
        figures.add(f"{name}_step", counted.step, "instructions", "<=", STEP_MAX)
        figures.add(f"{name}_memory", memory, "bytes", "<=", MEMORY_MAX)
        figures.add(f"{name}_flash", flash_bytes(found), "bytes", "<=", FLASH_MAX)


@frozen
class Instructions:
    """Of a training step with 16 rows, and of predictions with floats and in 8-bit integers.

    same_classes: the number of rows for which both predict the same, after 64 steps.
    """

    step: int
    prediction: int
    int8_prediction: int
    same_classes: int


def count(
    kind: Kind, rows: tuple[NDArray[np.float32], NDArray[np.int64]], config: str = ""
) -> Instructions:
    """Counts for a model with layers of 64, 32 and 10 units.

    config: lines for the firmware's configuration.
    """
    # One instruction per nanosecond of the emulated clock, which makes the counters exact.
    counting = evolve(kind, emulator=(*kind.emulator, "-icount", "shift=0"))
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_rows(folder / "rows.h", *rows)
        (folder / "config.h").write_text(config)
        program = build(counting, folder / "rows.h", folder, folder / "config.h", PROGRAM)
        with running(counting, program, folder) as board:
            deadline = time.monotonic() + PATIENCE_S
            while time.monotonic() < deadline:
                *counts, done = board.vector("board_model", 5).view(np.uint32).tolist()
                if done:
                    return Instructions(*counts)
    raise TimeoutError("the emulated part did not finish its steps")


def main() -> None:
    parser = make_parser(__doc__, "fewer exchanges, no mesh")
    parser.add_argument("--seeds", type=int, default=SEEDS, help="meshes, ten minutes each")
    parser.add_argument(
        "--temperatures",
        nargs="?",
        const="",
        metavar="FOLDER",
        help="measure chips that predict temperatures; a folder of sets replaces the downloads",
    )
    options = parser.parse_args()
    # More than between two checkpoints, so that the stack reaches its largest depth.
    offers = small(40, 2) if options.quick else 200
    figures = Figures()
    need(*(program for kind in KINDS.values() for program in kind.missing()))
    if options.temperatures is not None:
        measure_temperatures(Path(options.temperatures) if options.temperatures else None, figures)
        figures.finish()
    for kind in small(KINDS.values(), [KINDS[SUBJECT]]):
        measure(kind, offers, figures)
    if SMOKE or not options.quick:
        measure_mesh(figures, small(options.seeds, 1))
    figures.finish()
