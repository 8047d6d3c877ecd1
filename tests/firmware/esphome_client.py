"""Prints the states of a device, as Home Assistant receives them: a line of JSON for each.

It runs in the Python of ESPHome, which has aioesphomeapi. Its argument is the port on loopback.
"""

import asyncio
import json
import sys

from aioesphomeapi import APIClient


async def main(port: int) -> None:
    client = APIClient("127.0.0.1", port, None)
    await client.connect(login=True)
    entities = {each.key: each for each in (await client.list_entities_services())[0]}

    def show(state) -> None:
        entity = entities[state.key]
        unit = getattr(entity, "unit_of_measurement", "")
        print(json.dumps([entity.name, state.state, unit, entity.device_class]), flush=True)

    client.subscribe_states(show)
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1])))
