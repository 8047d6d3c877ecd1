"""Secure aggregation in a cluster of live sensors with several machines and tasks."""

import time

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.draft import Draft
from gossipfl.cluster.groups import Groups
from gossipfl.cluster.releases.groups import compose_groups
from gossipfl.common.json_records import to_json
from gossipfl.operator.definitions import task_list
from gossipfl.operator.releases import grouping
from gossipfl.operator.viewer.proposals import plan_for, read_offers
from gossipfl.protocol.groups.masks import Masks
from gossipfl.protocol.wire.releases import GROUPS
from gossipfl.sources.live.day import day_name
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.program.inbox import with_inbox
from gossipfl.tasks.draft_options import corrected
from tests.simulation.drafted import Drafted, manifest_of
from tests.simulation.test_live_tasks import DAY_S, ROW_S, readings

SLOW = {"interval_s": 60.0, "probe_interval_s": 60.0, "resend_s": 60.0, "folder_interval_s": 60.0}
SECURE = {"secure_aggregation": True}


def open_cluster(tmp_path, monkeypatch, **options) -> Drafted:
    return Drafted(tmp_path, monkeypatch, Draft.of("cold", corrected({}, options | SECURE)))


def admit(cluster: Drafted, name: str, days: int, now_s: int):
    """A device that has recorded for some days, and the inbox of its sensors."""
    machine = cluster.admit(name, data="python://", row_s=float(ROW_S), alarm=["unusual"], **SLOW)
    data, inbox = with_inbox(machine.config.data)
    machine.config = evolve(machine.config, data=data)
    files: dict[str, list[str]] = {}
    for time_s in range(int(now_s - days * DAY_S), now_s, ROW_S):
        file = day_name(time_s) if time_s > now_s - DAY_S / 4 else "log.csv"
        row = [time_text(time_s), *map(str, readings(time_s).values())]
        files.setdefault(file, ["time,air,outside,power,mode"]).append(",".join(row))
    (machine.home.path / "recording").mkdir()
    for file, lines in files.items():
        (machine.home.path / "recording" / file).write_text("\n".join([*lines, ""]))
    return inbox


async def until(holds, *, within_s: float) -> None:
    """Rows are slow here, so it looks rarely."""
    with trio.fail_after(within_s):
        while not holds():  # noqa: ASYNC110
            await trio.sleep(within_s / 60)


def groups_of(operator) -> bytes:
    return grouping.release_groups(operator, grouping.plan_groups(operator))


def job_states(machine) -> list[tuple[str, int]]:
    return [(x.context.progress.group.state, x.model.rounds) for x in machine.agent.jobs]


@pytest.mark.long
async def test_a_group_gets_from_live_sensors_to_alarms_and_forecasts_with_masks_for_each_task(
    tmp_path, monkeypatch, autojump_clock
):
    streams, make = [], Masks.streams

    def note_streams(masks, use, length):
        found = list(make(masks, use, length))
        streams.extend(stream[:16] for sign, stream in found if sign > 0)
        return found

    monkeypatch.setattr(Masks, "streams", note_streams)
    cluster = open_cluster(tmp_path, monkeypatch, anomalies=True, target=["power"], ahead=24)
    operator, now_s = cluster.operator, int(time.time()) // ROW_S * ROW_S
    inboxes = [admit(cluster, name, 12, now_s) for name in "abc"]
    machines = cluster.machines
    async with cluster.open():
        for inbox in inboxes:
            inbox.put(readings(now_s), {})
        await until(
            lambda: all(x.device.job.recorder.last_s >= now_s for x in machines), within_s=2 * ROW_S
        )
        viewer = cluster.watch(**SLOW)
        await viewer.settle()

        async def plan():
            offers = read_offers(operator, await viewer.offers())
            return plan_for(operator, *offers, task_list.tasks_of(operator))

        assert not (await plan()).renewed
        await viewer.take_release(groups_of(operator))
        planned = await plan()
        assert planned.proposal.is_ready, planned.proposal
        schema = planned.renewed[0].schema
        assert schema.target == ("air", "outside", "power")
        assert np.array(schema.target_scale) == pytest.approx(
            np.array([(4, 0.71), (10, 5.7), (700, 170)]), rel=0.1
        )
        assert (await plan()).renewed == planned.renewed  # the shares are repeated

        await viewer.context.definitions.take(task_list.define(operator, planned.tasks).signed)
        await until(lambda: all(len(x.agent.jobs) == 2 for x in machines), within_s=300)
        await until(lambda: all(n >= 30 for x in machines for _, n in job_states(x)), within_s=3600)
        assert {state for x in machines for state, _ in job_states(x)} == {"training"}
        condition, forecast = to_json(await machines[2].agent.status())["predictions"]
        assert condition["label"].startswith("normal")
        assert min(forecast["ahead"]["values"]) < 550 < 850 < max(forecast["ahead"]["values"])

        for _ in range(4):
            for machine, inbox in zip(machines, inboxes, strict=True):
                found = readings(machine.device.job.recorder.last_s + ROW_S)
                inbox.put(found | ({"air": 12.0} if machine.name == "c" else {}), {})
            await trio.sleep(ROW_S)
            if machines[2].found("alarm.began"):
                break
    assert [len(each.found("alarm.began")) for each in machines] == [0, 0, 1]
    assert len(set(streams)) == len(streams) > 3 * 2 * 30


async def test_no_definition_takes_the_protection_away_or_changes_a_group_without_consent(
    tmp_path, monkeypatch, autojump_clock
):
    cluster = open_cluster(tmp_path, monkeypatch)
    a, *others = [cluster.admit(name, "x", "y") for name in "abc"]
    operator, secure = cluster.operator, manifest_of("x", "y", **SECURE)
    plain = manifest_of("x", schema=evolve(secure.schema, columns=("x",), target="y", classes=()))
    groups = groups_of(operator)
    async with cluster.open():
        await a.agent.take_release(groups)
        await a.device.take_definition(cluster.sign(1, secure, plain))
        await until(lambda: all(x.status()["rounds"] > 2 for x in others), within_s=90)
        assert "secure aggregation" in a.found("task.unusable")[0]["reason"]
        await a.device.take_definition(cluster.sign(2, manifest_of("x", "y")))
        await until(lambda: bool(a.found("definition.unusable")), within_s=30)
        assert "secure aggregation" in a.found("definition.unusable")[0]["reason"]
        await until(lambda: a.status()["learns_alone"], within_s=30)

        await cluster.stop(others[1])  # so the new model makes no share
        await a.device.take_definition(cluster.sign(3, manifest_of("x", **SECURE)))
        await until(lambda: a.agent.context.job.has_model, within_s=30)
        members = [
            *grouping.current_groups(operator).groups[0][:2],
            (9, cluster.admit("d", "x").home.device_key().public, "d"),
        ]
        other = Groups((tuple(members),))
        await a.agent.take_release(
            operator.release(
                GROUPS, lambda n, _: (compose_groups(n, operator.draft.id, other), b"")
            )
        )
        await until(lambda: bool(a.found("group.refused")), within_s=30)
