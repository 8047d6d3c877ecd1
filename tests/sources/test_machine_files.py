"""Several machines in files: their names, their rows and their offers."""

from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import Mock

import msgpack
import pytest
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.offer import BYTES_MAX, by_machine, decode_offer, encode_offer
from gossipfl.config import build_config
from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.data.dataset import mixed_rows
from gossipfl.data.readers.text import reader
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, DataError, RemoteProtocolError
from gossipfl.jobs.opening import open_job
from gossipfl.node.offering import Offering
from gossipfl.operator.definitions.proposing import propose
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Observer

SCHEMA = Schema(columns=("air",), target="power", windowing=Windowing(length=3))


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def config(**settings):
    return build_config({"state": "state", "validation": 0.0, **settings}, "test")


def write(name: str, *rooms: int, header: str = "time,room,air,power", first: int = 0) -> str:
    """100 rows for each room, whose number is the hundreds of its air."""
    lines = [
        f"{datetime.fromtimestamp(1.7e9 + 60 * row, UTC).isoformat()},room{room},"
        f"{100 * room + row % 7}.5,{row % 11}"
        for row in range(first, first + 100)
        for room in rooms
    ]
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text("\n".join([header, *lines, ""]))
    return name


def start(**settings) -> tuple[dict, list[dict]]:
    """The rooms in the training rows of each machine, and the warnings."""
    events = []
    manifest = Manifest(cluster="cold", schema=SCHEMA)
    job = open_job(config(**settings), manifest, b"key", Observer(events.append))
    rows = {name: each.readings.train for name, each in job.rows.items()}
    rooms = {name: each and {*(each.features // 100).flat} for name, each in rows.items()}
    return rooms, [each for each in events if each["event"] == "data.warning"]


@pytest.mark.parametrize(
    ("settings", "names"),
    [
        ({"data": ["a/room1.csv", "a/Kühlraum (2).csv.gz"]}, ["room1", "Kühlraum _2_"]),
        ({"data": ["room1/log.csv", "room2/log.csv"]}, ["room1", "room2"]),
        ({"data": ["room1-2026.csv", "room2-2026.csv"]}, ["room1-2026", "room2-2026"]),
        ({"data": ["jan.csv", "feb.csv"], "machine": "a, b"}, ["a", "b"]),
        ({"data": ["jan.csv", "feb.csv"]}, [""]),
        ({"data": ["log-2026-01.csv", "log-2026-02.csv"]}, [""]),
        ({"data": ["a.csv", "b.csv"], "machine": "pump"}, [""]),
        ({"data": ["a.csv", "a.csv"]}, [""]),
        ({"data": "mqtt://pi", "machine": "room1"}, [""]),
        ({"data": ["mqtt://pi", "modbus://plc?machine=pump"], "machine": "a"}, ["a", "pump"]),
    ],
)
def test_machines_get_their_names(settings, names):
    assert [*config(**settings).machines] == names


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"data": ["a.csv", "b.csv", "c.csv"], "machine": "a,b"}, "a name for each"),
        ({"data": "a.csv", "machine": "a,b"}, "--where"),
        ({"data": "mqtt://pi", "machine": "Room 2,room2"}, "are one machine"),
        ({"data": "mqtt://pi", "machine": "../a,b"}, "begins with a letter"),
        ({"data": "mqtt://pi", "machine": "room*"}, "name each machine"),
        ({"data": ["mqtt://pi", "modbus://plc?machine=a,b"]}, "belongs to no machine"),
    ],
)
def test_unclear_machines_are_refused_with_a_remedy(settings, said):
    with pytest.raises(ConfigError, match=said):
        config(**settings)


def test_a_setting_of_one_machine_replaces_the_common_one():
    found = config(data="mqtt://pi", machine="a,b", columns=["air={machine}_t", "b:air=x"]).machines
    assert [each.columns for each in found.values()] == [(("air", "a_t"),), (("air", "x"),)]


def test_no_window_spans_two_machines_and_a_bad_file_stops_no_other():
    named = write("room2.csv", 2, header="time,room,room2_air,room2_power")
    lacking = write("room3.csv", 3, header="time,room,water,power")
    rooms, warnings = start(data=[write("room1.csv", 1), named, lacking, "room4.csv"])
    assert rooms == {"room1": {1}, "room2": {2}, "room3": None, "room4": None}
    assert [each["machine"] for each in warnings] == ["room3", "room4"]
    assert '--columns "room3:air=' in warnings[0]["warning"]
    with pytest.raises(DataError, match="no column 'air'"):
        start(data=[lacking, "room4.csv"])


