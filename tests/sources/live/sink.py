"""A sink that keeps all that a driver reports, for the tests of drivers."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.sources.live.drivers import open_driver

PATIENCE_S = 60.0


class ListSink:
    def __init__(self, missing_since_s: float | None = None) -> None:
        self.missing_since_s = missing_since_s
        self.connections = 0
        self.sensors, self.stale, self.left_out = {}, {}, {}
        self.why, self.samples, self.healed = {}, {}, []
        self.readings, self.warnings, self.past = [], [], []

    def connected(self):
        self.connections += 1

    def wants(self, name, places=()):
        return True

    def uses(self, sensor):
        return True

    def has(self, name):
        return name in self.sensors

    def put(self, sensor, value):
        self.sensors[sensor.name] = sensor
        self.readings.append((sensor.name, value))

    def reveal(self, sensor, stale=None):
        self.sensors[sensor.name], self.stale[sensor.name] = sensor, stale

    def miss(self, sensor, why):
        self.why[sensor.name] = why
        self.put(sensor, None)

    def retire(self, name):
        self.sensors.pop(name, None)
        self.readings = [each for each in self.readings if each[0] != name]

    def leave_out(self, name, reason, sample=""):
        self.left_out[name], self.samples[name] = reason, sample

    def warn(self, sentence):
        self.warnings.append(sentence)

    def withdraw(self, sentence):
        self.warnings = [each for each in self.warnings if each != sentence]

    def heal(self, sentence):
        self.withdraw(sentence)
        self.healed.append(sentence)

    async def backfill(self, past, from_s, until_s):
        self.past.append((past, from_s, until_s))

    @property
    def latest(self) -> dict:
        return dict(self.readings)

    async def until(self, condition: Callable[[], object]) -> None:
        with trio.fail_after(PATIENCE_S):
            while not condition():  # noqa: ASYNC110
                await trio.sleep(0.01)


@asynccontextmanager
async def connected(address: str, sink: ListSink | None = None) -> AsyncIterator[ListSink]:
    """One connection of the driver for this address."""
    sink = sink or ListSink()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(open_driver(parse_source_address(address)).run, sink)
        await sink.until(lambda: sink.connections)
        yield sink
        nursery.cancel_scope.cancel()
