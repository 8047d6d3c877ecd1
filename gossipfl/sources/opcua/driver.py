"""Reads the variables below a path of an OPC UA server."""

from importlib import import_module
from importlib.util import find_spec

import trio

from gossipfl.common.addresses import Address
from gossipfl.errors import ConfigError
from gossipfl.sources.live.driver import Driver, Sensor, Sink
from gossipfl.sources.opcua.settings import OPTIONS, Settings


class OpcUaDriver(Driver):
    options = OPTIONS
    polls = True
    secret_variable = "GOSSIPFL_OPCUA_PASSWORD"

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self._settings = Settings(address)
        # Of each variable. They outlive a session, which may lack some of them.
        self._sensors: dict[str, dict[str, Sensor]] = {}
        if find_spec("asyncua") is None:
            raise ConfigError("opc.tcp:// needs the package asyncua: pip install 'gossipfl[opcua]'")

    async def run(self, sink: Sink) -> None:
        password = self.secret() if self.address.user else None
        # In a thread, because asyncua takes a second to import, and far more on small devices.
        reader = await trio.to_thread.run_sync(import_module, f"{__package__}.reader")
        await reader.read_server(self._settings, password, sink, self._sensors)
