"""Fitted Q-learning: a node acts, remembers its steps, and fits the values of their actions.

Training is the regression that all models use: actions that were not taken get the model's own
outputs as targets.
"""

import math
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final

import msgpack
import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Mask, Vector, pack_floats, unpack_floats
from gossipfl.errors import DataError, StateError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Fit
from gossipfl.learning.trainer.execution import StepRunner, forward, forward_each, take_memory
from gossipfl.tasks.reinforcement.environments import Environment, State, Work
from gossipfl.tasks.reinforcement.replay import AGE_MAX, CUT, TERMINAL, Replay, Step
from gossipfl.tasks.reinforcement.targets import Targets

HIDDEN: Final = (32, 32)
TRAINING: Final[dict[str, Any]] = {
    "optimizer": "adamw",
    "learning_rate": 0.008,
    "weight_decay": 0.05,
    "batch_size": 64,
    "local_steps": 128,
}
KEEP_RATIO: Final = 0.55
ROUNDS: Final = 80
ROUND_STEPS: Final = 250
# Training steps between two computations of the targets, and of those of the other actions.
TARGET_STEPS = 16
OUTPUT_STEPS = 4
# The share of random actions falls from 1 to EXPLORATION_MIN in a node's first steps, unless the
# cluster starts from a trained policy.
EXPLORING_STEPS = 4000
EXPLORATION_MIN = 0.05
# The share of them that repeat the last action: jitter hardly moves a machine (arXiv:2006.01782).
# The second share holds while all rewards have been equal.
REPEATED = 0.5
REPEATED_IN_SEARCH = 0.95
# An episode that starts this many deviations from the mean shows that the scale is wrong.
START_MAX: Final = 20.0
RECENT_EPISODES: Final = 10
VERSION: Final = 2

Taken = tuple[Float32Array, Mask, int, float, bool]
"""A `Step` without the number of earlier steps."""


def greedy(manifest: Manifest, parameters: Vector) -> Callable[[Float32Array, Mask], int]:
    """Chooses the allowed action with the highest value, for scaled inputs f32[inputs]."""
    values = forward_each(manifest.model(), parameters)
    return lambda inputs, allowed: int(allowed.nonzero()[0][values(inputs)[allowed].argmax()])


def _scaling(manifest: Manifest) -> Callable[[State], Float32Array]:
    transform = manifest.input_basis().transform
    return lambda state: transform(state.row[None])[0]


def mean_return(
    manifest: Manifest,
    environment: Environment,
    parameters: Vector | int | None,
    episodes: int,
    seed: int,
) -> float:
    """The mean return of the best actions, from repeatable starts. Raises TrainingFailed.

    parameters: None takes random actions. An int takes that action whenever it is allowed.
    """
    rng = np.random.default_rng([seed, 1])  # not the numbers that the environment draws

    def blindly(inputs: Float32Array, allowed: Mask) -> int:
        if isinstance(parameters, int) and allowed[parameters]:
            return parameters
        return int(rng.choice(np.flatnonzero(allowed)))

    def rewards() -> Iterator[float]:
        scale = _scaling(manifest)
        best = greedy(manifest, parameters) if isinstance(parameters, np.ndarray) else blindly
        for episode in range(episodes):
            state = environment.reset(seed + episode)
            for _ in range(environment.episode_steps):
                state = environment.step(best(scale(state), state.allowed))
                yield state.reward
                if state.terminated or state.truncated:
                    break

    return sum(environment.run(rewards()).wait()) / episodes


