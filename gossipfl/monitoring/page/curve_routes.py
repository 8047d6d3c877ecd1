"""The route `/curves`: the readings of a machine, reduced to the points that a browser draws."""

import json
import math
import zlib
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from http import HTTPStatus
from typing import Any, Final

import attrs
import numpy as np
import trio
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.plain_words import SignalColumn, in_words, parse_signal_column, way_of
from gossipfl.data.cells.units import conversion
from gossipfl.data.cells.words import Names
from gossipfl.data.streaming.curves import Curves
from gossipfl.fleet.view import Limit, SensorView
from gossipfl.fleet.words import describe_record
from gossipfl.monitoring.page.messages import CHANGING, JSON, Request, Response, Routes, say
from gossipfl.tasks.expected_range import expected_range, hour_of
from gossipfl.tasks.live.deviations import compared, describe_change
from gossipfl.tasks.live.predictions import Episode, is_finding
from gossipfl.tasks.teaching.labels import Recognised

POINTS = 720
POINTS_MAX = 2000
# Points times columns. Many columns get fewer points, but at least POINTS_MIN.
CELLS_MAX = 40_000
POINTS_MIN = 100
SPAN_MAX_S: Final = 400 * DAY_S
TIME_MAX_S: Final = 1e11
# Significant digits, or as many of a column's spread if it is far from zero.
DIGITS: Final = 4
_GZIP: Final = 31  # window bits of zlib that select this format
# The curves of other kinds show what a row has added.
SHOWS_READINGS: Final = ("level", "state", "angle", "diagnostic")


@frozen(kw_only=True, eq=False)
class MachinePast:
    """recent: the last weeks, which show what is expected.  wanted: the requested rows.

    labelled: Unix times of the stretches that people have called faults.
    sensors: see `find_sensors`.
    """

    recent: Curves
    wanted: Curves
    episodes: Sequence[Episode] = ()
    faults: Sequence[Recognised] = ()
    labelled: Sequence[tuple[float, float]] = ()
    limits: Sequence[Limit] = ()
    sensors: Mapping[str, SensorView] = attrs.Factory(dict)


# (machine, since, until) -> None if there is no such machine
ReadPast = Callable[[str, float, float], Awaitable[MachinePast | None]]


def curve_routes(read: ReadPast, clock: Callable[[], float]) -> Routes:
    """A table for the page of a device. Without times in the query it shows the last day."""

    async def show(request: Request) -> Response:
        query = request.query
        now_s = clock()
        try:
            until_s = float(query.get("until", now_s))
            since_s = float(query.get("since", until_s - DAY_S))
            points = int(query.get("points", POINTS))
        except ValueError:
            return say(HTTPStatus.BAD_REQUEST, "since and until are Unix times, points a number")
        if not 0 <= since_s < until_s <= min(TIME_MAX_S, since_s + SPAN_MAX_S):
            return say(HTTPStatus.BAD_REQUEST, "until is after since, by at most 400 days")
        past = await read(query.get("name", ""), since_s, until_s)
        if past is None:
            return say(HTTPStatus.NOT_FOUND, "this device has no such machine")
        is_packed = "gzip" in request.headers.get("accept-encoding", "")

        def encode() -> bytes:
            found = describe_curves(past, since_s, until_s, min(max(points, 1), POINTS_MAX), now_s)
            body = json.dumps(found, separators=(",", ":")).encode()
            return zlib.compress(body, 4, _GZIP) if is_packed else body

        headers = (*CHANGING, *[("Content-Encoding", "gzip")] * is_packed)
        return Response(await trio.to_thread.run_sync(encode), JSON, headers=headers)

    return {("GET", "/curves"): show}


