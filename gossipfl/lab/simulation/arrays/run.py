"""One run, whose events are run by compiled kernels."""

import math
from collections.abc import Sequence
from functools import cached_property
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import LocalProtocolError
from gossipfl.kernels.entry_points.simulation import do_tasks, find_tasks, start_events
from gossipfl.kernels.simulation import columns as c
from gossipfl.lab.simulation.arrays.constants import (
    make_codec,
    make_paces,
    make_plans,
    make_scratch,
    make_settings,
)
from gossipfl.lab.simulation.arrays.joined_rows import stack_priors, stack_rows
from gossipfl.lab.simulation.arrays.links import (
    Mail,
    Switches,
    find_latencies,
    grow_ways,
    make_links,
    make_switches,
)
from gossipfl.lab.simulation.chance import seeds_of_streams, stream, words_of, ziggurat
from gossipfl.lab.simulation.churn import Churn
from gossipfl.lab.simulation.measurement import Candidate, Vectors
from gossipfl.lab.simulation.own_fit import Answering
from gossipfl.lab.simulation.population import Population
from gossipfl.lab.simulation.run import Totals
from gossipfl.lab.simulation.scenario import Conditions
from gossipfl.lab.simulation.world import Member
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.trainer.execution import aligned_zeros
from gossipfl.learning.trainer.snapshot import TrainerState, decode_state, encode_state
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.gossip.replica import STEADY_ROUNDS, Replica
from gossipfl.topologies.links import Adjacency

Short = NDArray[np.int32]
# Tasks between two calls of the kernels. The list fits into the processor's cache.
TASKS_AT_ONCE: Final = 10_000
# Models that take more memory are hardly ever in the processor's fast caches.
CACHED_BYTES: Final = 2**20
FIRST_PACES: Final = 64
# Windows of the agenda in a round. With more, all planned events are searched too often.
WINDOWS: Final = 8
# Anchors of all links that take less than this get their room at the start. It takes no memory
# before it is used.
ANCHOR_BYTES: Final = 2**30