def test_machines_share_the_limit_of_rows_and_the_newest_of_each_come_last():
    settings = config(data=[write("a.csv", 1), write("b.csv", 2)], rows_max=40)
    job = open_job(settings, Manifest(cluster="cold", schema=SCHEMA), b"key", Observer())
    rows = mixed_rows([each.readings.train for each in job.rows.values()])
    assert [*rows.features[:, 0] // 100] == [1, 2] * 20


def test_a_file_with_a_column_of_machines_is_not_silently_one():
    _, warnings = start(data=write("log.csv", 1, 2))
    assert warnings[0]["warning"].endswith("--machine room1,room2 --where 'room={machine}'")
    found = start(data="log.csv", machine="room1,room2", where=["room={machine}"])
    assert found[0] == {"room1": {1}, "room2": {2}}


def test_a_file_without_times_is_not_read_again_for_a_column_of_machines(monkeypatch):
    Path("log.csv").write_text("air,power\n" + "".join(f"{x % 7}.5,{x % 11}\n" for x in range(99)))
    monkeypatch.setattr(reader, "scan_file", Mock(wraps=reader.scan_file))
    start(data="log.csv")
    assert reader.scan_file.call_count == 1


def test_times_show_files_that_were_wrongly_joined_or_kept_apart():
    same = [write("same/a.csv", 1), write("same/b.csv", 2)]
    later = [write("later/a.csv", 1), write("later/b.csv", 1, first=100)]
    assert "give --data same/a.csv --data same/b.csv" in start(data="same")[1][0]["warning"]
    assert "follow each other in time" in start(data=later)[1][0]["warning"]
    assert start(data=same)[1] == start(data="later")[1] == []


def test_a_definition_covers_all_machines_and_waits_for_no_dead_one():
    named = write("room2.csv", 2, header="time,room,room2_air,room2_power")
    offering = Offering(config(data=[write("room1.csv", 1), named, "room3.csv"]), {})
    offer = decode_offer(trio.run(offering.encoded, run_inline, text_key_of(bytes(32))))
    found = propose("cold", by_machine({"pi1": offer}), {"target": ("power",)})
    assert found.is_ready
    low, high = next(each.column.bounds for each in found.columns if each.column.name == "air")
    assert low <= 101 < 206 <= high
    assert found.remarks[0].startswith("room3 has no readings")
    assert [*by_machine({"pi1": offer, "room1": Outline()})][::3] == ["pi1/room1", "room1"]


def test_a_left_out_column_that_the_newest_file_lacks_is_not_misspelt():
    write("days/1.csv", 1, header="time,Recipe,air,power")
    write("days/2.csv", 1, first=100)
    notes = []
    settings = config(data="days", without=["Recipe", "typo"])
    offering = Offering(settings, {}, schemas=lambda: [SCHEMA], warn=notes.append)
    trio.run(offering.outline, run_inline)
    assert notes == ["--without typo matches no column so far; check its spelling"]


def test_the_offers_of_machines_are_bounded_and_checked():
    own = Outline(columns=tuple(ColumnOutline(name=f"column {n}") for n in range(40)))
    packed = encode_offer(Outline(machines={f"{n:ü>40}": own for n in range(32)}))
    assert len(packed) <= BYTES_MAX
    assert len(decode_offer(packed).machines) == 32
    for machines in ({"a\n": encode_offer(own)}, {"a": b"x"}, {"a": 1}):
        with pytest.raises(RemoteProtocolError):
            decode_offer(msgpack.packb((0, 0, 0, (), machines)))


async def test_training_and_a_look_at_the_rows_each_read_the_file_of_one_machine_once(monkeypatch):
    scan = Mock(wraps=reader.scan_file)
    monkeypatch.setattr(reader, "scan_file", scan)
    start(data=write("a.csv", 1))
    assert scan.call_count == 1

    offering = Offering(config(data="a.csv"), {})
    await offering.outline(run_inline, anew=True)
    assert len(offering.read_table("")) == 100
    assert scan.call_count == 2

    write("a.csv", 1, 2)
    assert len(offering.read_table("")) == 200
