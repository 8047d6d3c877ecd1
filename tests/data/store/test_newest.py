"""The newest example is the same as when the whole file is read."""

import attrs
import numpy as np
import pytest

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.text.appended import has_later_header
from gossipfl.data.readers.text.header import find_layout
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.store import ends
from gossipfl.data.store.recent import read_recent
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.reading import infer_schema, propose_schema, read_inputs
from gossipfl.tasks.registry import task_of

PLAIN = FileFormat()


def write_log(path, rows, last_label="on"):
    """A log with a row a minute, whose newest label can be missing."""
    rng = np.random.default_rng(1)
    values = rng.normal(20, 3, (rows, 2)).round(2)
    with path.open("w") as file:
        file.write("time;room temperature;outside;heating\n")
        for row, (room, outside) in enumerate(values):
            time = f"2025-01-{1 + row // 1440:02}T{row // 60 % 24:02}:{row % 60:02}:00Z"
            label = last_label if row == rows - 1 else ("on" if room < 20 else "off")
            file.write(f"{time};{room:.2f};{outside:.2f};{label}\n".replace(".", ","))


@pytest.mark.parametrize("length", [1, 5])
@pytest.mark.parametrize("label", ["on", ""])
def test_the_end_of_a_large_file_is_enough(tmp_path, monkeypatch, length, label):
    monkeypatch.setattr(ends, "HEAD_BYTES", 2000)
    path = tmp_path / "log.csv"
    write_log(path, 300, label)
    schema = propose_schema(path, ("heating",), Windowing(length=length, stride=length)).schema
    everything = read_inputs(
        path, attrs.evolve(schema, windowing=Windowing(length=length)), PLAIN, None
    ).values
    np.testing.assert_array_equal(
        read_recent(path, task_of(schema).builder, PLAIN, None).values[-1], everything[-1]
    )
    assert path.stat().st_size > 5000


def test_only_the_ends_of_a_large_file_are_read(tmp_path):
    path = tmp_path / "log.csv"
    write_log(path, 3000)
    schema = infer_schema(path, "heating")
    # Readings that nothing could read, between the first and the last rows.
    with path.open("a") as file:
        file.write("?\n" * (2 * ends.HEAD_BYTES))
        file.write("2025-03-01T00:00:00Z;21,5;3,25;\n" * 40_000)
    found = read_recent(path, task_of(schema).builder, PLAIN, None).values[-1]
    assert {21.5, 3.25} <= set(found.tolist())


def test_a_large_file_can_have_its_newest_row_first(tmp_path):
    path = tmp_path / "log.csv"
    write_log(path, 9000)
    header, *rows = path.read_text().splitlines()
    path.write_text("\n".join([header, *reversed(rows)]) + "\n")
    schema = infer_schema(path, "heating")
    newest = [float(cell.replace(",", ".")) for cell in rows[-1].split(";")[1:3]]
    assert read_recent(path, task_of(schema).builder, PLAIN, None).values[-1] == pytest.approx(
        newest
    )


def test_a_second_header_is_searched_below_the_first_row_or_a_given_byte(tmp_path):
    path, start = tmp_path / "log.csv", "Time zone: UTC\nTime,room\n1,20\n"
    path.write_text(start)
    layout = find_layout(start.splitlines(), "log.csv", ("room",), PLAIN)
    assert not has_later_header(path, layout)
    path.write_text(start + "Time,outside,room\n3,5,20\n")
    assert has_later_header(path, layout)
    assert has_later_header(path, layout, len(start + "Ti"))
    assert not has_later_header(path, layout, len(start + "Time,outside"))


def test_a_file_that_is_rewritten_in_place_is_searched_again(tmp_path, monkeypatch):
    monkeypatch.setattr(ends, "HEAD_BYTES", 2000)
    path, known = tmp_path / "log.csv", ends.Ends()
    write_log(path, 600)
    builder = task_of(infer_schema(path, "heating")).builder
    before = read_recent(path, builder, PLAIN, None, known).values[-1]
    header, *rows = (line.split(";") for line in path.read_text().splitlines())
    swapped = [[a, c, b, d] for a, b, c, d in (header, *rows[100:])]
    path.write_text("".join(";".join(cells) + "\n" for cells in (header, *rows[:100], *swapped)))
    np.testing.assert_array_equal(read_recent(path, builder, PLAIN, None, known).values[-1], before)


def test_a_log_of_changes_has_the_last_value_of_each_sensor(tmp_path, monkeypatch):
    monkeypatch.setattr(ends, "HEAD_BYTES", 2000)
    monkeypatch.setattr(ends, "LOG_BYTES", 6000)
    path = tmp_path / "history.csv"
    with path.open("w") as file:
        file.write("entity_id,state,last_changed\n")
        for hour in range(300):
            time = f"2025-01-{1 + hour // 24:02}T{hour % 24:02}:00:00.000Z"
            if hour % 50 == 0:
                file.write(f"sensor.door,{hour / 10},{time}\n")
            file.write(f"sensor.hall,{20 + hour % 3},{time}\n")
    choices = Choices(every_s=3600)
    schema = propose_schema(path, ("sensor.hall",), Windowing(), choices).schema
    everything = read_inputs(path, schema, PLAIN, None).values
    found = read_recent(path, task_of(schema).builder, PLAIN, None).values[-1]
    assert 25.0 in found
    assert path.stat().st_size > 12_000
    np.testing.assert_array_equal(found, everything[-1])


def test_a_line_that_is_being_written_is_left_out(tmp_path, monkeypatch):
    monkeypatch.setattr(ends, "HEAD_BYTES", 2000)
    path = tmp_path / "log.csv"
    write_log(path, 300)
    schema = infer_schema(path, "heating")
    before = read_recent(path, task_of(schema).builder, PLAIN, None).values[-1]
    with path.open("a") as file:
        file.write("2025-01-01T05:00:00Z;99,")
    np.testing.assert_array_equal(
        read_recent(path, task_of(schema).builder, PLAIN, None).values[-1], before
    )


def test_a_file_without_a_whole_example_is_refused(tmp_path):
    path = tmp_path / "log.csv"
    write_log(path, 100)
    schema = propose_schema(path, ("heating",), Windowing(length=10)).schema
    write_log(path, 9)
    with pytest.raises(TooFewRows, match="fewer rows than the 10"):
        read_recent(path, task_of(schema).builder, PLAIN, None)
    path.unlink()
    with pytest.raises(DataError, match="cannot read"):
        read_recent(path, task_of(schema).builder, PLAIN, None)


def test_the_header_can_follow_more_messages_than_the_first_part_holds(tmp_path, monkeypatch):
    monkeypatch.setattr(ends, "HEAD_BYTES", 2000)
    path = tmp_path / "log.csv"
    write_log(path, 900)
    builder = task_of(infer_schema(path, "heating")).builder
    newest = read_recent(path, builder, PLAIN, None).values[-1]
    path.write_text("warming up\n" * 400 + path.read_text())
    found = read_recent(path, builder, attrs.evolve(PLAIN, header=401), None).values[-1]
    np.testing.assert_array_equal(found, newest)
