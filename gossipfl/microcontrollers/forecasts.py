"""The cluster of chips that forecast their own sensor."""

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.data.windows import Windowing
from gossipfl.learning.settings import TrainingSettings


def forecast_manifest(name: str, forecast: ChipForecast, seed: int = 0) -> Manifest:
    """Its settings are tuned with `scripts/bench/firmware --temperatures`.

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
