"""Turns the files of each public source into logs.

Readings are rounded to at most seven digits, which removes the noise of floating-point exports.
"""

import csv
import io
import json
import pickletools
import tempfile
import zipfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve

from scripts.bench.common.environments import environment, run
from scripts.bench.subjects.anomaly_detection.logs import (
    HOUR_S,
    WEEK_S,
    Fault,
    Log,
    LogError,
    unix_time,
)

Download = Callable[[str], bytes]  # the content of a file, by its path in the source

MINUTE_S = 60
QUARTER_S = 900
_READ_FRAMES: Final = """
import sys, numpy as np, rdata
for path in sys.argv[1:]:
    frame = rdata.read_rda(path)
    while isinstance(frame, dict):
        [frame] = frame.values()
    np.savez(path, **{str(name): x.to_numpy("f8", na_value=np.nan) for name, x in frame.items()})
"""
# Day, hour, minute and second in the names of 3W's files, after the well, the year and the month.
_WELL_FILES: Final = {
    "WELL-00002_201706": """
        11000108 11050011 11100000 11150000 11200000 12010000 12060057 12110022 12160022 12210000
        13020022 13070011 13120000 13170000 13220000 14030000 14080057 14130000 14180000 14230200
        15040032 15090400 15140021 15190127 16000149 16050043 16100516 16150211 16200349 17010127
        17060043 17110221 17160149 17220127 18020105 18070105 18120600 18170211 18220043 19030032
        19080054 19130021 19180149 19230043 20040505 20090254 20140116 20190211 20230109 21030054
        21080422 21130116 21180032 21230054 22040105 22090043 22140127 22190316 23000305 23050021
        23100032 23150127 23200211 24010032 24060127 24110021 24160054 24210211 25020200 25070243
        25120032 25170232 25220127 26030043 26080149 26130032 26180138 26230316
    """,
    "WELL-00006_201708": """
        15060000 15110000 15160000 15210000 16020000 16070000 16120000 16170000 16220000 17030000
        17080000 17130000 17180000 17230000 18040000 18090000 18140000 18190000 19000000 19050000
        19100000 19150000 19200000 20010000 20060000 20110000 20160000 20210000 21020000 21070000
        21120000 21170000 21220000 22030000 22080000 22130000 22180000 22230000 23040000 23090000
        23140000 23190000 24000000 24050000 24100000 24150000 24200135 25010042 25060135 25110249
        25160135 25210053 26020207 26070135 26120103 26170103 26220114 27030218 27080114 27130321
        27180146 27230218 28040343 28090311 28140031
    """,
}


def boiler(download: Download) -> Iterator[Log]:
    names = []
    readings = []
    marked = set()
    for part in ("4c", "5b"):
        rows = _rows(download(f"data/labelled-skyspark-data/CEC_compiled_data_{part}_updated.csv"))
        names.append(rows[0]["ID"].removeprefix("Campus Energy Centre "))
        readings.append({unix_time(row["Datetime"]): float(row["Value"]) for row in rows})
        marked |= {unix_time(row["Datetime"]) for row in rows if row["Anomaly"] == "TRUE"}
    times_s = sorted(readings[0].keys() & readings[1].keys())
    log = _log("B-1", names, times_s, [[each[at] for each in readings] for at in times_s])
    yield _with_faults(log, "anomaly", np.isin(times_s, list(marked)))


def chiller(download: Download) -> Iterator[Log]:
    """The first reading of each quarter of an hour, in Brisbane's time."""
    start = "test-data/real-installations/bartech/BarTech_160_Ann_St_Level_22_MSSB_Chiller_2_"
    names = (
        "CDWRT_Entering_Condenser_Water_Temperature_Sensor",
        "CHWRT_Entering_Chilled_Water_Temperature_Sensor",
        "CHWST_Leaving_Chilled_Water_Temperature_Sensor",
        "Leaving_Condenser_Water_Temperature_Sensor",
        "Water_Flow",
    )
    quarters: dict[int, dict[str, float]] = {}
    for name in names:
        for row in _rows(download(f"{start}{name}.csv")):
            time_s = (int(row["save_time"]) + 10 * HOUR_S) // QUARTER_S * QUARTER_S
            quarters.setdefault(time_s, {}).setdefault(name, float(row["value"] or "nan"))
    times_s = sorted(quarters)
    values = [[quarters[at].get(name, np.nan) for name in names] for at in times_s]
    yield _first_weeks(_log("chiller2", names, times_s, values), 30)


def heating(download: Download) -> Iterator[Log]:
    names = "t_amb", "t_ref", "t_sup_prim", "t_ret_prim", "t_sup_sec", "t_ret_sec", "qizm"
    for station in ("L12", "L17", "L22", "L4"):
        rows = _rows(download(f"datasets/xai4heat_2024-25_{station}.csv"))
        times_s = [unix_time(row["datetime"]) for row in rows]
        yield _first_weeks(_log(station, names, times_s, _numbers(rows, names).round(2)), 14)


