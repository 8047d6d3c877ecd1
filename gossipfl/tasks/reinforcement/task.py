"""The task of reinforcement learning: its manifest, its learners and its answers."""

import inspect
import sys
import warnings
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from typing import Any, Final, NoReturn

import numpy as np
from attrs import evolve, field, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Vector
from gossipfl.common.options import flag_of, options_of
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError, TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Learner
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.training_fields import TrainingFields
from gossipfl.tasks.answers import Answers
from gossipfl.tasks.conflicts import check, features_of, refuse
from gossipfl.tasks.outcome import Reporter
from gossipfl.tasks.reinforcement import learner as q
from gossipfl.tasks.reinforcement.environments import (
    SCALE_STEPS,
    Environment,
    check_threads,
    open_environment,
)
from gossipfl.tasks.reinforcement.observations import ACTION, Actions, Flattener, find_squeezed
from gossipfl.tasks.spec import ClusterSpec, ModelSpec, ReadingSpec
from gossipfl.tasks.task import Score, Task, lazy

NAME_MAX: Final = 80
# Episodes by which a policy is judged.
EPISODES: Final = 3
# Seconds after which a node's round goes on with the steps that a slow machine has made so far.
ROUND_S: Final = 1.0
# Seconds that the episodes of a vote may take, in which the node neither trains nor stops.
VOTE_S: Final = 60.0
# Faults in a row after which a node makes a new environment. After one, `reset` often helps.
FAULTS_MAX: Final = 2
PASS_MASK: Final = 'pass mask=env.action_masks() or info["action_mask"], or mask=True to allow all'


def _fitting(environment: Environment, schema: Schema) -> Environment:
    """The environment. Raises ConfigError, and closes it, unless it has the model's spaces."""
    own = environment.columns, environment.choices.names
    if own == (wanted := (schema.names, schema.value_names)):
        return environment
    environment.close()
    has, needs = (
        f"{len(x)} inputs ({x[0]} to {x[-1]}) and {y[0]} to {y[-1]}" for x, y in (own, wanted)
    )
    raise ConfigError(
        f"the environment has {has}, but the model has {needs}: give each node one with the spaces "
        f"of {schema.environment!r:.{NAME_MAX}}"
    )


