"""No reading escapes: not between the steps of a model, at the start of a file or after a pause."""

import io

import numpy as np
import pytest

from gossipfl.tasks.output import Output
from gossipfl.tasks.predictions import Stream
from gossipfl.tasks.registry import task_of
from tests.tasks.anomaly_detection.detectors.motor import START_S, UTC, learn, motor, write
from tests.tasks.anomaly_detection.online.test_readings import Motor


def faster(rows: int, first: int = 0):
    """Three rows a minute."""
    found = {name: np.repeat(each, 3) for name, each in motor(rows, 2, cycles=False).items()}
    seconds = START_S + 60 * first + 20 * np.arange(3 * rows)
    return found | {"time": seconds.astype("datetime64[s]")}


@pytest.mark.long
@pytest.mark.parametrize("is_pipe", [False, True])
def test_each_spike_gets_its_own_line(tmp_path, is_pipe):
    model, later = learn(write(tmp_path / "normal.csv", motor(1500, 1))), faster(80)
    later["time"][150:] += np.timedelta64(1, "D")
    spikes = [0, 100, 153, 239]
    later["flow"][spikes] = 150
    path, printed, notes = write(tmp_path / "later.csv", later), io.StringIO(), []
    task, output = task_of(model.manifest.schema), Output(file=printed, note=notes.append, now_s=0)
    if is_pipe:
        task.printer(model, output).predict_stream(
            Stream(iter(path.read_text().splitlines(True)), "-"), UTC
        )
    else:
        task.printer(model, output).predict_file(task.builder, path, UTC)
    rows = [line.split(",") for line in printed.getvalue().splitlines()[1:]]
    assert [(int(row[0]) - 2, row[3]) for row in rows if row[1] == "yes"] == [
        (spike, "flow") for spike in spikes
    ]
    assert "between the model's steps" in notes[-1]
    assert is_pipe or f"no line for {240 - len(rows)} rows" in notes[-1]


def test_a_node_reports_a_spike_between_its_steps_with_its_time(tmp_path):
    device = Motor(tmp_path, motor(1500, 1))
    device.run(30)
    later = faster(20, device.count)
    later["flow"][10] = 150
    write(device.log, later, "a")
    device.count += 20
    assert device.look().label == "normal"
    event = device.condition.events.known[-1]
    assert event.since_s == event.until_s == later["time"][10].astype(int)
    assert device.condition.columns[event.cause] == "flow"
    assert event.expected == pytest.approx(40, abs=8)
