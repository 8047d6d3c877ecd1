"""A chip that sleeps is no problem, and a dead one never learns."""

import pytest
import trio

from gossipfl.fleet.vitals import Activity, Trouble
from gossipfl.microcontrollers.gateway.presence import SILENT_S, Presence
from tests.microcontrollers.gateway.rig import GatewayRig
from tests.simulation.cluster import until
from tests.simulation.readings import skewed

NOW_S = 1_800_000_000.0


@pytest.mark.parametrize("stored", [None, "damaged"])
async def test_a_chip_gets_time_for_its_first_frame(autojump_clock, stored):
    presence = Presence(stored, 8, NOW_S)
    assert presence.state() == "awaited"
    await trio.sleep(SILENT_S + 1)
    assert presence.state() == "silent"
    assert presence.note_frame(0) is None
    assert presence.state() == "present"


async def test_sleep_without_an_announcement_becomes_usual(autojump_clock):
    presence = Presence(None, 8, NOW_S)
    states = []
    for _ in range(4):
        kept = presence.note_frame(0)
        await trio.sleep(600)
        states.append(presence.state())
    assert states == ["silent", "silent", "silent", "awaited"]
    assert kept is not None
    restarted = Presence(kept.value, 8, NOW_S + 2400)
    await trio.sleep(600)
    assert restarted.state() == "awaited"
    await trio.sleep(1300)
    assert restarted.state() == "silent"


async def test_a_sleeping_chip_rests_after_the_restart_of_its_gateway(
    autojump_clock, tmp_path, rng, firmware
):
    rig = GatewayRig(tmp_path, firmware, skewed(rng, 1), [])
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        await until(lambda: rig.exchanges(0) > 1, within_s=60)
        rig.devices[0].chip.sleep(100)
        await until(lambda: rig.services[0].status().state == "asleep", within_s=30)
        await rig.kill_agent(0)
        await rig.start_agent(nursery, 0)
        read = rig.machine(0).running.vitals_report.read
        await trio.sleep(90 + SILENT_S)
        vitals = await read()
        assert (vitals.activity, vitals.troubles) == (Activity.RESTING, Trouble.NONE)
        await trio.sleep(20)
        assert Trouble.CHIP in (await read()).troubles
        nursery.cancel_scope.cancel()
