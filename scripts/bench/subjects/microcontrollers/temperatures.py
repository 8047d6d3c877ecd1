"""Measures chips that predict real temperatures, for `firmware --temperatures`.

The chips run the C library, and the gateway and all nodes their real code, in virtual time.

Regression: four heating substations predict their return temperature from their other readings,
with the defaults of `gossipfl cluster create`. They are four chips, or four ordinary nodes.

Forecasts: each series is one chip of a cluster of `gossipfl device cluster`. It gets its readings
one by one for two weeks, and makes a round each hour. Every prediction counts, from the first on.
Every second chip starts a week late, and its first day is compared with that of the chip alone.
The series that chose the settings and those that did not have separate figures.
Errors are root mean squared errors.
"""

import contextlib
import io
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
import trio
import trio.testing
from attrs import evolve, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.learning.trainer.training import predict
from gossipfl.microcontrollers.header import device_header
from gossipfl.microcontrollers.samples import device_rows
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ModelSpec
from scripts.bench.common.figures import Figures, progress
from scripts.bench.subjects.anomaly_detection.logs import DAY_S, HOUR_S, Log, read_set
from scripts.bench.subjects.anomaly_detection.sources import public_set
from tests.equipment.boards import KINDS, build, flash_bytes, sections, static_bytes
from tests.firmware.library import Firmware
from tests.firmware.values import FORECASTING, ValueDevice, compile_for, facts_for
from tests.microcontrollers.gateway.rig import GatewayRig

# Set -> its temperatures, and the number of its machines that have other ones.
SERIES: Final = {
    "office": (("Temperature",), 1),
    "heating": (("t_amb", "t_sup_sec", "t_ret_sec"), 4),
    "solar": (("AMBIENT_TEMPERATURE",), 1),
}
# The same for series that have chosen no setting. They are a cluster of their own.
UNSEEN: Final = {
    "chiller": (
        (
            "CDWRT_Entering_Condenser_Water_Temperature_Sensor",
            "CHWRT_Entering_Chilled_Water_Temperature_Sensor",
            "CHWST_Leaving_Chilled_Water_Temperature_Sensor",
            "Leaving_Condenser_Water_Temperature_Sensor",
        ),
        1,
    ),
    "water": (("Tp",), 1),
}
TARGET = "t_ret_sec"
TABLE_ROUNDS = 150
TABLE_ROWS = 2000
TABLE_SEEDS = 3
# The error after a single round differs by several percent between runs.
TESTED_ROUNDS: Final = 30
DAYS = 14
LATE_DAYS = 7
FLOATS_MAX = 1.05
INTEGERS_MAX = 1.15
FLASH_MAX = 18_496
MEMORY_MAX = 24_000
# The largest stack of that benchmark, rounded up.
STACK_BYTES: Final = 1_000


@frozen
class Series:
    """times_s: since the start of the cluster."""

    name: str
    times_s: np.ndarray
    readings: np.ndarray

    def between(self, start_s: float, end_s: float) -> Series:
        kept = (self.times_s >= start_s) & (self.times_s < end_s)
        return Series(self.name, self.times_s[kept], self.readings[kept])

    def error(self, predictions: np.ndarray, hours: float = np.inf) -> float:
        """Of the predictions in the first hours that have a reading an hour later."""
        later = np.minimum(
            np.searchsorted(self.times_s, self.times_s + HOUR_S), len(predictions) - 1
        )
        is_known = self.times_s[later] == self.times_s + HOUR_S
        is_known &= self.times_s < self.times_s[0] + hours * HOUR_S
        return float(np.sqrt(np.nanmean(np.square(predictions - self.readings[later])[is_known])))


def in_cluster(play: Callable[[GatewayRig], Awaitable[Any]], *given: Any, **named: Any) -> Any:
    """The result of `play` in a running `GatewayRig` with these arguments."""

    async def run(folder: Path) -> Any:
        rig = GatewayRig(folder, *given, **named)
        async with rig.cluster.open(), trio.open_nursery() as nursery:
            await rig.start(nursery)
            found = await play(rig)
            nursery.cancel_scope.cancel()
        return found

    with tempfile.TemporaryDirectory() as name, contextlib.redirect_stdout(io.StringIO()):
        return trio.run(run, Path(name), clock=trio.testing.MockClock(autojump_threshold=0))


