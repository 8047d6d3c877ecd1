"""The first node of a cluster with secure aggregation forms its groups."""

import pytest
import trio

from gossipfl.operator.group_forming import QUIET_MIN_S
from gossipfl.operator.invitations.book import Book
from gossipfl.operator.releases.grouping import (
    current_groups,
    find_newcomers,
    plan_groups,
    release_groups,
)
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S
from tests.simulation.test_growing import cluster, write

__all__ = ["cluster"]


@pytest.fixture
def join(cluster, tmp_path, request):
    """Makes the cluster of device a. Returns a function that admits further ones."""

    def rows(name):
        return write(tmp_path / f"{name}.csv", "idle", "cutting")

    def admit(names, *, has_labels=True):
        machines = [cluster.admit(name, data=rows(name), peer=["a:7411"]) for name in names]
        for path in () if has_labels else (machine.config.data for machine in machines):
            path.write_text("".join(path.read_text().splitlines(keepends=True)[:6]))
        return machines

    options = getattr(request, "param", {})
    cluster.found_by("a", data=rows("a"), target="state", secure_aggregation=True, **options)
    return admit


def names_in(cluster):
    groups = current_groups(cluster.operator).groups
    # The first device has the name of this computer.
    return ["".join(name if serial > 1 else "a" for serial, _, name in group) for group in groups]


async def sums_on(machines):
    def has_sum(machine):
        group = machine.agent.context.progress.group
        return group and group.sums

    await until(lambda: all(map(has_sum, machines)), within_s=90)


async def test_new_devices_form_new_groups_and_change_none(cluster, join, autojump_clock):
    join("bc")
    async with cluster.open():
        await sums_on(cluster.machines)
        cluster.start(*join("de"))
        await trio.sleep(2 * QUIET_MIN_S)
        assert names_in(cluster) == ["abc"]
        cluster.start(*join("f"))
        await sums_on(cluster.machines)
    assert names_in(cluster) == ["abc", "def"]
    assert not current_groups(cluster.operator).consent
    united = plan_groups(cluster.operator, 6)
    assert (len(united.groups.groups), united.consequence) == (1, "")
    assert "could work out" in plan_groups(cluster.operator, chosen=["cef"]).consequence


@pytest.mark.parametrize("join", [{}, {"privacy": "epsilon=3"}], indirect=True)
async def test_a_device_without_labels_stops_no_group(cluster, join, autojump_clock):
    join("b", has_labels=False)
    join("c")
    async with cluster.open():
        await trio.sleep(2 * QUIET_MIN_S)
        assert names_in(cluster) == []
        assert cluster.machines[0].status()["group"]["unlabelled"] == ["b"]
        cluster.start(*join("d"))
        await sums_on(cluster.machines)
        await trio.sleep(3)
        for machine in cluster.machines:
            group = machine.status()["group"]
            assert (group["state"], group["idle"]) == ("training", ["b"])


async def test_an_open_invitation_delays_the_groups(cluster, join, autojump_clock):
    join("bc")
    book = Book(cluster.operator, lambda: NOW_S)
    issued, _ = book.issue(1, 3600)
    async with cluster.open():
        await trio.sleep(2 * QUIET_MIN_S)
        assert names_in(cluster) == []
        book.withdraw(issued.number)
        await sums_on(cluster.machines)


def test_devices_that_the_operator_has_left_out_stay_out(cluster, join):
    operator = cluster.operator
    join("bc")
    release_groups(operator, plan_groups(operator))
    join("def")
    assert len(find_newcomers(operator)) == 3
    release_groups(operator, plan_groups(operator, without="def"))
    assert not find_newcomers(operator)