def describe_curves(
    past: MachinePast, since_s: float, until_s: float, points: int, now_s: float
) -> dict[str, Any]:
    """Point i has the rows that are nearest to `start_s + i * step_s`. None is a gap.

    Events, faults and alarms are those of all times, because the page lists them.
    """
    recent = past.recent
    curves = past.wanted.between(since_s, until_s)
    curves = curves if curves.names else recent.between(since_s, until_s)
    points = min(points, max(POINTS_MIN, CELLS_MAX // max(1, len(curves.names))))
    row_s = _row_step_s(curves.times if len(curves.times) > 2 else recent.times)
    step_s = row_s * math.ceil((until_s - since_s) / points / row_s)
    # Points stay in place while the page follows new rows.
    phase_s = float(curves.times[-1] % row_s) if len(curves.times) else 0.0
    start_s = math.floor((since_s - phase_s) / step_s) * step_s + phase_s
    count = round((until_s - start_s) / step_s) + 1
    times: NDArray[np.float64] = start_s + step_s * np.arange(count, dtype=np.float64)
    places = np.minimum(np.floor((curves.times - start_s) / step_s + 0.5), len(times) - 1)
    reduced = _reduce(curves, places.astype(np.int64), len(times), row_s / step_s)
    unusual: list[Episode | Recognised] = [*past.episodes, *past.faults]
    events = [(each.since_s, each.until_s or math.inf) for each in unusual]
    expected = expected_range(recent, [*events, *past.labelled])
    find = Names(curves.names).find
    limited = [(find(x.column) or find(without_unit(x.column)), x) for x in past.limits]
    sensors = find_sensors(curves, past.sensors)
    columns = []
    for place, name in enumerate(curves.names):
        lanes = {key: each[:, place] for key, each in reduced.items()}
        if name in recent.names:
            lanes |= _widest(expected[:, :, recent.names.index(name)], times, step_s)
        about = {"name": name, "unit": curves.units[place], "kind": curves.kinds[place]}
        rounded = _rounded(lanes)
        if curves.kinds[place] in SHOWS_READINGS:
            own = [limit for column, limit in limited if column == name]
            _add_alarms(rounded, own, start_s, step_s)
        sensor, newest = sensors.get(name, (None, None))
        if newest is None and len(curves.times):
            newest = float(curves.values[-1, place])
        present = {"newest": _exact(newest), "sensor": sensor and attrs.asdict(sensor)}
        columns.append(about | rounded | present)
    first_s, last_s = recent.times[[0, -1]].tolist() if len(recent.times) else (None, None)
    episodes = [*map(_describe_episode, past.episodes)]
    faults = [*map(attrs.asdict, past.faults)]
    limits = [_describe_limit(limit, now_s) | {"column": column} for column, limit in limited]
    return {
        **{"since_s": since_s, "until_s": until_s, "first_s": first_s, "last_s": last_s},
        **{"start_s": start_s, "step_s": step_s},
        **{"columns": columns, "episodes": episodes, "faults": faults, "limits": limits},
        "spectrograms": [*map(attrs.asdict, find_spectrograms(curves.names))],
    }


def _exact(value: float | None) -> float | None:
    """With all digits of a float32, because fewer can be on the other side of a limit."""
    return None if value is None or math.isnan(value) else float(f"{value:.7g}")


def _add_alarms(
    lanes: dict[str, list[float | None]], limits: Sequence[Limit], start_s: float, step_s: float
) -> None:
    """Widen the points of a column to the readings of its alarms.

    A recorded row has one value, so it lacks a peak that has lasted for seconds.
    """
    means = lanes["mean"]
    records = [record for limit in limits for record in limit.records if record]
    readings = [(each.value_s, each.value) for each in records]
    readings += [(each.extreme_s, each.extreme) for each in records]
    for time_s, value in readings:
        if time_s is None or value is None:
            continue
        place = math.floor((time_s - start_s) / step_s + 0.5)
        if not 0 <= place < len(means) or value == means[place]:
            continue
        for key, choose in (("min", min), ("max", max)):
            lane = lanes.setdefault(key, [*means])
            known = lane[place]
            lane[place] = value if known is None else choose(known, value)
        if means[place] is None:
            means[place] = value


def _describe_limit(limit: Limit, now_s: float) -> dict[str, Any]:
    texts = [
        describe_record(record, now_s, has_ended=until_s is not None)
        for (_, until_s), record in zip(limit.alarms, limit.records, strict=False)
    ]
    return attrs.asdict(limit) | {"texts": texts}


def _describe_episode(episode: Episode) -> dict[str, Any]:
    found = attrs.asdict(episode) | {"numbers": compared(episode.measured, episode.expected)}
    found["is_increase"] = episode.total is not None
    if episode.is_change:
        found["text"] = describe_change(episode.column, episode.way, is_lasting=episode.is_lasting)
    elif words := in_words(episode.column, way_of(episode.measured, episode.expected)):
        found["text"] = words
    return found | {"is_finding": True} if is_finding(episode.column) else found


def _row_step_s(times: NDArray[np.float64]) -> float:
    return max(0.001, round(float(np.median(np.diff(times))), 3)) if len(times) > 1 else 60.0


def _reduce(
    curves: Curves, places: NDArray[np.int64], points: int, share: float
) -> dict[str, NDArray[np.float64]]:
    """f64[points, columns] of each statistic.  share: of a point that one row covers."""
    used, starts = np.unique(places, return_index=True)
    found = {key: np.full((points, len(curves.names)), np.nan) for key in ("mean", "min", "max")}
    if len(used):
        values = curves.values
        has_value = ~np.isnan(curves.values)
        sums = np.add.reduceat(np.where(has_value, values, 0), starts, dtype=np.float64)
        counts = np.add.reduceat(has_value, starts, dtype=np.float64)
        found["mean"][used] = sums / np.where(counts > 0, counts, np.nan)
        found["min"][used] = np.fmin.reduceat(values, starts)
        found["max"][used] = np.fmax.reduceat(values, starts)
        for place in (at for at, kind in enumerate(curves.kinds) if kind == "angle"):
            turns = np.exp(1j * np.radians(np.nan_to_num(values[:, place]))) * has_value[:, place]
            mean = np.degrees(np.angle(np.add.reduceat(turns, starts))) % 360
            for each in found.values():
                each[used, place] = np.where(counts[:, place] > 0, mean, np.nan)
    # The rows of a logger jitter, so that one point gets two and the next none. That is no gap.
    if share > 0.5:
        lone = used[:-1][np.diff(used) == 2]
        is_near = np.diff(curves.times)[starts[1:] - 1] < 1.75 * _row_step_s(curves.times)
        lone = lone[is_near[np.diff(used) == 2]] if len(lone) else lone
        for each in found.values():
            each[lone + 1] = each[lone]
    return {"mean": found["mean"]} if len(used) == len(places) else found


def _widest(
    expected: NDArray[np.float64], times: NDArray[np.float64], step_s: float
) -> dict[str, NDArray[np.float64]]:
    """The range f64[2, 24] of one column over the hours of each point."""
    if np.isnan(expected).all():
        return {}
    shifts = np.linspace(-step_s / 2, step_s / 2, min(25, math.ceil(step_s / 3600) + 1))
    low, high = expected[:, hour_of(times + shifts[:, None])]
    return {"low": np.fmin.reduce(low), "high": np.fmax.reduce(high)}


def _rounded(lanes: dict[str, NDArray[np.float64]]) -> dict[str, list[float | None]]:
    known = lanes["mean"][~np.isnan(lanes["mean"])]
    spread = float(np.subtract(*np.quantile(known, (0.95, 0.05)))) if len(known) else 0.0
    size = spread or float(np.abs(known).max(initial=0)) or 1.0
    decimals = max(0, DIGITS - 1 - math.ceil(math.log10(size)))
    return {
        key: [
            None if math.isnan(value) else int(value) if value.is_integer() else value
            for value in np.round(each, decimals).tolist()
        ]
        for key, each in lanes.items()
    }


@frozen(kw_only=True)
class Spectrogram:
    """One channel of a microphone or an accelerometer, whose bands the page draws as one picture.

    place: the sensor and its channel, if they have names.
    bands: by ascending frequency.  totals: the level and the peak of the whole signal.
    """

    place: str
    bands: tuple[SignalColumn, ...]
    totals: tuple[SignalColumn, ...]


def find_spectrograms(names: Iterable[str]) -> list[Spectrogram]:
    """Those among these columns. A single band remains a curve."""
    by_place = defaultdict(list)
    for column in filter(None, map(parse_signal_column, names)):
        by_place[column.place].append(column)
    spectrograms = []
    for place, columns in by_place.items():
        bands = [column for column in columns if column.edges_hz]
        bands.sort(key=lambda band: band.edges_hz)
        totals = tuple(column for column in columns if not column.edges_hz)
        if len(bands) > 1:
            spectrograms.append(Spectrogram(place=place, bands=tuple(bands), totals=totals))
    return spectrograms


@frozen
class CurveSensor:
    """The sensor of a curve, whose present reading is newer than the last row.

    name: see `SensorView`.  factor, offset: from its unit to that of the curve.
    """

    name: str
    factor: float
    offset: float

    def convert(self, value: float) -> float:
        return value * self.factor + self.offset


def find_sensors(
    curves: Curves, sensors: Mapping[str, SensorView]
) -> dict[str, tuple[CurveSensor, float | None]]:
    """For the name of a curve: its sensor, and the present reading if that is a number or a switch.

    sensors: by the cluster's name of their column.
    """
    names = Names(curves.names)
    found = {}
    for column, sensor in sensors.items():
        name = names.find(column) or names.find(without_unit(column))
        if name is None:
            continue
        place = curves.names.index(name)
        scale = conversion(sensor.unit, curves.units[place])
        if scale is None or curves.kinds[place] not in SHOWS_READINGS:
            continue
        own = CurveSensor(sensor.name, *scale)
        is_number = sensor.value is not None and not isinstance(sensor.value, str)
        found[name] = own, own.convert(float(sensor.value or 0)) if is_number else None
    return found