def forecast(firmware: Firmware, all_series: Sequence[Series]) -> list[np.ndarray]:
    """The prediction of each chip at each of its readings. For a refused one, it is the reading."""
    facts = facts_for(FORECASTING)
    chips = [ValueDevice(firmware, facts, "forecast", n) for n in range(len(all_series))]
    found = [each.readings.copy() for each in all_series]
    first_s = min(each.times_s[0] for each in all_series)
    last_s = max(each.times_s[-1] for each in all_series)

    async def play(_: GatewayRig) -> None:
        await trio.sleep(1)
        for start_s in np.arange(first_s, last_s + 1, HOUR_S):
            for chip, series, predictions in zip(chips, all_series, found, strict=True):
                times_s = series.times_s
                for row in range(*np.searchsorted(times_s, [start_s, start_s + HOUR_S])):
                    elapsed_ms = round(1000 * (times_s[row] - times_s[max(0, row - 1)]))
                    later = chip.observe(series.readings[row], elapsed_ms)
                    predictions[row] = predictions[row] if later is None else later
            await trio.sleep(1)

    in_cluster(play, firmware, chips, [], manifest=FORECASTING)
    return found


def series_of(logs: dict[str, Sequence[Log]], chosen: dict[str, Any]) -> list[Series]:
    """Every second one starts late.  chosen: see SERIES."""
    whole = [
        Series(
            f"{log.name} {name}",
            log.times_s - log.times_s[0],
            log.values[:, log.columns.index(name)],
        )
        for key, (names, count) in chosen.items()
        for log in logs[key][:count]
        for name in names
    ]
    return [each.between(n % 2 * LATE_DAYS * DAY_S, DAYS * DAY_S) for n, each in enumerate(whole)]


def ratios(series: Sequence[Series], found: Sequence[np.ndarray]) -> list[float]:
    """The error of each series' predictions, relative to that of "the same as now"."""
    return [x.error(own) / x.error(x.readings) for x, own in zip(series, found, strict=False)]


def measure_forecasts(
    firmware: Firmware, series: list[Series], figures: Figures, prefix: str = ""
) -> None:
    late_s = LATE_DAYS * DAY_S
    progress(f"{len(series)} chips forecast for {DAYS} days")
    together = forecast(firmware, series)
    gains = []
    found = ratios(series, together)
    for each, own, ratio in zip(series, together, found, strict=True):
        line = f"{each.name:32.32} error {each.error(own):5.2f}, {ratio:.2f} of the same as now"
        if each.times_s[0] >= late_s:
            first = each.between(late_s, each.times_s[0] + DAY_S + HOUR_S)
            gains.append(each.error(own, 24) / first.error(forecast(firmware, [first])[0], 24))
            line += f"; first day {gains[-1]:.2f} of alone"
        print(line, flush=True)
    figures.add(f"{prefix}forecast_error", float(np.mean(found)), "of the same as now", "<=", 1)
    figures.add(f"{prefix}first_day_error", float(np.mean(gains)), "of alone", "<=", 1)


def measure_broken(firmware: Firmware, series: list[Series], figures: Figures) -> None:
    progress(f"{len(series)} chips, without and with a sensor that reads noise")
    noise = np.random.default_rng(0).uniform(10, 35, len(series[1].readings))
    spoilt = ratios(series, forecast(firmware, [*series, evolve(series[1], readings=noise)]))
    harm = np.mean(spoilt) / np.mean(ratios(series, forecast(firmware, series)))
    figures.add("broken_sensor_error", float(harm), "of without it", "<=", FLOATS_MAX)


