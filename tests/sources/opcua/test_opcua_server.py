"""Against a real asyncua server."""

import re
import struct

import pytest
import trio

pytest.importorskip("asyncua")

from asyncua import ua
from asyncua.common.structures104 import new_enum, new_struct, new_struct_field
from asyncua.common.utils import ServiceError
from asyncua.server.internal_session import InternalSession
from asyncua.server.uaprocessor import UaProcessor

from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import PeerError, Unreachable, Untrusted
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.opcua import browsing, reader, session
from tests.equipment.opcua_server import ENCRYPTED, PASSWORD, PATH, PLAIN, USER, opcua_server
from tests.sources.live.sink import ListSink, connected

pytestmark = pytest.mark.long
ROOM = {
    **{"air": 3.1, "door": True, "mode": "cooling", "Fan.speed": 900, "Drive.load": 4},
    **{"probes.0": 1.5, "probes.1": 2.5},
}


@pytest.fixture(scope="module")
def plc(tmp_path_factory):
    with opcua_server(tmp_path_factory.mktemp("plc")) as plc:
        plc.set("Plant/Room/air", ua.Variant(3.1, ua.VariantType.Float), "°C")
        for name, value in {
            **{"door": True, "mode": "cooling", "Fan/speed": 900, "probes": [1.5, 2.5]},
            **{"spectrum": [0.0] * 100, "image": b"\1", "_System/time": 1},
            **{"Drive": ua.Range(0.0, 1.0), "Drive/load": 4},
        }.items():
            plc.set(f"Plant/Room/{name}", value)
        room = plc.nodes["Plant/Room"]
        plc.call(plc.nodes["Plant/Room/Fan"].add_reference(room.nodeid, ua.NodeIds.HasComponent))
        plc.set("Line/level", 1.0)
        yield plc


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    return tmp_path_factory.mktemp("home")


@pytest.fixture(autouse=True)
def _own_home(home, monkeypatch):
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("GOSSIPFL_OPCUA_PASSWORD", PASSWORD)


async def first_readings(address):
    async with connected(address) as sink:
        await sink.until(lambda: sink.readings)
    return sink


async def failure_of(address, kind=PeerError):
    with pytest.raises(kind) as error, trio.fail_after(60):
        await open_driver(parse_source_address(address)).run(ListSink())
    return str(error.value)


def with_user(plc):
    return plc.address.replace("://", f"://{USER}@") + "/Line"


@pytest.mark.parametrize("path", ["/Plant/Room", f"{PATH}Objects/7:Plant/room/"])
async def test_the_variables_below_a_path_are_read_and_the_session_is_closed(plc, path):
    sessions = InternalSession._current_connections
    sink = await first_readings(plc.address + path)
    assert sink.latest == ROOM
    assert sink.sensors["air"].unit == "°C"
    assert set(sink.left_out) == {"spectrum", "image", "_System", "Drive"}
    assert InternalSession._current_connections == sessions


async def test_without_a_path_the_server_object_is_left_out(plc):
    sink = await first_readings(plc.address + PATH)
    assert set(sink.latest) == {"Line.level", *(f"Plant.Room.{each}" for each in ROOM)}


async def test_a_wrong_path_lists_what_is_there(plc):
    assert (await failure_of(f"{plc.address}/Plant/Rom")).endswith("It has 'Room'")


async def test_a_node_without_variables_says_what_it_has(plc):
    boiler = plc.call(plc.nodes["Line"].add_object(2, "Boiler"))
    plc.call(boiler.set_event_notifier([ua.EventNotifier.SubscribeToEvents]))
    plc.call(boiler.add_method(2, "Reset", lambda _: [], [], []))
    plc.call(boiler.add_object(2, "Burner"))
    assert re.search("events.*'Reset'.*'Burner'", await failure_of(f"{plc.address}/Line/Boiler"))


async def test_browsing_is_bounded(plc, monkeypatch):
    monkeypatch.setattr(browsing, "NODES_MAX", 5)
    sink = await first_readings(f"{plc.address}/Plant/Room")
    assert len(sink.latest) < 5
    assert "name a folder" in sink.warnings[0]


