"""Status, doctor, journal and viewers say for which device a group waits.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import attrs
import pytest
import trio

from gossipfl.cli.status import _facts
from gossipfl.common.json_records import from_json
from gossipfl.fleet.metrics import write_metrics
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.fleet.view import Condition, FleetView
from gossipfl.node.checks.learning_check import judge_status
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.grouped import SECURE, form_groups, group_of, more_sums
from tests.simulation.readings import skewed
from tests.simulation.test_viewer import in_state, shown

WAITS = "Its group waits: node-1 cannot be reached."


def lines_of(device) -> dict[str, str]:
    return dict(_facts(device.running.report_status()))


def open_problems(device) -> list[str]:
    notes = write_notes(device.events, lambda _: "today")
    return [each.text for each in notes if each.is_problem and each.event.startswith("group")]


async def test_a_group_that_waits_is_a_problem_everywhere_until_it_trains(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), manifest=SECURE)
    host, lost, member, outsider = cluster.devices
    async with cluster.open():
        await cluster.start()
        assert "`gossipfl release groups`" in lines_of(member)["problem"]
        assert open_problems(member) == [
            "It has no group for secure aggregation yet, so it does not train the shared model."
        ]
        await form_groups(cluster, (host, lost, member))
        async with cluster.watch(host) as viewer:
            await until(lambda: len(in_state(viewer, Condition.LEARNING)) == 4, within_s=120)
            lines = lines_of(member)
            assert lines["group"].startswith("node-0 (host), node-1, node-2; ")
            assert lines["state"].startswith("training, ")
            assert "problem" not in lines
            assert member.status()["samples"] == member.running.training.learner.samples
            assert "in no group" in lines_of(outsider)["group"]
            assert "labels" not in lines_of(outsider)
            assert "release groups" in judge_status(outsider.running.report_status())[1]

            await cluster.cut_power(lost)
            await until(lambda: shown(viewer)["node-2"].problem == WAITS, within_s=120)
            assert lines_of(member)["state"].startswith("waiting for its group")
            assert lines_of(member)["problem"].startswith(f"{WAITS} Check the power")
            assert judge_status(member.running.report_status())[1]
            await until(lambda: open_problems(member) == [WAITS], within_s=30)
            view = from_json(FleetView, attrs.asdict(viewer.view()))
            labels = f'node="node-2",cluster="{view.cluster}",device="node-1",reason="unreachable"'
            assert f"gossipfl_group_waits_for{{{labels}}} 1" in write_metrics(view)

            await cluster.start(lost)
            await until(lambda: len(in_state(viewer, Condition.LEARNING)) == 4, within_s=120)
            assert group_of(member)["state"] == "training"
            assert open_problems(member) == []


@pytest.mark.parametrize("at", [0, 2], ids=["host", "member"])
async def test_the_only_group_names_its_lost_member_at_once_and_no_other(
    autojump_clock, tmp_path, rng, at
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 4), manifest=SECURE)
    lost = cluster.devices[at]
    rest = [each for each in cluster.devices if each is not lost]
    blamed = set()

    def all_are(state):
        blamed.update(name for each in rest for name in group_of(each)["waits_for"])
        return all(group_of(each)["state"] == state for each in rest)

    async with cluster.open():
        await cluster.start()
        await until(lambda: all(each.count("group.awaited") for each in rest), within_s=30)
        assert not any(each.count("training.started") for each in rest)
        await form_groups(cluster, cluster.devices)
        await more_sums(cluster.devices)
        await cluster.kill(lost)
        await until(lambda: all_are("waiting"), within_s=1)
        assert all(judge_status(each.running.report_status())[1] for each in rest)
        assert not any(each.count("group.waits") for each in rest)
        for _ in range(600):
            await trio.sleep(0.1)
            assert all_are("waiting")
        for each in rest:
            assert (
                "rounds"
                not in lines_of(each)["state"] + judge_status(each.running.report_status())[0]
            )
            assert lines_of(each)["members"] == "2 others online, 1 out of reach"
        await cluster.start(lost)
        await until(lambda: all_are("training"), within_s=60)
        assert blamed == {lost.name}
        for each in rest:
            said = [x["problem"] for x in each.events if x["event"] == "group.waits"]
            assert said == [f"Its group waits: {lost.name} cannot be reached."]
            assert each.count("training.started") == 1
            assert not each.count("fallback.switched")


async def test_a_host_whose_members_are_all_gone_misses_no_other_group(
    autojump_clock, tmp_path, rng
):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), manifest=SECURE)
    host, *rest = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await cluster.cut_power(*rest)
        await trio.sleep(90)
        assert host.count("group.waits")
        assert not host.count("fallback.switched")
