"""Runs a command of gossipfl, and notes in which rows of a replay each detector was in alarm.

    python -m scripts.bench.subjects.anomaly_detection.healthy.tracing FILE replay ...

FILE gets the Unix times of these rows as JSON, by machine and detector. The events do not change.
"""

import json
import sys
from collections import defaultdict
from copy import deepcopy
from pathlib import Path
from typing import Final
from unittest.mock import patch

from gossipfl.answers.trained import TrainedModel
from gossipfl.cli.main import main
from gossipfl.lab.replay.machine import ReplayedMachine
from gossipfl.tasks.anomaly_detection.detectors.scorer import Scorer
from gossipfl.tasks.anomaly_detection.online.events import ScoredRow
from gossipfl.tasks.anomaly_detection.online.stretch import ScoredStretch
from scripts.bench.subjects.anomaly_detection.muting import PARTS, muted

_ALL_PARTS: Final = frozenset[str]().union(*PARTS.values())


def alarm_times(stretch: ScoredStretch) -> dict[str, list[float]]:
    """The new rows in which each detector alone is in alarm, if all together are in any."""
    rows = stretch._rows
    if stretch._profile.readings is None or not stretch.scores.is_anomaly[rows.places].any():
        return {}
    times = {}
    for detector, parts in PARTS.items():
        profile = muted(stretch._profile, _ALL_PARTS - set(parts))
        scorer = Scorer(profile, deepcopy(stretch._before))
        scores = scorer.scores(stretch._errors, rows.measured.lanes, rows.measured.whole)
        times[detector] = rows.times[scores.is_anomaly[rows.places]].tolist()
    return times


def run_traced(output: Path) -> None:
    alarms: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    judge = ReplayedMachine.judge
    telling = ScoredStretch.telling

    def traced_judge(machine: ReplayedMachine, model: TrainedModel, rounds: int) -> None:
        def traced_telling(stretch: ScoredStretch) -> list[ScoredRow]:
            if stretch._rows.times[-1] >= machine.log.start_s:
                for detector, times in alarm_times(stretch).items():
                    alarms[machine.name][detector] += times
            return telling(stretch)

        with patch.object(ScoredStretch, "telling", traced_telling):
            judge(machine, model, rounds)

    try:
        with patch.object(ReplayedMachine, "judge", traced_judge):
            main()
    finally:
        output.write_text(json.dumps(alarms))


if __name__ == "__main__":
    run_traced(Path(sys.argv.pop(1)))
