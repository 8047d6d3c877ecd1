"""Every registered task, and a convolution, learns with secure aggregation."""

import json
from importlib import import_module
from pathlib import Path

import pytest
import trio
import trio.testing

from gossipfl.answers.trained import TrainedModel
from gossipfl.gossip.links.summaries import FORMS
from gossipfl.node.model_loading import answered_model
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from gossipfl.protocol.gossip.summaries import job_of_summaries
from gossipfl.protocol.wire.messages import decode
from gossipfl.tasks.registry import TASKS
from tests.simulation.conftest import sent  # noqa: F401
from tests.simulation.device import START_S
from tests.simulation.grouped import form_groups, group_of
from tests.tasks.test_all_tasks import WITHOUT_FILES, read_files, write_house

CONVOLUTION = '[[layers]]\nlayer = "Conv1D"\nfilters = 8\nkernel = 3\n[[layers]]\nlayer = "ReLU"\n'
SUMS = 60
# Messages whose content is the same for any rows, or follows from sums.
HARMLESS = {
    *("Hello", "Members", "Ping", "Pong", "Revocations", "KnownRelease", "ReleaseUpdate"),
    *("Request", "Reply", "KnownMoments", "MomentsWanted", "MomentsUpdate"),
    *("GroupState", "GroupJoin", "GroupBegin", "GroupShare", "GroupSum"),
}


@pytest.mark.long
@pytest.mark.parametrize("name", [*(x for x in TASKS if x not in WITHOUT_FILES), "convolution"])
def test_a_task_learns_in_a_group_and_sends_nothing_of_its_own(name, run, tmp_path, sent):  # noqa: F811
    def ok(*arguments: str) -> str:
        status, out, errors = run(*arguments)
        assert status == 0, errors
        return out

    sample = import_module(f"tests.tasks.{name if name in TASKS else 'classification'}.sample")
    options = (*sample.OPTIONS, "--time-zone", "UTC", "--secure-aggregation")
    if name not in TASKS:
        (tmp_path / "model.toml").write_text(CONVOLUTION)
        options += ("--window", "4", "--stride", "1")
        options += ("--architecture", str(tmp_path / "model.toml"))
    write = getattr(sample, "write", write_house)
    files = tuple(write(tmp_path / f"house-{i}.csv", i) for i in (0, 2, 3))
    ok("cluster", "create", "houses", "--like", files[0], *options)
    manifest = Operator(find_cluster("houses")).manifest

    clock = trio.testing.MockClock(autojump_threshold=0)
    clock.jump(START_S)
    model = tmp_path / "house.model"
    model.write_bytes(trio.run(train, tmp_path, manifest, files, clock=clock).encode())

    test = write(tmp_path / "later.csv", 1, getattr(sample, "FAULT", range(400, 403)))
    _, printed = ok("evaluate", test, "--model", str(model), "--json").split("\n", 1)
    report = json.loads(printed)  # the first line has the random seed of the cluster
    assert sample.is_good(report), report
    summed = job_of_summaries(manifest.task_name + FORMS["summed"])
    others = [message for message in map(decode, sent) if getattr(message, "job", None) != summed]
    assert {type(message).__name__ for message in others} <= HARMLESS


async def train(folder: Path, manifest, files: tuple[str, ...]) -> TrainedModel:
    """The model of a member that does not host, with its own thresholds or intervals."""
    cluster = read_files(folder, manifest, files)
    last = cluster.devices[-1]
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices, within_s=300)
        while group_of(last)["sums"] < SUMS:
            sums = group_of(last)["sums"]
            await trio.sleep(50)
            assert group_of(last)["sums"] > sums
        assert (await last.running.predictions.newest()).predictions
        return answered_model(last.running.report_model(), manifest)
