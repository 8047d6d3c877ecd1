"""Checks for the tests of a plug-in. Each finds an installed class by its name, as a node does.

Those of codecs, rules and selections also take FILE.py:Class, or the class.

They raise AssertionError with what to correct, or ConfigError if the class cannot be loaded. An
error of the plug-in's own code passes through with its traceback.
"""

import inspect
import io
import json
import math
import time
from collections.abc import Mapping
from os import PathLike
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from unittest.mock import create_autospec

import numpy as np
import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.api.model import load, train
from gossipfl.common.addresses import parse_source_address
from gossipfl.common.plugins import Given
from gossipfl.common.signatures import signature_of
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.errors import PeerError, first_error
from gossipfl.protocol.compression.plugin import CODECS, ENTRY_MAX, open_codec
from gossipfl.protocol.coordinator.plugin import open_rule
from gossipfl.protocol.gossip.selection import Peer, Selector
from gossipfl.sources.front_ends.front_end import FRONT_ENDS, Window
from gossipfl.sources.live.driver import Driver, Sensor, Sink, Value
from gossipfl.sources.live.drivers import open_driver, run_driver
from gossipfl.sources.source import Source
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.output import Output
from gossipfl.tasks.registry import REGISTRY, TASKS, task_class, task_name, task_of
from gossipfl.tasks.regression.encoded import EncodedRegression
from gossipfl.tasks.task import Task
from gossipfl.tasks.trial import Trial

_PARTS: Final = ("proposer", "outline_proposer", "fitter", "reporter", "printer", "answers")
# Seconds for which a driver may keep the event loop busy.
BLOCKING_MAX_S: Final = 0.5


def _require(holds: object, remedy: str) -> None:
    if not holds:
        raise AssertionError(remedy)


def check_task(name: str, data: str | PathLike[str] | None = None, **options: Any) -> None:
    """Checks its parts. With a file, it also trains, stores, evaluates and predicts as a node does.

    options: those of `gossipfl.train`, such as target="direction".
    """
    kind = task_class(name)
    bases = {part: getattr(Task, part) for part in _PARTS} | {"live": LiveTask, "trial": Trial}
    for part, base in bases.items():
        found = getattr(kind, part) or (base if part == "trial" else None)
        is_subclass = isinstance(found, type) and issubclass(found, base)
        _require(is_subclass, f"make {kind.__name__}.{part} a subclass of {base.__name__}")
    if data is None:
        return
    path = Path(data)
    chosen = {} if name in TASKS else {"plugin": name}
    with TemporaryDirectory() as folder:
        model = train(path, **{"epochs": 2, "models": 1, **chosen, **options})
        model.save(Path(folder, "model"))
        stored = load(Path(folder, "model")).trained
    assert isinstance(stored, TrainedModel)
    schema = stored.manifest.schema
    given = PLAIN.after(stored.known)
    is_named = task_name(schema) == REGISTRY.full_name(name)
    _require(is_named, f"give options that select {name}, and not {task_name(schema)}")
    task = task_of(schema)
    if isinstance(task, EncodedRegression):
        _check_encoding(task, path, given)
    report = task.evaluate(stored, path, given)
    _require(report.lines and _is_json(report.plain), "let `evaluate` give lines, and JSON values")
    text = io.StringIO()
    output = Output(file=text, note=lambda _: None, now_s=time.time())
    task.printer(stored, output).predict_file(task.builder, path, given)
    _require(text.getvalue().count("\n") > 1, "let the printer write a header and predictions")
    _check_live(stored, Source(path, schema, given))


def _check_encoding(task: EncodedRegression, path: Path, given: FileFormat) -> None:
    plain = evolve(task.schema, values=len(task.schema.target), target_scale=())
    values = ExampleBuilder(plain).read(path, given).targets.astype(np.float64)
    encoded = task.encoded(values)
    known = np.isfinite(encoded).all(axis=1)
    decoded = task.decoded(encoded[known])
    errors = task.difference(decoded, values[known])
    _require(
        errors.shape == values[known].shape, "let `difference` keep the shape of its arguments"
    )
    worst = np.unravel_index(abs(errors).argmax(), errors.shape)
    _require(
        abs(errors[worst]) <= 1e-3 * values.std() + 1e-9,
        f"make `decode` the reverse of `encode`: {task.schema.target[worst[1]]} = "
        f"{values[known][worst]:.6g} comes back as {decoded[worst]:.6g}",
    )
    noise = np.random.default_rng(0).normal(0, encoded[known].std(axis=0), encoded[known].shape)
    is_finite = np.isfinite(task.decoded(encoded[known] + noise)).all()
    _require(is_finite, "let `decode` give finite values also for the inexact outputs of a model")


