"""Makes the runs of a study from options: all combinations of some values and of random seeds."""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.class_files import shared_name
from gossipfl.common.options import flag_of, options_of, shared_values
from gossipfl.common.plugins import Given
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.devices import device_files, joined_devices, read_devices
from gossipfl.data.datasets.groups import Groups, read_groups
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.recordings.folder import has_examples, testing_part
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, DataError
from gossipfl.exports.model_files import read_model_file
from gossipfl.lab.notes import note_once, note_remarks
from gossipfl.lab.simulation.baselines.aggregation import Aggregation, AnyRule, checked_rule
from gossipfl.lab.simulation.baselines.fedavg import FedAvg
from gossipfl.lab.simulation.churn import Churn, OnOff
from gossipfl.lab.simulation.experiment import Experiment, MakeAlgorithm
from gossipfl.lab.simulation.faults import notes_on_events
from gossipfl.lab.simulation.interaction import NoRows, context_of
from gossipfl.lab.simulation.naming import name_of
from gossipfl.lab.simulation.population import Rows, split_rows
from gossipfl.lab.simulation.private import units_of_device
from gossipfl.lab.simulation.scenario import Scenario
from gossipfl.lab.simulation.world import Algorithm
from gossipfl.lab.spec import PRIVATE_ROUNDS, ROUNDS, SimulationSpec
from gossipfl.lab.studies.devices import holdout_of, manifest_of_devices, notes_on_rows
from gossipfl.lab.studies.screening import Usable, screen_groups
from gossipfl.lab.studies.traces import read_trace
from gossipfl.offline_training.history_choice import TimesSeen, choose_history, read_series
from gossipfl.protocol.compression.plugin import check_own_codec
from gossipfl.protocol.gossip.allowance import Limits
from gossipfl.protocol.gossip.selection import RANDOM, SELECTIONS
from gossipfl.tasks.conflicts import features_of, refuse
from gossipfl.tasks.manifests import continued_manifest, rescaled
from gossipfl.tasks.options import Interaction
from gossipfl.tasks.private_layers import with_hidden_layer
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import SELECTORS, ModelSpec
from gossipfl.tasks.trial import Trial
from gossipfl.transports.fault_scripts.script import QUIET, FaultScript, read_script

RUNS_MAX: Final = 1000
# The label in results, and the value, for each value of an option that is varied.
Axis = Sequence[tuple[Any, Any]]


def variants(
    axes: Mapping[str, Axis], first_seed: int, seeds: int
) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
    """For each run, the labels of the varied options, and their values with its random seed.

    Raises ConfigError for too many runs.
    """
    if math.prod(map(len, axes.values())) * seeds > RUNS_MAX:
        raise ConfigError(f"more than {RUNS_MAX} runs: vary fewer values, or use fewer seeds")
    for swept in itertools.product(*axes.values()):
        named = dict(zip(axes, swept, strict=True)).items()
        for seed in range(first_seed, first_seed + seeds):
            values = {name: value for name, (_, value) in named}
            yield {name: label for name, (label, _) in named}, {**values, "seed": seed}


def make_run(
    spec: SimulationSpec, nodes: int | None, codec: Given | None = None
) -> tuple[Experiment, Rows]:
    """One simulation. Raises ConfigError and DataError.

    nodes: None for one node for each group.  codec: the class, if the scheme is its `class:NAME`.
    """
    if shared_name(spec.cluster.scheme) != spec.cluster.scheme:
        codec = spec.cluster.scheme
    check_own_codec(codec)
    SELECTIONS.load(spec.selection or RANDOM)  # a mistake shows before the rows are read
    has_peer_rule = _has_peer_rule(spec)
    if has_peer_rule and spec.cluster.scheme == "anchored":
        spec = attrs.evolve(spec, cluster=attrs.evolve(spec.cluster, scheme="plain"))
    interaction = next(filter(None, (each.interaction for each in spec.learning.tasks)), None)
    if interaction is None:
        manifest = _manifest(spec)
        rounds = spec.rounds or (PRIVATE_ROUNDS if manifest.privacy else ROUNDS)
        if _are_devices(spec, manifest.schema):
            manifest, rows = _rows_of_devices(spec, manifest, rounds, nodes)
        else:
            manifest, rows = _rows(spec, manifest, rounds, nodes)
        nodes = nodes or (0 if rows.groups is None else len(np.unique(rows.groups)))
    if not nodes:
        raise ConfigError(
            "give the number of nodes, or real devices: a folder with a file for each, or --group"
        )
    if interaction is not None:
        manifest = _manifest_without_rows(spec, interaction, nodes)
        rounds = spec.rounds or interaction.rounds
    if spec.group_size and not manifest.has_groups:
        refuse("group_size", "no secure_aggregation")
    if spec.rule is not None and manifest.codec:
        refuse("rule", "codec")
    if spec.rule is not None and manifest.has_groups:
        refuse("peer rule", "secure_aggregation")
    experiment = Experiment(
        manifest=manifest,
        nodes=nodes,
        algorithm="gossip" if has_peer_rule else _algorithm(spec.baseline, spec.rule),
        codec=codec,
        selection=spec.selection,
        rule=spec.rule if has_peer_rule else None,
        attack=spec.attack,
        partition=spec.rows.partition,
        topology=spec.topology,
        rounds=rounds,
        churn=_churn(spec.churn, spec.away_s, nodes),
        faults=_faults(spec.faults, nodes),
        limits=Limits(spec.bytes_per_day, spec.max_message_bytes),
        group_size=spec.group_size,
        seed=spec.learning.seed,
        **shared_values(Scenario, spec),
    )
    if interaction is None and experiment.rehearses:
        units = units_of_device(manifest, rows.train, nodes)
        manifest = with_hidden_layer(manifest, units, spec.learning.given)
        experiment = attrs.evolve(experiment, manifest=manifest)
    return experiment, NoRows.of(interaction) if interaction else rows