async def test_a_server_that_sends_too_much_is_disconnected(plc, monkeypatch):
    monkeypatch.setattr(session, "BYTES_MAX", 100)
    await failure_of(plc.address)


async def test_nodes_are_read_by_their_ids(plc):
    nodes = "node=t=nsu=urn:test:plant;s=Plant.Room.air&node=ns=2;s=Line.level&node=x=ns=2;i=999"
    sink = await first_readings(f"{plc.address}?{nodes}")
    assert (sink.latest["t"], sink.sensors["t"].unit) == (3.1, "°C")
    assert "Line.level" in sink.latest
    assert (sink.latest["x"], sink.why["x"]) == (None, "BadNodeIdUnknown")
    assert sink.warnings[0].startswith("x: BadNodeIdUnknown")


@pytest.mark.parametrize("subscribes", [True, False])
async def test_changes_and_bad_statuses_arrive_by_subscription_or_by_polls(
    plc, monkeypatch, subscribes
):
    async def refuse(*_, **__):
        raise ServiceError(ua.StatusCodes.BadTooManySubscriptions)

    if not subscribes:
        monkeypatch.setattr(InternalSession, "create_subscription", refuse)
    plc.set("Line/level", 1.0)
    monkeypatch.setattr(session, "SESSION_S", 600)
    async with connected(f"{plc.address}/Line?poll={60 if subscribes else 0.05}") as sink:
        await sink.until(lambda: sink.readings)
        with trio.fail_after(50):  # before the next poll of the subscribed one
            failed = ua.DataValue(ua.Variant.from_python(2.0), ua.StatusCode.BadSensorFailure)
            for given, value in ((2.0, 2.0), (failed, None), (3.0, 3.0)):
                plc.set("Line/level", given)
                await sink.until(lambda value=value: sink.latest["level"] == value)


# asyncua's server forgets to await a callback when a monitored node is deleted.
@pytest.mark.filterwarnings("ignore:coroutine 'MonitoredItemService.datachange_callback'")
async def test_a_variable_is_found_again_after_its_id_has_changed(plc, monkeypatch):
    monkeypatch.setattr(reader, "BROWSE_FIRST_S", 0)
    plc.set("Moving/old", 1.0)
    plc.set("Moving/level", 1.0)
    async with connected(f"{plc.address}/Moving?poll=0.05") as sink:
        await sink.until(lambda: sink.latest.get("level"))

        async def download():
            await plc.nodes["Moving"].add_variable(plc.namespace, "level", 2.0)
            await plc.server.delete_nodes([plc.nodes["Moving/level"], plc.nodes["Moving/old"]])

        plc.call(download())
        await sink.until(lambda: sink.latest == {"level": 2.0, "old": None})
    plc.call(plc.server.delete_nodes([plc.nodes["Moving"]], recursive=True))


async def test_a_variable_that_a_new_session_lacks_is_missing_until_it_appears(plc, monkeypatch):
    monkeypatch.setattr(reader, "BROWSE_FIRST_S", 0)
    for name in ("early", "late"):
        plc.set(f"Starting/{name}", 1.0)
    driver = open_driver(parse_source_address(f"{plc.address}/Starting?poll=0.05"))
    sink = ListSink()

    async def session(*steps):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(driver.run, sink)
            for value in steps:
                if value == 2.0:
                    plc.set("Starting/late", value)
                await sink.until(lambda value=value: sink.latest.get("late", 0) == value)
            nursery.cancel_scope.cancel()

    await session(1.0)
    plc.call(plc.server.delete_nodes([plc.nodes.pop("Starting/late")]))
    await session(None, 2.0)
    plc.call(plc.server.delete_nodes([plc.nodes["Starting"]], recursive=True))


