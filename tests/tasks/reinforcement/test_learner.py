"""Q-learning finds the best actions, and survives its environment."""

import sys
import threading
from contextlib import suppress

import gymnasium
import numpy as np
import pytest

from gossipfl.errors import StateError, TrainingFailed
from gossipfl.learning.trainer.execution import forward
from gossipfl.tasks.reinforcement import environments, replay
from gossipfl.tasks.reinforcement.learner import REWARD, ROUND_STEPS, QLearner, mean_return
from gossipfl.tasks.reinforcement.replay import CUT, TERMINAL, Replay
from gossipfl.tasks.reinforcement.task import NodeLearner
from tests.tasks.reinforcement.worlds import Signs, learner_in, manifest_of, opened, trained


@pytest.mark.parametrize(
    ("centre", "width", "pay"), [(0, 1, 1), (101325, 50, 1e9), (0, 1e-6, 1e-9)]
)
def test_the_best_actions_are_learnt_at_any_scale(centre, width, pay):
    environment = opened(Signs(centre, width, pay))
    manifest = manifest_of(environment, environment.measure_scale(0))
    parameters = trained(QLearner(manifest, environment, 1), manifest.initial(), 6)
    assert mean_return(manifest, environment, parameters, 3, 0) == pytest.approx(10 * pay)


def test_readings_that_the_scale_would_cut_off_are_reported():
    learner, manifest = learner_in(Signs(centre=101325))
    with pytest.raises(TrainingFailed, match=r"x.0 is 10132.*true bounds"):
        trained(learner, manifest.initial())


@pytest.mark.parametrize(("terminated", "value"), [(True, 1), (False, 2)])
def test_only_termination_ends_the_future(terminated, value):
    made = Signs()
    made.fault = lambda seen, *_: (seen, 1.0, terminated, not terminated, {})
    learner, manifest = learner_in(made, discount=0.5)
    parameters = trained(learner, manifest.initial(), 10)
    found = forward(manifest.model(), parameters, np.float32([[-2], [2]]))
    assert found / REWARD == pytest.approx(np.full((2, 3), value), abs=0.1)


@pytest.mark.parametrize("by_method", [True, False])
def test_a_forbidden_action_is_never_taken_and_is_in_no_target(by_method):
    made, mask = Signs(), np.int8([1, 1, 0])
    info = {} if by_method else {"action_mask": mask}
    if by_method:
        made.action_masks = lambda: mask
    made.reset = lambda seed, options=None: (Signs.reset(made, seed=seed)[0], info)
    made.fault = lambda seen, *_: (seen, 1.0, False, True, info)
    learner, manifest = learner_in(gymnasium.Wrapper(made), discount=0.5)
    start = manifest.initial()
    start[-1] = 5  # the forbidden action seems to be the best
    parameters = trained(learner, start, 10)
    assert set(made.taken) == {5, 6}
    found = forward(manifest.model(), parameters, np.float32([[-2], [2]]))
    assert found[:, :2] / REWARD == pytest.approx(np.full((2, 2), 2), abs=0.3)


def test_a_follower_takes_only_the_best_actions_and_keeps_the_model():
    teacher, manifest = learner_in(Signs())
    parameters = trained(teacher, manifest.initial(), 6)
    follower, _ = learner_in(Signs(), explores=False)
    assert (trained(follower, parameters) == parameters).all()
    assert (follower.steps, follower.episodes, follower.recent_return) == (ROUND_STEPS, 25, 10)


def test_an_endless_environment_is_never_reset_and_still_has_returns():
    made = Signs()
    made.fault = lambda seen, *_: (seen, 1.0, False, False, {})
    made.spec = gymnasium.envs.registration.EnvSpec("Endless", max_episode_steps=100)
    learner, manifest = learner_in(made)
    parameters = trained(learner, manifest.initial(), 2)
    assert (made.age, learner.recent_return) == (2 * ROUND_STEPS, 100)
    assert mean_return(manifest, opened(made), parameters, 1, 0) == 100


class Robot(gymnasium.Env):
    """It never ends. Waiting (0) pays 1. Searching (2) pays 3, but then it has to recharge (1)."""

    action_space, observation_space = gymnasium.spaces.Discrete(3), gymnasium.spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        self.charge = 1
        return 1, {}

    def step(self, action):
        reward = (1, -self.charge, 3 if self.charge else -3)[action]
        self.charge = (self.charge, 1, 0)[action]
        return self.charge, reward, False, False, {}


def test_an_endless_task_is_not_left_at_the_action_that_is_safe_among_random_ones():
    learner, manifest = learner_in(Robot())
    parameters = trained(learner, manifest.initial(), 16)
    inputs = manifest.input_basis().transform(np.eye(2, dtype=np.float32))
    assert forward(manifest.model(), parameters, inputs).argmax(1).tolist() == [1, 2]


FAULTS = {
    "ZeroDivisionError.*test_learner.py": lambda *found: 1 / 0,
    "SystemExit": lambda *found: sys.exit(3),
    "has nan at x.0": lambda seen, *rest: (seen * np.nan, *rest),
    "does not fit": lambda seen, *rest: (np.zeros(2), *rest),
    "reward is inf": lambda seen, _, *rest: (seen, np.inf, *rest),
    "reward is None": lambda seen, _, *rest: (seen, None, *rest),
    "old Gym API": lambda *found: found[:4],
    "allows no action": lambda *found: (*found[:4], {"action_mask": [0, 0, 0]}),
    "each of the 3 actions": lambda *found: (*found[:4], {"action_mask": [0, 2]}),
}