def _check_live(model: TrainedModel, source: Source) -> None:
    live = live_task(model.manifest)
    now_s = time.time()
    predictor = live.open_predictor(Setup(model.manifest, source))
    predictor.look(model, 100, now_s)
    if live.is_continuous and predictor.newest is None:
        return  # it waits for the rows that a node learns from
    _require(predictor.newest, "let the predictor of `live` set `newest` when it has read a row")
    found = predictor.describe(now_s)
    named = {each.task for each in found} == {task_name(model.manifest.schema)}
    _require(named, "let the predictor of `live` give predictions that name their task")
    _require(_is_json(live.entity_values(found)), "let `live.entity_values` give JSON values")


def _is_json(plain: object) -> bool:
    try:
        return bool(json.dumps(plain, allow_nan=False))
    except TypeError, ValueError:
        return False


def check_source(address: str, seconds: float = 2.0, *, fails: bool = False) -> dict[str, Value]:
    """Connects once and listens for `seconds`. Returns the last reading of each sensor.

    fails: the address is one at which no device answers, so the driver has to raise PeerError.
    """
    driver = open_driver(parse_source_address(address))
    _require(hasattr(driver, "address"), "call `super().__init__(address)` in the driver")
    _require(inspect.iscoroutinefunction(driver.run), "define the driver's `run` with `async def`")
    sink = create_autospec(Sink, instance=True, missing_since_s=None)
    failure = trio.run(_listen, driver, sink, seconds)
    if fails:
        _require(failure and str(failure), "raise Unreachable(SENTENCE) if no device answers")
        return {}
    _require(failure is None, f"the driver has failed: {failure}")
    calls = [each[0] for each in sink.method_calls]
    _require("put" in calls, f"call `sink.put(sensor, value)` within {seconds:g} s")
    _require("connected" in calls[: calls.index("put")], "call `sink.connected()` before `put`")
    given = (signature_of(Sink.put).bind(sink, *x, **y).args for x, y in sink.put.call_args_list)
    return {name: value for _, x, y in given for name, value in _checked({x: y}).items()}


async def _listen(driver: Driver, sink: Any, seconds: float) -> BaseException | None:
    """The driver's PeerError, if it raises one."""
    turn_s = time.monotonic()
    failure = None

    def check_turn(*_: object, **__: object) -> None:
        is_fresh = time.monotonic() - turn_s < BLOCKING_MAX_S
        _require(is_fresh, "the driver blocks the node: use trio.sleep and trio.to_thread.run_sync")

    async def take_turns() -> None:
        nonlocal turn_s
        while True:
            await trio.sleep(0.01)
            turn_s = time.monotonic()

    sink.put.side_effect = check_turn
    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(take_turns)
            with trio.move_on_after(seconds):
                await run_driver(driver, sink)
            nursery.cancel_scope.cancel()
    except BaseExceptionGroup as errors:
        failure = first_error(errors)
    if failure is not None and not isinstance(failure, PeerError | AssertionError):
        failure.add_note("This would end a node. Raise Unreachable for each fault of the device.")
    if failure is not None and not isinstance(failure, PeerError):
        raise failure
    return failure


def check_front_end(
    name: str, options: str = "", *, rate_hz: float = 8000.0, channels: tuple[str, ...] = ("",)
) -> dict[str, Value]:
    """Gives it windows of one second. Returns the readings of a noisy tone.

    options: as in an address, such as "edges=10,100".
    """
    kind = FRONT_ENDS.find(name)
    address = parse_source_address(f"stdin://?{options}")
    _require(type(kind.version) is int and kind.version > 0, "make `version` an integer above 0")
    for option, _ in address.options:
        _require(option in kind.options, f"list {option!r} with a help text in `options`")
    rows = max(16, round(rate_hz))
    noise = np.random.default_rng(0).normal(0, 0.01, (rows, len(channels)))
    tone = noise + 0.3 + 0.2 * np.sin(np.arange(rows) * 0.4)[:, None]

    def read(samples: Any) -> dict[str, Value]:
        window = Window(samples.astype(np.float32), rate_hz, channels)
        found = kind(address).read(window)
        _require(isinstance(found, Mapping) and found, "let `read` return {Sensor: value, ...}")
        return _checked(found)

    loud = read(tone)
    quiet = read(noise)
    _require(loud.keys() == quiet.keys(), "return the same sensors for each window, or None values")
    _require(repr(loud) == repr(read(tone)), "give equal readings for equal samples")
    _require(repr(loud) != repr(quiet), "give other readings for a tone than for faint noise")
    return loud


