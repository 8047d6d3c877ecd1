"""The cluster of chips that forecast their own sensor."""

from typing import Final

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.data.windows import Windowing
from gossipfl.learning.settings import TrainingSettings

_UNSUITED: Final[dict[ColumnKind, str]] = {
    "angle": "an angle. Angles wrap round, but chips take 359° and 1° to be far apart, so the "
    "forecast and its errors will be wrong. Forecast the sine and the cosine instead, or the "
    "wind's east and north components, each on a chip in a cluster of its own.",
    "total": "a meter's total. A total leaves every range or restarts at 0, and chips leave out "
    "readings beyond the range. If it is one, forecast the power, the flow or the amount per "
    "interval instead.",
    "state": "a switch or a mode. Chips predict numbers between its states, and take its changes "
    "for faulty readings. If it is one, forecast the share of the last hour in a state instead.",
}


def unsuited_warning(sensor: str, kind: ColumnKind) -> str | None:
    """Why the forecast does not suit a sensor of this kind, and what to do. None if it does."""
    return f"{sensor} seems to be {_UNSUITED[kind]}" if kind in _UNSUITED else None


def forecast_manifest(name: str, forecast: ChipForecast, seed: int = 0) -> Manifest:
    """Its settings are tuned with `scripts/bench/microcontrollers --temperatures`.

    Chips scale their examples themselves, so one linear model suits a room and a boiler. At first
    it predicts almost no change, which is "the same as now".
    """
    return Manifest(
        cluster=name,
        schema=Schema(
            columns=(forecast.sensor,),
            target=forecast.sensor,
            recipe=(ColumnRule(unit=forecast.unit),),
            target_units=(forecast.unit,),
            windowing=Windowing(horizon=1),
            chip_forecast=forecast,
        ),
        standardise="none",
        layers=(),
        loss="huber",
        first_scale=0.01,
        keep_ratio=1.0,
        seed=seed,
        training=TrainingSettings(
            learning_rate=0.05, batch_size=16, local_steps=5, weight_decay=0.01, clip_norm=2.0
        ),
    )