@frozen
class Practice:
    """The `Interaction` with an environment.  source: an id, "module:function" or a function."""

    source: str | Callable[..., Any]
    discount: float
    _opened: list[Environment] = field(factory=list, init=False, eq=False)
    rounds = q.ROUNDS

    @property
    def name(self) -> str:
        named = getattr(self.source, "func", self.source)  # of a partial
        return str(getattr(named, "__name__", named))[:NAME_MAX]

    @property
    def code(self) -> str:
        with suppress(KeyError, OSError, TypeError):  # an id has no module
            return f"{self.name}\n{inspect.getsource(sys.modules[self.name.rpartition(':')[0]])}"
        return self.name

    def manifest(
        self, name: str, spec: ModelSpec, cluster: ClusterSpec, context: Any, *, may_act: bool
    ) -> Manifest:
        check(features_of(spec, cluster))
        of_files = options_of(ReadingSpec).keys() - {"environment", "discount"}
        for option in sorted(spec.given & of_files):
            refuse("environment", "file options", flag_of(option))
        with closing(open_environment(self.source, context)) as made:
            # Gymnasium's own environments are simulations. A function can be a real machine.
            is_measured = may_act or ":" not in str(self.source)
            schema = Schema(
                columns=made.columns,
                target=ACTION if made.choices.names[0] == f"{ACTION}_0" else made.choices.names,
                values=made.actions,
                input_scale=made.measure_scale(spec.seed) if is_measured else made.declared_scale(),
                environment=self.name,
                discount=self.discount,
                masks="used" if made.has_masks else "" if is_measured else "unknown",
            )
        layers = spec.model.layers if spec.model else None
        usual = perceptron(() if spec.linear else spec.hidden or q.HIDDEN)
        agreed: dict[str, Any] = {"keep_ratio": q.KEEP_RATIO} | cluster.agreed()
        return Manifest(
            cluster=name,
            schema=schema,
            standardise="example",
            layers=usual if layers is None else layers,
            training=TrainingSettings(**q.TRAINING | spec.chosen(options_of(TrainingFields))),
            seed=spec.seed,
            **agreed,
        )

    def learner(self, manifest: Manifest, context: Any, seed: int) -> Learner:
        made = self._open(manifest, context)
        discount = manifest.schema.discount
        return q.QLearner(manifest, made, seed, discount=discount)

    def judge(self, manifest: Manifest, context: Any) -> Callable[[Vector | None, int], float]:
        context = evolve(context, node_config=context.node_config | {"evaluation": True})
        play = partial(q.mean_return, manifest, self._open(manifest, context))
        # Doing nothing is mostly the first, the middle or the last action.
        blind = {None, 0, manifest.schema.values // 2, manifest.schema.values - 1}

        def score(parameters: Vector | None, seed: int) -> float:
            policies = sorted(blind, key=str) if parameters is None else [parameters]
            return max(play(each, EPISODES, seed) for each in policies)

        return score

    def _open(self, manifest: Manifest, context: Any) -> Environment:
        self._opened.append(_fitting(open_environment(self.source, context), manifest.schema))
        return self._opened[-1]

    def close(self) -> None:
        while self._opened:
            self._opened.pop().close()


class NodeLearner(q.QLearner):
    """The learner of a real node, whose environment exists only once.  make: opens it.

    squeezed: the observations whose bounds are too generous. All nodes share the scale, so a node
        can only report them.
    """

    def __init__(
        self, manifest: Manifest, make: Callable[[], Environment], seed: int, explores: bool
    ) -> None:
        discount = manifest.schema.discount
        super().__init__(manifest, make(), seed, explores, discount=discount, round_s=ROUND_S)
        self._make = make
        self._faults = 0
        self._most_steps = 0
        self.squeezed: tuple[str, ...] = ()

    def _collect(self, parameters: Vector) -> int:
        is_untrained = self._manifest.start is None and (parameters == self._manifest.initial())
        if not self._explores and np.all(is_untrained):  # these actions would be random, too
            return 0
        if self._faults >= FAULTS_MAX:
            check_threads()
            try:
                self._environment = self._make()
                self._faults = 0
            except ConfigError as error:
                raise TrainingFailed(f"the environment cannot be made again: {error}") from None
        try:
            taken = super()._collect(parameters)
        except TrainingFailed:
            self._faults += 1
            if self._faults == FAULTS_MAX:
                self._work = None
                self._return = 0.0
                self._age = 0
                self.close()  # it can hold a port that the next one needs
            raise
        if taken:  # without any, a slow call can still fail
            self._most_steps = max(self._most_steps, taken)
            self._faults = 0
            self._check_bounds()
        return taken

    def _check_bounds(self) -> None:
        """Only early steps count, because a good policy keeps its observations close together."""
        inputs = self._replay.steps["inputs"]
        made = self._environment
        if len(inputs) >= SCALE_STEPS and self.steps < q.EXPLORING_STEPS and not made.is_bundled:
            self.squeezed = () if self._manifest.start else find_squeezed(made.columns, inputs)

    @property
    def is_slow(self) -> bool:
        """Whether the episodes of a vote would take too long, even at its best speed so far."""
        usual = self.episodes and self.steps / self.episodes
        length = self._environment.time_limit or usual or self._environment.episode_steps
        return 0 < self._most_steps < min(q.ROUND_STEPS, EPISODES * length * ROUND_S / VOTE_S)

    def play(self, parameters: Vector) -> Evaluation:
        """Judge a policy by its return. Raises TrainingFailed."""
        if self.is_slow or self._work or self._faults or not self._most_steps:
            return NOT_JUDGED
        self._state = None
        self._return = 0.0
        self._age = 0  # the present episode ends
        mean = q.mean_return(self._manifest, self._environment, parameters, EPISODES, self._seed)
        # A loss is positive. This one changes by about the same share as the return.
        loss = 1 / (1 + mean) if mean > 0 else 1 - mean
        return Evaluation(loss=loss, accuracy=None, error=None, samples=EPISODES)

    def close(self) -> None:
        self._environment.close()


class Policy(Answers):
    """`predict` gives the value of each action."""

    def act(self, observation: Any, mask: Any) -> Any:
        schema = self.model.manifest.schema
        is_pair = isinstance(observation, tuple) and [*map(type, observation[1:])] == [dict]
        if is_pair and not any(name.startswith("x.1.") for name in schema.names):
            raise DataError("reset() returns (observation, info): pass only the observation")
        flatten = Flattener(schema.names)
        actions = Actions(schema.value_names)
        row = flatten(observation)
        values = self.model.outputs(row[None])[0]
        own = flatten.masks(row)
        if mask is None and schema.masks == "used":
            raise DataError(f"the environment forbids actions: {PASS_MASK}")
        if mask is None and schema.masks and not own:
            warnings.warn(f"the environment may forbid actions: {PASS_MASK}", stacklevel=3)
        allowed = actions.allowed(own if mask is None or mask is True else [*own, mask])
        return actions[int(np.where(allowed, values, -np.inf).argmax())]

    def _aim(self) -> str:
        return f"{self.model.manifest.schema.values} actions"


class PolicyReporter(Reporter):
    @property
    def purpose(self) -> str:
        return f"chooses one of {self.schema.values} actions"


class Reinforcement(Task):
    """The model has the value of each action as its outputs."""

    features = frozenset({"environment"})
    score = Score(
        "return",
        is_share=False,
        remedy="more --rounds, and then --discount 0.999 for late rewards or 0.9 for early ones",
    )
    reporter = PolicyReporter
    answers = Policy
    live = lazy("gossipfl.tasks.reinforcement.live:Live")

    @property
    def builder(self) -> NoReturn:
        raise ConfigError(
            "this model learns from an environment, and reads no data files: use --environment "
            "for nodes and simulations, and Model.act or `gossipfl export` for its actions"
        )

    def open_learner(self, manifest: Manifest, config: Any, context: Callable[[], Any]) -> Learner:
        if config.environment is None:
            raise ConfigError(
                "this cluster learns by trying actions, and not from --data: name this device's "
                "own --environment ID or module:function, with the spaces of "
                f"{self.schema.environment!r:.{NAME_MAX}}"
            )
        given = context()
        make = partial(open_environment, config.environment, given, config.step_timeout_s)
        seed = (given.node_id if config.seed is None else config.seed) % 2**31
        return NodeLearner(manifest, lambda: _fitting(make(), self.schema), seed, config.explore)
