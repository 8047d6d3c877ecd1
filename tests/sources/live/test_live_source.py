"""The columns of a cluster are found among the recorded ones, whenever they appear."""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.jobs.opening import open_job
from gossipfl.operator.definitions.proposing import propose
from gossipfl.sources.live import series
from gossipfl.sources.live.day import Day, day_name
from gossipfl.sources.live.driver import Sensor
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.live.source import RECENT
from gossipfl.sources.registry import open_source
from gossipfl.tasks.draft_options import corrected
from tests.sources.live.recorder_rig import START_S, Rig

CLASSES = {"target": "state", "classes": ("ok", "warm")}
SCHEMA = Schema(columns=("air", "fan"), **CLASSES)


@pytest.fixture
def rig(tmp_path, monkeypatch) -> Rig:
    return Rig(tmp_path, monkeypatch)


def read(source) -> list[list[float]]:
    arrivals = filter(None, map(source.read, source.fresh()))
    return [row for each in arrivals for row in each.dataset.features.tolist()]


async def test_a_node_waits_for_a_missing_column_and_names_it(rig, autojump_clock):
    async with rig.run() as recorder:
        manifest = Manifest(cluster="rooms", schema=SCHEMA)
        source = open_job(rig.config, manifest, b"key", rig.observer, {"": recorder}).source
        await rig.minute({"room2_air": 3})
        assert (read(source), source.refused) == ([], [])
        assert '--columns "fan=NAME"' in source.obstacle()
        with pytest.raises(DataError):
            source.stamps()
        await rig.minute({"room2_air": 4, "room2_fan": 900})
        assert (read(source)[-1], source.obstacle()) == ([4, 900], "")


@pytest.mark.parametrize(("columns", "fan"), [("fan=blower", 900), ("fan=", 0)])
async def test_the_owner_can_name_a_column_or_do_without_it(rig, autojump_clock, columns, fan):
    rig.flags["columns"] = [columns]
    async with rig.run() as recorder:
        source = open_source(rig.config, SCHEMA, recorder)
        for _ in range(2):
            await rig.minute({"air": 3, "blower": 900})
        assert (read(source), source.obstacle()) == ([[3, fan]] * 2, "")


async def test_an_earlier_log_with_labels_is_read_for_training(rig, autojump_clock):
    rig.card.mkdir()
    rows = "".join(f"2027-01-01 10:{n:02},{n},5,{SCHEMA.classes[n % 2]}\n" for n in range(40))
    (rig.card / "old.csv").write_text(f"time,air,fan,state\n{rows}")
    async with rig.run() as recorder:
        source = open_source(rig.config, SCHEMA, recorder)
        await rig.minute({"room2_air": 77, "room2_fan": 900})
        assert sorted(air for air, _ in read(source) + read(source)) == [*range(40), 77]
        recent = source.recent(*source.stamps(), None, lambda _: True, 100)
        assert recent.values.tolist() == [[77, 900]]


async def test_windows_of_predictions_reach_across_midnight(rig, autojump_clock):
    schema = Schema(columns=("air",), windowing=Windowing(length=4), **CLASSES)
    await trio.sleep(16 * 3600 - 300)
    async with rig.run() as recorder:
        source = open_source(rig.config, schema, recorder)
        for number in range(5):
            await rig.minute({"air": number})
        assert len([*recorder.folder.glob("*.csv")]) == 2
        recent = source.recent(*source.stamps(), None, lambda _: True, 100)
        assert recent.values[-1].tolist() == [1, 2, 3, 4]


async def test_training_examples_reach_across_days_also_after_late_history(rig, autojump_clock):
    schema = Schema(columns=("air",), windowing=Windowing(length=5, stride=1), **CLASSES)
    rig.flags["row_s"] = step_s = 8 * 3600

    async def fill(first: int, end: int) -> set[float]:
        """The last reading of each example that training gets then."""
        past = [(START_S + step_s * (n - 30), float(n)) for n in range(first, end)]
        await rig.feed.backfill({Sensor("air", holds=True): past}, past[0][0], past[-1][0] + step_s)
        return {row[-1] for row in read(source)}

    async with rig.run() as recorder:
        source = open_source(rig.config, schema, recorder)
        assert await fill(10, 20) == {*range(14, 20)}
        assert await fill(20, 25) >= {*range(20, 25)}
        assert await fill(0, 10) >= {*range(4, 14)}
        assert source.fresh() == []


def write_days(rig: Rig, header: str, days: range) -> None:
    """Days before the start, with 250 rows each. The first column counts them."""
    rig.card.mkdir(exist_ok=True)
    for day in days:
        times = [START_S + day * 86_400 + 60 * row for row in range(250)]
        cells = ",1" * (header.count(",") - 1)
        rows = "".join(f"{time_text(each)},{(each - START_S) // 60}{cells}\n" for each in times)
        (rig.card / day_name(times[0])).write_text(f"{header}\n{rows}")


