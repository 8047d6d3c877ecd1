"""One simulation run, from its description to its result."""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, nullcontext
from typing import Any, Final

import numpy as np
from attrs import asdict, evolve, field, frozen
from cattrs import Converter
from cattrs.gen import make_dict_unstructure_fn, override

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import WRITER, CodecSetup
from gossipfl.cluster.groups import divide
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import ROUNDS_A_STEP, STEPS
from gossipfl.common.options import Within
from gossipfl.common.plugins import Given
from gossipfl.data.readers.edge_file import read_topology
from gossipfl.data.transforms.statistics import COUNT_MIN
from gossipfl.errors import DataError, StateError
from gossipfl.kernels.entry_points.simulation import are_compiled
from gossipfl.kernels.toolchain.presence import DISABLED, MISSING
from gossipfl.lab.simulation.algorithms import make_baseline
from gossipfl.lab.simulation.attacks.base import Attack
from gossipfl.lab.simulation.baselines.aggregation import PREFIX, AnyRule, checked_rule
from gossipfl.lab.simulation.baselines.alone import ALONE, CENTRAL, Alone
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.churn import Churn, Presence
from gossipfl.lab.simulation.coordinated import Coordinated
from gossipfl.lab.simulation.engine import Engine
from gossipfl.lab.simulation.faults import schedule_faults
from gossipfl.lab.simulation.gossip import Gossip
from gossipfl.lab.simulation.grouped import Grouped
from gossipfl.lab.simulation.interaction import Actors, NoRows, OwnScores
from gossipfl.lab.simulation.measurement import Candidate, Measurement, Point
from gossipfl.lab.simulation.naming import name_of
from gossipfl.lab.simulation.network import Network
from gossipfl.lab.simulation.population import Population, Rows
from gossipfl.lab.simulation.rehearsal import begin_rehearsal
from gossipfl.lab.simulation.run import ObjectRun, Run
from gossipfl.lab.simulation.scenario import Scenario
from gossipfl.lab.simulation.threat import NO_THREAT, Threat, make_threat
from gossipfl.lab.simulation.unused import unused_options
from gossipfl.lab.simulation.world import Algorithm, Member, Views, World
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.protocol.gossip.allowance import Limits
from gossipfl.protocol.gossip.selection import is_random
from gossipfl.tasks.conflicts import check, refuse
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.trial import Trial
from gossipfl.topologies.base import Topology
from gossipfl.topologies.links import Adjacency
from gossipfl.topologies.members import members_for
from gossipfl.transports.fault_scripts.script import QUIET, FaultScript, to_table

TOPOLOGY: Final = "random:4"
ATTACKABLE: Final = ("gossip", "fedavg", PREFIX)
COMPILED: Final = not (MISSING or DISABLED)
# Rounds of nodes from which on it is faster to compile the kernels for arrays first.
WORTHWHILE: Final = 50_000
# Rounds of nodes between two reports of the progress: 0.3 s in arrays, and 2 s with objects.
ROUNDS_A_TICK: Final = 30_000
# Larger simulations need the arrays, which do not rehearse.
REHEARSING_MAX: Final = 256
# A score that rises by a smaller share can have risen by chance.
GAIN_MIN: Final = 0.1
OnPoint = Callable[[Point], None]
Tick = Callable[[float], None]
MakeAlgorithm = Callable[[], Algorithm]
Finish = Callable[[Sequence[Candidate]], object]
Watch = Callable[[Point, Sequence[Candidate]], object]