class QLearner:
    """A Learner that acts in an environment. A round that fails leaves model and memory unchanged.

    explores: False takes only the best actions, and does not train.
    discount: 0 chooses it from the steps.
    round_s: longest wait for the steps of a round. A step that takes longer counts in a later one.
    steps, episodes: their numbers since the node's first start.
    """

    # No correction of drift: the targets move with the model, so earlier gradients mislead.
    step_size = 0.0

    def __init__(
        self,
        manifest: Manifest,
        environment: Environment,
        seed: int,
        explores: bool = True,
        *,
        discount: float = 0.0,
        round_s: float = math.inf,
    ) -> None:
        self._manifest = manifest
        self._environment = environment
        self._spec = manifest.model()
        self._seed = seed
        self._explores = explores
        self._discount = discount
        self._round_s = round_s
        self._scale = _scaling(manifest)
        self.size, self.samples = self._spec.parameters, ROUND_STEPS if explores else 1
        self.steps = self.episodes = self._updates = self._attempts = 0
        self._moments = np.zeros((manifest.training.state_vectors, self.size), np.float32)
        self._replay = Replay(self._spec.inputs, environment.actions)
        self._returns: deque[float] = deque(maxlen=RECENT_EPISODES)
        self._work: Work[tuple[Taken, State]] | None = None
        self._state: State | None = None  # None if the next step needs a reset
        self._return = 0.0
        self._age = 0

    @property
    def recent_return(self) -> float | None:
        """The mean return of the latest episodes, with their random actions. None before any."""
        returns = tuple(self._returns)
        return sum(returns) / len(returns) if returns else None

    @property
    def _is_searching(self) -> bool:
        """Whether only random actions can find something to learn from."""
        return self._manifest.start is None and self.steps > 0 and not self._replay.has_outcomes

    @property
    def exploration(self) -> float:
        """The share of random actions."""
        early = 1 - self.steps / EXPLORING_STEPS if self._manifest.start is None else 0.0
        return max(EXPLORATION_MIN, early, float(self._is_searching)) if self._explores else 0.0

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """Act for a round, and train in proportion to its steps. Raises TrainingFailed."""
        taken = self._collect(parameters)
        if not taken or not self._explores:
            return Fit(parameters=parameters.copy(), loss=math.nan, steps=0)
        updates = math.ceil(self._manifest.training.local_steps * taken / ROUND_STEPS)
        return self._train(parameters, updates)

    def _collect(self, parameters: Vector) -> int:
        """Add a round's steps to the memory, and return their number."""
        if self._work is None:
            self._attempts += 1
            steps = self._act(parameters.copy(), self._state)
            self._work = self._environment.run(steps)
        work = self._work
        self._state = None
        try:
            work.wait(self._round_s)
            if work.is_running:  # it ends with the present step
                work.wait(self._round_s)
            if work.is_running:
                return 0
            taken = work.wait()
        except TrainingFailed:
            if not work.is_running:
                self._work = None
                self._return = 0.0
                self._age = 0
            raise
        self._work = None
        kept: list[Step] = []
        for number, (step, after) in enumerate(taken, 1):
            has_ended = after.terminated or after.truncated
            age = min(self._age, AGE_MAX - 1)
            kept.append((*step, age))
            if has_ended or number == len(taken):
                end = TERMINAL if after.terminated else CUT
                kept.append((self._scale(after), after.allowed, end, 0.0, False, age + 1))
            self._count(after.reward, has_ended)
            self._state = None if has_ended else after
        if self._explores:
            self._replay.add(kept)
        return len(taken)

    def _act(self, parameters: Vector, state: State | None) -> Iterator[tuple[Taken, State]]:
        rng = np.random.default_rng([self._seed, self._attempts])
        exploration = self.exploration
        best = greedy(self._manifest, parameters)
        repeated = REPEATED_IN_SEARCH if self._is_searching else REPEATED
        action = int(rng.integers(self._environment.actions))
        for _ in range(ROUND_STEPS):
            if state is None or state.terminated or state.truncated:
                state = self._environment.reset(int(rng.integers(2**31)))
                self._check_scale(state.row)
            inputs = self._scale(state)
            allowed = state.allowed
            wanted = best(inputs, allowed)
            if rng.random() >= exploration:
                action = wanted
            elif rng.random() >= repeated or not allowed[action]:
                choices = allowed.nonzero()[0]
                action = int(choices[rng.integers(len(choices))])
            state = self._environment.step(action)
            yield (inputs, allowed, action, state.reward, action != wanted), state

    def _check_scale(self, row: Float32Array) -> None:
        """Inputs far beyond the scale are cut off, so the model would be blind to them."""
        for place, (mean, deviation) in enumerate(self._manifest.schema.input_scale):
            if abs(row[place] - mean) > START_MAX * deviation:
                raise DataError(
                    f"{self._environment.columns[place]} is {row[place]:g}, but the model expects "
                    f"about {mean:g} +- {2 * deviation:g}: give the observation_space its true "
                    "bounds, and create the cluster again"
                )

    def _count(self, reward: float, has_ended: bool) -> None:
        self.steps, self._return, self._age = self.steps + 1, self._return + reward, self._age + 1
        if has_ended or self._age % self._environment.episode_steps == 0:
            self._returns.append(self._return)
            self.episodes = self.episodes + 1
            self._return = 0.0
        # Only a true end resets the age, because the memory recognises time limits by it.
        self._age = 0 if has_ended else self._age

    def _train(self, start: Vector, updates: int) -> Fit:
        settings = self._manifest.training
        spec = self._spec
        rng = np.random.default_rng([self._seed, self._attempts, 1])
        plan = spec.plan(settings.batch_size)
        drawn = updates * settings.batch_size
        is_table = all(name.startswith("x=") for name in self._environment.columns)
        steps = Targets(self._replay, rng, drawn, self._discount, is_table)
        inputs = steps.inputs
        targets = np.empty((drawn, spec.outputs), np.float32)
        runner = StepRunner(plan, settings.kernel, (inputs, targets))
        memory = take_memory(plan)
        batches = np.arange(drawn).reshape(updates, -1)
        values = np.empty(drawn)
        paces = settings.encode(self._updates, updates)
        parameters = start
        moments = self._moments
        zeros = np.zeros_like(start)
        total = 0.0
        for done in range(0, updates, OUTPUT_STEPS):
            if done % TARGET_STEPS == 0:
                rows = batches[done : done + TARGET_STEPS].ravel()
                values[rows] = steps.values(rows, partial(forward, spec, parameters))
            part = slice(done, done + OUTPUT_STEPS)
            rows = batches[part].ravel()
            targets[rows] = forward(spec, parameters, inputs[rows])
            targets[rows, steps.actions[rows]] = values[rows]
            clock = (self._updates + done, self._seed)
            given = (parameters, start, zeros, moments)
            trained = runner.train(paces[part], clock, given, memory, batches[part])
            parameters, moments, loss, is_finite = trained
            if not is_finite:
                raise TrainingFailed("the values of the actions diverged: lower the learning_rate")
            total += loss * len(paces[part])
        memory.release(plan)
        self._moments = moments
        self._updates = self._updates + updates
        return Fit(parameters=parameters, loss=total / updates, steps=updates)

    def evaluate(self, parameters: Vector) -> Evaluation:
        """No verdict: only steps could judge a policy, and a real machine exists once."""
        return NOT_JUDGED

    def complete(self, parameters: Vector) -> Vector:
        """`parameters`, because no part of the model is private."""
        return parameters

    def snapshot(self) -> bytes:
        """The counts, the optimizer's state and the newest steps. A restart begins an episode."""
        counts = [self.steps, self.episodes, self._updates, self._attempts]
        counts += int(self._replay.has_ends), int(self._replay.has_outcomes)
        arrays = pack_floats(self._moments), self._replay.encode()
        return bytes(msgpack.packb([VERSION, counts, list(self._returns), *arrays]))

    def restore(self, snapshot: bytes) -> None:
        """Continue from a snapshot. Raises StateError, and then changes nothing."""
        try:
            version, counts, returns, raw, replay = msgpack.unpackb(snapshot)
            if version != VERSION or [*map(type, counts)] != [int] * 6 or min(counts) < 0:
                raise ValueError
            moments = unpack_floats(raw, self._moments.size).reshape(self._moments.shape)
            recent = deque(map(float, returns), RECENT_EPISODES)
            self._replay.restore(replay)
        except ValueError, TypeError, msgpack.UnpackException:
            raise StateError("replay memory: damaged or of another model; remove it") from None
        self.steps, self.episodes, self._updates, self._attempts, *seen = counts
        self._replay.has_ends, self._replay.has_outcomes = map(bool, seen)
        self._moments = moments
        self._returns = recent
