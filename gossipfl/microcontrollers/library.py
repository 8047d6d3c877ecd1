"""The firmware's library in the layouts that build systems of microcontrollers expect."""

import json
import zipfile
from pathlib import Path
from typing import Final

import gossipfl.microcontrollers
from gossipfl import __version__
from gossipfl.data.cells.unit_table import UNITS
from gossipfl.data.cells.units import quantity_of, stated_unit
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.header import DeviceFacts, device_header, device_module

FIRMWARE: Final = Path(gossipfl.microcontrollers.__path__[0]) / "firmware"
PORTS: Final = FIRMWARE / "ports"
MICROPYTHON = "micropython"
ESPHOME = "esphome"
DOCUMENTS: Final = (("README.md", None), ("LICENSE", None))
# For each build system: files below FIRMWARE, and the folder that gets them; None keeps their own.
LAYOUTS: Final[dict[str, tuple[tuple[str, str | None], ...]]] = {
    "arduino": (
        ("src/*", None),
        ("ports/esp-idf/*.c", "src"),
        ("ports/esp-idf/include/*", "src"),
        ("ports/arduino/GossipFLDevice.*", "src"),
        ("library.*", None),
        *DOCUMENTS,
        ("examples/arduino/*/*.ino", None),
        *(
            (f"ports/arduino/{file}", f"examples/arduino/{sketch}")
            for file in ("sensor.h", "partitions.csv")
            for sketch in ("Record", "Learn", "Battery")
        ),
        ("ports/arduino/partitions.csv", "examples/arduino/Temperature"),
    ),
    "esp-idf": (
        ("src/*", None),
        ("ports/esp-idf/*.*", None),
        ("ports/esp-idf/include/*", None),
        ("CMakeLists.txt", None),
        ("Kconfig", None),
        ("idf_component.yml", None),
        *DOCUMENTS,
        ("examples/esp-idf/**/*", None),
    ),
    "zephyr": (
        ("src/*", None),
        ("ports/zephyr/*", None),
        ("zephyr/*", None),
        *DOCUMENTS,
        ("examples/zephyr/**/*", None),
    ),
    MICROPYTHON: (
        ("micropython/gossipfl_device/*.py", "gossipfl_device"),
        ("micropython/examples/main.py", ""),
        ("LICENSE", None),
    ),
    ESPHOME: (("src/*", ""), ("ports/esphome/*.*", ""), ("examples/esphome/*", ""), *DOCUMENTS),
}
# The files about the cluster, where they differ from those for C.
DESCRIPTIONS: Final = {MICROPYTHON: ("cluster.py",), ESPHOME: ("gossipfl_cluster.h", "cluster.py")}

# Bytes for the state in the examples' partition tables, and if it replaces the core dump behind it.
USUAL_PARTITION_BYTES: Final = 0x20000
WITH_CORE_DUMP_BYTES: Final = 0x30000

# The examples that a cluster of forecasts gets instead, by their path in a library.
FORECAST_EXAMPLES: Final = {
    "examples/esp-idf/main/main.c": "examples/forecast/main.c",
    "examples/esp-idf/main/idf_component.yml": "examples/forecast/idf_component.yml",
    "examples/esp-idf/main/Kconfig.projbuild": "examples/forecast/Kconfig.projbuild",
    "main.py": "micropython/examples/forecast.py",
}


def _convertible_units(unit: str) -> str:
    """Lines for the component for ESPHome, which cannot import the table of units."""
    quantity = quantity_of(stated_unit(unit))
    units = [each for each in UNITS if quantity_of(each) == quantity]
    return f"# The units of the same quantity, if it is known.\nCONVERTIBLE = {units!a}\n"


def _with_room(partitions: bytes, size: int) -> bytes:
    """The partition table with at least `size` bytes for the state.

    The state keeps its address as long as possible, so that new firmware finds the device's key.
    """
    if size <= USUAL_PARTITION_BYTES:
        return partitions
    if size > WITH_CORE_DUMP_BYTES:
        partitions = partitions.replace(b"0x1E0000", b"0x170000").replace(b"0x1F0000", b"0x180000")
        partitions = partitions.replace(b"0x3D0000", b"0x300000")
    lines = [line for line in partitions.splitlines() if not line.startswith(b"coredump")]
    lines[-1] = lines[-1].replace(b"0x%X" % USUAL_PARTITION_BYTES, b"0x%X" % size)
    return b"\n".join([*lines, b""])


def library_files(kind: str, facts: DeviceFacts | None) -> dict[str, bytes]:
    """The files of a library by their path in it.

    kind: a key of LAYOUTS. facts: about the cluster; None omits their file.
    Raises ConfigError if the kind does not suit the cluster.
    """
    forecasts = facts is not None and facts.manifest.schema.chip_forecast is not None
    if kind == ESPHOME and not forecasts:
        raise ConfigError(
            "the component for ESPHome forecasts a sensor: create a cluster with "
            "`gossipfl device cluster`, and name it with --cluster"
        )
    files = {}
    for pattern, folder in LAYOUTS[kind]:
        for path in sorted(FIRMWARE.glob(pattern)):
            if path.is_file():
                place = path.relative_to(FIRMWARE)
                target = place if folder is None else Path(folder) / path.name
                files[target.as_posix().replace("examples/arduino/", "examples/")] = (
                    path.read_bytes()
                )
    if forecasts:
        for name in files.keys() & FORECAST_EXAMPLES.keys():
            files[name] = (FIRMWARE / FORECAST_EXAMPLES[name]).read_bytes()
    if facts is not None:
        for name in [name for name in files if name.endswith("partitions.csv")]:
            files[name] = _with_room(files[name], 2 * facts.sizes["SLOT_BYTES"])
        for name in DESCRIPTIONS.get(kind, [description_of(kind)]):
            describe = device_module if name.endswith(".py") else device_header
            files[name] = describe(facts).encode()
        if kind == ESPHOME and (forecast := facts.manifest.schema.chip_forecast):
            files["cluster.py"] += _convertible_units(forecast.unit).encode()
    if kind == MICROPYTHON:
        names = [name for name in files if name.endswith(".py") and name != "main.py"]
        package = {"urls": [[name, name] for name in names], "version": __version__}
        files["package.json"] = json.dumps(package, indent=2).encode()
    return files


def description_of(kind: str) -> str:
    """The path of the file about the cluster in a library."""
    return DESCRIPTIONS.get(kind, ["src/gossipfl_cluster.h"])[0]


def write_library(output: Path, files: dict[str, bytes]) -> None:
    """Write a folder, or an archive if the name ends with .zip. Replaces files of these names.

    Raises ConfigError if that is not possible.
    """
    try:
        if output.suffix == ".zip":
            with zipfile.ZipFile(output, "w", zipfile.ZIP_DEFLATED) as archive:
                for name, content in files.items():
                    archive.writestr(f"gossipfl/{name}", content)
            return
        for name, content in files.items():
            path = output / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
    except OSError as error:
        raise ConfigError(f"cannot write {output}: {error.strerror}") from None
