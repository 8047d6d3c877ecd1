"""Units convert within their quantity, and letter case matters."""

from pathlib import Path

import pytest

from gossipfl.data.cells.unit_table import ALIASES, UNITS, USUAL
from gossipfl.data.cells.units import find_unit, scale_between, stated_unit, unit_of_name

# The convertible units of Home Assistant 2026.12, each with the amount that equals the others.
EQUAL = [
    "1e6 mVA; 1000 VA; 1 kVA",
    "1e6 mW; 1000 W; 1 kW; 1e-3 MW; 1e-6 GW; 1e-9 TW; 3412.14 BTU/h",
    "1e6 mvar; 1000 var; 1 kvar; 1 kVAr; 1e6 mVAr",
    "1000 varh; 1 kvarh; 1 kVArh",
    "3.6e6 J; 3600 kJ; 3.6 MJ; 3.6e-3 GJ; 1e6 mWh; 1000 Wh; 1 kWh; 1e-3 MWh; 1e-6 GWh; 1e-9 TWh",
    "1 kWh; 860421 cal; 860.421 kcal; 0.860421 Mcal; 8.60421e-4 Gcal; 0.0341296 thm",
    "15 kWh/100km; 150 Wh/km",
    "1 mi/kWh; 1.609344 km/kWh",
    "1e6 \u03bcA; 1e6 \u00b5A; 1e6 uA; 1000 mA; 1 A",
    "1e6 μV; 1000 mV; 1 V; 1e-3 kV; 1e-6 MV",
    "20 °C; 68 °F; 293.15 K",
    "5 Δ°C; 9 Δ°F; 5 ΔK",
    "8.64e10 μs; 8.64e7 ms; 86400 s; 1440 min; 24 h; 1 d",
    "1e6 mm; 1e5 cm; 1000 m; 1 km; 39370.1 in; 3280.84 ft; 1093.61 yd; 0.621371 mi; 0.539957 nmi",
    "1e6 mHz; 1000 Hz; 1 kHz; 1e-3 MHz; 1e-6 GHz",
    "1e8 mPa; 1e5 Pa; 1000 hPa; 100 kPa; 0.1 MPa; 1 bar; 100 cbar; 1000 mbar; 750.062 mmHg",
    "1 bar; 29.53 inHg; 401.463 inH₂O; 14.5038 psi; 0.986923 atm",
    "35.3147 ft³; 0.353147 CCF; 0.0353147 MCF; 1 m³; 1000 L; 1e6 mL; 264.172 gal; 33814 fl. oz.",
    "3600 m³/h; 60 m³/min; 1 m³/s; 2118.88 ft³/min; 3.6e6 L/h; 6e4 L/min; 1000 L/s; 1e6 mL/s",
    "3.785412 L/min; 60 gal/h; 1 gal/min; 1440 gal/d",
    "1e4 m²; 1e8 cm²; 0.01 km²; 1e10 mm²; 1 ha; 2.47105 ac; 1.55e7 in²; 107639 ft²; 11959.9 yd²",
    "1 mi²; 640 ac",
    "1000 g; 1 kg; 1e6 mg; 1e9 μg; 35.274 oz; 2.20462 lb; 0.157473 st",
    "1 S/cm; 1000 mS/cm; 1e6 μS/cm; 100 S/m",
    "3.15459 W/m²; 1 BTU/(h⋅ft²); 3.15459 W/m^2",
    "24 in/d; 1 in/h; 609.6 mm/d; 25.4 mm/h",
    "3.28084 ft/s; 39.3701 in/s; 60 m/min; 1 m/s; 3.6 km/h; 1.94384 kn; 2.23694 mph; 1000 mm/s",
    "1 g/m³; 1000 mg/m³; 1e6 \u03bcg/m³; 1e6 \u00b5g/m³; 1e6 ug/m3; 28316.8 μg/ft³",
    "1e4 ppm; 1e7 ppb; 1 %; 0.01 ratio",
    "37 Bq/m³; 1 pCi/L",
    "8e6 bit; 8000 kbit; 8 Mbit; 8e-3 Gbit; 1e6 B; 1000 kB; 1 MB; 976.5625 KiB; 0.953674 MiB",
    "1 YB; 1e3 ZB; 1e6 EB; 1e9 PB; 1e12 TB; 1e15 GB; 0.827181 YiB; 847.033 ZiB; 9.31323e14 GiB",
    "8e6 bit/s; 8000 kbit/s; 8 Mbit/s; 1e6 B/s; 1000 kB/s; 1 MB/s; 1e-3 GB/s; 976.5625 KiB/s",
]


@pytest.mark.parametrize("amounts", EQUAL)
def test_equal_amounts_convert_into_each_other(amounts):
    (first, wanted), *others = (each.split(" ", 1) for each in amounts.split("; "))
    for number, unit in others:
        factor, offset = scale_between(unit, wanted)
        assert float(number) * factor + offset == pytest.approx(float(first), rel=1e-5), unit


def test_a_difference_has_no_offset_in_a_column_of_temperatures():
    assert scale_between("Δ°F", "°C") == pytest.approx((5 / 9, 0))


@pytest.mark.parametrize(
    "pair",
    [
        *("ppm μg/m³", "Beaufort m/s", "mg/dL mmol/L", "km/kWh Wh/km", "dB dBA", "dB dBm"),
        *("VA W", "Hz rpm", "EUR USD", "mS ms", "S s", "kN kn", "pA Pa", "Nm nm", "H h", "G g"),
        *("Mm mm", "Mb MB", "ML L", "mw W", "mwh Wh", "mpa Pa", "Mg mg", "T t"),
    ],
)
def test_nothing_is_guessed(pair):
    assert scale_between(*pair.split()) is None


@pytest.mark.parametrize("pair", ["KWH kWh", "hpa hPa", "l/min L/min", "RPM rpm", "Min min"])
def test_another_case_counts_if_it_is_no_other_unit(pair):
    text, unit = pair.split()
    assert stated_unit(text) == unit


def test_each_symbol_is_its_own_unit():
    assert all(stated_unit(each) == each for each in (*UNITS, *ALIASES, *USUAL))


def test_rare_symbols_count_only_where_a_unit_is_stated():
    assert [find_unit(each) for each in ("ac", "cal", "st", "MV")] == [""] * 4
    names = ("water [gal]", "power (mW)", "current (N)", "voltage (ac)", "power_ac")
    assert list(map(unit_of_name, names)) == ["gal", "mW", "", "", ""]


def test_the_reference_lists_every_unit():
    page = (Path(__file__).parents[3] / "docs/reference/sensors.md").read_text("utf-8")
    listed = {each.strip() for each in page.replace("|", ",").split(",")}
    assert listed >= UNITS.keys()