def office(download: Download) -> Iterator[Log]:
    rows = []
    for name in ("datatest.txt", "datatraining.txt", "datatest2.txt"):
        rows += _rows(b"row," + download(name))  # the header lacks the first column
    names = "Temperature", "Humidity", "Light", "CO2"
    times_s = [round(unix_time(row["date"]) / MINUTE_S) * MINUTE_S for row in rows]
    yield _log("room", names, times_s, _numbers(rows, names).round(2), digits=6)


def restless(download: Download) -> Iterator[Log]:
    """Means of five minutes, of 20 metrics that change often on all six servers."""
    metrics = np.array([2, 3, 6, 7, 12, 14, 15, 16, 19, 20, 21, 22, 23, 24, 26, 28, 31, 34, 35, 36])
    for number in ("1-7", "2-1", "2-2", "2-7", "3-3", "3-4"):
        name = f"machine-{number}"
        values, is_faulty = _server_rows(download, name)
        minutes = np.arange(len(values) // 5 * 5).reshape(-1, 5)
        means = values[:, metrics - 1][minutes].mean(axis=1)
        yield _server_log(name, metrics, means, is_faulty[minutes].any(axis=1))


def river(download: Download) -> Iterator[Log]:
    """Seven weeks of raw readings. A row is faulty if a technician has flagged one of them."""
    names = "temp", "cond", "ph", "do"
    for station in ("BlackSmithFork", "MainStreet", "Mendon", "TonyGrove", "WaterLab"):
        year = _rows(download(f"LRO_data/{station}2019.csv").replace(b"NULL", b""))
        rows = [row for row in year if "2019-06-24" <= row["datetime"] < "2019-08-12"]
        values = _numbers(rows, names)
        values[values == -9999] = np.nan  # the logger's code for no reading
        log = _log(station, names, [unix_time(row["datetime"]) for row in rows], values)
        is_faulty = np.array([any(row[f"{name}_qual"] for name in names) for row in rows])
        yield _with_faults(log, "flagged", is_faulty)


def servers(download: Download, numbers: Iterable[int] = range(1, 7)) -> Iterator[Log]:
    for name in (f"omi-{number}" for number in numbers):
        values, is_faulty = _server_rows(download, name)
        yield _server_log(name, range(1, values.shape[1] + 1), values, is_faulty)


def solar(download: Download) -> Iterator[Log]:
    rows = _rows(download("Train.csv")) + _rows(download("Test.csv"))
    times_s = [unix_time(f"{row['DATE']} {row['TIME']}") for row in rows]
    weather = "AMBIENT_TEMPERATURE", "MODULE_TEMPERATURE", "IRRADIATION"
    for number in range(1, 7):
        # The source's headings are shifted by one column.
        values = _numbers(rows, [*weather, f"AC_POWER_{number}", f"Inverter_No_{number}"])
        names = *weather, "DC_POWER", "AC_POWER"
        rounded = np.hstack([values[:, :3].round(3), values[:, 3:].round(1)])
        log = _log(f"inverter{number}", names, times_s, rounded)
        is_faulty = (values[:, 4] == 0) & (values[:, 2] >= 0.2)
        yield _with_faults(log, "no output in sunshine", is_faulty)


def temperature(download: Download) -> Iterator[Log]:
    name = "realKnownCause/machine_temperature_system_failure.csv"
    rows = _rows(download(f"data/{name}"))
    times_s, firsts = np.unique([unix_time(row["timestamp"]) for row in rows], return_index=True)
    windows = json.loads(download("labels/combined_windows.json"))[name]
    faults = tuple(Fault("anomaly", *map(unix_time, window)) for window in windows)
    log = _log("machine", ["value"], times_s, _numbers(rows, ["value"])[firsts])
    yield evolve(log, faults=faults)


def turbines(download: Download) -> Iterator[Log]:
    """Each turbine has another quarter of the year, so that the set covers all seasons."""
    firsts = {"R80711": "01-06", "R80721": "04-07", "R80736": "07-07", "R80790": "10-06"}
    names = "Ba_avg", "P_avg", "Ws_avg", "Va_avg", "Ot_avg", "Ya_avg", "Wa_avg"
    with zipfile.ZipFile(io.BytesIO(download("examples/data/la_haute_borne.zip"))) as archive:
        header, *lines = archive.read("la-haute-borne-data-2014-2015.csv").splitlines(True)
    for turbine, day in firsts.items():
        own = (line for line in lines if line.startswith(f"{turbine},2014".encode()))
        rows = _rows(header + b"".join(own))
        times_s, places = np.unique([unix_time(x["Date_time"]) for x in rows], return_index=True)
        log = _log(turbine, names, times_s, _numbers(rows, names)[places].round(2), digits=6)
        start_s = unix_time(f"2014-{day}")
        log = log.part(log.row_at(start_s), log.row_at(start_s + 12 * WEEK_S))
        is_faulty = (log.values[:, 1] <= 0) & (log.values[:, 2] >= 5.5)
        yield _with_faults(log, "standstill in wind", is_faulty)


def water(download: Download) -> Iterator[Log]:
    """This copy has no times."""
    [frame], count = _frames([download("data/gecco.RData")]), 10 * WEEK_S // MINUTE_S
    names = "Tp", "Cl", "pH", "Redox", "Leit", "Trueb", "Cl_2", "Fm", "Fm_2"
    values = np.column_stack([frame[name.lower()][:count] for name in names])
    times_s = unix_time("2016-08-03 09:49") + MINUTE_S * np.arange(count)
    yield _with_faults(_log("works", names, times_s, values), "event", frame["event"][:count] > 0)


def wells(download: Download) -> Iterator[Log]:
    """Means of a minute, of the five columns that vary."""
    names = "P-TPT", "T-TPT", "P-MON-CKP", "T-JUS-CKP", "P-JUS-CKGL"
    for start, ends in _WELL_FILES.items():
        paths = (f"original_datasets/3W/data/zip/0/{start}{end}.RData" for end in ends.split())
        rows = np.vstack([_minute_means(each, names) for each in _frames(map(download, paths))])
        # Two files can share a minute.
        rows = rows[np.unique(rows[:, 0], return_index=True)[1]]
        yield _log(start.partition("_")[0], names, rows[:, 0], rows[:, 1:], digits=7)


def _server_rows(download: Download, name: str) -> tuple[np.ndarray, np.ndarray]:
    """The readings of a server, and which rows are faulty. Only its test rows have labels."""
    train, test, labels = (
        _pickled_array(download(f"data/processed/{name}_{part}.pkl"))
        for part in ("train", "test", "test_label")
    )
    return np.vstack([train, test]), np.append(np.zeros(len(train)), labels) > 0


def _server_log(
    name: str, metrics: Iterable[int], values: np.ndarray, is_faulty: np.ndarray
) -> Log:
    """The rows are five minutes apart. The source has no dates and no names of columns."""
    names = [f"m{number}" for number in metrics]
    times_s = unix_time("2020-01-06") + 5 * MINUTE_S * np.arange(len(values))
    return _with_faults(_log(name, names, times_s, values), "anomaly", is_faulty)


def _minute_means(frame: dict[str, np.ndarray], names: Sequence[str]) -> np.ndarray:
    """Rows with the start of a minute and the mean of each column, from the complete readings."""
    rows = np.column_stack([frame[name] for name in ("timestamp", *names)])
    times_s, *columns = rows[~np.isnan(rows).any(axis=1)].T
    minutes, groups = np.unique(times_s // MINUTE_S, return_inverse=True)
    means = (np.bincount(groups, each) / np.bincount(groups) for each in columns)
    return np.column_stack([minutes * MINUTE_S, *means])


def _pickled_array(content: bytes) -> np.ndarray:
    """Loading a pickle can run any code. So this only reads the shape, type and bytes in it."""
    try:
        found = [(code.name, value) for code, value, _ in pickletools.genops(content)]
        kind = next(at for at, (_, value) in enumerate(found) if value in ("f4", "f8"))
        # The first two numbers are the size of an empty array, and a version.
        shape = [value for name, value in found[:kind] if name.startswith("BININT")][2:]
        cells = max((value for _, value in found if isinstance(value, bytes)), key=len)
        order = "F" if ("NEWTRUE", None) in found else "C"
        return np.frombuffer(cells, f"<{found[kind][1]}").reshape(shape, order=order)
    except ValueError, StopIteration:
        raise LogError("a file is no pickled array of floating-point numbers") from None


def _frames(files: Iterable[bytes]) -> list[dict[str, np.ndarray]]:
    """The columns of the only data frame in each of these RData files."""
    with tempfile.TemporaryDirectory() as folder:
        paths = []
        for content in files:
            paths.append(Path(folder) / f"{len(paths)}.RData")
            paths[-1].write_bytes(content)
        python = environment("rdata", "rdata==1.1.0")
        run(str(python), "-W", "ignore", "-c", _READ_FRAMES, *map(str, paths))
        found = []
        for path in paths:
            with np.load(f"{path}.npz") as columns:
                found.append(dict(columns))
    return found


def _rows(content: bytes) -> list[dict[str, str]]:
    return list(csv.DictReader(content.decode("utf-8-sig").splitlines()))


def _numbers(rows: Sequence[dict[str, str]], names: Sequence[str]) -> np.ndarray:
    return np.array([[float(row[name] or "nan") for name in names] for row in rows])


def _log(name: str, columns: Sequence[str], times_s: Any, values: Any, digits: int = 5) -> Log:
    """digits: the significant ones that are kept."""
    rounded = [[float(f"{x:.{digits}g}") for x in row] for row in np.asarray(values).tolist()]
    return Log(name, tuple(columns), np.asarray(times_s, float), np.array(rounded))


def _first_weeks(log: Log, weeks: int) -> Log:
    return log.part(0, log.row_at(log.times_s[0] + weeks * WEEK_S + 1))


def _with_faults(log: Log, word: str, is_faulty: np.ndarray) -> Log:
    """Each run of faulty rows becomes a fault."""
    edges = np.flatnonzero(np.diff(is_faulty, prepend=False, append=False))
    runs = zip(log.times_s[edges[::2]].tolist(), log.times_s[edges[1::2] - 1].tolist(), strict=True)
    return evolve(log, faults=tuple(Fault(word, *each) for each in runs))