@frozen(kw_only=True)
class Experiment(Scenario):
    """The complete description of a run, except for its rows. Equal experiments give equal results.

    manifest: model, training and compression.
    algorithm: "gossip" for the manifest's scheme, the name of a baseline (see algorithms.py), or a
        function that makes an algorithm.
    codec: the file or class behind a `class:NAME` in the manifest.
    selection, rule: those of the algorithm "gossip", as real nodes take them.
    attack: what the attackers do, who are selected at random (see attacks/named.py).
    nodes: number of nodes. `partition` defines how they share the rows.
    topology: which nodes exchange models (see topologies/named.py).
    rounds: rounds of a node with mean speed. The run takes rounds * interval_s seconds.
    churn: None if all nodes stay online.
    faults: script of failures, in addition to conditions and churn.
    limits: limits on the bytes that each node sends. Only gossip supports them.
    group_size: usual number of nodes in a group, if the manifest has secure aggregation.
    seed: random seed of everything except the initial model, which uses the manifest's.
    Raises ConfigError for values outside their range.
    """

    manifest: Manifest
    nodes: int = field(validator=Within(1))
    algorithm: str | MakeAlgorithm = "gossip"
    codec: Given | None = None
    selection: Given | None = None
    rule: AnyRule | None = None
    attack: str | Attack | None = None
    partition: str = "iid"
    topology: str | Topology = TOPOLOGY
    rounds: int = field(default=150, validator=Within(1))
    churn: Churn | None = None
    faults: FaultScript = QUIET
    limits: Limits = field(factory=Limits)
    group_size: int | None = None
    seed: int = field(default=0, validator=Within(0))

    @property
    def groups(self) -> list[range]:
        """The nodes of each group, with secure aggregation. Raises ConfigError."""
        return divide(self.nodes, self.group_size) if self.manifest.has_groups else []

    @property
    def unused(self) -> frozenset[str]:
        """The options that have no effect on this run."""
        return unused_options(self.algorithm, self.manifest.scheme)

    @property
    def has_absences(self) -> bool:
        """Whether churn or faults can separate a node from the others."""
        return bool(self.faults.events) or (self.churn is not None and self.churn.happens)

    @property
    def rehearses(self) -> bool:
        """Whether nodes rehearse as real ones do. Like own models, it needs `own_validation`."""
        manifest = self.manifest
        is_like_nodes = self.algorithm == "gossip" and self.own_validation > 0
        is_suited = manifest.shares_summaries and task_of(manifest.schema).is_supervised
        return is_like_nodes and is_suited and self.nodes <= REHEARSING_MAX


@frozen(kw_only=True)
class Result:
    """The result of a run.

    curve: evaluations, the first one before any round.
    scores: scores of the evaluated nodes at the end, on test rows.
    sent_bytes: bytes per node. Those of a coordinator are divided among the nodes.
    agreement_bytes: the part of them with which nodes agree on input statistics and summaries.
    rounds: rounds per honest node.
    frames: number of frames sent. diverged: rounds whose training gave values that are not finite.
    merged_messages, late_messages, group_sums: see `Totals`.
    trials: by its key, what the task's `Trial` found for the node with the median test score, and
        under "worst" for that with the lowest one. Or only the "problem" that it had.
        Without rows, "actions" has `OwnScores.review`.
    """

    experiment: Experiment
    curve: Sequence[Point]
    scores: Sequence[float]
    sent_bytes: Sequence[float]
    rounds: Sequence[int]
    frames: int
    events: int
    diverged: int
    agreement_bytes: int = 0
    merged_messages: int | None = None
    late_messages: int = 0
    group_sums: Sequence[int] = ()
    trials: dict[str, dict[str, Any]] = field(factory=dict)

    @property
    def forecasts(self) -> dict[str, Any] | None:
        return self.trials.get("forecasts")

    @property
    def anomalies(self) -> dict[str, Any] | None:
        return self.trials.get("anomalies")

    @property
    def warning(self) -> str:
        """Why the nodes hardly learned, or have not finished; "" if they did."""
        privacy = self.experiment.manifest.privacy
        rounds = self.experiment.rounds
        if privacy and rounds < STEPS * ROUNDS_A_STEP:
            return (
                f"only about {rounds // ROUNDS_A_STEP} of the {STEPS} private steps are done, so a "
                f"part of epsilon {privacy.epsilon:g} is not spent: leave out --rounds"
            )
        if idle := self.group_sums.count(0):
            return (
                f"{idle} of {len(self.group_sums)} groups made no sum, so their rows were not "
                f"used: each node needs {COUNT_MIN} rows unless three others of its group have "
                "them, and its host has to reach it"
            )
        merged = self.merged_messages
        late = self.late_messages
        is_alone = self.experiment.nodes == 1 or self.experiment.algorithm in (ALONE, CENTRAL)
        if merged is None or is_alone or 0 < merged >= late:
            return self._stagnation()
        if not late:
            return "no model was exchanged, so each node has learned only from its own rows"
        return (
            f"{late / (late + merged):.0%} of the messages did not arrive in time: use a longer "
            "--interval-s, a higher --bandwidth or a lower --latency-s"
        )

    def _stagnation(self) -> str:
        if (review := self.trials.get("actions")) is None:
            return ""
        score = task_of(self.experiment.manifest.schema).score
        first, last = (self.curve[at].average.test.mean for at in (0, -1))
        # A pretrained model only has to keep its score.
        gain = GAIN_MIN if self.experiment.manifest.start is None else -GAIN_MIN
        blind = review["blind_score"]
        if last > max(first + gain * abs(first), blind + GAIN_MIN * abs(blind)):
            return ""
        return (
            f"the {score.name} has not risen clearly ({score.write(first)} at first, "
            f"{score.write(blind)} with random or constant actions, {score.write(last)} "
            f"at the end): if a better one is possible, try {score.remedy}"
        )

    def plain(self) -> dict[str, Any]:
        """The result as JSON values."""
        found: dict[str, Any] = converter.unstructure(self)
        trials = {"forecasts": None, "anomalies": None, **found.pop("trials")}
        return {**found, **trials, "warning": self.warning}


