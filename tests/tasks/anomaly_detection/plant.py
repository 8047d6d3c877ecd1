"""A cooling plant with a row every 15 minutes, whose days are never quite alike."""

from pathlib import Path
from typing import Any, Final

import msgpack
import numpy as np

from gossipfl.sources.source import Source
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.reading import read
from gossipfl.tasks.sensitivity import Sensitivity
from tests.tasks.anomaly_detection.detectors.motor import UTC, Columns, schema_of, staying, write

DAY: Final = 96  # rows
DAY_S: Final = 86_400
START_S: Final = 1_800_000_000 // DAY_S * DAY_S


def plant(first: int, count: int, seed: int = 0, **added: Any) -> Columns:
    """added: to each column. Other columns follow the weather and the set point."""
    rows = first + np.arange(count)
    noise = np.array([np.random.default_rng([seed, row]).normal(size=5) for row in abs(rows)]).T
    days = np.sin(rows / DAY * 1.9 + seed) + np.sin(rows / DAY * 0.83)
    outdoor = 15 + 4 * np.sin(rows / DAY * 2 * np.pi) + days + added.pop("outdoor", 0)
    setpoint = np.full(count, 6.0) + added.pop("setpoint", 0)
    load = 1 + 0.2 * np.sin(rows / 5.3)
    found = {
        "outdoor": outdoor + 0.05 * noise[0],
        "setpoint": setpoint,
        "water": setpoint + 0.1 * noise[1],
        "power": 20 + 2 * outdoor + 0.4 * noise[2],
        "flow": 40 * load + 0.3 * noise[3],
        "pressure": 3 * load + 0.02 * noise[4],
        "running hours": 8000.0 + rows // 200,
    }
    found = {name: values + added.get(name, 0) for name, values in found.items()}
    return {"time": (START_S + 900 * rows).astype("datetime64[s]"), **found}


class Plant:
    """A machine whose learning phase is over.  days: of its history, unless that is given."""

    def __init__(
        self,
        log: Path,
        days: float = 10,
        seed: int = 0,
        history: Columns | None = None,
        **settings: Any,
    ) -> None:
        history = history or plant(0, int(days * DAY), seed)
        self.log, self.count, self._seed = log, len(history["time"]), seed
        self.seen: dict[int, dict] = {}
        self.changed: list[dict] = []
        self.model = staying(schema_of(write(log, history)))
        self.start(None, **settings)
        found = read(log, schema=self.model.manifest.schema, given=UTC)
        self.condition.learn(examples := Forecasts(found.features, found.targets), 1.0)
        self.condition.review(examples, self.count)
        self.look()

    def restart(self) -> None:
        """With only what a node has stored by now."""
        self._kept |= self.rows.effects.kept
        self.start(self._kept["anomalies"], self.rows.encode())

    def start(self, stored: Any, day: Any = None, **settings: Any) -> None:
        manifest = self.model.manifest
        kept = msgpack.unpackb(msgpack.packb({"anomalies": stored, "predictions": day}))
        self._kept = kept
        source = Source(self.log, manifest.schema, UTC)
        setup = Setup(manifest, source, kept, sensitivity=Sensitivity(**settings))
        self.backlog = setup.backlog
        self.backlog.is_open = True  # as with an alarm
        self.rows = live_task(manifest).open_predictor(setup)
        self.condition = self.rows.condition

    @property
    def now_s(self) -> float:
        return START_S + 900.0 * self.count

    def run(self, days: float, **added: Any) -> Prediction:
        return self.append(plant(self.count, round(days * DAY), self._seed, **added))

    def append(self, rows: Columns) -> Prediction:
        write(self.log, rows, "a")
        self.count += len(rows["time"])
        return self.look()

    def look(self) -> Prediction:
        self.rows.update(self.model.parameters, None, 1.0, 99, self.now_s)
        events, self.rows.effects.events = self.rows.effects.events, []
        self.seen |= {x["since_s"]: x for name, x in events if name == "anomaly.seen"}
        self.changed += [fields for name, fields in events if name == "anomaly.changed"]
        return self.rows.describe(self.now_s)[0]

    @property
    def blamed(self) -> list[str]:
        """The first column of each event that has been reported."""
        return [each["columns"].split(", ")[0] for _, each in sorted(self.seen.items())]
