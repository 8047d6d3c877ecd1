"""A column with another unit than on the other devices is found; other machines are none."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.units import OtherUnit, Units
from gossipfl.data.quality.finding import Cause, Reference
from gossipfl.data.quality.screen import screen
from gossipfl.data.quality.sizes import is_comparable, lanes_of, outgrown_ranges, widened
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import COUNT_MIN, Moments, moments_of
from gossipfl.data.windows import Windowing
from gossipfl.fleet.questions import ask_unit
from gossipfl.tasks.sound_rows import scaled_for

SCHEMA = Schema(columns=("flow", "load"), target="heat", target_scale=[(50, 10)])
PUMPS = Schema(
    columns=("pressure", "flow", "current", "temperature"), target="state", classes=("off", "ok")
)
# Means and deviations of an ordinary pump.
USUAL = np.array([[3.0, 12.0, 6.0, 24.0], [0.4, 3.0, 1.5, 5.0]])


@pytest.fixture
def rng() -> np.random.Generator:
    return np.random.default_rng(0)


def pump(number: int, factors=1.0, shift=0.0) -> Moments:
    """Pumps differ by some percent."""
    size = 1 + 0.04 * (number - 3)
    mean, deviation = USUAL * size * factors
    return Moments(
        owner=number.to_bytes(8),
        count=2000,
        mean=(mean + shift).astype("f4"),
        variance=(deviation**2).astype("f4"),
    )


OTHERS = [pump(number) for number in range(1, 6)]


def found(own: Moments, schema: Schema = PUMPS, others=OTHERS) -> list[OtherUnit]:
    features = own.mean + np.sqrt(own.variance) * np.float32([[-1], [1]] * 50)
    targets = np.empty((100, 0), "f4")
    rows = Dataset(features=features, targets=targets, columns=schema.names, source="")
    return [finding.evidence for finding in screen(rows, schema, Reference(others=others)).findings]


def test_ordinary_pumps_have_the_same_units():
    assert found(pump(7)) == []


def test_psi_instead_of_bar_is_found():
    (unit,) = found(pump(7, np.array([14.5038, 1, 1, 1])))
    assert (unit.column, unit.here, unit.there) == ("pressure", "psi", "bar")
    assert unit.times == pytest.approx(14.5, rel=0.2)


def test_fahrenheit_instead_of_celsius_is_found():
    (unit,) = found(pump(7, np.array([1, 1, 1, 1.8]), np.array([0, 0, 0, 32.0])))
    assert (unit.column, unit.here, unit.there) == ("temperature", "°F", "°C")
    assert (unit.mean, unit.usual) == pytest.approx((82.1, 24.0), rel=0.02)


@pytest.mark.parametrize(
    ("factor", "shift", "setting"),
    [(10, 0, "0.1"), (100, 0, "0.01"), (1.8, 32, "°F:°C"), (1, 273, "K:°C")],
)
def test_the_spread_of_a_temperature_tells_its_unit(factor, shift, setting):
    outdoors = np.array([[1, 1, 1, 7.5 / 24], [1, 1, 1, 7.2 / 5]])
    own = pump(3, outdoors * [1, 1, 1, factor], np.array([0, 0, 0, shift]))
    (unit,) = found(own, others=[pump(2, outdoors), pump(4, outdoors)])
    assert ask_unit(unit, is_of_input=True).same == (("temperature", setting),)


def test_the_unit_of_the_cluster_is_not_guessed():
    rules = (ColumnRule(unit="kPa"), ColumnRule(), ColumnRule(), ColumnRule())
    schema = Schema(columns=PUMPS.columns, target="state", classes=("off", "ok"), recipe=rules)
    (unit,) = found(pump(7, np.array([0.01, 1, 1, 1])), schema)
    assert (unit.here, unit.there) == ("bar", "kPa")


def test_a_larger_machine_has_the_same_units():
    assert found(pump(7, np.array([4, 16, 16, 1]))) == []


@pytest.mark.parametrize("current", [0.007, 0.004])
def test_a_machine_that_is_off_has_the_same_units(current):
    assert found(pump(7, np.array([0.08, 0.0, current, 0.8]))) == []


def test_one_column_at_zero_hides_no_unit():
    (unit,) = found(pump(7, np.array([1, 0.0, 0.001, 1])))
    assert unit.column == "current"


def test_a_factor_that_no_unit_of_the_quantity_has_is_no_problem():
    assert found(pump(7, np.array([1, 1, 12, 1]))) == []


def test_a_long_hourly_log_is_not_judged_by_its_nights(rng):
    rows = machine(rng, 1, 1, 1).take(rng.integers(300, size=600 * 24))
    rows.features[::24, 1] /= 1000
    assert scales(rng, rows) == {}


def test_the_latest_row_of_a_window_is_compared():
    windows = Schema(
        columns=PUMPS.columns, target="state", classes=("off", "ok"), windowing=Windowing(length=3)
    )
    assert [lane.place for lane in lanes_of(windows, 12)] == [8, 9, 10, 11]
    assert [lane.place for lane in lanes_of(windows, 4)] == [0, 1, 2, 3]
    assert lanes_of(windows, 7) == ()


def test_offsets_are_part_of_the_numbers():
    """Otherwise, the size of a column would not be known."""
    rules = (ColumnRule(offset=1000.0), ColumnRule(), ColumnRule(), ColumnRule())
    schema = Schema(columns=PUMPS.columns, target="state", classes=("off", "ok"), recipe=rules)
    assert found(pump(7, np.array([14.5, 1, 1, 1])), schema) == []


def scales(rng, rows: Dataset, others: int = 1) -> dict[str, object]:
    usual = [moments_of(machine(rng, 1, 1, 1), b"", "feature") for _ in range(others)]
    check = Units(SCHEMA, lanes_of(SCHEMA, 2), "feature")
    check.look(rows, None)
    return {
        x.column: x.evidence.factor if x.cause is Cause.OTHER_UNIT else x.evidence.here
        for x in check.compare(Reference(others=usual))
    }


def machine(rng, *factors: float) -> Dataset:
    readings = (rng.normal((12, 5, 50), (2.4, 1, 10), (300, 3)) * factors).astype("f4")
    inputs = readings[:, :2].copy()
    return Dataset(features=inputs, targets=readings[:, 2:], columns=SCHEMA.names, source="")


@pytest.mark.parametrize(
    ("factors", "expected"),
    [
        ((1, 1, 1), {}),
        ((20, 1, 20), {}),
        ((1, 1000, 1), {"load": 0.001}),
        ((1, 1e-6, 1), {"load": 1e6}),
        ((1, 1000, 1000), {"load": 0.001, "heat": 0.001}),
        ((16.7, 1, 1), {"flow": "L/min"}),
    ],
)
@pytest.mark.parametrize("others", [1, 4])
def test_a_unit_is_told_from_the_size_of_a_machine(rng, factors, expected, others):
    assert scales(rng, machine(rng, *factors), others) == expected


def test_a_target_needs_no_other_device(rng):
    assert scales(rng, machine(rng, 1, 1000, 0.001), others=0) == {"heat": 1000}


def test_a_machine_that_begins_to_run_has_no_other_unit(rng):
    rows = machine(rng, 1, 1, 1)
    rows.features[100:] *= 1000
    assert scales(rng, rows) == {}
    rows.features[100:, 0] /= 1000
    assert scales(rng, rows) == {"load": 0.001}


def test_only_a_much_larger_target_outgrows_its_scale(rng):
    assert outgrown_ranges(machine(rng, 1, 1, 3), SCHEMA) == {}
    assert outgrown_ranges(machine(rng, 1, 1, 0.01), SCHEMA) == {}
    assert outgrown_ranges(machine(rng, 1, 1, 20), SCHEMA)["heat"] == pytest.approx(
        (540, 1460), 0.2
    )


@pytest.mark.parametrize(("factor", "expected"), [(100, {}), (200, 1e-3), (4e4, 1e-6)])
def test_a_factor_is_rounded_to_a_power_of_a_thousand(rng, factor, expected):
    assert scales(rng, machine(rng, 1, factor, 1)).get("load", {}) == expected


def test_tiny_readings_of_another_shape_are_a_machine_that_stands_still(rng):
    rows = machine(rng, 1, 1, 1)
    rows.features[:, 1] = rng.normal(0, 0.005, 300)
    assert scales(rng, rows) == {}


@pytest.mark.parametrize("factors", [(1 / 50, 1 / 300, 1), (50, 300, 1)])
def test_neither_of_two_machines_asks_if_one_has_only_stood_still(rng, factors):
    assert scales(rng, machine(rng, *factors)) == {}


def test_one_tiny_input_is_a_standstill_if_the_target_hardly_moves(rng):
    rows = machine(rng, 1, 1 / 300, 1)
    rows.targets[:] = rng.normal(30, 0.5, (300, 1))
    assert scales(rng, rows) == {}


def test_a_prefix_is_found_beside_a_second_column_in_another_unit(rng):
    assert scales(rng, machine(rng, 16.7, 1000, 1))["load"] == 0.001


def test_a_widened_scale_covers_both_ranges_within_two_deviations():
    assert widened((50, 10), (40, 110)) == (70, 20)
    assert widened((50, 10), (-10, 60)) == (30, 20)


@pytest.mark.parametrize(("least", "has_other_unit"), [(6, False), (15, True)])
def test_a_busy_machine_is_told_by_small_readings_near_the_clusters(rng, least, has_other_unit):
    rows = machine(rng, 30, least, 1)
    rows.features[100:, 1] *= 1000 / least
    assert ("load" in scales(rng, rows)) == has_other_unit


def test_forty_rows_show_that_a_scale_is_ten_times_too_narrow(rng):
    rows = machine(rng, 1, 1, 1).take(np.arange(40))
    rows.targets[:, 0] = np.linspace(350, 450, 40)
    assert outgrown_ranges(rows, SCHEMA) == {"heat": pytest.approx((351, 449))}
    assert outgrown_ranges(rows.take(np.arange(39)), SCHEMA) == {}
    assert outgrown_ranges(evolve(rows, targets=rows.targets - 20), SCHEMA) == {}


def test_statistics_of_the_fewest_rows_are_not_compared(rng):
    entry = moments_of(machine(rng, 1, 1, 1), b"", "feature")
    assert not is_comparable(evolve(entry, count=COUNT_MIN))
    assert is_comparable(evolve(entry, count=COUNT_MIN + 1))


@pytest.mark.parametrize(("others", "expected"), [(1, {}), (2, {"load": ""})])
def test_a_factor_that_no_unit_explains_needs_two_other_devices(rng, others, expected):
    assert scales(rng, machine(rng, 1, 100, 1), others) == expected


def test_large_readings_of_another_shape_have_another_unit(rng):
    rows = machine(rng, 1, 1, 1)
    rows.features[:, 1] = rng.normal(0, 5000, 300)
    assert scales(rng, rows) == {"load": 0.001}


def test_small_readings_beside_a_larger_column_have_another_unit(rng):
    assert scales(rng, machine(rng, 3, 0.001, 1))["load"] == 1000


def test_a_constant_column_has_no_size(rng):
    rows = machine(rng, 1, 1, 1)
    rows.features[:, 1] = 5000
    assert scales(rng, rows) == {}


def turbine(rng, factors=(1, 1), windier: float = 1.0) -> Dataset:
    inputs = rng.uniform((1, 5), (12, 25), (400, 2)) * (windier, 1)
    power = inputs[:, :1] ** 3 + rng.normal(0, 15, (400, 1))
    features = (inputs * factors).astype("f4")
    return Dataset(features=features, targets=power.astype("f4"), columns=("a", "b"), source="")


@pytest.mark.parametrize(
    ("factors", "windier", "is_new", "asks"),
    [
        *(((factor, 1), 1, True, True) for factor in (0.28, 1.7, 3.6, 37)),
        *(((1, 1), windier, True, False) for windier in (0.5, 1, 2, 3.6)),
        ((1, 3.6), 1, True, False),
        ((3.6, 1), 1, False, False),
    ],
)
def test_a_new_machine_asks_about_a_factor_with_an_effect(rng, factors, windier, is_new, asks):
    first = turbine(rng)
    schema = scaled_for(first, Schema(columns=("a", "b"), target="y", target_scale=[(0, 1)]))
    reference = Reference(others=[moments_of(first, b"", "feature")], is_new=is_new)
    findings = screen(turbine(rng, factors, windier), schema, reference).findings
    assert [(x.cause, x.column) for x in findings] == [(Cause.OTHER_UNIT, "a")] * asks
    assert all(x.evidence.factor == pytest.approx(1 / factors[0], rel=0.1) for x in findings)


@pytest.mark.parametrize(("name", "factor"), [("flow", 4.7), ("flow", 0.21), ("wind", 5)])
def test_a_unit_without_a_name_is_not_mistaken_for_a_similar_one(rng, name, factor):
    first = turbine(rng)
    schema = scaled_for(first, Schema(columns=(name, "b"), target="y", target_scale=[(0, 1)]))
    reference = Reference(others=[moments_of(first, b"", "feature")])
    (finding,) = screen(turbine(rng, (factor, 1)), schema, reference).findings
    assert finding.cause is Cause.OTHER_UNIT
    assert float(finding.evidence.setting) == pytest.approx(1 / factor, rel=0.1)
    assert not screen(turbine(rng, windier=factor), schema, reference).findings


def test_a_question_outlasts_withdrawn_statistics_but_not_a_corrected_file(rng):
    check = Units(SCHEMA, lanes_of(SCHEMA, 2), "feature")
    check.look(machine(rng, 1, 1000, 1), None)
    assert check.compare(Reference(others=[moments_of(machine(rng, 1, 1, 1), b"", "feature")]))
    assert check.compare(Reference(others=[]))
    check.look(machine(rng, 1, 1, 1), None)
    assert not check.compare(Reference(others=[]))


def heating(rng, warmer: float = 0, factor: float = 1, shift: float = 0) -> Dataset:
    inputs = rng.normal((5 + warmer, 5), (3.6, 2), (300, 2))
    power = 2000 + inputs @ [[-100], [50]] + rng.normal(0, 30, (300, 1))
    features = (inputs * (factor, 1) + (shift, 0)).astype("f4")
    return Dataset(features=features, targets=power.astype("f4"), columns=("a", "b"), source="")


@pytest.mark.parametrize(
    ("first", "joining", "settings"),
    [
        ((), (0, 1.8, 32), ["°F:°C"]),
        ((), (2, 1.8, 32), ["°F:°C"]),
        ((), (0, 1, 273), ["K:°C"]),
        ((0, 1.8, 32), (), ["°C:°F"]),
        *(((), (warmer,), []) for warmer in (-20, -8, 8, 15, 36)),
    ],
)
def test_a_temperature_of_any_name_is_told_from_a_season(rng, first, joining, settings):
    rows = heating(rng, *first)
    schema = scaled_for(rows, Schema(columns=("a", "b"), target="y", target_scale=[(0, 1)]))
    reference = Reference(others=[moments_of(rows, b"", "feature")])
    findings = screen(heating(rng, *joining), schema, reference).findings
    assert [x.evidence.setting for x in findings if x.cause is Cause.OTHER_UNIT] == settings


def test_another_season_in_an_input_that_hardly_matters_is_no_unit(rng):
    def site(mean: float) -> Dataset:
        inputs = rng.normal((5, mean), (1, mean / 10), (300, 2)).astype("f4")
        power = inputs @ [[100], [50 / mean]] + rng.normal(0, 20, (300, 1))
        return Dataset(features=inputs, targets=power.astype("f4"), columns=("a", "b"), source="")

    summer = site(20)
    schema = scaled_for(summer, Schema(columns=("a", "b"), target="y", target_scale=[(0, 1)]))
    reference = Reference(others=[moments_of(summer, b"", "feature")])
    assert screen(site(4), schema, reference).findings == ()
