"""Turns the files of each public fleet into the rows of its devices."""

import csv
import io
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from operator import itemgetter
from typing import Final

import numpy as np

from scripts.bench.subjects.anomaly_detection import conversions
from scripts.bench.subjects.anomaly_detection.conversions import Download
from scripts.bench.subjects.anomaly_detection.logs import Log, time_text

# The name of a device, and its rows below a header.
Device = tuple[str, Sequence[Sequence[object]]]
STATIONS: Final = (
    *("Aotizhongxin", "Changping", "Dingling", "Dongsi", "Guanyuan", "Gucheng", "Huairou"),
    *("Nongzhanguan", "Shunyi", "Tiantan", "Wanliu", "Wanshouxigong"),
)
# Home 16 has only ten days.
HOMES: Final = tuple(number for number in range(3, 24) if number != 16)
PEOPLE: Final = 16
# This copy of Cleveland's file codes chest pain, the resting ECG and the disease unlike the other
# hospitals. By the place of the column, these are UCI's codes for its 0, 1, 2 and 3.
CLEVELAND_CODES: Final = {2: "4231", 6: "201", -1: "10"}


def air(fetch: Download) -> Iterator[Device]:
    """March 2015 to May 2016, without rows that have gaps."""
    names = "SO2", "NO2", "CO", "O3", "TEMP", "PRES", "DEWP", "WSPM", "PM2.5"
    for station in STATIONS:
        rows: list[Sequence[object]] = [("time", *names)]
        for row in _records(fetch(f"PRSA_Data_{station}_20130301-20170228.csv")):
            time = "{year}-{month:0>2}-{day:0>2} {hour:0>2}:00".format_map(row)
            cells = [row[name] for name in names]
            if "2015-03" <= time < "2016-06" and "NA" not in cells:
                rows.append((time, *cells))
        yield station.lower(), rows


def comfort(fetch: Download) -> Iterator[Device]:
    """The complete votes of the twelve people who have the most. Hours are those of Singapore."""
    columns = {
        "clothing": "clothing",
        "heartRate_cozie": "heart_rate",
        "temperature_mbient": "temperature_near_body",
    }
    wishes = {"9.0": "warmer", "10.0": "no change", "11.0": "cooler"}
    votes = defaultdict[str, list[Sequence[object]]](list)
    records = _records(fetch("data/2019-11-15_cozie_full_masked.csv"))
    for row in sorted(records, key=itemgetter("time")):
        cells = [row[name] for name in columns]
        if all(cells) and row["thermal_cozie"] in wishes:
            time = datetime.fromisoformat(row["time"]) + timedelta(hours=8)
            hour = round(time.hour + time.minute / 60, 2)
            vote = f"{time:%F %T}", *_rounded(cells), hour, wishes[row["thermal_cozie"]]
            votes[row["user_id"].strip()].append(vote)
    for person in sorted(votes, key=lambda name: (-len(votes[name]), name))[:12]:
        yield person, [("time", *columns.values(), "hour", "wish"), *votes[person]]


def heating(fetch: Download) -> Iterator[Device]:
    names = "t_amb", "t_ref", "t_sup_prim", "t_ret_prim", "t_sup_sec", "t_ret_sec"
    return (_of_log(log, names) for log in conversions.heating(fetch))


def hospitals(fetch: Download) -> Iterator[Device]:
    """The complete rows of ten findings, as in FLamby. Shuffled, because some are sorted by age."""
    names = "age", "sex", "cp", "trestbps", "chol", "fbs", "restecg", "thalach", "exang", "oldpeak"
    for hospital in ("cleveland", "hungarian", "switzerland", "va"):
        rows = []
        for line in fetch(f"processed.{hospital}.data").decode().splitlines()[1:]:
            cells = line.split(",")
            for place, codes in CLEVELAND_CODES.items() if hospital == "cleveland" else ():
                cells[place] = codes[int(cells[place])]
            findings = cells[: len(names)]
            if "?" not in findings:
                rows.append((*findings, "present" if float(cells[-1]) else "absent"))
        order = np.random.default_rng(0).permutation(len(rows))
        yield hospital, [(*names, "disease"), *(rows[place] for place in order)]


def inverters(fetch: Download) -> Iterator[Device]:
    """The rows in which an inverter delivers power. DC_POWER would give the target away."""
    names = "AMBIENT_TEMPERATURE", "MODULE_TEMPERATURE", "IRRADIATION", "AC_POWER"
    for log in conversions.solar(fetch):
        log.values[log.values[:, log.columns.index("AC_POWER")] <= 0] = np.nan
        yield _of_log(log, names)


def london(fetch: Download) -> Iterator[Device]:
    """19 weeks of hourly means, from the energy of half hours."""
    first = np.datetime64("2013-01-07T00:00")
    times = first + np.arange(19 * 7 * 24) * np.timedelta64(1, "h")
    for home in (f"MAC{number:06}" for number in HOMES):
        halves = np.full(2 * len(times), np.nan)
        for line in fetch(f"mock-client-data/{home}.csv").decode().splitlines()[1:]:
            _, time, energy = line.split(",")[:3]
            place = (np.datetime64(time) - first) // np.timedelta64(30, "m")
            if 0 <= place < len(halves) and "Null" not in energy:
                halves[place] = float(energy)
        hours = zip(times, halves.reshape(-1, 2).sum(1).round(3), strict=True)
        yield home, [("time", "power (kW)"), *(row for row in hours if np.isfinite(row[1]))]


