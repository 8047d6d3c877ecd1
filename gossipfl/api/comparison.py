"""Many simulations in one call, and their results as rows, tables and charts."""

import inspect
import sys
from collections.abc import Iterable, Mapping
from contextlib import nullcontext
from functools import cached_property, partial
from os import PathLike
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final, Unpack

import numpy as np

from gossipfl.api.data import Data
from gossipfl.api.keywords import CompareOptions
from gossipfl.api.simulate import prepare
from gossipfl.common.options import keywords_in_errors
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.naming import name_of
from gossipfl.lab.studies import parquet
from gossipfl.lab.studies.cases import Axis, variants
from gossipfl.lab.studies.engine import InProcess
from gossipfl.lab.studies.live import run_shown
from gossipfl.lab.studies.outputs import PLOT_SUFFIXES, Outputs
from gossipfl.lab.studies.processes import local_engine
from gossipfl.lab.studies.study import Case, Study, distinct_cases
from gossipfl.lab.studies.tables import compare as as_text

NOTHING: Final = MappingProxyType[str, Any]({})
# Their threads can crash or block a forked process.
UNFORKABLE: Final = {"jax", "ray"}
# Options that can be a function or a class of the program.
OWN_PARTS: Final = ("topology", "selection", "rule", "scheme", "baseline", "attack", "environment")
SUFFIXES: Final = {".json": "json", ".parquet": "parquet", ".tex": "latex"} | dict.fromkeys(
    PLOT_SUFFIXES, "plot"
)


class Comparison:
    """Finished simulations.

    >>> sweep = {"learning_rate": [0.01, 0.1]}
    >>> runs = gossipfl.compare("rooms.csv", 4, target="window", rounds=5, sweep=sweep, workers=1)
    >>> runs.save("rates.json")

    study: all settings and measurements.
    """

    def __init__(self, study: Study) -> None:
        self.study = study

    @cached_property
    def rows(self) -> list[dict[str, Any]]:
        """A row for each evaluation of each run, for `pandas.DataFrame` and others.

        `round` is the same in all runs, so that rows can be grouped by it.
        """
        return list(parquet.rows(self.study))

    def save(self, path: str | PathLike[str]) -> None:
        """Write a chart (.svg, .png, .pdf), a table (.tex, .parquet) or all results (.json).

        Raises ConfigError for other endings, and if the file cannot be written.
        """
        kind = SUFFIXES.get(Path(path).suffix.lower())
        if kind is None:
            raise ConfigError(f"{path}: results end with {', '.join(SUFFIXES)}")
        Outputs(**{kind: Path(path)}).write(self.study)

    def __repr__(self) -> str:
        return as_text(self.study)


@keywords_in_errors()
def compare(
    data: Data = None,
    nodes: int | None = None,
    *,
    sweep: Mapping[str, Iterable[Any]] = NOTHING,
    seeds: int = 1,
    seed: int = 0,
    workers: int | None = None,
    resume: str | PathLike[str] | None = None,
    **options: "Unpack[CompareOptions]",
) -> Comparison:
    """Simulate with all combinations of some settings, as `gossipfl simulate --sweep` does.

    The Python form of the command `gossipfl compare` is `compare_devices`.

    data, nodes, options: see `simulate`.
    sweep: the values of each varied option, as in {"topology": ["ring", my_topology]}.
    seeds: number of runs of each combination, with successive random seeds from `seed` on.
    workers: number of simultaneous runs, in processes of their own. Default: one per core. With 1,
        or beside JAX or Ray, all runs are in this process.
    resume: a folder for finished runs. After an interruption, the same call continues there.
    Raises ConfigError and DataError, which name the remedy.
    """
    cases = []
    if twice := sweep.keys() & options.keys():
        raise ConfigError(f"{min(twice)} is varied: leave it out of the other options")
    axes = {name: _axis(values) for name, values in sweep.items()}
    for labels, values in variants(axes, seed, seeds):
        chosen = {"data": data, "nodes": nodes, **options, **values}
        experiment, rows, _ = prepare(**chosen)
        code = "" if resume is None else describe_parts(chosen.get(name) for name in OWN_PARTS)
        cases.append(Case(experiment, rows, labels, code))
    if not cases:
        raise ConfigError("a comparison needs at least one value of each option, and one seed")
    is_alone = workers == 1 or UNFORKABLE & sys.modules.keys()
    engine = nullcontext(InProcess()) if is_alone else local_engine()
    folder = None if resume is None else Path(resume)
    return Comparison(run_shown(distinct_cases(cases), engine, workers, folder))


def _axis(values: Iterable[Any]) -> Axis:
    """An own `ring` can be beside "ring"."""
    found = list[tuple[Any, Any]]()
    for value in values:
        label = _label(value)
        alike = sum(_label(other) == label for _, other in found)
        found.append((f"{label} ({alike + 1})" if alike else label, value))
    return found


def _label(value: Any) -> Any:
    """A value as results show it: functions and classes by their names."""
    return value if value is None or isinstance(value, str | int | float) else name_of(value)


def describe_parts(parts: Iterable[Any]) -> str:
    """The code and the settings of own topologies, rules, schemes and attacks.

    parts: may contain names and None, which are left out.  Raises ConfigError for code without a
    file, because its changes cannot be noticed.
    """
    with np.printoptions(threshold=sys.maxsize):
        return "\n".join(
            _describe(part) for part in parts if part is not None and not isinstance(part, str)
        )


def _describe(part: Any) -> str:
    if isinstance(part, partial):
        return f"{_describe(part.func)}\n{part.args!r} {part.keywords!r}"
    if isinstance(part, Iterable) and not isinstance(part, type):
        return repr([*part])  # links
    kind = part if hasattr(part, "__name__") else type(part)
    members = vars(kind) if isinstance(kind, type) else {"": kind}
    # The function that evaluates a class's annotations holds addresses, which differ in each run.
    functions = [each for name, each in members.items() if not name.startswith("__annotate")]
    cells = [cell for each in functions for cell in getattr(each, "__closure__", None) or ()]
    settings = [cell.cell_contents for cell in cells]
    if kind is not part:
        settings.append(getattr(part, "__dict__", part))
    try:
        code = inspect.getsource(inspect.getmodule(kind) or kind)
    except OSError, TypeError:
        raise ConfigError(
            f"resume notices changes of {name_of(part)} only if it is in a file: write it to one "
            "and import it"
        ) from None
    return f"{name_of(kind)} {settings!r}\n{code}"