def _manifest(spec: SimulationSpec) -> Manifest:
    learning = _learning(spec)
    data = spec.rows.source
    seen = TimesSeen(partial(note_remarks, data))
    if spec.rows.partition != "by-group" or spec.cluster.start is not None:
        manifest = spec.rows.manifest("simulation", learning, spec.cluster, seen)
    else:
        column = spec.rows.group
        manifest = manifest_of_devices("simulation", data, column, learning, spec.cluster, seen)
    if learning.history is not None or not seen.has_times:
        return manifest
    assert isinstance(data, Path)
    given = spec.learning.format
    by_group = partial(read_devices, data, column=spec.rows.group, given=given)
    read_logs = by_group if spec.rows.partition == "by-group" else partial(read_series, data, given)
    choice = choose_history(manifest, read_logs, given, is_protected=manifest.has_groups)
    note_once(str(data), *choice.notes)
    return choice.manifest


def _are_devices(spec: SimulationSpec, schema: Schema) -> bool:
    """Whether each group has to be read by itself. `read_groups` reads all rows at once."""
    if spec.rows.partition != "by-group" or holdout_of(task_of(schema)) is None:
        return False
    data = spec.rows.source
    files = device_files(data)
    if isinstance(data, Arrays):
        return data.groups is None and bool(files)
    if has_examples(data, schema) or schema.is_signal:
        return False
    joins_rows = schema.windowing != Windowing() or bool(schema.history_s)
    return joins_rows or (spec.rows.group is None and bool(files))


def _rows_of_devices(
    spec: SimulationSpec, manifest: Manifest, rounds: int, nodes: int | None
) -> tuple[Manifest, Rows]:
    """Also returns the manifest with the scales of all devices' examples."""
    schema = manifest.schema
    task = task_of(schema)
    data = spec.rows.source
    given = spec.learning.format
    reserve = (task.trial or Trial).reserve
    devices = read_devices(data, task.builder, spec.rows.group, given)
    problems = [f"{each.name} gets no node: {each.problem}" for each in devices if each.problem]
    device_files(data, notes=problems)
    note_once(str(spec.rows.group), *notes_on_rows(devices), *problems)
    parts = [(x, *reserve(x.examples, schema, spec.held_back)) for x in devices if x.examples]
    if not parts:
        raise DataError(f"no device has an example; {problems[0]}")
    readings, groups = joined_devices([earlier for _, earlier, _ in parts])
    reserved = [newest for _, _, newest in parts if newest is not None]
    newest = joined_devices(reserved)[0] if reserved else None
    test = spec.rows.test
    tested = task.builder.read(test, given) if test else newest
    names = [device.name for device, _, _ in parts]
    usable = _screen(spec, manifest, readings, groups, nodes, names)
    readings = usable.rows
    overlaps = task.is_supervised and schema.has_log_windows and readings.reach > 1
    rows = _split_devices(usable, tested, spec, by_group=overlaps)
    if spec.cluster.start is None:
        manifest = rescaled(manifest, readings, spec.learning, spec.cluster)
    if task.trial is None:
        return manifest, rows
    own = [(device, newest) for device, _, newest in parts]
    trial = task.trial(data, test, given, readings, rows.validation, newest, rounds, own)
    return manifest, attrs.evolve(rows, trial=trial)


def _split_devices(
    usable: Usable, test: Dataset | None, spec: SimulationSpec, *, by_group: bool
) -> Rows:
    groups = usable.groups
    seed = spec.learning.seed
    rows = split_rows(
        usable.rows, test, groups, spec.held_back, seed, usable.logged, by_group=by_group
    )
    assert groups is not None
    assert rows.groups is not None
    if len(np.unique(rows.groups)) < len(np.unique(groups)):
        raise DataError("all rows of a small device were held back; lower --held-back")
    return rows


