"""Evaluates the alarms of simulated nodes."""

from collections.abc import Sequence
from statistics import fmean
from typing import Any

import attrs

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.evaluation import evaluate_events
from gossipfl.tasks.anomaly_detection.fitting import fit_profile, normal_readings
from gossipfl.tasks.task import table_file
from gossipfl.tasks.trial import Found, Trial


class AlarmTrial(Trial):
    """Compares alarms with the known events of a file, if it has any."""

    key = "anomalies"

    def usable(self, model: TrainedModel) -> TrainedModel:
        readings = normal_readings(model.manifest.schema, self.readings)
        profile = fit_profile(model, self.readings, self.held, readings=readings)
        return attrs.evolve(model, state=profile)

    def __call__(self, model: TrainedModel) -> dict[str, Any]:
        model = self.usable(model)
        file = table_file(self.test or self.data)
        report = evaluate_events(model, file, self.given, needs_events=False)
        in_alarm = report.unusual / report.normal if report.normal else 0.0
        return attrs.asdict(report) | {"in_alarm": in_alarm, "is_test": self.test is not None}

    @staticmethod
    def lines(found: Found, schema: Schema) -> list[str]:
        learnt = "rows of --data, which nodes have learnt as normal (name other rows with --test)"
        rows = "test rows" if found["is_test"] else learnt
        return [
            f"alarms on {found['samples']:,} {rows}:",
            f"median node: {_alarms(found)}",
            f"worst node: {_alarms(found['worst'])}",
        ]

    @staticmethod
    def cells(runs: Sequence[Found]) -> dict[str, str]:
        share, found, events = (
            fmean(each[key] for each in runs) for key in ("in_alarm", "found", "events")
        )
        known = {"events found": f"{found:.3g} of {events:.3g}"} if events else {}
        return {"in alarm": f"{share:.1%}", **known}


def _alarms(found: Found) -> str:
    if not found["events"]:
        return f"{found['in_alarm']:.1%} of the rows in alarm"
    return (
        f"found {found['found']} of {found['events']} events, false alarms: {found['false']}, "
        f"{found['in_alarm']:.1%} of the normal rows in alarm"
    )
