"""Writes the outdoor temperatures of `scripts/demo temperature`, and prints the file's path."""

from attrs import evolve

from scripts.bench.common.figures import progress
from scripts.bench.subjects.anomaly_detection.logs import LogError
from scripts.bench.subjects.anomaly_detection.sources import FOLDER, SOURCES, public_set

SET = "turbines"
MACHINE = "R80721"
COLUMN = "Ot_avg"


def main() -> None:
    try:
        (log,) = (each for each in public_set(SET).logs if each.name == MACHINE)
    except LogError as error:
        raise SystemExit(str(error)) from None
    progress(f"Outdoor temperatures in °C, spring 2014. {SOURCES[SET].credit()}")
    log = evolve(log, columns=("temperature",), values=log.values[:, [log.columns.index(COLUMN)]])
    path = FOLDER.parent / "outdoors.csv"
    path.write_text(log.header() + log.lines())
    print(path)


if __name__ == "__main__":
    main()
