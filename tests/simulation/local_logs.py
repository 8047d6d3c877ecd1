"""A drawn log of one device, which a lone node and a node in some cluster both get."""

import json
from collections.abc import Callable
from pathlib import Path

import numpy as np
import trio
from attrs import define

from tests.simulation.drafted import NOW_S, Drafted, Machine

MODES = {"eco": -1.0, "normal": 0.0, "boost": 1.0}
STATES = "ok", "worn", "dry"
TESTED_ROWS = 1000


@define
class Log:
    """Flows lie between `low` and `high`. The law bends within that range."""

    low: float
    high: float
    rows: int
    bend: float
    has_modes: bool
    has_classes: bool
    has_codes: bool
    seed: int

    @classmethod
    def draw(cls, seed: int) -> Log:
        rng = np.random.default_rng(seed)
        low = float(rng.uniform(0, 20))
        has_classes = bool(rng.random() < 0.3)
        return cls(
            low=low,
            high=low + float(rng.uniform(2, 20)),
            rows=int(rng.choice([60, 200, 600])),
            bend=float(rng.choice([0, 1, 2])),
            has_modes=bool(rng.random() < 0.5),
            has_classes=has_classes,
            has_codes=not has_classes and bool(rng.random() < 0.3),
            seed=seed,
        )

    def sample(self, count: int, salt: int) -> tuple[list[dict[str, object]], np.ndarray]:
        """Readings, and their power before noise or classes."""
        rng = np.random.default_rng([self.seed, salt])
        shares = rng.uniform(0, 1, count)
        pressures = rng.uniform(1, 5, count)
        modes = rng.choice([*MODES], count)
        power = 40 + 30 * shares - 25 * self.bend * np.maximum(shares - 0.5, 0) + 2 * pressures
        flows = self.low + shares * (self.high - self.low)
        rows = [
            {"flow": round(float(flow), 4), "pressure": round(float(pressure), 2)}
            for flow, pressure in zip(flows, pressures, strict=True)
        ]
        if self.has_modes:
            power += 8 * np.array([MODES[mode] for mode in modes])
            rows = [row | {"mode": str(mode)} for row, mode in zip(rows, modes, strict=True)]
        return rows, power + rng.normal(0, 1, count)

    def targets(self, power: np.ndarray) -> np.ndarray:
        if not self.has_classes:
            return power.round(2)
        return np.array(STATES)[np.searchsorted([52, 60], power)]

    def write(
        self,
        path: Path,
        *,
        rows: int = 0,
        salt: int = 0,
        law: Callable[[np.ndarray], np.ndarray] = lambda power: power,
        change: Callable[[dict], dict] = lambda row: row,
    ) -> str:
        """With the defaults, the device's own log. Others change its law or its readings."""
        readings, power = self.sample(rows or self.rows, salt)
        targets = self.targets(law(power)).tolist()
        if self.has_codes and not salt:
            targets[::31] = [-9999] * len(targets[::31])
        readings = [*map(change, readings)]
        lines = [",".join(["time", *readings[0], "power"])]
        for place, (row, target) in enumerate(zip(readings, targets, strict=True)):
            time_s = NOW_S - 600 * (len(readings) - place)
            stamp = np.datetime64(time_s, "s")
            lines.append(",".join([f"{stamp}Z", *map(str, row.values()), str(target)]))
        path.write_text("\n".join([*lines, ""]))
        return str(path)

    def error(self, answers: list[dict]) -> float:
        """On new rows within the device's own conditions. For classes, the share of wrong ones."""
        _, power = self.sample(TESTED_ROWS, 99)
        truth = self.targets(power)[: len(answers)]
        if self.has_classes:
            return float(np.mean([each["class"] for each in answers] != truth))
        return float(np.sqrt(np.mean(np.square([each["value"] for each in answers] - truth))))

    def requests(self, count: int = TESTED_ROWS) -> list[dict]:
        readings, _ = self.sample(TESTED_ROWS, 99)
        return [{"readings": row} for row in readings[:count]]


def without_mode(row: dict) -> dict:
    return {name: row[name] for name in ("flow", "pressure")}


async def call(machine: Machine, name: str, document: object):
    return await machine.agent.call(name, json.dumps(document).encode())


async def first_answer_s(machine: Machine, log: Log, within_s: float) -> float:
    """Virtual seconds from now."""
    start_s = trio.current_time()
    while trio.current_time() - start_s < within_s:
        if machine.device.agent is not None and machine.agent.started.is_set():
            (reply,) = await call(machine, "predict", log.requests(1))
            if reply.get("value") is not None or reply.get("class") is not None:
                break
        await trio.sleep(0.5)
    return trio.current_time() - start_s


def _found(cluster: Drafted, log: Log, folder: Path, **changes) -> None:
    """A first device with 800 rows."""
    protection = {
        key: changes.pop(key) for key in ("privacy", "secure_aggregation") if key in changes
    }
    data = log.write(folder / "first.csv", rows=800, salt=1, **changes)
    cluster.found_by("first", data=data, target="power", interval_s=None, **protection)


def _unreachable(cluster: Drafted, log: Log, folder: Path) -> None:
    _found(cluster, log, folder)
    cluster.machines.pop()


def _undefined(cluster: Drafted, log: Log, folder: Path) -> None:
    cluster.found_by("first", target="power", data=f"{folder}/empty.csv", interval_s=None)


def _with_neighbour(**changes) -> Callable[[Drafted, Log, Path], None]:
    def prepare(cluster: Drafted, log: Log, folder: Path) -> None:
        _found(cluster, log, folder, **changes)
        own = {key: changes[key] for key in changes.keys() & {"law", "change"}}
        data = log.write(folder / "other.csv", rows=800, salt=2, **own)
        cluster.admit("other", data=data, interval_s=None)

    return prepare


def _alone(**changes) -> Callable[[Drafted, Log, Path], None]:
    return lambda cluster, log, folder: _found(cluster, log, folder, **changes)


def _renamed(row: dict) -> dict:
    return {"speed": 100 - 3 * row["flow"], "pressure": row["pressure"]}


CLUSTERS = {
    "unreachable": _unreachable,
    "undefined": _undefined,
    "private": _with_neighbour(privacy="epsilon=3"),
    "private with other flows": _alone(
        privacy="epsilon=3,alone", change=lambda row: row | {"flow": row["flow"] / 20}
    ),
    "waiting group": _alone(secure_aggregation=True),
    "other columns": _alone(change=_renamed),
    "other sizes": _alone(
        law=lambda power: 56 + 30 * (power - 56),
        change=lambda row: row | {"flow": 30 * row["flow"]},
    ),
    "other levels": _with_neighbour(law=lambda power: power + 15),
    "opposite laws": _with_neighbour(law=lambda power: 112 - power),
    "random targets": _with_neighbour(
        law=lambda power: np.random.default_rng(0).permutation(power)
    ),
}