async def test_structures_enumerations_matrices_and_texts_become_readings(plc):
    async def create():
        server, own = plc.server, plc.namespace
        mode = await new_enum(server, own, "Mode", ["Off", "Heating"])
        fields = [
            new_struct_field("mode", mode.nodeid),
            new_struct_field("rest", ua.NodeIds.Duration),
        ]
        motor, _ = await new_struct(server, own, "Motor", fields)
        fields = [
            new_struct_field("absent", ua.NodeIds.Double, optional=True),
            new_struct_field("motor", motor.nodeid),
            new_struct_field("probes", ua.NodeIds.Int16, array=True),
        ]
        pump, (encoding,) = await new_struct(server, own, "Pump", fields)
        body = struct.pack("<Iidihh", 0, 1, 2.5, 2, 7, -8)
        for name, content in (("pump", body), ("torn", body[:-1])):
            value = ua.ExtensionObject(encoding.nodeid, content)
            await plc.nodes["Typed"].add_variable(own, name, value, datatype=pump.nodeid)
        await plc.nodes["Typed"].add_variable(own, "mode", 0, ua.VariantType.Int32, mode.nodeid)

    for name, value in {
        **{"grid": [[1.0, 2.0], [3.0, 4.0]], "air": "21.5 °C", "count": "120", "step": "E12"},
        **{"label": "00451234567890123", "BatchId": "4711", "key": 2**60},
    }.items():
        plc.set(f"Typed/{name}", value)
    plc.call(create())
    sink = await first_readings(f"{plc.address}/Typed")
    plc.call(plc.server.delete_nodes([plc.nodes["Typed"]], recursive=True))
    assert sink.latest == {
        **{"pump.motor.mode": "Heating", "pump.motor.rest": 2.5, "mode": "Off"},
        **{"pump.probes.0": 7, "pump.probes.1": -8, "air": 21.5, "count": 120, "step": "E12"},
        **{"grid.0.0": 1, "grid.0.1": 2, "grid.1.0": 3, "grid.1.1": 4},
    }
    assert (sink.sensors["air"].unit, set(sink.left_out)) == (
        "°C",
        {"label", "BatchId", "key", "torn"},
    )


async def test_structures_of_the_standard_are_read_within_others_and_have_units(plc):
    def unit(code):
        return ua.EUInformation(UnitId=int.from_bytes(code))

    async def create():
        field = new_struct_field("at", ua.NodeId(ua.ObjectIds.ThreeDVector))
        arm, (encoding,) = await new_struct(plc.server, plc.namespace, "Arm", [field])
        value = ua.ExtensionObject(encoding.nodeid, struct.pack("<3d", 4, 5, 6))
        await plc.nodes["Robot"].add_variable(plc.namespace, "arm", value, datatype=arm.nodeid)
        await plc.nodes["Robot/force"].add_property(0, "VectorUnit", unit(b"NEW"))
        await plc.nodes["Robot/force"].add_variable(0, "X", 1.0)
        return await plc.nodes["Robot/air"].add_property(0, "EngineeringUnits", unit(b"CEL"))

    plc.set("Robot/force", ua.ThreeDVector(1.0, 2.0, 3.0))
    plc.set("Robot/air", 20.0)
    stated = plc.call(create())
    async with connected(f"{plc.address}/Robot?poll=0.2") as sink:
        await sink.until(lambda: len(sink.readings) > 12)
        assert sink.latest == {"arm.at.X": 4, "arm.at.Y": 5, "arm.at.Z": 6, "force.X": 1, "air": 20}
        assert (sink.sensors["force.X"].unit, sink.sensors["air"].unit) == ("N", "°C")
        plc.call(stated.write_value(unit(b"FAH")))
        plc.set("Robot/air", ua.DataValue(ua.Variant.from_python(68.0), ua.StatusCode(0x4000)))
        await sink.until(lambda: sink.latest["air"] == 68)
        assert sink.sensors["air"].unit == "°F"  # The status says that the semantics have changed.
    plc.call(plc.server.delete_nodes([plc.nodes["Robot"]], recursive=True))


async def test_requests_shrink_to_what_the_server_takes(plc, monkeypatch):
    read = InternalSession.read

    async def read_few(self, asked):
        if len(asked.NodesToRead) > 2:
            raise ServiceError(ua.StatusCodes.BadTooManyOperations)
        return await read(self, asked)

    monkeypatch.setattr(InternalSession, "read", read_few)
    assert (await first_readings(f"{plc.address}/Plant/Room")).latest == ROOM


