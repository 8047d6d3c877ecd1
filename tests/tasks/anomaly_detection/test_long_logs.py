"""A long log takes bounded memory, and gives the answers of all its rows."""

import itertools

import attrs
import numpy as np
import pytest

from gossipfl.data.cleaning.timeline import order_all
from gossipfl.data.format import PLAIN
from gossipfl.data.schema import Schema
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.table import Column, Table, number_column
from gossipfl.data.windows import Windowing
from gossipfl.tasks.anomaly_detection import long_logs
from gossipfl.tasks.forecasting import readings as forecasting
from gossipfl.tasks.forecasting.builder import table_series
from gossipfl.tasks.registry import task_of

FIRST_S, ROWS, WINDOW = 1_770_000_000, 6000, 4
COUNTER = Schema(
    columns=("count",),
    target="count",
    anomalies="levels",
    windowing=Windowing(length=WINDOW, horizon=1),
)


@pytest.fixture(autouse=True)
def short_limits(monkeypatch):
    monkeypatch.setattr(long_logs, "ROWS_MAX", 1000)
    monkeypatch.setattr(long_logs, "STRETCH_ROWS", 100)


def table_of(times: np.ndarray, values: np.ndarray) -> Table:
    clock = Column(name="time", kind="times", values=times.astype(float), utc=True)
    columns = clock, number_column("value", values)
    return Table(source="log", columns=columns, lines=np.arange(len(times)) + 2)


@pytest.mark.parametrize("has_times", [True, False])
def test_windows_of_a_sample_come_from_the_whole_log_and_span_no_gap(tmp_path, has_times):
    def lines(start: int, stop: int) -> str:
        return "".join(f"{FIRST_S + 10 * n}," * has_times + f"{n}\n" for n in range(start, stop))

    path = tmp_path / "log.csv"
    path.write_text("time," * has_times + "count\n" + lines(0, ROWS))
    file = GrowingFile(path, task_of(COUNTER).builder)
    rows = file.read(path.stat().st_size).dataset
    counts = np.column_stack([rows.features, rows.targets])
    assert 900 < len(rows) <= 1000
    assert (np.diff(counts) == 1).all()
    assert (counts.min(), counts.max()) == (0, ROWS - 1)
    assert np.histogram(counts[:, 0], 5)[0].min() > 150
    assert "1,000 rows from all parts of the 6,000 show what is normal" in rows.notes
    assert len(task_of(COUNTER).builder.read_examples(path).dataset) == ROWS - WINDOW
    with path.open("a") as log:
        log.write(lines(ROWS, ROWS + 50))
    assert file.read_on().dataset.targets.ravel().tolist() == [*range(ROWS, ROWS + 50)]


def test_the_sample_of_a_faster_logger_has_as_many_windows(tmp_path):
    path = tmp_path / "log.csv"
    path.write_text("time,count\n" + "".join(f"{FIRST_S + n},{n}\n" for n in range(2 * ROWS)))
    schema = attrs.evolve(COUNTER, step_s=5.0, kinds=[("count", "level")])
    assert 900 < len(task_of(schema).builder.read_examples(path, to_learn=True).dataset) <= 1000


def test_parts_cover_each_row_once_and_end_where_no_row_is_late():
    times = FIRST_S + 10.0 * np.arange(ROWS)
    times[[1490, 1510]] = times[[1510, 1490]]
    parts = list(long_logs.parts(*order_all(table_of(times, times % 7)), COUNTER))
    edges = [(rows.start + before, rows.stop) for rows, before in parts]
    assert (edges[0][0], edges[-1][1]) == (0, ROWS)
    assert all(a[1] == b[0] for a, b in itertools.pairwise(edges))
    assert (1000, 2000) in edges
    assert max(rows.stop - rows.start for rows, _ in parts) <= 1100


@pytest.mark.parametrize("kind", ["level", "amount", "total"])
def test_merged_rows_of_a_fast_logger_give_the_same_history(monkeypatch, kind):
    rng = np.random.default_rng(0)
    seconds = 30.0 * np.arange(4 * 2880)
    values = 5 + np.sin(seconds * 2 * np.pi / 86_400) + 4 * (rng.random(len(seconds)) < 0.1)
    values = np.cumsum(values) if kind == "total" else values
    kept = (seconds < 90_000) | (seconds >= 108_000)
    table = table_of(FIRST_S + seconds[kept], values[kept])
    schema = Schema(
        columns=("value",),
        target="value",
        ahead=48,
        step_s=1800.0,
        windowing=Windowing(horizon=1),
        increases=("value",) * (kind == "total"),
        kinds=[("value", kind)],
    )
    exact = table_series(table, schema, PLAIN)
    monkeypatch.setattr(forecasting, "EXACT_ROWS", 1000)
    timeline, _ = forecasting.merged_rows(order_all(table)[0], 1800.0, {"value": kind})
    assert len(timeline.table) < len(table) / 3
    merged = table_series(table, schema, PLAIN)
    assert merged.first == exact.first
    np.testing.assert_allclose(merged.values, exact.values, rtol=0.01)
    np.testing.assert_array_equal(merged.rows[-10:], exact.rows[-10:])
