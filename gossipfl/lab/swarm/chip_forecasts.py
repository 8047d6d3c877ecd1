"""The demonstration `gossipfl device demo --forecast`: chips learn to predict their own sensor.

Three processes run the C library, and reach a real gateway over UDP. Each replays another part of a
log, six hours in a second. The errors are those that they report to the gateway.
"""

from collections.abc import Callable
from pathlib import Path
from socket import SOCK_DGRAM, SOCK_STREAM
from typing import Final

import numpy as np
import trio
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.common.listing import count_of
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import PLAIN
from gossipfl.data.readers.selection import Selection
from gossipfl.data.resampling.inference import infer_kind, presume_kind
from gossipfl.data.sources import load_written
from gossipfl.data.table import Column
from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.errors import DataError, GossipFLError
from gossipfl.lab.swarm.microcontrollers import DeviceView, compile_device, play_device
from gossipfl.lab.swarm.network import LOOPBACK, free_ports
from gossipfl.lab.swarm.swarm import Swarm, enrol_devices
from gossipfl.microcontrollers.forecasts import forecast_manifest, unsuited_warning
from gossipfl.microcontrollers.gateway.status import GatewayStatus
from gossipfl.microcontrollers.header import device_header, facts_of
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.runtime.status_socket import read_answer

CHIPS: Final = ("chip-1", "chip-2", "chip-3")
AHEAD_S = 3600
DAYS_MIN = 2
DAYS_MAX = 10
# Chips interpolate over gaps up to this length, see BRIDGED_MS in src/forecast.c.
BRIDGED_S: Final = 1.25 * AHEAD_S
# A chip replays a day in four seconds, see ports/posix/main.c.
DAY_TAKES_S: Final = 4.0
PATIENCE_S = 120.0
POLL_S = 0.5
# Rounds between two points of the curve.
ROUNDS_APART: Final = 3
_READING: Final = np.dtype([("elapsed_ms", "<u4"), ("reading", "<f4")])


@frozen(kw_only=True)
class Point:
    """Means over the chips, after this number of rounds of the slowest one."""

    rounds: int
    error: float
    naive_error: float


@frozen(kw_only=True)
class Replay:
    """readings: of each chip, as the content of its file.  days: their duration."""

    forecast: ChipForecast
    readings: tuple[bytes, ...]
    days: float
    warnings: tuple[str, ...] = ()


def read_replay(data: Path, column: str) -> Replay:
    """Divides a column of a log between the chips. Raises DataError."""
    timeline = order(load_written(data, Selection(names=(column,), target=column), PLAIN))
    found = timeline.table.find(column)
    times_s = timeline.times
    if found is None or found.kind != "numbers" or times_s is None or timeline.daily:
        raise DataError(f"{data}: a forecast needs dates with times, and numbers in {column}")
    unsuited = _warn_of_kind(found, times_s)
    readings = found.numbers()[np.isfinite(times_s)]
    times_s = times_s[np.isfinite(times_s)]
    part_s = float(np.ptp(times_s)) / len(CHIPS) if np.isfinite(readings).any() else 0.0
    if part_s < DAYS_MIN * DAY_S or np.median(np.diff(times_s)) > AHEAD_S:
        raise DataError(
            f"{data}: the chips need {DAYS_MIN * len(CHIPS)} days of {column}, with at least one "
            "reading an hour"
        )
    length_s = min(part_s, DAYS_MAX * DAY_S)
    parts = []
    for start_s in times_s[0] + part_s * np.arange(len(CHIPS)):
        rows = slice(*np.searchsorted(times_s, [start_s, start_s + length_s]))
        part = np.zeros(len(times_s[rows]), _READING)
        part["elapsed_ms"] = np.diff(np.round(1000 * (times_s[rows] - start_s)), prepend=0)
        part["reading"] = readings[rows]
        parts.append(part.tobytes())
    low, high = np.nanquantile(readings, [0.05, 0.95]).tolist()
    room = max(2 * (high - low), 0.1 * abs(high), 0.1)
    forecast = ChipForecast(
        sensor=column[:40], unit=found.unit, low=low - room, high=high + room, ahead_s=AHEAD_S
    )
    gaps = _warn_of_gaps(times_s, readings)
    return Replay(
        forecast=forecast,
        readings=tuple(parts),
        days=length_s / DAY_S,
        warnings=tuple(filter(None, (unsuited, gaps))),
    )


