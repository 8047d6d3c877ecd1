"""Results of simulations as a Parquet table, with one row per evaluation.

Columns: run (number), label, seed, one `setting_...` per swept flag (null if it does not affect the
run), round (the same in all runs, to group by), then the measurements: time_s, rounds and
sent_bytes (means per node), average_... and current_... (mean and worst node on validation and test
rows), own_... (null if nodes have no validation rows) and spread. The file's metadata contains all
settings of all runs, as JSON under the key "gossipfl", and what others need to repeat them under
"origin".
"""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.studies.extras import load_extra
from gossipfl.lab.studies.study import Study

METADATA_KEY: Final = "gossipfl"


def require() -> None:
    """Raises ConfigError unless Parquet files can be written."""
    load_extra("pyarrow.parquet", "parquet")


def write(study: Study, path: Path) -> None:
    """Write the table. Raises OSError."""
    pyarrow = load_extra("pyarrow", "parquet")
    parquet = load_extra("pyarrow.parquet", "parquet")
    settings = [run["experiment"] for run in study.plain()["runs"]]
    metadata = {METADATA_KEY: json.dumps(settings), "origin": json.dumps(study.origin)}
    table = pyarrow.Table.from_pylist(list(rows(study)))
    parquet.write_table(table.replace_schema_metadata(metadata), path)


def rows(study: Study) -> Iterator[dict[str, Any]]:
    """One row per evaluation of each run. All rows have the same columns."""
    settings = zip(*(case.changes.values() for case in study.cases), strict=True)
    swept = dict(zip(study.cases[0].changes, map(_with_one_type, settings), strict=True))
    for number, (case, result) in enumerate(zip(study.cases, study.results, strict=True)):
        named = {"run": number, "label": case.label, "seed": case.experiment.seed}
        changed = {f"setting_{key}": values[number] for key, values in swept.items()}
        for point in result.curve:
            planned = round(point.time_s / case.experiment.interval_s)
            yield {**named, **changed, "round": planned, **_seen(point)}


def _with_one_type(values: Sequence[Any]) -> Sequence[Any]:
    """The values with one type, as a column needs: values of different types become texts."""
    if len({type(value) for value in values if value is not None}) <= 1:
        return values
    return [None if value is None else str(value) for value in values]


def _seen(point: Point) -> dict[str, float | None]:
    found = {name: getattr(point, name) for name in ("time_s", "rounds", "sent_bytes")}
    scores = {
        f"{kind}_{held}": getattr(getattr(point, kind), held, None)
        for kind in ("average", "current")
        for held in ("validation", "test")
    }
    for name, score in {**scores, "own": point.own}.items():
        found[f"{name}_mean"] = None if score is None else score.mean
        found[f"{name}_worst"] = None if score is None else score.worst
    return {**found, "spread": point.spread}
