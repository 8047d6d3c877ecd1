"""The lines of `gossipfl status` about addresses, sensors and the recording."""

import time
from typing import Final

from gossipfl.cli.output.moments import describe_moment
from gossipfl.common.durations import describe_duration
from gossipfl.common.listing import count_of, first_names
from gossipfl.fleet.status import LiveStatus, MachinesStatus, RecordingStatus
from gossipfl.fleet.view import AddressView, SensorView

# `--json` has more.
SENSORS_MAX: Final = 30
BRIEF_SENSORS: Final = 2
_NOTHING: Final = "nothing yet, because the rule must match exactly one sensor or class"


def live_lines(watched: MachinesStatus) -> list[tuple[str, str]]:
    """Labels and texts. A node with files has none."""
    if (live := watched.live) is None:
        return []
    lines = [_sensor(each) for each in live.sensors[:SENSORS_MAX]]
    count, names = missing_sensors(live)
    if len(live.sensors) > SENSORS_MAX:
        lines.append("add --json to see the other sensors")
    return [
        *(("source", _source(each.view, watched)) for each in live.sources),
        *([("missing", f"{count}: {first_names(names, 5)}")] if names else []),
        ("sensors", "\n".join(lines) or "none so far"),
        *(("watches", f"{rule}: {name or _NOTHING}") for rule, name in live.limits.items()),
        ("recording", _recording(live.recording)),
    ]


def brief_live_lines(watched: MachinesStatus) -> list[tuple[str, str]]:
    """Like `live_lines`, but all sensors with a valid reading share one line."""
    if (live := watched.live) is None:
        return []
    lost = [source.view for source in live.sources if not source.view.connected]
    lines = [("source", _source(source, watched)) for source in lost]
    count, names = missing_sensors(live)
    if names:
        lines.append(("missing", f"{count}: {first_names(names, 5)}"))
    well = [sensor for sensor in live.sensors if sensor.is_recorded and sensor.value is not None]
    readings = first_names([f"{sensor.name}: {sensor.text}" for sensor in well], BRIEF_SENSORS)
    if well or not names:
        lines.append(("sensors", readings or "none so far"))
    idle = (rule for rule, name in live.limits.items() if not name)
    return lines + [("watches", f"{rule}: {_NOTHING}") for rule in idle]


def missing_sensors(live: LiveStatus) -> tuple[str, list[str]]:
    """The recorded sensors without a valid reading: their share in words, and their names."""
    recorded = [each for each in live.sensors if each.is_recorded]
    names = [each.name for each in recorded if each.value is None]
    return f"{len(names)} of {len(recorded)} sensors", names


def _source(source: AddressView, watched: MachinesStatus) -> str:
    text = f"{source.address}: {source.text}"
    is_said = any(text in each.value.problem for each in watched.problems)
    return f"{source.address}: not connected" if is_said and not source.connected else text


def _sensor(sensor: SensorView) -> str:
    text = f"{sensor.name}: {sensor.text}"
    if sensor.reading_s is not None:
        age = describe_duration(time.time() - sensor.reading_s)
        is_expired = sensor.value is None and sensor.text == "no reading"
        text += f" for {age}" if is_expired else f", {age} ago"
    return text + ("" if sensor.is_recorded else " (not recorded)")


def _recording(recording: RecordingStatus) -> str:
    rows = recording.rows
    step = f"one row every {recording.row_s:g} s"
    if recording.model_row_s not in (None, recording.row_s):
        step += f" (the model expects one every {recording.model_row_s:g} s)"
    if not rows or recording.first_s is None:
        return f"no rows yet; {step}, stored in {recording.folder}"
    since = describe_moment(recording.first_s)
    return f"{count_of(rows, 'row')} since {since}; {step}, stored in {recording.folder}"