def run(
    experiment: Experiment,
    rows: Rows,
    report: OnPoint = lambda point: None,
    finish: Finish = lambda candidates: None,
    tick: Tick = lambda time_s: None,
    watch: Watch | None = None,
) -> Result:
    """Run a simulation.

    report: called with each evaluation.  watch: likewise, and with the models of the nodes.
    tick: called with the virtual time every few seconds, in long runs.
    finish: called at the end with the models of the evaluated nodes.
    Raises ConfigError and DataError if the experiment does not fit the rows.
    """
    for found in follow(experiment, rows, finish, watch):
        if isinstance(found, Point):
            report(found)
        elif not isinstance(found, Result):
            tick(found)
    assert isinstance(found, Result)
    return found


def follow(
    experiment: Experiment, rows: Rows, finish: Finish = lambda _: None, watch: Watch | None = None
) -> Iterator[Point | float | Result]:
    """Like `run`, but yields the evaluations, the virtual time between them, and the result."""
    with closing(rows.interaction) if isinstance(rows, NoRows) else nullcontext():
        run = start(experiment, rows)
        manifest = experiment.manifest
        trial = rows.trial
        rng = stream(experiment.seed, "judged")
        kind = OwnScores if isinstance(rows, NoRows) else Measurement
        judge = kind(manifest.model(), manifest.input_basis(), rows.validation, rows.test, rng)
        curve = [_look(run, judge, experiment.nodes)]
        every = experiment.evaluate_every
        last = experiment.rounds
        for rounds in (*range(every, last, every), last):
            for time_s in _pauses(experiment, run.now_s, rounds * experiment.interval_s):
                run.advance(time_s)
                yield time_s
            run.advance(rounds * experiment.interval_s)
            curve.append(_look(run, judge, experiment.nodes))
            yield curve[-1]
            if watch is not None:
                watch(curve[-1], run.candidates)
        finish(run.candidates)
        trials = {trial.key: _try(trial, manifest, judge.ranked(run.scored))} if trial else {}
        if isinstance(judge, OwnScores):
            trials["actions"] = judge.review(run.scored)
    yield Result(
        experiment=experiment,
        curve=tuple(curve),
        scores=tuple(judge.test_scores(run.scored)),
        rounds=tuple(run.rounds),
        trials=trials,
        **asdict(run.totals(), recurse=False),
    )


def start(experiment: Experiment, rows: Rows) -> Run:
    """Start in the faster way that is possible. Both have the same results."""
    if experiment.algorithm == CENTRAL:
        one: dict[str, Any] = {"nodes": 1, "partition": "iid", "topology": "complete"}
        experiment = evolve(experiment, **one, churn=None, faults=QUIET)
    has_rows = not isinstance(rows, NoRows)
    if has_rows and suits_arrays(experiment) and (are_compiled() or needs_arrays([experiment])):
        return start_arrays(experiment, rows)
    return start_objects(experiment, rows)


def start_objects(experiment: Experiment, rows: Rows) -> Run:
    """Start any experiment with an object for each node."""
    algorithm = _make_algorithm(experiment)
    threat = _make_threat(experiment)
    population = _populate(experiment, rows, threat)
    if population.groups:
        algorithm = _make_grouped(experiment, population, algorithm)
    members = population.members()
    agreement_bytes = 0
    if not isinstance(algorithm, Alone):
        agreement_bytes = population.agreement_bytes(_adjacency(experiment))
    if experiment.rehearses:
        agreement_bytes += begin_rehearsal(population, members, experiment.seed)
    return ObjectRun(
        _make_world(experiment, members, threat),
        algorithm,
        agreement_bytes,
        are_alike=not (experiment.own_validation or experiment.manifest.is_personal),
        has_absences=experiment.has_absences,
    )