async def test_the_advertised_host_is_not_used(plc, monkeypatch):
    monkeypatch.setattr(plc.server.iserver, "match_discovery_endpoint_url", False)
    monkeypatch.setattr(plc.server.iserver, "match_discovery_source_ip", False)
    for endpoint in plc.server.iserver.endpoints:
        monkeypatch.setattr(endpoint, "EndpointUrl", f"opc.tcp://127.0.0.1:0{PATH}")
    assert "level" in (await first_readings(f"{plc.address}/Line")).latest


async def test_a_password_is_sent_only_to_the_named_server(plc, home, monkeypatch):
    plc.logins.clear()
    steps = await failure_of(with_user(plc), Untrusted)
    wrong = await failure_of(f"{with_user(plc)}?server_certificate={'0' * 64}", Untrusted)
    assert "another server" in wrong
    assert not any(password for _, password in plc.logins)
    assert (home / ".gossipfl/opcua/key.pem").stat().st_mode & 0o077 == 0
    for option in (re.search(r"server_certificate=\w+", steps)[0], "insecure=yes"):
        assert (await first_readings(f"{with_user(plc)}?{option}")).readings
        assert plc.logins[-1] == (USER, PASSWORD)
    monkeypatch.setenv("GOSSIPFL_OPCUA_PASSWORD", "wrong")
    address = f"{with_user(plc)}?server_certificate={plc.certificate}"
    assert "refuses the login" in await failure_of(address, Untrusted)


async def test_a_client_that_is_not_trusted_learns_which_file_to_import(plc, monkeypatch):
    async def refuse(*_):
        raise ServiceError(ua.StatusCodes.BadCertificateUntrusted)

    monkeypatch.setattr(plc.server.iserver, "certificate_validator", refuse)
    address = f"{plc.address}/Line?server_certificate={plc.certificate}"
    assert (await failure_of(address, Untrusted)).endswith("opcua/certificate.der")


async def test_restarts_end_the_session_and_never_lower_the_security(plc):
    plain, pinned = f"{plc.address}/Line?poll=0.05", f"&server_certificate={plc.certificate}"
    with pytest.RaisesGroup(PeerError):
        async with connected(plain):
            plc.stop()
            await trio.sleep(60)
    assert "no connection" in await failure_of(plain, Unreachable)
    plc.start([ENCRYPTED])
    assert "demands encryption" in await failure_of(plain, Untrusted)
    assert (await first_readings(plain + pinned)).readings
    plc.stop()
    plc.start([PLAIN])
    assert "no Sign & Encrypt" in await failure_of(plain + pinned, Untrusted)
    assert "could read the password" in await failure_of(with_user(plc), Untrusted)
    plc.stop()
    plc.start()


async def test_the_server_gets_only_reading_requests(plc, monkeypatch):
    asked, process = set(), UaProcessor._process_message

    async def note(self, kind, *rest):
        asked.add(ua.ObjectIdNames[kind.Identifier].partition("Request")[0])
        return await process(self, kind, *rest)

    monkeypatch.setattr(UaProcessor, "_process_message", note)
    async with connected(f"{plc.address}/Plant/Room?poll=0.05") as sink:
        await sink.until(lambda: sink.readings and "Publish" in asked)
    assert {"Browse", "Read"} <= asked
    assert asked <= {
        *("GetEndpoints", "CreateSession", "ActivateSession", "CloseSession", "CloseSecureChannel"),
        *("Browse", "BrowseNext", "Read", "TranslateBrowsePathsToNodeIds"),
        *("CreateSubscription", "CreateMonitoredItems", "Publish", "DeleteSubscriptions"),
    }


async def test_a_session_lasts_without_the_state_of_the_server(plc, monkeypatch):
    asked = []
    read = InternalSession.read

    async def note(self, parameters):
        asked.extend(each.NodeId for each in parameters.NodesToRead)
        return await read(self, parameters)

    monkeypatch.setattr(InternalSession, "read", note)
    monkeypatch.setattr(session, "SESSION_S", 2)
    async with connected(f"{plc.address}/Plant/Room?poll=0.2") as sink:
        await sink.until(lambda: sink.readings)
        await trio.sleep(1.5 * session.SESSION_S)
    assert ua.NodeId(ua.ObjectIds.Server_ServerStatus_State) not in asked
