"""Each function, and each start of a node, parses its file once."""

import datetime as dt
import tempfile
import threading
import time
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.data.readers.shared_parses import SharedParses
from gossipfl.monitoring.alarms.readings import Readings
from gossipfl.node import device
from gossipfl.node.offering import Offering
from tests.data import sheets
from tests.data.parses import count_parsed

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:the model leaves out meter")]
ROWS = 4000
PATIENCE_S = 120


@pytest.fixture
def log(tmp_path):
    rng = np.random.default_rng(0)
    flow = rng.normal(20, 3, ROWS).round(2)
    columns = {
        "time": [dt.datetime(2025, 3, 1) + dt.timedelta(minutes=10 * row) for row in range(ROWS)],
        "flow": flow.tolist(),
        "air": rng.normal(10, 3, ROWS).round(2).tolist(),
        "firmware": [7] * ROWS,
        "meter": (5000 + flow.cumsum() / 100).round(3).tolist(),
        "stage": (flow > 20).astype(int).tolist(),
        "pump": ["north" if row < ROWS // 2 else "south" for row in range(ROWS)],
        "power": (3 * flow + rng.normal(size=ROWS)).round(2).tolist(),
    }
    sheets.write_text(tmp_path / "log.csv", columns)
    return tmp_path / "log.csv"


@pytest.mark.parametrize(
    "call",
    [
        lambda log: gossipfl.train(log, target="power", epochs=1),
        lambda log: gossipfl.train(log, target="stage", epochs=1),
        lambda log: gossipfl.train(log, target="power", kind={"meter": "total"}, epochs=1),
        lambda log: gossipfl.train(log, target="power", ahead=2, epochs=1),
        lambda log: gossipfl.compare_devices(log, group="pump", target="power", rounds=1),
        lambda log: gossipfl.simulate(log, target="power", nodes=2, rounds=1),
        lambda log: gossipfl.replay(log.parent.glob("*.csv")),
    ],
    ids=["train", "numbered classes", "a total", "forecast", "compare", "simulate", "replay"],
)
@pytest.mark.filterwarnings("ignore:.*not scored")
def test_a_function_parses_its_file_once(log, call, monkeypatch):
    parsed = count_parsed(monkeypatch)
    call(log)
    assert parsed.count(ROWS) == 1
    assert sum(parsed) < 2 * ROWS


def test_a_model_parses_a_file_once_to_predict_and_once_to_evaluate(log, monkeypatch):
    model = gossipfl.train(log, target="power", epochs=1)
    parsed = count_parsed(monkeypatch)
    model.predict(log)
    model.evaluate(log)
    assert parsed == [ROWS, ROWS]


def returned(monkeypatch, owner, name):
    """An event that is set when this asynchronous method has returned."""
    event = threading.Event()
    method = getattr(owner, name)

    async def noting(*arguments, **options):
        result = await method(*arguments, **options)
        event.set()
        return result

    monkeypatch.setattr(owner, name, noting)
    return event


@pytest.fixture
def settings(log):
    # Shorter than tmp_path: the names of sockets are bounded.
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as state:
        local = {"listen": "127.0.0.1:0", "mdns": False}
        yield {"state": Path(state), "data": log, "target": "power", "alarm": ["air > 40"], **local}


def test_a_node_parses_its_file_once_at_its_first_start_and_at_a_restart(settings, monkeypatch):
    monkeypatch.setattr(device, "TIDY_S", 10 * PATIENCE_S)
    parsed = count_parsed(monkeypatch)
    readers = [returned(monkeypatch, Readings, "look"), returned(monkeypatch, Offering, "outline")]
    for _ in range(2):
        with gossipfl.Node(**settings):
            assert all(reader.wait(PATIENCE_S) for reader in readers)
        assert parsed == [ROWS]
        for each in (parsed, *readers):
            each.clear()


def test_a_running_node_frees_the_parsed_columns(settings, monkeypatch):
    monkeypatch.setattr(device, "TIDY_S", 0.0)
    owners = set()
    keep = SharedParses.keep
    monkeypatch.setattr(SharedParses, "keep", lambda own, *x: owners.add(own) or keep(own, *x))
    with gossipfl.Node(**settings):
        (owner,) = owners
        end_s = time.monotonic() + PATIENCE_S
        while owner.is_open and time.monotonic() < end_s:
            time.sleep(0.05)
        assert not owner.is_open
