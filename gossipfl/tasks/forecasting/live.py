"""Forecasting on a running node."""

from collections.abc import Callable, Sequence
from shlex import quote
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve

from gossipfl.tasks.forecasting.energy import describe_day, forecast_attributes, is_energy, next_day
from gossipfl.tasks.live.entities import (
    DIAGNOSTIC,
    PERCENT,
    Entities,
    Values,
    finite,
    measured,
    percent,
    sensor,
)
from gossipfl.tasks.live.live_task import LiveTask, WriteTime
from gossipfl.tasks.live.predictions import Ahead, Prediction, reading
from gossipfl.tasks.live.targets import Targets

if TYPE_CHECKING:
    from gossipfl.answers.trained import TaskState, TrainedModel
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.tasks.live.predictor import Predictor, Setup

TOO_OLD: Final = "no forecast, because the newest reading is too old"
# An interval that has held fewer of the readings misleads more often than it helps.
HELD_MIN: Final = 0.5


class Live(LiveTask):
    """Shows the next hours, and how good earlier forecasts were.

    The model learns relative differences from the seasonal baseline, which is a good forecast by
    itself. On few rows, it can be better than a good model.
    """

    targets: Targets
    is_continuous = True  # forecasts are remembered, to be compared later
    predicts_rows = must_beat_constant = has_units = False
    tolerated_loss = 2.0
    state_key = "ranges"

    def find_targets(self, manifest: "Manifest") -> Targets:
        found = super().find_targets(manifest)
        # The reading of a meter is not what it adds in an hour.
        return evolve(found, measured=tuple({*found.names} - {*manifest.schema.increases}))

    def span_min_s(self) -> float:
        from gossipfl.tasks.forecasting.outline_proposal import ForecastOutlineProposer

        return ForecastOutlineProposer.span_min_s

    def open_predictor(self, setup: "Setup") -> "Predictor":
        from gossipfl.tasks.forecasting.predictor import Forecaster

        return Forecaster(setup)

    def stored_state(
        self, model: "TrainedModel", read: Callable[[str], Any], rounds: int
    ) -> "TaskState | None":
        from gossipfl.tasks.forecasting.past_errors import restore
        from gossipfl.tasks.live.predictor import KEPT

        schema = model.manifest.schema
        return restore(read(KEPT), schema).intervals(schema, rounds)

    def entities(self, topics: str) -> Entities:
        """The first sensor has the next hours as attributes."""
        name = f"Forecast {self.targets.names[0]}"
        unit = self.targets.units[0]
        steps = {"json_attributes_topic": f"{topics}/forecast"}
        day = {"unit_of_measurement": "kWh"} if is_energy(unit) else measured(unit)
        return {
            "forecast": sensor(name, "prediction_0", measured(unit) | steps),
            "next_day": sensor(f"{name}: next 24 hours", "next_day", day),
            "held": sensor(f"{name}: within range", "held", PERCENT | DIAGNOSTIC),
        }

    def entity_values(self, predictions: Sequence[Prediction]) -> Values:
        (found,) = predictions or (Prediction(target=""),)
        held = None if found.ahead is None else percent(found.ahead.held)
        return {"prediction_0": finite(found.value), "next_day": next_day(found), "held": held}

    def messages(self, predictions: Sequence[Prediction]) -> dict[str, str]:
        return {"forecast": forecast_attributes(predictions[0] if predictions else None)}

    @staticmethod
    def describe(prediction: Prediction, write_time: WriteTime) -> str:
        """Such as "about 14 kWh tomorrow; 0.8 kW now, 0.3 to 2.1 kW until Friday 14:00"."""
        ahead = prediction.ahead
        unit = f" {prediction.unit}".rstrip()
        if prediction.value is None:
            return TOO_OLD
        if ahead is None:  # viewers get only the outlook
            present = f"{reading(prediction.value)}{unit} now"
            return f"{prediction.outlook}; {present}" if prediction.outlook else present
        now, low, high = map(reading, (prediction.value, min(ahead.values), max(ahead.values)))
        until = write_time(ahead.times_s[-1] + ahead.step_s, "%A %H:%M")
        return f"{describe_day(prediction)}; {now}{unit} now, {low} to {high}{unit} until {until}"

    @staticmethod
    def doubt(prediction: Prediction) -> str:
        ahead = prediction.ahead
        if prediction.value is None:
            return TOO_OLD
        if ahead is not None and ahead.held is not None and ahead.held < HELD_MIN:
            return f"the forecast's range has held only {100 * ahead.held:.0f} % of the readings"
        return ""

    @staticmethod
    def score(prediction: Prediction) -> tuple[str, str] | None:
        share = prediction.ahead and prediction.ahead.beside_usual
        return (f"{100 * share:.0f} %", "of the seasonal baseline's error") if share else None

    @staticmethod
    def status_lines(prediction: Prediction, rows: str) -> list[tuple[str, str]]:
        """How good the forecasts of the last weeks were, and what they lack."""
        ahead = prediction.ahead
        assert ahead is not None
        lines = [("quality", describe_quality(ahead)), ("examples", rows)]
        if ahead.unknown:
            steps = f"{ahead.unknown} of the next {len(ahead.values)} steps"
            text = f"future values of the --known columns for {steps}: add them to the file"
            lines.append(("missing", text))
        if not prediction.unit:
            text = "none, but energy in kWh, Predbat, EMHASS and HAEO need one"
            option = f"--unit {quote(f'{prediction.target}=W')}"
            lines.append(("unit", f"{text}: create the cluster with {option}"))
        return lines


def describe_quality(ahead: Ahead) -> str:
    """How good the forecasts of the last weeks were, for `gossipfl status` and the page."""
    if ahead.beside_usual is None or ahead.held is None:
        return "unknown until the first forecast can be compared with readings"
    better = "" if ahead.beside_usual < 1 else ", so the model does not help"
    return (
        f"the forecast error is {100 * ahead.beside_usual:.0f} % of the error of the "
        f"seasonal baseline{better}; the {ahead.level:g} % prediction interval contained "
        f"{100 * ahead.held:.0f} % of the readings"
    )