def measure_regression(logs: Sequence[Log], folder: Path, figures: Figures) -> None:
    """Every fifth day is for the test."""
    (folder / "all.csv").write_text(logs[0].header() + logs[0].lines())
    usual = make_manifest("heating", ModelSpec(target=(TARGET,)), like=folder / "all.csv")
    parts = []
    tests = []
    for log in logs:
        (folder / "one.csv").write_text(log.header() + log.part(0, TABLE_ROWS).lines())
        rows = read(folder / "one.csv", schema=usual.schema)
        is_test = np.arange(len(rows)) // 96 % 5 == 4
        parts.append(rows.take(np.flatnonzero(~is_test)))
        tests.append(rows.take(np.flatnonzero(is_test)))
    pooled = Dataset(
        features=np.vstack([each.features for each in parts]),
        targets=np.vstack([each.targets for each in parts]),
        columns=parts[0].columns,
        source="heating",
    )
    scale = own_scale(usual.standardise, pooled)
    facts = facts_for(usual, scale)
    built = [compile_for(facts, folder, "-O2", f"-DGFL_FIXED_POINT={n}") for n in (0, 1)]

    def error(manifest: Manifest, firmware: Firmware | None) -> float:
        """Of the models that the gateway's nodes, or the ordinary ones, have in the last rounds."""

        async def play(rig: GatewayRig) -> list[np.ndarray]:
            await trio.sleep(TABLE_ROUNDS - TESTED_ROUNDS)
            models = []
            for _ in range(TESTED_ROUNDS):
                await trio.sleep(1)
                models += [x.running.mixer.replica.average.copy() for x in rig.cluster.devices]
            return models

        chips = [
            ValueDevice(firmware, facts, device_rows(part, has_values=True)[0], manifest.seed + n)
            for n, part in enumerate(parts if firmware else ())
        ]
        models = in_cluster(play, firmware, chips, [] if firmware else parts, manifest=manifest)
        errors = [
            predict(manifest.model(), model, prepare(manifest.input_basis(), test, scale).features)
            - test.targets
            for model, test in zip(models, tests * TESTED_ROUNDS, strict=True)
        ]
        return float(np.sqrt(np.mean(np.square(errors))))

    found = []
    for seed in range(TABLE_SEEDS):
        # A start gives ordinary nodes the scale that chips have from their header.
        manifest = evolve(usual, seed=seed)
        manifest = evolve(
            manifest, start=TrainedModel(manifest, manifest.initial_model(), scale).start()
        )
        found.append([error(manifest, each) for each in (None, *built)])
        print(
            "nodes {:.3f} °C, floats {:.3f} °C, integers {:.3f} °C".format(*found[-1]), flush=True
        )
    nodes, floats, integers = np.mean(found, axis=0)
    figures.add("values_error_floats", floats / nodes, "of nodes", "<=", FLOATS_MAX)
    figures.add("values_error_integers", integers / nodes, "of nodes", "<=", INTEGERS_MAX)


def measure_sizes(folder: Path, figures: Figures) -> None:
    """Of a device that forecasts, on the emulated Cortex-M4F."""
    kind = KINDS["mps2-an386"]
    (folder / "sizes.h").write_text(device_header(facts_for(FORECASTING)))
    (folder / "rows.h").write_text("")
    found = sections(kind, build(kind, folder / "rows.h", folder, folder / "sizes.h"))
    figures.add("forecast_flash", flash_bytes(found), "bytes", "<=", FLASH_MAX)
    figures.add("forecast_memory", static_bytes(found) + STACK_BYTES, "bytes", "<=", MEMORY_MAX)


def measure_temperatures(sets: Path | None, figures: Figures) -> None:
    """sets: a folder with the sets of SERIES and UNSEEN; None downloads them."""
    names = *SERIES, *UNSEEN
    logs = {name: (read_set(sets / name) if sets else public_set(name)).logs for name in names}
    with tempfile.TemporaryDirectory() as name:
        measure_sizes(Path(name), figures)
        measure_regression(logs["heating"], Path(name), figures)
        firmware = compile_for(facts_for(FORECASTING), Path(name), "-O2")
        measure_forecasts(firmware, series_of(logs, SERIES), figures)
        measure_broken(firmware, series_of(logs, SERIES)[:6:2], figures)
        measure_forecasts(firmware, series_of(logs, UNSEEN), figures, "unseen_")