async def test_a_start_reads_each_row_of_earlier_addresses_once(rig, autojump_clock):
    write_days(rig, "time,air [°C],fan", range(-6, -3))
    write_days(rig, "time,air [°C],fan,door", range(-3, 0))
    async with rig.run() as recorder:
        source = open_source(rig.config, SCHEMA, recorder)
        wanted = [day * 1440 + row for day in range(-6, 0) for row in range(250)]
        assert [air for air, _ in read(source)] == wanted
        await rig.minute({"air": 3, "fan": 900})
        assert read(source) == [[3, 900]]


@pytest.mark.parametrize(("row", "count"), [(-1, 1), (-2, 501)])
def test_days_are_read_again_unless_only_the_last_row_has_changed(rig, monkeypatch, row, count):
    monkeypatch.setattr(series, "GROWING_SCANS", 1)
    write_days(rig, "time,air,fan", range(-2, 0))
    source = open_source(rig.config, SCHEMA)
    assert len(read(source)) == 500
    path = max(rig.card.glob("day-*"))
    lines = path.read_text().splitlines()
    lines[row] += ".25"
    path.write_text("\n".join([*lines, f"{time_text(START_S - 86_400 + 60 * 250)},3,900", ""]))
    found = read(source)
    assert (len(found), found[-1]) == (count, [3, 900])


async def test_predictions_get_each_new_row_after_a_day_with_other_columns(rig, autojump_clock):
    write_days(rig, "time,air,door,fan", range(-1, 0))
    async with rig.run() as recorder:
        source = open_source(rig.config, SCHEMA, recorder)
        for air in range(3):
            await rig.minute({"fan": 900, "air": air})
            source.recent(*source.stamps(), None, lambda _: True, 100)
        day = Day.decode((source.path / RECENT).read_bytes())
    rows = [(cells["air"], cells["fan"]) for _, cells in day.lines()]
    assert rows[249:] == [("-1191", "1"), ("0", "900"), ("1", "900"), ("2", "900")]


async def test_a_start_counts_finished_days_without_reading_them(rig, autojump_clock, monkeypatch):
    write_days(rig, "time,air,fan", range(-5, 0))
    async with rig.run():
        await rig.minute({"air": 3})
    (rig.card / day_name(START_S - 86_400)).unlink()
    opened, read_bytes = [], Path.read_bytes
    monkeypatch.setattr(
        Path, "read_bytes", lambda path: opened.append(path.name) or read_bytes(path)
    )
    async with rig.run() as recorder:
        assert (recorder.rows // 250, recorder.first_s) == (4, START_S - 5 * 86_400)
        assert {name for name in opened if name.startswith("day-")} == {day_name(START_S)}


@pytest.mark.parametrize(("step_s", "rows"), [(10.0, 6), (0.0, 256)])
async def test_days_with_a_former_row_distance_are_left_out_if_it_matters(
    rig, autojump_clock, step_s, rows
):
    write_days(rig, "time,air,fan", range(-1, 0))
    rig.flags["row_s"] = 10.0
    async with rig.run() as recorder:
        await rig.minute({"air": 3, "fan": 900})
        source = open_source(rig.config, evolve(SCHEMA, step_s=step_s), recorder)
        assert len(read(source)) == rows


def test_forecasts_get_the_same_hours_from_days_that_are_read_together(rig, monkeypatch):
    rig.card.mkdir()
    for day in range(-16, 0):
        times = range(START_S // 86_400 * 86_400 + day * 86_400, START_S, 300)[:288]
        rows = "".join(f"{time_text(each)},{each // 300 % 97}\n" for each in times)
        (rig.card / day_name(times[0])).write_text(f"time,power\n{rows}")
    power = ColumnOutline(name="power", kind="level", form="number", share=1.0, known_s=2e6)
    offer = Outline(columns=(power,), rows=4608, step_s=300.0, span_s=2e6)
    options = corrected({}, {"target": ["power"], "ahead": 24})
    schema, found = propose("rooms", {"a": offer}, options).manifest.schema, []
    for count in (1, 6):
        monkeypatch.setattr(series, "FILES_MAX", count - 1)
        source = open_source(rig.config, schema)
        found.append([each.times for each in map(source.read, source.fresh()) if each])
    daily, together = found
    assert len(together) < len(daily)
    _, *later_hours = sorted({*np.concatenate(daily)})  # the first only lets a young node begin
    assert {*np.concatenate(together)} == {*later_hours}