def needs_arrays(experiments: Iterable[Experiment]) -> bool:
    """Whether these runs take longer than it takes to compile the kernels for arrays."""
    suited = filter(suits_arrays, experiments)
    return sum(each.nodes * each.rounds for each in suited) >= WORTHWHILE


def suits_arrays(experiment: Experiment) -> bool:
    """Whether `simulation/arrays` can run this experiment: gossip of honest neighbours with
    anchors and random selection, on a static graph and links without limits.
    """
    manifest = experiment.manifest
    conditions = experiment.conditions
    plain = manifest.scheme == "anchored" and manifest.trust == "closed" and not manifest.codec
    plain = plain and manifest.protection.is_plain("updates")
    shared = manifest.personal == Personalisation() and manifest.split().is_plain
    steady = not (experiment.faults.events or experiment.limits)
    static = _make_topology(experiment).period(experiment.nodes) == 1 and not experiment.repair_s
    return (
        COMPILED
        and experiment.algorithm == "gossip"
        and is_random(experiment.selection)
        and experiment.rule is None
        and (experiment.attack is None and not experiment.attackers)
        and (plain and shared and steady and static and not experiment.renew_s)
        and not (manifest.training.class_weights or manifest.training.is_implicit)
        and not (conditions.bandwidth or experiment.rehearses)
    )


def start_arrays(experiment: Experiment, rows: Rows) -> Run:
    """Start an experiment for which `suits_arrays` is true."""
    from gossipfl.lab.simulation.arrays.run import ArrayRun

    population = _populate(experiment, rows, NO_THREAT)
    seed = experiment.seed
    adjacency = _adjacency(experiment)
    links = (experiment.conditions, experiment.resend_s)
    return ArrayRun(population, adjacency, _intervals_s(experiment), *links, experiment.churn, seed)


def _populate(experiment: Experiment, rows: Rows, threat: Threat) -> Population:
    if isinstance(rows, NoRows):
        return Actors(experiment.manifest, rows, experiment.nodes, experiment.seed, threat)
    division = experiment.partition, experiment.nodes, experiment.seed
    own = experiment.own_validation, threat, experiment.groups
    return Population(experiment.manifest, rows, *division, *own)


def _make_grouped(experiment: Experiment, population: Population, hosts: Algorithm) -> Algorithm:
    """hosts: the way in which the groups learn from each other."""
    unsuited = {
        "other baseline": not isinstance(hosts, Gossip | Coordinated),
        "attack": experiment.attack is not None,
        "limits": experiment.limits,
        "topology": experiment.topology != TOPOLOGY,
        "selection": not is_random(experiment.selection),
        "other links": experiment.renew_s or experiment.repair_s,
    }
    check({"secure_aggregation", *(name for name, is_given in unsuited.items() if is_given)})
    return Grouped(
        manifest=experiment.manifest,
        groups=population.groups,
        summaries=population.summaries,
        resend_s=experiment.resend_s,
        faults=experiment.faults,
        quorum=hosts.quorum if isinstance(hosts, Coordinated) else None,
    )


def _make_algorithm(experiment: Experiment) -> Algorithm:
    manifest = experiment.manifest
    resend_s = experiment.resend_s
    setup = CodecSetup(experiment.codec, stream(experiment.seed, "codec"))
    if experiment.algorithm == "gossip":
        rule = None
        if experiment.rule is not None:
            check({"peer rule", f"scheme={manifest.scheme}", *manifest.protection.features})
            rule = checked_rule(experiment.rule)
        selection = experiment.selection
        return Gossip(manifest, resend_s, experiment.limits, setup, selection=selection, rule=rule)
    if manifest.privacy:
        refuse("other algorithm", "privacy")
    if experiment.limits:
        refuse("other algorithm", "limits")
    if isinstance(experiment.algorithm, str):
        return make_baseline(experiment.algorithm, manifest, setup)
    return experiment.algorithm()


def _pauses(experiment: Experiment, start_s: float, end_s: float) -> list[float]:
    """Times between two evaluations at which the progress is reported."""
    rounds = experiment.nodes * (end_s - start_s) / experiment.interval_s
    times = np.linspace(start_s, end_s, 1 + math.ceil(rounds / ROUNDS_A_TICK))
    return [float(time_s) for time_s in times[1:-1]]


def _make_threat(experiment: Experiment) -> Threat:
    algorithm = experiment.algorithm
    attackable = not isinstance(algorithm, str) or algorithm.startswith(ATTACKABLE)
    if experiment.attack is not None and not attackable:
        refuse("baseline", "attack")
    return make_threat(experiment.attack, experiment.attackers, experiment.nodes, experiment.seed)


