"""Simulates a mesh, with parts that the program supplies."""

from collections.abc import Callable, Sequence
from os import PathLike
from pathlib import Path
from typing import Any, Final, Unpack

import numpy as np

from gossipfl.api.data import Data, find_data
from gossipfl.api.keywords import SimulateOptions
from gossipfl.api.layers import Sequential, find_layers
from gossipfl.api.model import Model
from gossipfl.api.simulation import Simulation
from gossipfl.api.supplied import (
    OwnAttack,
    OwnRule,
    OwnScheme,
    OwnTopology,
    is_codec,
    make_algorithm,
    make_attack,
    make_topology,
)
from gossipfl.common.class_files import shared_name
from gossipfl.common.options import keywords_in_errors, read_options
from gossipfl.common.warn import warn_caller
from gossipfl.data.datasets.devices import device_files
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.recordings.folder import has_examples
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.experiment import Experiment
from gossipfl.lab.simulation.measurement import Candidate, Point
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.spec import NODES_MAX, SimulationSpec
from gossipfl.lab.studies.cases import make_run
from gossipfl.lab.studies.live import FinalModels, run_here
from gossipfl.lab.studies.study import Case
from gossipfl.protocol.compression.plugin import Codec
from gossipfl.tasks.conflicts import refuse

NODES: Final = 16
# Programs have loops, and the result has methods.
OF_COMPARE: Final = {"seeds", "sweep", "workers", "resume"}
COMMAND_ONLY: Final = {"ray", "json", "parquet", "plot", "latex", "output"}


@keywords_in_errors()
def simulate(
    # Quoted, so that help() and notebooks show names and not all that is behind them.
    data: "Data" = None,
    nodes: int | None = None,
    *,
    model: "Sequential | str | PathLike[str] | Any" = None,
    topology: "str | OwnTopology" = "random:4",
    rule: "str | OwnRule | None" = None,
    scheme: "str | type[Codec] | OwnScheme" = "anchored",
    attack: "str | OwnAttack | None" = None,
    callback: "Callable[[float, float, list[Model]], object] | None" = None,
    **options: "Unpack[SimulateOptions]",
) -> Simulation:
    """Simulate a mesh in this process, as `gossipfl simulate` does.

    Shows the progress if standard error is a terminal.

    >>> run = gossipfl.simulate("rooms.csv", 4, target="window", rounds=30)
    >>> bool(run.score > 0.9)
    True

    data: a file, arrays (X, y), or "watch", exercises of ten people with a smartwatch.
        For reinforcement learning, give environment= instead: an id, or a function that makes one.
    nodes: number of nodes, which share the rows. Default: one for each group of rows, else 16.
        With partition="by-group", each file of a folder is a group.
    model: layers, a model file, or a module of PyTorch, of which the layers are used.
    topology, rule, scheme, attack: a name that the command takes, or your own function or class.
        A `Rule`, a `Codec` and a `Selection` of `gossipfl.plugins` also run on real nodes.
    callback: gets the rounds, the score and the nodes' shared models at each evaluation after the
        start.
    options: the other options of the command, with underscores. The usual ones:
        target="window"        the column to predict
        rounds=100             of each node
        partition="by-group"   how the nodes share the rows
        group="site"           the column with the groups; for arrays, an array [n]
        selection=MyClass      chooses the neighbour of each exchange
        attackers=0.2          share of the nodes that attack
        seed=1                 of all random choices
    Raises ConfigError and DataError, which name the remedy.
    """
    parts: dict[str, Any] = {"topology": topology, "rule": rule, "scheme": scheme, "attack": attack}
    experiment, rows, chosen = prepare(data, nodes, model=model, **parts, **options)
    case = Case(experiment, rows)

    def watch(point: Point, candidates: Sequence[Candidate]) -> None:
        if callback is not None:
            (models := FinalModels(case)).keep(candidates)
            shared = [Model(models.shared(node)) for node in range(len(models))]
            callback(point.rounds, point.average.test.mean, shared)

    result, models, wall_s = run_here(case, watch=None if callback is None else watch)
    return Simulation(result, rows, models, chosen, wall_s)