def _warn_of_kind(column: Column, times_s: Float64Array) -> str | None:
    """Only the range shows whether an angle wraps round. The readings show the other kinds."""
    readings = column.numbers()[np.isfinite(column.numbers())]
    if not readings.size:
        return None
    limits = float(readings.min()), float(readings.max())
    if presume_kind(column.name, column.measured_in, *limits) == "angle":
        return unsuited_warning(column.name, "angle")
    kind = infer_kind(column, times_s)
    return None if kind == "angle" else unsuited_warning(column.name, kind)


def _warn_of_gaps(times_s: Float64Array, readings: Float64Array) -> str | None:
    pauses_s = np.diff([times_s[0], *times_s[np.isfinite(readings)], times_s[-1]])
    gaps_s = pauses_s[pauses_s > BRIDGED_S]
    if not gaps_s.size:
        return None
    return (
        f"the chips leave out {gaps_s.sum() / 3600:,.1f} hours of the log "
        f"({gaps_s.sum() / pauses_s.sum():.1%}), in {count_of(gaps_s.size, 'gap')} "
        f"of more than {BRIDGED_S / 60:.0f} minutes without a reading. The errors are those of "
        "the other times. If the log has rows only at changes, repeat the last reading every 15 "
        "minutes."
    )


def run_forecasts(
    directory: Path, replay: Replay, seed: int, show: Callable[[Point], None]
) -> list[Point]:
    """Run the demonstration in an empty directory, and return the curve of the error.

    Raises GossipFLError, also in a group, if a process ends by itself or the chips report nothing.
    """
    directory.mkdir(parents=True, exist_ok=True)
    manifest = forecast_manifest("home", replay.forecast, seed)
    facts = facts_of(TrainedModel(manifest, manifest.initial_model(), None))
    program = compile_device(directory, device_header(facts))
    for name, content in zip(CHIPS, replay.readings, strict=True):
        (directory / f"{name}.readings").write_bytes(content)
    warm_kernels(manifest=manifest)
    return trio.run(_run, directory, manifest, program, replay.days * DAY_TAKES_S, show)


async def _run(
    directory: Path,
    manifest: Manifest,
    program: list[str],
    seconds: float,
    show: Callable[[Point], None],
) -> list[Point]:
    swarm = Swarm(directory, manifest, [])
    address, udp = (f"{LOOPBACK}:{free_ports(1, each)[0]}" for each in (SOCK_STREAM, SOCK_DGRAM))
    common = ("--no-mdns", "--interval-s", "0.5")
    # Without mDNS, the nodes of the chips find each other through a seed.
    swarm.seed = swarm.admit("seed", ("--listen", address, "--no-mdns"), "seed")
    gateway, codes = enrol_devices(swarm, CHIPS, "--udp", udp, "--peer", address, *common)
    curve: list[Point] = []
    try:
        await gateway.start([])
        async with swarm.running(), trio.open_nursery() as nursery:
            await gateway.wait_for_answer()
            for name in CHIPS:
                place = directory / name
                command = [*program, *udp.split(":"), f"{place}.flash", codes[name]]
                command.append(f"{place}.readings")
                nursery.start_soon(play_device, command, Path(f"{place}.log"), DeviceView(name, 0))
            with trio.move_on_after(PATIENCE_S) as waiting:
                while True:
                    await trio.sleep(POLL_S)
                    point = _point(read_answer(GatewayStatus, await gateway.ask("status")))
                    if point and not curve:
                        waiting.relative_deadline = seconds
                    if point and (not curve or point.rounds >= curve[-1].rounds + ROUNDS_APART):
                        curve.append(point)
                        show(point)
            nursery.cancel_scope.cancel()
    finally:
        with trio.CancelScope(shield=True):
            await gateway.stop()
    if not curve:
        raise GossipFLError(f"not every chip has reported in {PATIENCE_S:.0f} s: do readings vary?")
    return curve


def _point(status: GatewayStatus) -> Point | None:
    """None until all chips have checked a prediction."""
    scores = [each.score for each in status.devices if each.score and each.score.naive_error]
    if len(scores) < len(CHIPS):
        return None
    return Point(
        rounds=min(each.exchanges for each in status.devices),
        error=sum(each.error or 0 for each in scores) / len(scores),
        naive_error=sum(each.naive_error or 0 for each in scores) / len(scores),
    )