def _make_world(experiment: Experiment, members: Sequence[Member], threat: Threat) -> World:
    engine = Engine()
    nodes = experiment.nodes
    seed = experiment.seed
    manifest = experiment.manifest
    presence = Presence(nodes)
    if experiment.churn is not None:
        experiment.churn.start(engine, presence, stream(seed, "churn"))
    # The additional end is for a coordinator, which some algorithms have.
    network = Network(engine, experiment.conditions, nodes + 1, presence.away, seed)
    end_s = experiment.rounds * experiment.interval_s
    schedule_faults(experiment.faults, engine, presence, network.paths, end_s)
    topology = _make_topology(experiment)
    views = Views(
        topology,
        nodes,
        engine,
        experiment.renew_s or (experiment.interval_s if topology.period(nodes) != 1 else 0.0),
        repair_s=experiment.repair_s,
        is_live=presence.is_online,
        mixing=experiment.mixing,
        samples=[member.learner.samples for member in members],
    )
    return World(
        engine=engine,
        network=network,
        presence=presence,
        views=views,
        spec=manifest.model(),
        initial=manifest.initial(),
        members=members,
        intervals_s=_intervals_s(experiment),
        seed=seed,
        threat=threat,
    )


def _make_topology(experiment: Experiment) -> Topology:
    topology = experiment.topology
    return read_topology(topology, experiment.seed) if isinstance(topology, str) else topology


def _adjacency(experiment: Experiment) -> Adjacency:
    """The neighbours of each node in the first epoch.

    In an algorithm without a graph, nodes agree on input statistics over the default topology.
    """
    if "topology" in experiment.unused:
        experiment = evolve(experiment, topology=TOPOLOGY)
    topology = _make_topology(experiment)
    return topology.adjacency(members_for(topology, experiment.nodes), 0)


def _intervals_s(experiment: Experiment) -> list[float]:
    """Speeds in a geometric series with mean 1, assigned at random."""
    speeds = np.geomspace(1, experiment.speed_spread, experiment.nodes)
    speeds = stream(experiment.seed, "speeds").permutation(speeds / speeds.mean())
    return [experiment.interval_s / float(speed) for speed in speeds]


def _look(run: Run, judge: Measurement, nodes: int) -> Point:
    """Evaluate all models now."""
    candidates = run.scored
    rounds = run.rounds
    average, current = judge.looks(candidates)
    return Point(
        time_s=run.now_s,
        rounds=sum(rounds) / len(rounds),
        sent_bytes=run.all_bytes / nodes,
        average=average,
        current=current,
        spread=judge.spread(candidates),
        own=judge.own_score(candidates),
    )


def _try(trial: Trial, manifest: Manifest, ranked: Sequence[Candidate]) -> dict[str, Any]:
    """Only two models are tried, because each reads whole files."""
    found = []
    try:
        for each in dict.fromkeys((ranked[len(ranked) // 2], ranked[0])):
            parameters = each.member.complete(each.replica.average)
            found.append(trial(TrainedModel(manifest, parameters, each.member.scale)))
    except (DataError, StateError) as error:  # the other results remain valid
        return {"problem": str(error)}
    return found[0] if "problem" in found[0] else found[0] | {"worst": found[-1]}


def _label(part: object) -> object:
    """The name of an object that a program supplied."""
    if part is None or isinstance(part, str):
        return part
    return name_of(part)


def _describe(manifest: Manifest) -> dict[str, Any]:
    """The manifest as JSON values. A trained start is its hash."""
    found = WRITER.write(manifest)
    if extractor := manifest.schema.extractor:
        found["schema"]["front_end"]["limits"] = extractor.limits.hex()
    return found if manifest.start is None else {**found, "start": manifest.start.digest.hex()}


converter: Final = Converter()
converter.register_unstructure_hook(float, float)
# Results contain a script in the format of its file.
converter.register_unstructure_hook(
    FaultScript, lambda script: [to_table(event) for event in script.events]
)
_NAME_ONLY: Final = override(unstruct_hook=_label)
converter.register_unstructure_hook(
    Experiment,
    make_dict_unstructure_fn(
        Experiment,
        converter,
        manifest=override(unstruct_hook=_describe),
        algorithm=_NAME_ONLY,
        codec=_NAME_ONLY,
        selection=_NAME_ONLY,
        rule=_NAME_ONLY,
        attack=_NAME_ONLY,
        topology=_NAME_ONLY,
    ),
)
