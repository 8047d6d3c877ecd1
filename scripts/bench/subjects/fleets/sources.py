"""Public fleets, in which one device is one real person, hospital, station, machine or home.

Each is downloaded once, and stored as a folder with a CSV file for each device. With --smoke,
generated devices replace them.
"""

import csv
import shutil
import subprocess
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, Final

from attrs import frozen

from scripts.bench.common.environments import CACHE
from scripts.bench.common.figures import Unavailable, progress
from scripts.bench.subjects.anomaly_detection.conversions import Download
from scripts.bench.subjects.anomaly_detection.logs import LogError
from scripts.bench.subjects.anomaly_detection.sources import NO_LICENCE, SOURCES, download
from scripts.bench.subjects.fleets import devices
from scripts.bench.subjects.fleets.devices import Device

FOLDER: Final = CACHE / "fleets"


@frozen(kw_only=True)
class Source:
    """repository, version: see `download`. Empty for a data set of the package.

    options: of `gossipfl compare`.
    few: rows of a device with little data, or of each of its classes if `is_by_class`.
    """

    about: str
    repository: str = ""
    version: str = ""
    licence: str
    options: Mapping[str, Any]
    few: int
    is_by_class: bool = False
    convert: Callable[[Download], Iterable[Device]] | None = None

    @property
    def is_forecast(self) -> bool:
        return "ahead" in self.options

    @property
    def is_table(self) -> bool:
        """Whether each row is an example by itself."""
        return "target" in self.options and not self.is_forecast


def _of_machines(name: str, **fields: Any) -> Source:
    known = SOURCES[name]
    origin = {"repository": known.repository, "version": known.version, "licence": known.licence}
    return Source(about=known.about, **origin, **fields)


FLEETS: Final = {
    "air": Source(
        about="Twelve stations in Beijing, by Zhang et al. 2017 (UCI 501)",
        repository="Peiris94-dev/Beijing-Multi-Site-Air-Quality-Analysis",
        version="0aa46c055fcca7da49ebac9329435ffe674b74c3",
        licence="CC BY 4.0 at UCI",
        options={"target": "PM2.5"},
        few=7 * 24,
        convert=devices.air,
    ),
    "comfort": Source(
        about="Twelve people who wore a watch, by the BUDS Group, 2020",
        repository="buds-lab/humans-as-a-sensor-for-buildings",
        version="0443ba199a9e34cd7cb347c79056e3bfe6adecd1",
        licence="MIT, Copyright 2020 Building and Urban Data Science (BUDS) Group",
        options={"target": "wish"},
        few=20,
        convert=devices.comfort,
    ),
    "heating": _of_machines(
        "heating", options={"target": "t_ret_prim"}, few=192, convert=devices.heating
    ),
    "hospitals": Source(
        about="Four hospitals, by Janosi, Steinbrunn, Pfisterer and Detrano 1988 (UCI 45)",
        repository="GaTech-CS7641-A-Fall2020-Team7/public-dataset",
        version="15c2f124f1d557fb4853d19cf4e945014445c66a",
        licence="CC BY 4.0 at UCI",
        options={"target": "disease"},
        few=20,
        convert=devices.hospitals,
    ),
    "inverters": _of_machines(
        "solar", options={"target": "AC_POWER"}, few=100, convert=devices.inverters
    ),
    "london": Source(
        about="Twenty homes of Low Carbon London, by UK Power Networks",
        repository="AntonDmitriev1484/SWADE-Sim-EdgeServer",
        version="c972873314b2dc8b82d2d279ecdfbe25d8c5b7bf",
        licence=NO_LICENCE,
        options={"target": "power", "ahead": 24},
        few=14 * 24,
        convert=devices.london,
    ),
    "phones": Source(
        about="Sixteen people of WISDM 1.1, by Kwapisz, Weiss and Moore 2010",
        repository="bhumeshchopda/WISDM_Challenge",
        version="049c8f5bd3f8f0230561ca09bc7e4a480e75ecd2",
        licence="cite the paper, and pass the data on only with its readme.txt",
        options={"target": "class"},
        few=3,
        is_by_class=True,
        convert=devices.phones,
    ),
    "rivers": _of_machines("river", options={"target": "do"}, few=7 * 6, convert=devices.rivers),
    "seoul": Source(
        about="Twelve weather stations in Seoul, of UCI's data set on the bias of a forecast model",
        repository="victorlallana/TIA",
        version="cc3b237a8f7ccb5b3bd668ed2abce35913e51f13",
        licence=NO_LICENCE,
        options={"target": "Next_Tmax"},
        few=30,
        convert=devices.seoul,
    ),
    "towers": Source(
        about="Four towers above forests, of FLUXNET2015",
        repository="geco-bern/agds",
        version="f1b93ee3bf90fbb68c9797dc615d76796af9e30b",
        licence="CC BY-NC 4.0 (this copy)",
        options={"target": "GPP"},
        few=60,
        convert=devices.towers,
    ),
    "turbines": _of_machines(
        "turbines", options={"target": "P_avg"}, few=288, convert=devices.turbines
    ),
    "watch": Source(
        about="Ten wearers of a watch, by Burns et al. 2018",
        licence="BSD-3-Clause",
        options={},
        few=2,
        is_by_class=True,
    ),
    "wells": Source(
        about="Seven wells of the SEG's machine learning contest of 2016",
        repository="suniipang/PE_Imputation",
        version="836b9c687883ac87f091785fc17fded6d122be83",
        licence="MIT (this copy)",
        options={"target": "rock"},
        few=3,
        is_by_class=True,
        convert=devices.wells,
    ),
}
# Never choose a setting by the untouched fleets: they are the only clean test. They are every
# second of six fleets whose columns and cuts were fixed before any model had seen them.
UNTOUCHED: Final = ("inverters", "seoul", "wells")
GROUPS: Final = {
    "tuning": ("air", "comfort", "heating", "hospitals", "phones", "rivers", "towers", "turbines"),
    "untouched": UNTOUCHED,
    "series": ("london", "watch"),
}
_MADE_UP: Final = partial(Source, about="Generated homes", licence="none", convert=devices.made_up)
MADE_UP: Final = {
    "classes": _MADE_UP(options={"target": "state"}, few=10, is_by_class=True),
    "forecasts": _MADE_UP(options={"target": "power", "ahead": 6}, few=10 * 24),
}


def data_of(name: str, source: Source) -> str:
    """What `gossipfl compare` takes for this fleet. Raises Unavailable without a connection."""
    if source.convert is None:
        return name
    folder = FOLDER / name
    if not folder.exists():
        progress(f"preparing {name}: {source.about}. Licence: {source.licence}.")
        try:
            tables = [*source.convert(partial(download, source.repository, source.version))]
        except (LogError, subprocess.CalledProcessError) as error:
            raise Unavailable(f"the fleet {name} ({error}); choose others with --only") from None
        unfinished = folder.with_suffix(".part")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        for device, rows in tables:
            with (unfinished / f"{device}.csv").open("w", newline="") as file:
                csv.writer(file).writerows(rows)
        unfinished.rename(folder)
    return str(folder)
