"""With secure aggregation, a class outlasts its device and its group."""

import trio

from gossipfl.operator.members.forgetting import forget
from gossipfl.operator.releases.grouping import plan_groups, release_groups
from tests.simulation.cluster import until
from tests.simulation.test_growing import write
from tests.simulation.test_rehearsal import ALL, USUAL, cluster, knows_all, rehearses, restart

__all__ = ["cluster"]


async def test_a_changed_group_keeps_a_class_until_its_device_is_forgotten(cluster, autojump_clock):
    def rows(name, states):
        return write(cluster.folder / f"{name}.csv", *states)

    # The founder only gives the model its classes.
    founder = cluster.found_by("a", data=rows("a", ALL), target="state", secure_aggregation=True)
    others = [cluster.admit(name, data=rows(name, USUAL)) for name in "bcd"]
    teacher = cluster.admit("e", data=rows("e", ALL))
    operator = cluster.operator

    async def form(names):
        plan = plan_groups(operator, chosen=[names], regroup=True)
        await founder.agent.take_release(release_groups(operator, plan))

    async with cluster.open():
        await trio.sleep(2)
        await form("bcde")
        await trio.sleep(15)
        assert not any(map(rehearses, others)), "the group has the class, whichever member lacks it"
        await cluster.stop(teacher)
        await form("bcd")
        await restart(cluster, others[0])
        await trio.sleep(100)
        assert all(map(rehearses, others))
        assert all(map(knows_all, others))
        forget(operator, "e")
        await until(lambda: not any(map(rehearses, others)), within_s=60)
