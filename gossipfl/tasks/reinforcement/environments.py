"""Opens a Gymnasium environment, and checks all that it returns.

The environment is the owner's code, and can be a real machine. So it runs in a thread, which a
node can leave behind if it hangs. It keeps this thread, because databases and windows need that.
"""

import importlib.util
import math
import sys
import sysconfig
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from queue import Queue
from typing import Any, Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError, DataError, GossipFLError, TrainingFailed
from gossipfl.tasks.reinforcement import observations as seen

Jobs = Queue[Callable[[], None] | None]
TIMEOUT_S: Final = 60.0
# Without a time limit, the return of this many steps counts as that of an episode.
EPISODE_STEPS: Final = 5000
SCALE_STEPS = 1000
SCALE_S = 5.0
# No new environment is made while this many threads hang in earlier ones.
THREAD = "environment"
THREADS_MAX = 8
# Folders of libraries. A fault is reported at the last line of the owner's own code.
NOT_OWN: Final = (*map(sysconfig.get_path, ("stdlib", "purelib")), str(Path(__file__).parent), "<")
FAILED: Final = "the environment failed: "
OLD_API: Final = (
    "to port the old Gym API, import gymnasium as gym, let reset(self, seed=None, options=None) "
    "return (observation, {}), and let step return (observation, reward, done, False, info)"
)


class State(NamedTuple):
    """An observation f32[inputs], the actions that it allows, and how the step to it went."""

    row: Float32Array
    allowed: Mask
    reward: float = 0.0
    terminated: bool = False
    truncated: bool = False


def _start_thread() -> Jobs:
    """The queue of a new thread, which calls its jobs in turn until it gets None."""

    def serve() -> None:
        while job := jobs.get():
            job()
            del job  # it refers to the environment, whose end stops this thread

    jobs: Jobs = Queue()
    threading.Thread(target=serve, name=THREAD, daemon=True).start()
    return jobs


class Work[T]:
    """Collects the items of an iterator that calls the owner's code."""

    def __init__(self, items: Iterator[T], timeout_s: float, jobs: Jobs) -> None:
        self._found: list[T] = []
        self._problem = ""
        self._is_wanted = True
        self._timeout_s = timeout_s
        self._item_s = time.monotonic()
        self._done = threading.Event()
        jobs.put(lambda: self._run(items, jobs))

    def _run(self, items: Iterator[T], jobs: Jobs) -> None:
        try:
            for item in items:
                self._found.append(item)
                self._item_s = time.monotonic()
                if not self._is_wanted:
                    break
        except GossipFLError as error:
            self._problem = str(error)
        except BaseException as error:  # the owner's code can raise anything, even SystemExit
            places = traceback.extract_tb(error.__traceback__)
            own = [each for each in places if not each.filename.startswith(NOT_OWN)]
            place = (own or places)[-1]
            text = f"{type(error).__name__}: {' '.join(str(error).split()):.300}"
            self._problem = f"{text} ({place.filename}, line {place.lineno})"
        jobs.task_done()
        self._done.set()

    @property
    def is_running(self) -> bool:
        return not self._done.is_set()

    def wait(self, limit_s: float = math.inf) -> list[T]:
        """The items so far. After `limit_s`, the work ends with its next item.

        Raises TrainingFailed if the code has raised, or has been silent for the timeout.
        """
        end_s = time.monotonic() + limit_s
        try:
            while self.is_running and (now_s := time.monotonic()) < end_s:
                if now_s >= self._item_s + self._timeout_s:
                    raise TrainingFailed(
                        f"the environment has not answered for {self._timeout_s:g} s: check the "
                        "machine, or raise --step-timeout-s"
                    )
                self._done.wait(min(end_s, self._item_s + self._timeout_s) - now_s)
        finally:
            self._is_wanted = False
        if self._problem:
            raise TrainingFailed(FAILED + self._problem)
        return self._found


