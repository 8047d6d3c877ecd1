"""A real asyncua server on loopback. Its start takes seconds, so tests share one."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from asyncua import Node, Server, ua
from asyncua.crypto import cert_gen
from asyncua.crypto.permission_rules import User, UserRole
from cryptography.x509.oid import ExtendedKeyUsageOID

from tests.equipment.asyncio_thread import Call, asyncio_thread
from tests.equipment.mosquitto import free_port

PATH: Final = "/freeopcua/server/"
USER, PASSWORD = "operator", "open sesame"
PLAIN: Final = ua.SecurityPolicyType.NoSecurity
ENCRYPTED: Final = ua.SecurityPolicyType.Basic256Sha256_SignAndEncrypt


class OpcUaServer:
    """Variables are named by paths below Objects, such as "Plant/Room1/air".

    logins: user and password of each login.
    """

    def __init__(self, call: Call, folder: Path) -> None:
        self.call, self.certificate = call, folder / "server.der"
        self.nodes: dict[str, Node] = {}
        self.logins: list[tuple[str | None, str | None]] = []
        self.port = free_port()
        self.address = f"opc.tcp://127.0.0.1:{self.port}"
        call(self._prepare(folder / "server.pem"))

    async def _prepare(self, key: Path) -> None:
        self.server = Server(user_manager=self)
        await self.server.init()
        self.server.set_endpoint(self.address + PATH)
        self.namespace = await self.server.register_namespace("urn:test:plant")
        use, uri = [ExtendedKeyUsageOID.SERVER_AUTH], self.server.get_application_uri()
        await cert_gen.setup_self_signed_certificate(key, self.certificate, uri, "plc", use, {})
        await self.server.load_certificate(self.certificate)
        await self.server.load_private_key(key)
        self.nodes[""] = self.server.nodes.objects

    def get_user(self, iserver, username=None, password=None, certificate=None) -> User | None:
        self.logins.append((username, password))
        is_known = username is None or (username, password) == (USER, PASSWORD)
        return User(role=UserRole.User) if is_known else None

    def start(self, policies: Sequence[ua.SecurityPolicyType] = (PLAIN, ENCRYPTED)) -> None:
        """After `stop`, on the same port and with the same variables."""
        self.server.set_security_policy(list(policies))
        self.server.iserver.endpoints.clear()
        self.server._policies.clear()
        self.call(self.server.start())

    def stop(self) -> None:
        self.call(self.server.stop())

    def set(self, path: str, value: Any, unit: str = "") -> None:
        """Creates or changes a variable.

        value: can be a `ua.Variant`, or a `ua.DataValue` if the variable exists.
        """
        self.call(self._set(path, value, unit))

    async def _set(self, path: str, value: Any, unit: str) -> None:
        if isinstance(value, ua.DataValue):
            await self.nodes[path].write_data_value(value)
            return
        variant = value if isinstance(value, ua.Variant) else ua.Variant.from_python(value)
        if path in self.nodes:
            await self.nodes[path].write_value(variant.Value, variant.VariantType)
            return
        parent, _, name = path.rpartition("/")
        folder = await self._folder(parent)
        self.nodes[path] = await folder.add_variable_with_id(
            ua.NodeId(path.replace("/", "."), self.namespace),
            ua.QualifiedName(name, self.namespace),
            variant,
        )
        if unit:
            units = ua.EUInformation(DisplayName=ua.LocalizedText(unit))
            await self.nodes[path].add_property(self.namespace, "EngineeringUnits", units)

    async def _folder(self, path: str) -> Node:
        if path not in self.nodes:
            parent, _, name = path.rpartition("/")
            self.nodes[path] = await (await self._folder(parent)).add_folder(self.namespace, name)
        return self.nodes[path]


@contextmanager
def opcua_server(folder: Path) -> Iterator[OpcUaServer]:
    """folder: takes the server's key and certificate."""
    with asyncio_thread() as call:
        server = OpcUaServer(call, folder)
        server.start()
        try:
            yield server
        finally:
            server.stop()
