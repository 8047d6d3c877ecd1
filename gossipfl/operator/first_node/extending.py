"""A node beside the key that has not made the cluster answers requests if that one does not.

It loads the code that defines models, which takes 3 MB, only for its first answer.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

import trio

from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.node.device import Device
from gossipfl.operator.beside import running_states
from gossipfl.operator.definitions.chips import note_served_chips
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node.own_cluster import own_operator
from gossipfl.runtime.service import wait_for_any
from gossipfl.runtime.state.home import Home

# Seconds between two looks at the requests: usually, and after a new one.
LOOK_S: Final = 10.0
QUICK_LOOK_S: Final = 1.0
# Seconds for which a node leaves requests to the first one on the same computer. Programs look for
# `definition.made` in that node's log.
FOUNDER_FIRST_S: Final = 30.0

# See `DirectorySync.next_look`. With None, the directory is polled.
NextLook = Callable[[], trio.Event | None]


async def run_extender(operator: Operator, device: Device, next_look: NextLook) -> None:
    """Run until cancelled."""
    definitions = device.definitions
    growth = None
    while True:
        requested = definitions.requested
        looked = next_look()
        with suppress(ConfigError, StateError):  # the device asks again, or the operator defines
            if definitions.requests and _runs_beside_founder(operator, device):
                await trio.sleep(FOUNDER_FIRST_S)
            if definitions.requests and growth is None:
                from gossipfl.operator.definitions.growth import Growth

                growth = Growth(operator, device, device.run_blocking)
            if growth is not None:
                await growth.extend()
            elif definitions.grows:
                note_served_chips(operator, device)
        pause_s = LOOK_S if growth is None else min(LOOK_S, growth.wait_s)
        await pause(pause_s, QUICK_LOOK_S, requested, None if definitions.requests else looked)


def _runs_beside_founder(operator: Operator, device: Device) -> bool:
    """Whether the node that made the cluster is another one on this computer, and runs."""
    own = device.home.path.absolute()
    others = (state for state in running_states(operator) if state.absolute() != own)
    with suppress(StateError, Untrusted):
        operators = filter(None, (own_operator(Home(state)) for state in others))
        return any(each.cluster_id == operator.cluster_id for each in operators)
    return False


async def pause(
    pause_s: float, shortest_s: float, requested: trio.Event, news: trio.Event | None
) -> None:
    """A request ends the pause after `shortest_s`.

    news: if given, the pause lasts until it is set.
    """
    start_s = trio.current_time()

    async def wait_for(event: trio.Event | None, least_s: float) -> None:
        if event is not None:
            await event.wait()
        await trio.sleep_until(start_s + least_s)

    await wait_for_any(partial(wait_for, requested, shortest_s), partial(wait_for, news, pause_s))
