"""A thermostat in an asyncio program learns the setpoint from its owner's overrides."""

import asyncio
import random
from tempfile import TemporaryDirectory

from gossipfl import Node  # this takes a second, so it comes before the loop starts


async def owner(overrides: asyncio.Queue[tuple[float, float] | None]) -> None:
    """Stands in for the dial: the colder it is outside, the warmer the room should be."""
    chance = random.Random(1)
    for _ in range(40):
        outdoor = round(chance.uniform(-10, 20), 1)
        await overrides.put((outdoor, 21 - outdoor / 10))
    await overrides.put(None)


async def learn(node: Node, overrides: asyncio.Queue[tuple[float, float] | None]) -> None:
    while override := await overrides.get():
        outdoor, setpoint = override
        # The node's methods block, so each call gets a thread.
        await asyncio.to_thread(node.learn, setpoint, readings={"outdoor": outdoor})


async def main(state: str) -> None:
    # Without `listen` and `mdns`, other devices of your network could join.
    offline = {"listen": "127.0.0.1:0", "mdns": False}
    node = await asyncio.to_thread(Node, state, target="setpoint", **offline)
    await asyncio.to_thread(node.start)
    try:
        overrides = asyncio.Queue[tuple[float, float] | None](1)
        await asyncio.gather(owner(overrides), learn(node, overrides))
        await asyncio.to_thread(node.wait, 5)
        answer = await asyncio.to_thread(node.ask, {"outdoor": 0})
        print(f"At 0 °C outside, the setpoint is {answer['value']:.0f} °C.")
    finally:
        await asyncio.to_thread(node.stop)


with TemporaryDirectory() as folder:
    asyncio.run(main(folder))