class Environment:
    """An environment whose actions count from 0. Call `reset` and `step` only inside `run`.

    episode_steps: its time limit, or EPISODE_STEPS.
    has_masks: whether it has a method for masks, or has returned one in `info` so far.
    """

    def __init__(self, made: Any, timeout_s: float, jobs: Jobs) -> None:
        needed = "reset", "step", "observation_space", "action_space"
        if missing := ", ".join(name for name in needed if not hasattr(made, name)):
            raise ConfigError(f"{made!r:.80} lacks these parts of a gymnasium.Env: {missing}")
        if type(made.action_space).__module__.startswith("gym."):
            raise ConfigError(f"it uses the package gym; {OLD_API}")
        if not signature_of(made.reset).parameters:
            raise ConfigError(f"reset() must accept seed and options; {OLD_API}")
        if hasattr(made, "single_action_space"):
            raise ConfigError("it is a vector of environments: give each node a single one")
        self._made, self.timeout_s, self._jobs = made, timeout_s, jobs
        weakref.finalize(self, jobs.put, None)
        space = made.action_space
        self.choices = seen.Actions(seen.actions_of(space), getattr(space, "dtype", np.int64))
        self._bounds = seen.columns_of(made.observation_space)
        # Gymnasium's own environments declare the bounds that a good policy reaches.
        kind = type(getattr(made, "unwrapped", made))
        self.is_bundled = kind.__module__.startswith("gymnasium.envs.")
        self.columns = tuple(name for name, _, _ in self._bounds)
        self.inputs, self.actions = len(self.columns), len(self.choices.names)
        self._flatten = seen.Flattener(self.columns)
        self.time_limit = getattr(getattr(made, "spec", None), "max_episode_steps", None)
        self.episode_steps: int = self.time_limit or EPISODE_STEPS
        while not hasattr(made, "action_masks") and hasattr(made, "env"):
            made = made.env  # wrappers do not pass attributes on
        self._masks = getattr(made, "action_masks", None)
        self.has_masks = self._masks is not None

    def run[T](self, items: Iterator[T]) -> Work[T]:
        """Begin to collect the items in the environment's thread."""
        return Work(items, self.timeout_s, self._jobs)

    def reset(self, seed: int | None = None) -> State:
        """Begin an episode. Raises DataError, and whatever the environment raises."""
        found = self._made.reset(seed=seed)
        if not (isinstance(found, tuple) and len(found) == 2 and isinstance(found[1], Mapping)):
            raise DataError(f"reset() must return (observation, info); {OLD_API}")
        row = self._flatten(found[0])
        return State(row, self._allowed(row, found[1]))

    def step(self, action: int) -> State:
        """Take an action. Raises like `reset`."""
        found = self._made.step(self.choices[action])
        if not isinstance(found, tuple | list) or len(found) != 5:
            raise DataError(f"step() must return five values; {OLD_API}")
        observation, reward, terminated, truncated, info = found
        number = np.asarray(reward)
        is_number = number.size == 1 and number.dtype.kind in "biuf"
        if not (is_number and abs(number.item()) < seen.VALUE_MAX):
            raise DataError(f"the reward is {reward!s:.80}, not one finite number")
        row = self._flatten(observation)
        ends = (bool(terminated), bool(truncated))
        allowed = self.choices.allowed(()) if terminated else self._allowed(row, info, ends[1])
        return State(row, allowed, float(number.item()), *ends)

    def _allowed(self, row: Float32Array, info: Any, is_last: bool = False) -> Mask:
        masks = [info["action_mask"]] if info and "action_mask" in info else []
        if self._masks is not None:
            masks.append(self._masks())
        self.has_masks |= bool(masks)
        return self.choices.allowed(masks + self._flatten.masks(row), may_be_none=is_last)

    def declared_scale(self) -> tuple[tuple[float, float], ...]:
        """(mean, deviation) of each input, from the bounds alone."""
        return seen.scale_of(self._bounds, None)

    def measure_scale(self, seed: int) -> tuple[tuple[float, float], ...]:
        """(mean, deviation) of each input. Takes random actions. Raises ConfigError."""

        def rows() -> Iterator[Float32Array]:
            rng = np.random.default_rng(seed)
            state = self.reset(seed)
            for _ in range(SCALE_STEPS):
                yield state.row
                if state.terminated or state.truncated:
                    state = self.reset()
                else:
                    state = self.step(int(rng.choice(np.flatnonzero(state.allowed))))

        work = self.run(rows())
        try:
            work.wait(SCALE_S)
            return seen.scale_of(self._bounds, np.array(work.wait()), are_true=self.is_bundled)
        except TrainingFailed as error:
            raise ConfigError(str(error)) from None

    def close(self) -> None:
        """Release the machine. A failure is ignored, because nothing depends on it any more."""
        made = self._made
        self._made = None  # a thread that has hung must not move it later
        if made is not None:
            jobs = _start_thread() if self._jobs.unfinished_tasks else self._jobs
            with suppress(TrainingFailed):
                Work((made.close() for _ in range(1)), self.timeout_s, jobs).wait(SCALE_S)
            for each in {jobs, self._jobs}:
                each.put(None)


def check_threads() -> None:
    """Raises TrainingFailed if too many threads have been left behind."""
    if sum(each.name == THREAD for each in threading.enumerate()) >= THREADS_MAX:
        raise TrainingFailed("the environment keeps hanging: check it, and restart the node")


def open_environment(
    source: str | Callable[..., Any], context: object, timeout_s: float = TIMEOUT_S
) -> Environment:
    """The environment of a Gymnasium ID, a "module:function" or a function.

    context: passed to a function that has a parameter for it. Raises ConfigError.
    """
    if importlib.util.find_spec("gymnasium") is None:
        raise ConfigError("environments need Gymnasium: pip install 'gossipfl[gymnasium]'")
    jobs = _start_thread()
    made = (Environment(_make(source, context), timeout_s, jobs) for _ in range(1))
    try:
        return Work(made, max(timeout_s, TIMEOUT_S), jobs).wait()[0]
    except TrainingFailed as error:
        jobs.put(None)
        name = getattr(source, "__name__", source)
        raise ConfigError(f"{name!s:.80}: {str(error).removeprefix(FAILED)}") from None


def _make(source: Any, context: object) -> Any:
    import gymnasium

    if isinstance(source, str):
        module, _, name = source.rpartition(":")
        if module and "" not in sys.path:
            sys.path.insert(0, "")
        try:
            found = importlib.import_module(module.removesuffix(".py")) if module else None
            # The module can have registered the name. An ID without a version means the latest.
            is_id = name in gymnasium.registry or (
                not hasattr(found, name)
                and any(each.rpartition("-v")[0] == name for each in gymnasium.registry)
            )
            if found is None or is_id or not name.isidentifier():
                return gymnasium.make(name)
        except (gymnasium.error.Error, ModuleNotFoundError) as error:
            raise ConfigError(
                f"{str(error).rstrip('.')}; give an ID such as CartPole-v1, or module:function; "
                "for an ID that your module registers, give module:ID"
            ) from None
        if not hasattr(found, name):
            raise ConfigError(f"{module} has no {name}: name a function that makes the environment")
        source = getattr(found, name)
    if not callable(source):
        raise ConfigError("each node needs its own: give a function that returns the environment")
    first = next(iter(signature_of(source).parameters.values()), None)
    is_needed = first and first.default is first.empty and first.kind < first.VAR_POSITIONAL
    return source(context) if first and (is_needed or first.name == "context") else source()