def _manifest_without_rows(spec: SimulationSpec, interaction: Interaction, nodes: int) -> Manifest:
    learning = spec.learning
    cluster = spec.cluster
    (selector, *_) = options_of(*(type(each) for each in learning.tasks if each.interaction))
    if str(spec.baseline).startswith(("quasi-global", "motef")):
        refuse(selector, "gradient baseline")
    for name in sorted(spec.rows.given | features_of(spec) & {"held_back", "own_validation"}):
        refuse(selector, "file options", flag_of(name))
    if cluster.start is None:
        context = context_of(0, nodes, learning.seed)
        return interaction.manifest("simulation", learning, cluster, context, may_act=True)
    start = read_model_file(Path(cluster.start))
    return continued_manifest("simulation", start, learning, cluster, learning.given - {selector})


def _learning(spec: SimulationSpec) -> ModelSpec:
    """Beside --start, 0.3.0 ignored the options that select a task, so they are no error."""
    ignored = sorted(spec.learning.given & SELECTORS.keys())
    if spec.cluster.start is None or not ignored:
        return spec.learning
    notes = (
        f"{flag_of(name)} is ignored: the model of --start has its own task" for name in ignored
    )
    note_once(spec.cluster.start, *notes)
    return attrs.evolve(spec.learning, tasks=(), given=spec.learning.given - {*ignored})


def _screen(
    spec: SimulationSpec,
    manifest: Manifest,
    rows: Dataset,
    groups: Groups | None,
    nodes: int | None,
    names: Sequence[str] = (),
) -> Usable:
    if isinstance(spec.rows.source, Arrays):  # they need not be in the order of time
        return Usable(rows, groups)
    usable = screen_groups(rows, groups, manifest, spec.learning.format, nodes, names)
    note_once(rows.source, *usable.notes)
    return usable


def _rows(
    spec: SimulationSpec, manifest: Manifest, rounds: int, nodes: int | None
) -> tuple[Manifest, Rows]:
    """Also returns the manifest with the scales of the rows that teach."""
    schema = manifest.schema
    data = spec.rows.source
    test = spec.rows.test
    given = spec.learning.format
    held_back = spec.held_back
    seed = spec.learning.seed
    task = task_of(schema)
    groups = None
    if spec.rows.partition == "by-group":
        readings, groups = read_groups(data, task.builder, spec.rows.group, given)
    elif manifest.privacy.has_days and isinstance(data, Path) and not is_npz(data):
        readings = task.builder.read_examples(data, given).dated
    else:
        readings = task.builder.read(data, given)
    note_once(readings.source, *readings.notes)
    if test is None:
        test = data.test if isinstance(data, Arrays) else testing_part(data)
    tested = task.builder.read(test, given) if test else None
    trial = task.trial
    if trial is None:
        usable = _screen(spec, manifest, readings, groups, nodes)
        if usable.notes and spec.cluster.start is None:
            manifest = rescaled(manifest, usable.rows, spec.learning, spec.cluster)
        rows = split_rows(usable.rows, tested, usable.groups, held_back, seed, usable.logged)
        return manifest, rows
    if groups is None:  # one machine's normal rows could look like faults among the others
        readings = task.fitter(schema).usable_rows(readings)
    readings, newest = trial.reserve(readings, schema, held_back)
    groups = None if groups is None else groups[: len(readings)]  # only the end was left out
    rows = split_rows(readings, tested or newest, groups, held_back, seed)
    tried = trial(data, test, given, readings, rows.validation, newest, rounds)
    return manifest, attrs.evolve(rows, trial=tried)


def _has_peer_rule(spec: SimulationSpec) -> bool:
    """Whether nodes apply a rule as real ones do, and not in synchronous rounds."""
    is_like_nodes = spec.cluster.scheme == "plain" or spec.selection is not None
    return spec.rule is not None and spec.baseline in (None, "gossip") and is_like_nodes


def _algorithm(baseline: str | MakeAlgorithm | None, rule: AnyRule | None) -> str | MakeAlgorithm:
    if rule is None:
        return baseline or "gossip"
    if baseline not in (None, "fedavg"):
        refuse("baseline", "rule")
    if isinstance(rule, str):
        return f"{baseline or 'rule'}:{rule}"
    kind = FedAvg if baseline else Aggregation
    checked_rule(rule)

    def make() -> Algorithm:
        return kind(rule)

    make.__name__ = name_of(rule)
    return make


def _churn(share_or_trace: float | Path, away_s: float, nodes: int) -> Churn:
    if isinstance(share_or_trace, Path):
        return read_trace(share_or_trace, nodes)
    return OnOff(share=share_or_trace, away_s=away_s)


def _faults(path: Path | None, nodes: int) -> FaultScript:
    """The fault script. Prints a warning about faults that have no effect in simulations."""
    if path is None:
        return QUIET
    script = read_script(path)
    script.check(nodes)
    note_once(path, *notes_on_events(script))
    return script
