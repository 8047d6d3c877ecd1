"""From the rows of devices to their offers, and from offers to a definition."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgpack
import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.cluster.offer import BYTES_MAX, decode_offer, encode_offer
from gossipfl.cluster.protection import Protection
from gossipfl.config import build_config
from gossipfl.data.cells.opaque_texts import opaque_name, text_key_of
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline, bare, with_range
from gossipfl.errors import ConfigError, RemoteProtocolError
from gossipfl.node.offering import Offering
from gossipfl.operator.definitions.changes import changes
from gossipfl.operator.definitions.common_columns import NO_RANGE, NO_STATES
from gossipfl.operator.definitions.deriving import Former
from gossipfl.operator.definitions.proposing import Proposal, propose
from gossipfl.runtime.environment import run_inline
from gossipfl.tasks.draft_options import corrected, specs_of
from gossipfl.tasks.reading import read
from gossipfl.tasks.registry import task_name
from tests.equipment.cold_room import cold_room, write_rows

TEXT_KEY = text_key_of(bytes(32))
HOUR_S, DAY_S = 3600.0, 86_400.0
AIR = ColumnOutline(name="air", unit="°C", known_s=3 * HOUR_S)
POWER = evolve(AIR, name="power", unit="W")


def offer_of(path: Path, recorder: Any = None, targets: Any = (), **settings: Any) -> Outline:
    offering = Offering(build_config({"data": str(path), **settings}, "test"), {"": recorder})
    return decode_offer(trio.run(offering.encoded, run_inline, TEXT_KEY, Protection(), targets))


def outline(*columns: ColumnOutline, span_s: float = 3 * HOUR_S) -> Outline:
    return Outline(columns=columns, rows=int(span_s / 60) + 1, step_s=60.0, span_s=span_s)


def proposal(*offers: Outline, **options: Any) -> Proposal:
    named = {f"room{number}": each for number, each in enumerate(offers, 1)}
    return propose("cold", named, corrected({}, options))


def manifest_of(*offers: Outline, **options: Any) -> Manifest:
    found = proposal(*offers, **options)
    assert found.manifest is not None, found.problem
    return found.manifest


@pytest.mark.parametrize(
    ("values", "bounds"),
    [
        ([3.14, 5.67] * 100 + [-127], (3.1, 5.7)),
        ([1013.2, 1016.8] * 9, (1000, 1100)),
        ([-18.4, -0.0123] * 9, (-19, -0.012)),
        ([0.0] * 300 + [1987.0], (0, 2000)),
        ([0.3] * 9, (0.3, 0.3)),
        ([-1e30, 1e30] * 9, (-1e18, 1e18)),
    ],
)
def test_an_offer_has_two_digits_of_robust_bounds(tmp_path: Path, values: Any, bounds: Any) -> None:
    (column,) = offer_of(write_rows(tmp_path / "room.csv", {"air [°C]": values})).columns
    assert column.bounds == bounds


def test_a_protected_offer_has_the_same_bytes_for_sensors_of_the_same_kinds(tmp_path: Path) -> None:
    def sent(name: str, rows: dict[str, Any], protection: Protection) -> bytes:
        config = build_config({"data": str(write_rows(tmp_path / name, rows))}, "test")
        return trio.run(Offering(config, {}).encoded, run_inline, TEXT_KEY, protection)

    one = cold_room(100) | {"mode": ["eco", "boost"] * 50, "door": [0, 1] * 50}
    other = cold_room(300) | {"mode": ["holiday", "party", "night"] * 100, "door": [0, 0, 1] * 100}
    other["air [°C]"] += 17.3
    other["power [W]"][20:90] = np.nan
    summed = Protection(secure_aggregation=True)
    assert sent("a.csv", one, Protection()) != sent("b.csv", other, Protection())
    found = sent("a.csv", one, summed)
    assert found == sent("b.csv", other, summed)
    rows, step_s, span_s, columns, *_ = msgpack.unpackb(found)
    assert (rows, step_s, span_s) == (0, 60, 0)
    assert columns[0] == ["air", "°C", "level", "number"]
    assert {len(each) for each in columns} == {4}
    reasons = {each.column.name: each.reason for each in proposal(decode_offer(found)).columns}
    assert (reasons["air"], reasons["mode"]) == (NO_RANGE, NO_STATES)


def test_the_operator_names_the_classes_that_bare_offers_lack() -> None:
    offer = bare(outline(AIR, evolve(AIR, name="mode", unit="", kind="state", form="words")))
    options: Any = {"target": ["mode"], "secure_aggregation": True}
    assert "no group has added up the range of air" in proposal(offer, **options).waits[0].reason
    air, mode = offer.columns
    offer = evolve(offer, columns=(with_range(air, "°F", (32, 50), (0, 1)), mode))
    assert "--categories mode=ONE,OTHER" in proposal(offer, **options).problem
    manifest = manifest_of(offer, states=["mode=eco, boost"], **options)
    assert (manifest.schema.classes, manifest.has_groups) == (("boost", "eco"), True)
    assert manifest.schema.named_rules["air"].fill == pytest.approx(5)
    assert "no device has" in proposal(offer, states=["mood=a,b"], **options).problem
    with pytest.raises(ConfigError, match="such as mode=eco,boost"):
        proposal(offer, states=["mode=eco"], **options)


def test_withheld_ranges_follow_from_the_present_scales_or_are_asked_for() -> None:
    wet = evolve(AIR, name="wet", unit="%", bounds=(30.0, 90.0))
    offer = outline(evolve(AIR, bounds=(2.0, 8.0)), wet, evolve(POWER, bounds=(0.0, 900.0)))
    private = {"target": ["power"], "privacy": "epsilon=3,alone"}

    def after(old: Manifest, **given: Any) -> Proposal:
        options = corrected({}, private | given)
        return propose("cold", {"room": bare(offer)}, options, Former(old, frozenset(given)))

    old = manifest_of(offer, **private)
    new = after(old, range=["air=0:100"]).manifest.schema
    assert new.input_scale[0][0] == pytest.approx(50)
    assert new.input_scale[1] == pytest.approx(old.schema.input_scale[1], rel=0.05)
    assert new.target_scale[0] == pytest.approx(old.schema.target_scale[0])
    plain = manifest_of(offer, target=["power"])
    assert "--range air=LOW:HIGH" in after(plain, privacy="epsilon=3,alone").problem


def test_the_withheld_range_of_a_forecast_follows_from_its_readings() -> None:
    power = evolve(POWER, bounds=(0.0, 900.0), known_s=20 * DAY_S)
    offer = outline(power, evolve(power, name="air", unit="°C"), span_s=20 * DAY_S)
    task = {"target": ["power"], "ahead": 4, "secure_aggregation": True}
    old = manifest_of(offer, **task)
    options = corrected({}, task | {"range": ["air=0:100"]})
    new = propose("cold", {"room": bare(offer)}, options, Former(old, frozenset({"range"})))
    assert new.manifest.schema.input_scale[0] == pytest.approx(old.schema.input_scale[0], rel=0.05)


def test_a_column_that_sums_cannot_hide_is_left_out_or_named() -> None:
    offers = outline(AIR, evolve(AIR, name="attic")), outline(AIR), outline(AIR)

    def warnings(**options: Any) -> list[str]:
        return [each for each in proposal(*offers, **options).remarks if "do not hide" in each]

    assert not warnings(secure_aggregation=True)
    assert not warnings(column=("attic",))
    (found,) = warnings(secure_aggregation=True, column=("attic",))
    assert found.endswith("--without attic")
    assert not warnings(secure_aggregation=True, column=("attic",), without=("attic",))


def test_scales_cover_all_devices_in_the_clusters_unit() -> None:
    cold = evolve(AIR, known_s=DAY_S, bounds=(2.0, 6.0), rises=(0.0, 0.4))
    warm = evolve(cold, unit="°F", bounds=(41.0, 50.0), rises=(0.0, 3.6))
    offers = outline(cold), outline(cold), outline(warm)
    assert manifest_of(*offers).schema.target_scale[0] == pytest.approx((6, 2))
    as_meter = manifest_of(*offers, kind=["air=total"])
    assert as_meter.schema.target_scale[0] == pytest.approx((1, 0.5))


def test_only_a_far_wider_range_or_another_target_is_a_change() -> None:
    idle, busy, busier = (outline(AIR, evolve(POWER, bounds=(0, top))) for top in (0, 900, 2000))
    assert changes(manifest_of(idle), manifest_of(busy)) == ["widens the range of power"]
    assert changes(manifest_of(busy), manifest_of(busier)) == []
    one, other = (manifest_of(busy, target=[name]) for name in ("air", "power"))
    assert changes(one, other) == ["predicts power"]
    door = outline(AIR, POWER, evolve(AIR, name="door", unit="", kind="state"))
    assert changes(manifest_of(door), manifest_of(door, target=["air"])) == ["is for regression"]


def test_one_odd_column_does_not_spoil_an_offer(tmp_path: Path) -> None:
    rows = cold_room(9) | {"air [°F]": np.arange(9) % 4, "mode": ["a\u200db", "c", "c"] * 3}
    forms = {e.name: e.form for e in offer_of(write_rows(tmp_path / "room.csv", rows)).columns}
    assert forms["power"] == "number"


def test_a_slow_sensor_and_a_switch_that_has_not_moved_are_used(tmp_path: Path) -> None:
    rows = cold_room(100) | {"fan": ["off"] * 100, "rssi": np.arange(100) % 7 - 70}
    rows["air [°C]"][:93] = np.nan
    rows["energy [kWh]"] = np.repeat([812.4, 812.5], 50)
    found = proposal(offer_of(write_rows(tmp_path / "room.csv", rows)))
    assert found.manifest is not None
    schema = found.manifest.schema
    assert schema.row_columns == ("air", "coil", "door", "energy", "fan", "power")
    assert (schema.increases, schema.named_rules["fan"].kind) == (("energy",), "flag")
    assert "just found air" in found.waits[0].reason
    assert {each.column.name: each.reason for each in found.columns}["rssi"] == "diagnostic"


def test_an_offer_has_the_owners_names_and_units(tmp_path: Path) -> None:
    path = write_rows(tmp_path / "room.csv", {"t1": np.arange(9) % 4 + 0.5})
    (column,) = offer_of(path, columns=["air=t1"], unit=["air=°F"]).columns
    assert (column.name, column.unit) == ("air", "°F")


def test_a_recording_offers_new_and_announced_sensors_but_no_former_ones(tmp_path: Path) -> None:
    rows = cold_room(40)
    write_rows(tmp_path / "day-2026-01-05.csv", {"air [°C]": rows["air [°C]"], "old": rows["door"]})
    write_rows(tmp_path / "day-2026-01-06.csv", rows | {"mode": ["cool"] * 40}, first=40)
    names = "air", "coil", "power", "door", "mode", "defrost"
    columns = [SimpleNamespace(name=name, unit="", kind=None, has_readings=True) for name in names]
    recorder = SimpleNamespace(
        folder=tmp_path,
        columns=columns,
        rows=80,
        renamed=(),
        row_s=60.0,
        first_s=1.0,
        last_s=1.0 + DAY_S,
    )
    found = offer_of(tmp_path, recorder)
    by_name = {each.name: each for each in found.columns}
    assert (by_name.keys(), found.rows, found.span_s) == ({*names}, 80, DAY_S)
    assert (by_name["air"].known_s, by_name["coil"].known_s) == (79 * 60, 39 * 60)
    assert by_name["mode"].words == (opaque_name("cool", TEXT_KEY),)
    assert by_name["defrost"].form == "empty"


def test_a_missing_file_is_an_empty_offer(tmp_path: Path) -> None:
    found = proposal(offer_of(tmp_path / "none.csv"))
    assert (found.manifest, found.waits[0].reason) == (None, "room1 has no readings yet")


GOOD = ["air", "°C", "level", "number", [], 1.0, 0.0, 0.0, [0, 1], [0, 1]]
BAD_FIELDS = [
    (0, "a\x1b[2J"),
    (0, ""),
    (0, "a" * 201),
    (1, "parsec"),
    (1, 3),
    (2, "x"),
    (3, "words"),
]
BAD_FIELDS += [(3, {}), (4, ["a", "a"]), (4, "ab"), (5, 1.5), (6, float("nan")), (7, "1")]
BAD_FIELDS += [(8, [1, 0]), (8, [0, float("inf")]), (9, [float("nan"), 1]), (9, "ab")]


@pytest.mark.parametrize(
    "fields",
    [
        *([1, 60, 60, [[*GOOD[:at], bad, *GOOD[at + 1 :]]]] for at, bad in BAD_FIELDS),
        *([1, 60, 60, [GOOD, GOOD]], [-1, 60, 60, []], [1, 60, 60, [GOOD[:3]]], [1], 7),
    ],
)
def test_malformed_offers_are_refused(fields: Any) -> None:
    assert decode_offer(msgpack.packb([1, 60, 60, [[*GOOD, "later"]], "later"])).columns
    with pytest.raises(RemoteProtocolError):
        decode_offer(msgpack.packb(fields))


def test_a_large_offer_is_cut_to_its_limit() -> None:
    columns = (evolve(AIR, name=f"{number:0200}") for number in range(300))
    packed = encode_offer(outline(*columns))
    assert len(packed) <= BYTES_MAX
    assert len(decode_offer(packed).columns) > 120


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        (evolve(AIR, name="AIR", unit="°F"), ""),
        (evolve(AIR, name="fan"), "only on room1"),
        (evolve(AIR, form="empty"), "no reading yet on room2"),
        (evolve(AIR, silent_s=2 * DAY_S), "no reading for over a day on room2"),
        (evolve(AIR, unit="W"), "W on room2 cannot become °C"),
        (evolve(AIR, unit="", form="words", words=("a",)), "words, but numbers on room1"),
        (evolve(AIR, form="text"), "text"),
    ],
)
def test_columns_are_left_out_with_a_reason(other: ColumnOutline, reason: str) -> None:
    found = proposal(outline(AIR, POWER), outline(other, POWER))
    assert {each.column.name: each.reason for each in found.columns}["air"] == reason
    assert any(each.is_lacking for each in found.columns) == (other.name == "fan")
    assert found.manifest is not None
    assert ("air" in found.manifest.schema.target) == (not reason)


def test_a_new_column_of_an_old_recording_needs_a_day() -> None:
    old = evolve(POWER, known_s=5 * DAY_S)
    young, grown = (
        outline(old, each, span_s=5 * DAY_S) for each in (AIR, evolve(AIR, known_s=DAY_S))
    )
    assert changes(manifest_of(young), manifest_of(grown)) == ["adds air"]
    assert changes(manifest_of(grown), manifest_of(young, column=["air"])) == []


def test_remarks_name_the_options_that_help() -> None:
    flow, other = evolve(AIR, name="flow", unit=""), evolve(AIR, name="air.temperature")
    same = outline(AIR, POWER, flow)
    found = proposal(same, same, outline(other, evolve(POWER, unit=""), flow))
    text = "\n".join(found.remarks)
    assert "on room3 is air, start that node with --columns air=air.temperature" in text
    assert "power has no unit on room3, and is taken for W" in text


@pytest.mark.parametrize(
    ("offer", "options", "reason"),
    [
        (outline(AIR, span_s=600), {}, "11 of 60 rows"),
        (outline(POWER, evolve(AIR, form="empty"), span_s=HOUR_S), {}, "no reading of air"),
        (outline(POWER, evolve(AIR, form="empty")), {}, ""),
        (outline(POWER), {"target": ["power"], "ahead": 24}, "0.1 of 10 days"),
        (outline(POWER, evolve(AIR, form="words", words=("a",))), {"target": ["air"]}, "one class"),
    ],
)
def test_a_proposal_says_what_to_wait_for(offer: Outline, options: Any, reason: str) -> None:
    found = proposal(offer, **options)
    assert found.is_ready == (not reason)
    assert all(reason in each.reason for each in found.waits)


@pytest.mark.parametrize(
    ("options", "task"),
    [
        ({}, "anomaly_detection"),
        ({"judge": "changes"}, "anomaly_detection"),
        ({"target": ["Power"]}, "regression"),
        ({"target": ["mode"], "clock": ["day"]}, "classification"),
        ({"target": ["power"], "ahead": 24, "known": ["air"]}, "forecasting"),
    ],
)
def test_each_task_learns_from_the_rows_that_were_offered(
    tmp_path: Path, options: Any, task: str
) -> None:
    rows = cold_room(11 * 1440 if "ahead" in options else 400)
    rows["mode"] = np.where(rows["power [W]"] > 500, "cooling", "idle")
    path = write_rows(tmp_path / "room.csv", rows)
    found = proposal(offer_of(path, targets=options.get("target", ())), **options)
    assert found.is_ready
    assert found.manifest is not None
    assert decode_manifest(found.manifest.body) == found.manifest
    assert task_name(found.manifest.schema) == task
    assert len(read(path, schema=found.manifest.schema)) > 300


@pytest.mark.parametrize(
    ("former", "given", "found"),
    [
        ({"anomalies": True, "judge": "changes"}, {"target": ["a"]}, {"target": ("a",)}),
        ({"target": ["a"], "ahead": 2}, {"anomalies": True}, {"anomalies": True}),
        ({"target": ["a"]}, {"ahead": 2}, {"target": ("a",), "ahead": 2}),
        (
            {"target": ["a"], "without": ["b", "c"], "seed": 0},
            {"column": ["b"], "without": ["d"]},
            {"target": ("a",), "column": ("b",), "without": ("c", "d"), "seed": 0},
        ),
    ],
)
def test_corrections_add_to_the_options_or_replace_the_task(
    former: Any, given: Any, found: Any
) -> None:
    assert corrected(former, given) == found


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"ahead": 24}, "with --target"),
        ({"anomalies": True, "target": ["a"]}, "cannot be combined"),
        ({"target": ["a"], "range": ["a=3:1"]}, "--range takes a column"),
        ({"anomalies": True, "privacy": "epsilon=3"}, "times the error"),
    ],
)
def test_impossible_options_are_refused_before_any_offer(options: Any, words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        specs_of(corrected({}, options))


def test_a_wrong_name_lists_the_right_ones() -> None:
    assert "air, power" in proposal(outline(AIR, POWER), target=["powr"]).problem
    assert "air, power" in proposal(outline(AIR, POWER), without=["powr"]).problem


def test_a_quantity_names_its_only_column():
    shelly, tasmota = evolve(POWER, name="apower"), evolve(POWER, name="plug.ENERGY.Power")
    assert manifest_of(outline(AIR, shelly), target=("power",)).schema.target == ("apower",)
    assert "name one of these" in proposal(outline(AIR, shelly, tasmota), target=("power",)).problem
