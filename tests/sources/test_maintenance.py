"""Rows of a maintenance window reach no model, at any start."""

from datetime import datetime
from zoneinfo import ZoneInfo

from gossipfl.config import build_config
from gossipfl.data.schema import Schema
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.maintenance import MaintenanceFile
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import read_rows


def test_rows_in_local_time_are_left_out_of_training_and_validation(tmp_path):
    log, state = tmp_path / "log.csv", tmp_path / "state"
    rows = (f"2027-01-15 {n // 60:02}:{n % 60:02}:00,{n},{n % 7}" for n in range(180))
    log.write_text("\n".join(["time,x,y", *rows, ""]))
    config = build_config({"state": str(state), "time_zone": "Europe/Berlin"}, "test")
    start_s = datetime(2027, 1, 15, 1, tzinfo=ZoneInfo("Europe/Berlin")).timestamp()
    state.mkdir(0o700)
    MaintenanceFile(state, "").save([(start_s, start_s + 3600)])
    source = Source(log, Schema(columns=["x"], target="y"), config.format)
    readings = read_rows(source, config, b"seed", Observer()).readings
    found = {x for each in (readings.train, readings.held_back) for x in each.features[:, 0]}
    assert found == {*range(60), *range(120, 180)}