@pytest.mark.parametrize("words", FAULTS)
def test_a_fault_is_named_and_its_round_is_forgotten(words):
    made = Signs()
    learner, manifest = learner_in(made)
    parameters = trained(learner, manifest.initial())
    before = learner.snapshot()
    made.fault = lambda *found: FAULTS[words](*found) if len(made.taken) > 300 else found
    with pytest.raises(TrainingFailed, match=words):
        trained(learner, parameters)
    assert learner.snapshot()[20:] == before[20:]  # all but the count of attempts
    made.fault = None
    assert np.isfinite(trained(learner, parameters)).all()
    assert learner.steps == 2 * ROUND_STEPS


def blocked() -> tuple[Signs, threading.Event]:
    made, release = Signs(), threading.Event()
    made.fault = lambda *found: release.wait() and found
    return made, release


def test_a_step_that_hangs_is_reported_and_no_second_one_begins():
    made, release = blocked()
    environment = opened(made, timeout_s=0.05)
    manifest = manifest_of(environment)
    learner = QLearner(manifest, environment, 1)
    for _ in range(2):
        with pytest.raises(TrainingFailed, match=r"has not answered for 0.05 s"):
            trained(learner, manifest.initial())
    assert len(made.taken) <= 1
    environment.timeout_s = 60
    release.set()
    while not learner.steps:  # the late step counts, or a new round begins
        with suppress(TrainingFailed):
            trained(learner, manifest.initial())


def test_a_node_replaces_an_environment_that_hangs_until_too_many_threads_hang(monkeypatch):
    made, release, closed = [], threading.Event(), []

    def make():
        made.append(each := Signs())
        each.close = lambda: closed.append(each)
        if release.is_set():
            return opened(each)
        each.reset = lambda seed: release.wait() and Signs.reset(each, seed=seed)
        return opened(each, timeout_s=0.05)

    def left_behind():
        return [each for each in threading.enumerate() if each.name == "hung"]

    monkeypatch.setattr(environments, "THREAD", "hung")
    monkeypatch.setattr(environments, "THREADS_MAX", 2)
    manifest = manifest_of(opened(Signs()))
    learner = NodeLearner(manifest, make, 1, True)
    for _ in range(5):
        with pytest.raises(TrainingFailed, match=r"not answered|restart the node") as caught:
            trained(learner, manifest.initial())
    assert "restart the node" in str(caught.value)
    assert len(made) <= 2
    release.set()
    for thread in left_behind():
        thread.join()
    assert closed == made
    assert not any(each.taken for each in made)  # no late step moves the machine
    while not learner.steps:
        trained(learner, manifest.initial())


def test_a_slow_step_does_not_block_the_node_and_counts_later():
    made, release = blocked()
    learner, manifest = learner_in(made, round_s=0.01)
    start = manifest.initial()
    assert learner.fit(start, start).steps == 0
    release.set()
    while not learner.steps:
        fit = learner.fit(start, start)
    assert (learner.steps, fit.steps) == (1, 1)


def test_a_restart_goes_on_exactly():
    first, manifest = learner_in(Signs())
    parameters = trained(first, manifest.initial(), 2)
    second, _ = learner_in(Signs())
    second.restore(first.snapshot())
    assert (trained(second, parameters) == trained(first, parameters)).all()
    assert second.snapshot() == first.snapshot()


def test_a_damaged_snapshot_changes_nothing():
    learner, manifest = learner_in(Signs())
    trained(learner, manifest.initial())
    good = learner.snapshot()
    for bad in (b"", good[:-1], good[:-4] + b"\xff" * 4, good[:-6] + b"\0" * 6):
        with pytest.raises(StateError):
            learner.restore(bad)
    assert learner.snapshot() == good


def steps_of(*pairs: tuple[int, float]) -> list[replay.Step]:
    return [(np.float32([at]), np.ones(2, bool), *pair) for at, pair in enumerate(pairs)]


def test_returns_of_several_steps_end_with_their_episode():
    memory = Replay(1, 2)
    memory.add(steps_of((0, 3), (1, 3), (1, 3), (CUT, 0), (0, -3), (TERMINAL, 0)))
    first, rewards, later, factors = memory.draw(np.random.default_rng(0), 50, 2, 0.5)
    found = zip(first["inputs"][:, 0], rewards, later["inputs"][:, 0], factors, strict=True)
    assert set(found) == {(0, 1.5, 2, 0.25), (1, 1.5, 3, 0.25), (2, 1, 3, 0.5), (4, -1, 5, 0)}


@pytest.mark.parametrize(
    ("reward", "share"),
    [(lambda x, action: x * (2 * action - 1), 1), (lambda x, _: x, 0), (lambda *_: 1, 0)],
)
def test_only_rewards_that_depend_on_the_action_count_as_decided_by_it(reward, share):
    memory, rng = Replay(1, 2), np.random.default_rng(0)
    assert memory.decided_share() == 0
    pairs = zip(rng.normal(size=2000), rng.integers(2, size=2000), strict=True)
    memory.add([([x], [1, 1], action, reward(x, action)) for x, action in pairs])
    assert memory.decided_share() == pytest.approx(share, abs=0.1)


def test_the_memory_and_its_stored_part_keep_the_newest_steps(monkeypatch):
    memory = Replay(1, 2)
    monkeypatch.setattr(replay, "STEPS_MAX", 4)
    monkeypatch.setattr(replay, "STORED_BYTES_MAX", 2 * memory.steps.itemsize)
    memory.add(steps_of(*[(0, 1)] * 9, (CUT, 0)))
    assert memory.steps["inputs"].ravel().tolist() == [6, 7, 8, 9]
    memory.restore(memory.encode())
    assert memory.steps["inputs"].ravel().tolist() == [8, 9]
