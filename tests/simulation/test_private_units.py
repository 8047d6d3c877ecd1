"""A private device whose target has another unit asks its owner, and others notice nothing."""

import numpy as np
import pytest

from gossipfl.cluster.privacy.learner import PrivateLearner
from gossipfl.fleet.vitals import Trouble
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S
from tests.simulation.test_lessons import cluster, only_calls, teach

__all__ = ["cluster"]


def draw(factor):
    """One row a day."""
    flows = np.random.default_rng(0).uniform(1, 10, 400).round(3).tolist()
    return [(NOW_S - 86_400 * (402 - day), x, factor * 10 * x) for day, x in enumerate(flows)]


def write(path, factor):
    lines = (f"{time_s},{flow},{power:.5f}\n" for time_s, flow, power in draw(factor))
    path.write_text("time,flow,power\n" + "".join(lines))
    return str(path)


@pytest.mark.parametrize(
    ("per", "factor", "has_log"),
    [("row", 1000, True), ("row", 1000, False), ("row", 0.001, True), ("day", 1000, True)],
)
async def test_another_unit_raises_a_question_and_far_targets_are_blank(
    cluster, autojump_clock, monkeypatch, per, factor, has_log
):
    batches = {}
    begin = PrivateLearner.begin_batch

    def watch(learner, budget, noise, rows, units):
        batches[learner] = rows
        begin(learner, budget, noise, rows, units)

    monkeypatch.setattr(PrivateLearner, "begin_batch", watch)
    data = write(cluster.folder / "first.csv", 1)
    first = cluster.found_by(
        "first", data=data, target="power", privacy=f"epsilon=3,alone,per={per}"
    )
    log = {"data": write(cluster.folder / "second.csv", factor)}
    second = cluster.admit("second", **(log if has_log else only_calls(cluster, "second")))
    async with cluster.open():
        await until(lambda: second.device.agent and second.status()["privacy"], within_s=60)
        if not has_log:
            lessons = [{"value": y, "readings": {"flow": x}} for _, x, y in draw(factor)]
            await teach(second, lessons)
        # Blank days do not count, but blank rows make a batch like any others.
        stepping = first if per == "day" else second
        await until(lambda: stepping.status()["privacy"]["steps"] > 2, within_s=90)
        is_blank = batches.get(second.agent.jobs[0].training.private) is None
        assert is_blank == (factor > 1), "a small value can be standby"
        assert len(batches[first.agent.jobs[0].training.private]) > 300
        (problem,) = second.agent.context.concerns.of("")
        assert "instead of" in problem.problem
        assert problem.trouble is not Trouble.QUESTION, "that would pause it"
        assert not first.status()["problems"]