def prepare(
    data: Data,
    nodes: int | None,
    *,
    model: Any = None,
    topology: Any = "random:4",
    rule: Any = None,
    scheme: Any = "anchored",
    attack: Any = None,
    baseline: Any = None,
    group: Any = None,
    test: Data = None,
    partition: str | None = None,
    **options: Any,
) -> tuple[Experiment, Rows, dict[str, Any]]:
    """The experiment, its rows, and the chosen options, for the arguments of `simulate`.

    Raises ConfigError and DataError.
    """
    if several := OF_COMPARE & options.keys():
        raise ConfigError(f"{min(several)} is for several runs: call gossipfl.compare")
    if unsuited := COMMAND_ONLY & options.keys():
        raise ConfigError(f"{min(unsuited)} is for the command line: use the result's methods")
    if callable(baseline):  # an own scheme beside built-in algorithms
        if not isinstance(scheme, str):
            refuse("own scheme", "baseline")
        scheme = baseline
        baseline = None
    column = group if isinstance(group, str) else None
    is_left_out = data is None and "environment" in options
    source = None if is_left_out else find_data(data, None if column else group)
    if isinstance(source, Arrays) and source.groups is not None:
        # Each group of rows is a node, unless told otherwise.
        partition = partition or "by-group"
        if partition == "by-group" and nodes is None:
            nodes = len(np.unique(source.groups))
    if nodes is None and partition is None:
        partition = _partition_of_files(source, column, topology)
    # Files are read later, and an own topology needs the number of nodes before.
    is_counted = partition == "by-group" and isinstance(topology, str)
    nodes = None if nodes is None and is_counted else _checked_nodes(nodes)
    named = {"baseline": baseline, "group": column, "test": test, "partition": partition}
    options |= {name: value for name, value in named.items() if value is not None}
    merging = {"scheme": scheme} if rule is None else {"rule": rule}
    chosen = {"nodes": nodes, "model": model, "topology": topology, **merging, "attack": attack}
    codec = scheme if is_codec(scheme) else None
    if codec is not None:
        scheme = shared_name(codec)
    elif not isinstance(scheme, str):
        baseline = make_algorithm(scheme, rule, baseline)
    layers = find_layers(model)
    objects = {
        "data": source,
        "test": None if test is None else find_data(test),
        "model": layers.as_file() if layers else model,
        "topology": topology if isinstance(topology, str) else make_topology(topology, nodes or 0),
        "attack": attack if attack is None or isinstance(attack, str) else make_attack(attack),
        "baseline": baseline,
        "rule": rule,
        "scheme": scheme if isinstance(scheme, str) else None,
    }
    experiment, rows = make_run(read_options(SimulationSpec, options | objects), nodes, codec)
    if layers is not None:
        layers.check(experiment.manifest)
    return experiment, rows, chosen | options | {"nodes": experiment.nodes}


def _partition_of_files(source: object, column: str | None, topology: object) -> str | None:
    """A node for each value of the column. A folder's rows are mixed, with a warning."""
    if column is not None and isinstance(topology, str):
        return "by-group"
    files = device_files(source) if isinstance(source, Path) and not has_examples(source) else {}
    if len(files) > 1:
        note = (
            f"the rows of {len(files)} files are mixed, and divided among {NODES} nodes: pass "
            'partition="by-group" for a node for each file, or a number of nodes'
        )
        warn_caller([note])
    return None


def _checked_nodes(nodes: object) -> int:
    text = str(NODES if nodes is None else nodes)
    if not text.isdecimal() or not 1 <= int(text) <= NODES_MAX:
        raise ConfigError(f"nodes is a whole number from 1 to {NODES_MAX}, not {nodes!r}")
    return int(text)
