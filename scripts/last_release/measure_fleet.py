"""Prints the errors of the importable gossipfl on one fleet, as lines of JSON for `fleets.py`."""

import json
import sys
from typing import Any

from scripts.bench.subjects.fleets import gains
from scripts.bench.subjects.fleets.cases import Measurer
from scripts.bench.subjects.fleets.sources import Source


def main(*, data: str, source: dict[str, Any], seeds: int, quick: bool) -> None:
    described = Source(**source)
    devices = gains.QUICK_DEVICES if quick else None
    rounds = gains.QUICK_ROUNDS if quick else gains.ROUNDS
    for seed in range(seeds):
        fleet = gains.read_source(data, described, seed, devices)
        measurer = Measurer(fleet, rounds, has_controls=False)
        for case, errors in gains.measure_cases(measurer, described):
            line = {
                "case": case,
                "devices": errors.names,
                "is_share": errors.is_share,
                "train": errors.train.tolist(),
                "alone": errors.alone.tolist(),
                "together": errors.together.tolist(),
            }
            print(json.dumps(line))


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