class ArrayRun:
    """Gossip of all nodes.  See `simulation.run.Run`.

    vectors: float32[n, 4, d]: model, control variate, mean of the anchors and average of each node.
    """

    def __init__(
        self,
        population: Population,
        adjacency: Adjacency,
        intervals_s: Sequence[float],
        conditions: Conditions,
        resend_s: float,
        churn: Churn | None,
        seed: int,
    ) -> None:
        """adjacency: the neighbours of each node.  intervals_s: mean seconds between its rounds.

        The other arguments are those of an `Experiment`.
        """
        manifest = population.manifest
        nodes = len(population)
        size = manifest.parameters
        self._training = population.training
        self._population = population
        self._careful: dict[int, Member] = {}
        self._numbers = aligned_zeros((nodes, c.NODE_NUMBERS), np.int64)
        self._reals = aligned_zeros((nodes, c.NODE_REALS), np.float64)
        self.vectors = aligned_zeros((nodes, c.NODE_VECTORS, size), np.float32)
        self.vectors[:, c.MODEL] = self.vectors[:, c.ANCHORED] = population.shared
        self._moments = np.zeros((nodes, self._training.state_vectors, size), np.float32)
        # Memory that is never used takes no room, so this costs nothing in short runs.
        self._sounds = np.empty((nodes, size), np.float32)
        self._settings = make_settings(manifest)
        self._codec = make_codec(manifest, self._settings)
        self._clocks = aligned_zeros((nodes, c.CLOCK_NUMBERS), np.uint64)
        self._clocks[:, :4] = seeds_of_streams(seed, "node", nodes)
        self._clocks[:, c.MEAN_S] = np.array(intervals_s).view(np.uint64)
        self._courses, self._links, self._neighbours = make_links(adjacency, self._clocks)
        self._anchors = self._make_anchors(size)
        features, targets, counts = stack_rows(population)
        priors = stack_priors(manifest, targets, counts)
        self._rows = features, targets, np.empty(len(features), np.int32), priors
        self._prepare_nodes(counts)
        self._agreement_bytes = population.agreement_bytes(adjacency)
        self._state = np.zeros(c.RUN_NUMBERS, np.int64)
        entries = int(self._settings[[c.FEW, c.MANY]].max())
        self._mail = Mail(entries, self._state)
        rng = stream(seed, "churn")
        switches = make_switches(churn, nodes, rng)
        shares = conditions.loss, conditions.duplication
        times_s = 0.0, conditions.jitter_s, resend_s, *shares, *switches.means_s, 0.0, 0.0
        self._times = np.array(times_s, np.float64)
        generators = stream(seed, "network"), rng, stream(seed, "jitter")
        self._randoms = np.stack([words_of(each) for each in generators])
        self._latencies_s = find_latencies(self._courses, conditions, seed)
        self._away = switches.away
        self._switches = switches.turns
        self._planned = self._plan_switches(switches)
        self._agenda = np.zeros((len(self._planned) + 1, c.EVENT_NUMBERS), np.int64)
        self._starts = np.empty(nodes // WINDOWS + 1, np.int64)
        self._times[c.WINDOW_S] = nodes / np.reciprocal(intervals_s).sum() / WINDOWS
        self._ways = grow_ways(np.empty((0, c.EVENT_NUMBERS), np.int64))
        self._lists = self._make_lists()
        start_events(self._run, self._clocks, self._planned, self._agenda)

    def _make_anchors(self, size: int) -> Float32Array:
        """Room for the anchors of links, and for one more, which is never used."""
        links = len(self._links)
        nodes = len(self.vectors)
        if 4 * size * links < ANCHOR_BYTES:
            found: Float32Array = aligned_zeros((links + 1, size), np.float32)
            return found
        return np.empty((min(links, nodes) + 1, size), np.float32)

    def _plan_switches(self, switches: Switches) -> NDArray[np.int64]:
        """Room for the next event of each node, and all switches, which are planned first."""
        nodes = len(self._clocks)
        count = len(switches.times_s)
        planned = np.empty((nodes + count, c.EVENT_NUMBERS), np.int64)
        planned[nodes:, c.TIME] = switches.times_s.view("i8")
        planned[nodes:, c.NUMBER] = range(count)
        planned[nodes:, c.CONTENT] = range(nodes, nodes + count)
        self._state[c.SCHEDULED] = count
        return planned

    def _make_lists(self) -> tuple[Short, ...]:
        """Room for tasks, and what it takes to sort them in large clusters."""
        nodes = len(self.vectors)
        is_large = self.vectors.nbytes > CACHED_BYTES
        self._state[c.IS_LARGE] = is_large
        # A list for a third of a round has many groups of nodes. Longer ones have few.
        most = nodes if is_large else TASKS_AT_ONCE
        used = most if is_large else 0
        shapes = (most, c.TASK_NUMBERS), used, (3, used), (used, c.TASK_NUMBERS)
        return tuple(np.empty(shape, np.int32) for shape in shapes)

    def _prepare_nodes(self, counts: NDArray[np.int64]) -> None:
        population = self._population
        training = self._training
        numbers = self._numbers
        batches, plans = np.unique(np.minimum(training.batch_size, counts), return_inverse=True)
        numbers[:, c.ROWS] = numbers[:, c.SAMPLES] = counts
        numbers[:, c.FIRST_ROW] = np.cumsum(counts) - counts
        numbers[:, c.PLAN] = plans
        numbers[:, c.SEED] = population.seeds
        numbers[:, c.KEPT_EPOCH] = -1
        reals = self._reals
        manifest = population.manifest
        reals[:, c.PHI] = 2 * manifest.keep_ratio
        reals[:, c.GAIN] = 1
        reals[:, c.LEAST] = math.inf
        reals[:, c.STEP_SIZE] = training.moved(0, training.local_steps)
        reals[:, [c.LOSS_MAX, c.ZERO_LOSS]] = self._limits(counts)
        self._plans = make_plans(manifest.model(), training.kernel, batches.tolist())
        self._settings[c.PACES] = 1 if training.is_steady else FIRST_PACES
        self._paces = make_paces(training, int(self._settings[c.PACES]))
        shape = int(batches[-1]), int(counts.max()), manifest.parameters, training.state_vectors
        self._scratch = make_scratch(self._settings, *shape)

    def _limits(self, counts: NDArray[np.int64]) -> NDArray[np.float64]:
        """The loss limits of each node's trainer, f64[n, 2]."""
        if self._population.manifest.model().loss in VALUE_LOSSES:
            return np.array([self._limits_of(node) for node in range(len(counts))])
        # The losses of constant outputs depend on the number of rows only, by their rounding.
        _, examples, kinds = np.unique(counts, return_index=True, return_inverse=True)
        return np.array([self._limits_of(node) for node in examples.tolist()])[kinds]

    def _limits_of(self, node: int) -> tuple[float, float]:
        trainer = self._population.member(node).learner
        assert isinstance(trainer, Trainer)
        return trainer.loss_max, trainer.zero_loss

    @property
    def _tasks(self) -> Short:
        return self._lists[3 if self._state[c.IS_LARGE] else 0]

    @property
    def _run(self) -> tuple[NDArray[np.generic], ...]:
        return self._state, self._times, ziggurat(), self._randoms

    def advance(self, time_s: float) -> None:
        """Run all events up to and including `time_s`."""
        found = c.PAUSED
        while found != c.DONE:
            nodes = self._clocks, self._away
            links = self._courses, self._neighbours, self._latencies_s
            queues = self._planned, self._agenda, self._starts, self._ways, self._switches
            found = find_tasks(time_s, self._run, (*nodes, *links, *queues), self._lists)
            self._do_tasks()
            if found == c.NEEDS_WAYS:
                self._ways = grow_ways(self._ways)
        self._times[c.NOW_S] = time_s

    def _do_tasks(self) -> None:
        self._state[c.NEXT_TASK] = 0
        while (found := do_tasks(self._arrays())) != c.DONE:
            if found == c.NEEDS_MESSAGES:
                self._mail.grow()
            elif found == c.NEEDS_ANCHORS:
                self._add_anchors()
            elif found == c.NEEDS_PACES:
                self._settings[c.PACES] *= 2
                self._paces = make_paces(self._training, int(self._settings[c.PACES]))
            elif found == c.NEEDS_TRAINING:
                self._train(int(self._tasks[self._state[c.NEXT_TASK], c.OWNER]))
                self._state[c.IS_FITTED] = 1
            elif found == c.NOT_FINITE:
                raise LocalProtocolError("the residual is not finite: training has diverged")

    def _arrays(self) -> tuple[NDArray[np.generic], ...]:
        """The arguments of `do_tasks`, with all tuples flattened."""
        settings, tables, borders, room, gains = self._codec
        return (
            *(self._state, self._tasks),
            *(self._numbers, self._reals, self.vectors, self._moments, self._sounds),
            *(self._links, self._anchors, self._population.shared),
            *self._mail.sides,
            *self._rows,
            *(*self._plans, *self._paces),
            *(settings, *tables, borders, *room, gains),
            *self._scratch,
        )

    def _add_anchors(self) -> None:
        """Make room for half as many links again that are used for the first time."""
        before, size = self._anchors.shape
        most = min(len(self._links) + 1, before + before // 2 + 1)
        # NumPy may move large arrays by changing the page table, which copies nothing.
        self._anchors.resize((most, size), refcheck=False)

    def _train(self, node: int) -> None:
        """The training of one round, by the objects of a real node."""
        member = self._careful.get(node) or self._careful_member(node)
        member.replica = self.replica(node)
        member.train()
        self._reals[node, c.STEP_SIZE] = member.replica.step_size
        if member.diverged:
            self._careful[node] = member
            self._numbers[node, c.IS_CAREFUL] = 1
        else:
            self._store(node, member)

    def _careful_member(self, node: int) -> Member:
        """The node's learner in its present state."""
        member = self._population.member(node)
        numbers = self._numbers[node]
        fits, place, rows = (int(numbers[column]) for column in (c.FITS, c.PLACE, c.ROWS))
        state = TrainerState(
            optimizer=self._training.optimizer,
            step=fits * self._training.local_steps,
            moments=self._moments[node],
            seed=int(numbers[c.SEED]),
            epoch=place // rows,
            position=place % rows,
            rows=rows,
        )
        member.learner.restore(encode_state(state))
        member.rates.fits = fits
        member.rates.sound = self._sounds[node].copy() if numbers[c.HAS_SOUND] else None
        return member

    def _store(self, node: int, member: Member) -> None:
        """The node's learner did not diverge, so the kernels can continue with its state."""
        numbers = self._numbers[node]
        moments = self._moments[node]
        state = decode_state(member.learner.snapshot(), self._training.optimizer, moments.shape)
        moments[:] = state.moments
        numbers[c.FITS] = member.rates.fits
        numbers[c.PLACE] = state.epoch * state.rows + state.position
        if member.rates.sound is not None:
            self._sounds[node] = member.rates.sound
            numbers[c.HAS_SOUND] = 1

    def models(self, node: int) -> tuple[Float32Array, Float32Array, Float32Array, Float32Array]:
        """The node's `parameters`, `control`, `anchored` and `average`, as in a `Replica`."""
        parameters, control, anchored, average = self.vectors[node]
        is_steady = self._numbers[node, c.ROUNDS] >= STEADY_ROUNDS
        return parameters, control, anchored, average if is_steady else anchored

    def replica(self, node: int) -> Replica:
        """The node's model. Its vectors are the node's part of the arrays."""
        numbers = self._numbers[node]
        reals = self._reals[node]
        replica = Replica(
            self._population.shared,
            samples=int(numbers[c.SAMPLES]),
            step_size=float(reals[c.STEP_SIZE]),
            activity=float(reals[c.PHI]),
        )
        vectors = self.models(node)
        replica.parameters, replica.control, replica.anchored, replica.average = vectors
        replica.rounds = int(numbers[c.ROUNDS])
        replica.has_exchanged = bool(numbers[c.HAS_EXCHANGED])
        return replica

    @property
    def now_s(self) -> float:
        return float(self._times[c.NOW_S])

    @property
    def rounds(self) -> Sequence[int]:
        found: list[int] = self._numbers[:, c.ROUNDS].tolist()
        return found

    def _all_sent(self) -> NDArray[np.int64]:
        """Bytes of each node. It agrees on input statistics before it sends its first frame."""
        has_sent = self._numbers[:, c.SENT_FRAMES] > 0
        found: NDArray[np.int64] = self._numbers[:, c.SENT_BYTES] + self._agreement_bytes * has_sent
        return found

    @property
    def all_bytes(self) -> int:
        return int(self._all_sent().sum())

    def totals(self) -> Totals:
        underway = int(np.count_nonzero(self._ways[: self._state[c.WAYS], c.CONTENT] >= 0))
        return Totals(
            sent_bytes=tuple(self._all_sent().astype(np.float64).tolist()),
            agreement_bytes=self._agreement_bytes,
            frames=int(self._numbers[:, c.SENT_FRAMES].sum()),
            events=int(self._state[[c.SCHEDULED, c.ENDED]].sum()) - len(self._planned) - underway,
            diverged=sum(member.diverged for member in self._careful.values()),
            merged_messages=int(self._courses[:, [c.APPLIED, c.APPLIED + 1]].sum()),
            late_messages=underway,  # none arrives too late
        )

    @property
    def candidates(self) -> Sequence[Candidate]:
        return _Candidates(self, self._population)

    @property
    def scored(self) -> Sequence[Candidate]:
        return self.candidates


@frozen(eq=False)
class _Judged:
    """What the evaluation of a node needs. Its model has no private part."""

    _population: Population
    _node: int

    @property
    def scale(self) -> Scale | None:
        return self._population.scales[self._node]

    @property
    def held(self) -> Dataset | None:
        return self._member.held if self._population.own_validation else None

    @cached_property
    def _member(self) -> Member:
        return self._population.member(self._node)

    @property
    def rows(self) -> Dataset:
        return self._population.member(self._node).rows

    def complete(self, parameters: Float32Array) -> Float32Array:
        return parameters

    def adapt(self, parameters: Float32Array) -> Float32Array:
        return self._member.adapt(parameters)

    def answering(self, shared: TrainedModel, rounds: int) -> Answering:
        return self._population.member(self._node).answering(shared, rounds)


@frozen(eq=False)
class _Candidates(Sequence[Candidate]):
    """The models of all nodes, created on access."""

    _run: ArrayRun
    _population: Population

    def __len__(self) -> int:
        return len(self._population)

    def __getitem__(self, node: int) -> Candidate:  # type: ignore[override]  # no slices
        if not -len(self) <= node < len(self):
            raise IndexError(node)
        judged = _Judged(self._population, node % len(self))
        return Candidate(Vectors(*self._run.models(node)), judged)
