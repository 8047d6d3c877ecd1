"""A motor that starts and stops, and a model that forecasts that its readings stay as they are."""

from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.windows import Windowing
from gossipfl.tasks.anomaly_detection.features import changing, forecast_places
from gossipfl.tasks.anomaly_detection.fitting import fit_profile, normal_readings
from gossipfl.tasks.anomaly_detection.readings import scored_names
from gossipfl.tasks.anomaly_detection.scoring import ScoredBatch, score_inputs
from gossipfl.tasks.reading import propose_schema, read, read_inputs

Columns = dict[str, NDArray[Any]]
UTC: Final = FileFormat(time_zone="UTC")
START_S: Final = 1_800_000_000
WINDOWING: Final = Windowing(length=4, stride=1, horizon=1)
FAULT: Final = slice(300, 400)


def motor(rows: int, seed: int, *, cycles: bool = True, first: int = 0) -> Columns:
    """A row a minute. All readings follow the load, and the motor runs throughout FAULT."""
    rng = np.random.default_rng(seed)
    is_on = np.cumsum(rng.random(rows) < cycles / 50) % 2 == 0
    is_on[FAULT.start - 30 : FAULT.stop + 30] = True
    load = 1 + 0.1 * np.sin(np.arange(rows) / 13 + seed)
    sizes = {"current": 10, "pressure": 3, "flow": 40}
    found = {n: is_on * size * (load + rng.normal(0, 0.01, rows)) for n, size in sizes.items()}
    time = (START_S + 60 * (first + np.arange(rows))).astype("datetime64[s]")
    return {"time": time, **found, "switch": is_on.astype(int), "leak": np.zeros(rows)}


def fridge(rows: int, seed: int, *, first: int = 0) -> Columns:
    """A compressor that rests for 12 to 20 rows, a vibration, and sensors with joint peaks."""
    rng = np.random.default_rng(seed)
    lengths = rng.integers([6, 12], [11, 21], (rows, 2)).reshape(-1)
    is_on = np.repeat(np.arange(len(lengths)) % 2 == 0, lengths)[:rows]
    power = np.where(is_on, rng.normal(120, 3, rows), rng.normal(2, 0.3, rows))
    peaks = (rng.random(rows) < 0.03) * rng.uniform(8, 12, rows)
    sensors = {name: peaks + rng.normal(5, 0.3, rows) for name in ("left", "middle", "right")}
    time = (START_S + 60 * (first + np.arange(rows))).astype("datetime64[s]")
    return {"time": time, "power": power, "hum": rng.normal(0, 1, rows), **sensors}


def home(days: int, seed: int) -> Columns:
    """A row every five minutes from midnight on. Large loads only come during the day."""
    rng, rows = np.random.default_rng(seed), np.arange(288 * days)
    is_used = (rows % 288 > 84) & (rows % 288 < 264) & (rng.random(len(rows)) < 0.15)
    power = rng.normal(150, 20, len(rows)) + is_used * rng.uniform(500, 2000, len(rows))
    time = (START_S // 86_400 * 86_400 + 300 * rows).astype("datetime64[s]")
    return {"time": time, "power": power}


def sump(rows: int, seed: int) -> Columns:
    """A pump that runs for two or three of 300 rows."""
    rng, since = np.random.default_rng(seed), (np.arange(rows) - 20) % 300
    is_on = since < 2 + np.arange(rows) // 300 % 2
    time = (START_S + 60 * np.arange(rows)).astype("datetime64[s]")
    return {"time": time, "power": np.where(is_on, 400, 2) * rng.normal(1, 0.015, rows)}


def write(path: Path, columns: Columns, mode: str = "w") -> Path:
    def text(values: NDArray[Any]) -> list[str]:
        if values.dtype.kind != "f":
            return [str(each) for each in values]
        return ["" if np.isnan(each) else f"{each:.3f}" for each in values]

    lines = [",".join(row) for row in zip(*map(text, columns.values()), strict=True)]
    with path.open(mode) as file:
        file.write("\n".join([",".join(columns)] * (not file.tell()) + lines) + "\n")
    return path


def schema_of(path: Path, **choices: Any) -> Schema:
    return propose_schema(path, ("y",), WINDOWING, Choices(anomalies="auto", **choices), UTC).schema


def staying(schema: Schema) -> TrainedModel:
    """It needs no training, and follows each fault at once."""
    manifest = Manifest(cluster="motors", schema=schema, layers=(), standardise="none")
    weights = np.zeros((schema.values, schema.inputs), np.float32)
    newest = schema.inputs - schema.width + forecast_places(schema)
    weights[np.arange(schema.values), newest] = ~changing(schema)
    return TrainedModel(manifest, np.append(weights, np.zeros(schema.values, np.float32)), None)


def learn(path: Path, roles: dict[str, str] | None = None, **choices: Any) -> TrainedModel:
    """A model that knows what is normal in this file."""
    schema = schema_of(path, **choices)
    model, rows = staying(schema), read(path, schema=schema, given=UTC)
    profile = fit_profile(model, rows, None, readings=normal_readings(schema, rows, named=roles))
    return attrs.evolve(model, state=profile)


def score_rows(model: TrainedModel, path: Path) -> ScoredBatch:
    return score_inputs(model, read_inputs(path, model.manifest.schema, UTC, None))


def blamed(model: TrainedModel, path: Path) -> NDArray[np.str_]:
    """For each row of the file: the column that makes it unusual, or ""."""
    scored, names = score_rows(model, path), np.array(scored_names(model.manifest.schema))
    found = np.zeros(len(path.read_text().splitlines()) - 1, names.dtype)
    found[scored.rows] = np.where(scored.scores.is_anomaly, names[scored.scores.column], "")
    return found