def phones(fetch: Download) -> Iterator[Device]:
    """The first people with five activities and 100 rows. XAVG is 0 in all rows."""
    records = _records(fetch("WISDM_ar_v1.1_transformed.csv"))
    names = [name for name in records[0] if name not in ("UNIQUE_ID", "user", "XAVG")]
    people = []
    for person in sorted({int(row["user"]) for row in records}):
        own = [row for row in records if int(row["user"]) == person]
        if len(own) >= 100 and len({row["class"] for row in own}) >= 5:
            rows = ([row[name].replace("?", "") for name in names] for row in own)
            people.append((f"person{person:02}", [names, *rows]))
    return iter(people[:PEOPLE])


def rivers(fetch: Download) -> Iterator[Device]:
    """Every fourth hour from January to August 2019, as the technicians have corrected it."""
    names = "temp", "cond", "ph", "do"
    for station in ("BlackSmithFork", "MainStreet", "Mendon", "TonyGrove", "WaterLab"):
        rows: list[Sequence[object]] = [("time", "hour", *names)]
        for row in _records(fetch(f"LRO_data/{station}2019.csv").replace(b"NULL", b"")):
            time = datetime.fromisoformat(row["datetime"])
            cells = [row[f"{name}_cor"] for name in names]
            is_chosen = time.month <= 8 and time.hour % 4 == 0 and time.minute == 0
            # The logger's code for no reading is -9999.
            if is_chosen and all(cells) and min(_rounded(cells)) > -9000:
                rows.append((f"{time:%F %T}", time.hour, *_rounded(cells)))
        yield station.lower(), rows


def seoul(fetch: Download) -> Iterator[Device]:
    """The first twelve stations in five summers. LDAPS is the weather service's forecast model."""
    forecast = "RHmin", "RHmax", "Tmax_lapse", "Tmin_lapse", "WS", "LH", "CC1", "CC2", "CC3", "CC4"
    names = "Present_Tmax", "Present_Tmin", *(f"LDAPS_{name}" for name in forecast), "Next_Tmax"
    records = _records(fetch("Bias_correction_ucl.csv").replace(b",", b".").replace(b";", b","))
    for station in range(1, 13):
        rows: list[Sequence[object]] = [("time", *names)]
        for row in records:
            cells = [row[name].replace("NaN", "") for name in names]
            if row["station"] == str(station) and all(cells):
                day = "-".join(reversed(row["Date"].split("/")))
                rows.append((day, *_rounded(cells)))
        yield f"station{station:02}", rows


def towers(fetch: Download) -> Iterator[Device]:
    """The complete days of 2010 to 2014. GPP is the carbon that the forest takes up."""
    names = "TA_F", "SW_IN_F", "LW_IN_F", "VPD_F", "P_F", "WS_F", "GPP_NT_VUT_REF"
    records = _records(fetch("data/df_for_stepwise_regression.csv"))
    for site in sorted({row["siteid"] for row in records}):
        rows: list[Sequence[object]] = [("time", *names[:-1], "GPP")]
        for row in records:
            cells = [row[name] for name in names]
            if row["siteid"] == site and row["TIMESTAMP"] >= "2010" and "NA" not in cells:
                rows.append((row["TIMESTAMP"], *_rounded(cells)))
        yield site.lower(), rows


def turbines(fetch: Download) -> Iterator[Device]:
    """Without rows in which the thermometer has failed."""
    for log in conversions.turbines(fetch):
        log.values[log.values[:, log.columns.index("Ot_avg")] < -100] = np.nan
        yield _of_log(log, ("Ws_avg", "Ba_avg", "Va_avg", "Ot_avg", "P_avg"))


def wells(fetch: Download) -> Iterator[Device]:
    """The seven real wells that have all logs, from the top down, with the contest's inputs."""
    names = "GR", "ILD_log10", "DeltaPHI", "PHIND", "PE", "NM_M", "RELPOS"
    records = _records(fetch("facies_vectors.csv"))
    incomplete = {row["Well Name"] for row in records if not row["PE"]}
    for well in sorted({row["Well Name"] for row in records} - incomplete):
        own = [row for row in records if row["Well Name"] == well]
        rows = [(*_rounded(row[name] for name in names), f"facies{row['Facies']}") for row in own]
        yield well.lower().replace(" ", "-"), [(*names, "rock"), *rows]


def made_up(_: Download) -> Iterator[Device]:
    """Two homes with 20 days of a load that follows the time of the day."""
    rng = np.random.default_rng(0)
    hours = np.arange(20 * 24)
    for number in (1, 2):
        sun = np.sin(hours * np.pi / 12).round(2)
        power = (2 + sun + rng.normal(0, 0.3, len(hours))).round(2)
        times = map(time_text, 1.7e9 // 3600 * 3600 + 3600 * hours)
        states = np.where(power > 2, "high", "low")
        rows = zip(times, sun, power, states, strict=True)
        yield f"home{number}", [("time", "sun", "power", "state"), *rows]


def _records(content: bytes) -> list[dict[str, str]]:
    return [*csv.DictReader(io.StringIO(content.decode("utf-8-sig")))]


def _of_log(log: Log, names: Sequence[str]) -> Device:
    """The complete rows of these columns."""
    values = log.values[:, [log.columns.index(name) for name in names]]
    is_complete = np.isfinite(values).all(1)
    pairs = zip(log.times_s[is_complete], values[is_complete].tolist(), strict=True)
    return log.name, [("time", *names), *((time_text(time_s), *row) for time_s, row in pairs)]


def _rounded(cells: Iterable[str]) -> list[float]:
    """To five significant digits."""
    return [float(f"{float(cell):.5g}") for cell in cells]
