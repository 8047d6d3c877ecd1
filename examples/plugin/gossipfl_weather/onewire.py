"""A source for the DS18B20 thermometers of a Linux computer, such as a Raspberry Pi."""

from pathlib import Path
from typing import ClassVar

import trio

from gossipfl.errors import Unreachable
from gossipfl.plugins import Driver, Sensor, number_of


class OneWire(Driver):
    """Reads onewire://, or onewire:///FOLDER if the devices are in another folder."""

    options: ClassVar = {"every": "Seconds between two readings. Default: 10."}

    def __init__(self, address):
        super().__init__(address)
        self.folder = trio.Path(address.path or "/sys/bus/w1/devices")
        self.every_s = number_of(address, "every", 10, 0.1, 3600)
        self.threads = trio.CapacityLimiter(1)

    async def read(self, file):
        """A read can hang. The timeout and a stopping node then leave its thread behind."""
        with trio.fail_after(5):
            return await trio.to_thread.run_sync(
                Path(file).read_text, abandon_on_cancel=True, limiter=self.threads
            )

    async def run(self, sink):
        while files := sorted(await self.folder.glob("28-*/temperature")):
            sink.connected()
            for file in files:
                sensor = Sensor(file.parent.name, "°C")
                try:
                    sink.put(sensor, int(await self.read(file)) / 1000)
                except OSError, ValueError, trio.TooSlowError:
                    sink.miss(sensor, "it does not answer")
            await trio.sleep(self.every_s)
        raise Unreachable("no thermometer is connected; check the wires, and enable 1-Wire")