def _checked(readings: Mapping[Any, Any]) -> dict[str, Value]:
    for sensor, value in readings.items():
        _require(
            isinstance(sensor, Sensor) and sensor.name, f"give Sensor(NAME), not {sensor!r:.40}"
        )
        is_plain = isinstance(value, float | int | str | None)
        _require(is_plain, f"give {sensor.name} as float, bool, str or None, not {type(value)}")
    return {sensor.name: value for sensor, value in readings.items()}


def check_codec(name: Given, keep_ratio: float = 0.02) -> dict[str, float]:
    """Sends usual and extreme residuals from one object to another, as two nodes do.

    Returns the "bytes" for 1,000 normal values, and the "error" as a share of their length.
    """
    size = 1000
    tensors = (0, 900), (900, 999), (999, size)
    source = CODECS.load(name)
    sender = open_codec(source, tensors, keep_ratio, np.random.default_rng(1))

    def send(values: Any, ratio: float) -> tuple[bytes, float]:
        """The payload, and the length of what it leaves out."""
        residual = np.array(values, np.float32)
        payload = sender.encode(residual, ratio)
        receiver = open_codec(source, tensors, keep_ratio, np.random.default_rng(2))
        delta = receiver.decode(payload)
        _require(delta == sender.decode(payload), "let decode depend only on the payload")
        residual[delta.indices] -= delta.values
        return payload, float(np.linalg.norm(residual))

    normal = np.random.default_rng(0).normal(size=size)
    length = float(np.linalg.norm(normal))
    for ratio in (1 / size, keep_ratio, 1.0):
        _, error = send(np.zeros(size), ratio)
        _require(error == 0, "decode a residual of zeros to zeros")
        send(1e-30 * normal, ratio)
        send(ENTRY_MAX * np.sign(normal), ratio)
    for ratio in (1.0, keep_ratio):
        payload, error = send(normal, ratio)
        _require(
            error < 0.9999 * length,
            f"at a keep ratio of {ratio}, the error is {error / length:.2f} times the residual: "
            "make it shorter than the residual, or models never agree",
        )
    return {"bytes": len(payload), "error": error / length}


def check_rule(name: Given) -> None:
    """Combines rounds of 1, 2 and 9 updates: different, equal, empty and extreme ones."""
    combine = open_rule(name, np.random.default_rng(1))
    rng = np.random.default_rng(0)
    for count in (1, 2, 9):
        weights = rng.dirichlet(np.ones(count))
        updates = rng.normal(size=(count, 100)).astype(np.float32)
        for factor in (0.0, 1.0, ENTRY_MAX):
            combine(np.float32(factor) * updates, weights.copy())
        # The first object can remember the extreme updates, as momentum does.
        combine_first = open_rule(name, np.random.default_rng(1))
        step = combine_first(np.tile(updates[0], (count, 1)), weights)
        _require(step @ updates[0] > 0, "if all updates are equal, return one in their direction")


def check_selection(name: Given) -> None:
    """Chooses among 1, 2 and 9 peers: some that were never met, usual ones, and equal ones."""

    def choices() -> list[str]:
        selector = Selector(name, np.random.default_rng(0))
        facts = np.random.default_rng(1)
        chosen = []
        for count in (1, 2, 9) * 10:
            usual = facts.exponential(size=(count, 2))
            for values in (np.full_like(usual, math.inf), usual, np.zeros_like(usual)):
                peers = [
                    Peer(name=f"node-{x}", rows=100 * x, idle_s=idle_s, delta_norm=norm)
                    for x, (idle_s, norm) in enumerate(values.tolist())
                ]
                chosen.append(selector.choose(peers[0], peers, lambda peer: peer).name)
        return chosen

    _require(choices() == choices(), "take all random numbers from `rng`, so that runs repeat")
