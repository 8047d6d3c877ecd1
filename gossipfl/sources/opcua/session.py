"""The services of an open session that are used: browse, read and subscribe. None writes."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

from asyncua import Client, ua

from gossipfl.common.systems.forks import withhold
from gossipfl.errors import RemoteProtocolError
from gossipfl.sources.opcua.loop import Loop, Refused

# PLCs allow few sessions. One that a power cut leaves behind ends after this time.
SESSION_S: Final = 60
BYTES_MAX: Final = 16 * 2**20
BATCH: Final = 100
CHILDREN_MAX: Final = 5000
PAGE: Final = 500
SAMPLE_MS: Final = 250
KEEPALIVE_S: Final = 5
_TOO_MUCH: Final = (
    *("BadTooManyOperations", "BadResponseTooLarge", "BadRequestTooLarge"),
    *("BadEncodingLimitsExceeded", "BadTcpMessageTooLarge", "BadNoContinuationPoints"),
)
_INSTANCES: Final = ua.NodeClass.Object | ua.NodeClass.Variable


def id_of(reference: ua.ReferenceDescription) -> ua.NodeId:
    node = reference.NodeId
    return ua.NodeId(node.Identifier, node.NamespaceIndex, node.NodeIdType)


def value_of(found: ua.DataValue) -> Any:
    return found.Value.Value if found.Value else None


class BoundedClient(Client):  # type: ignore[misc]
    """Ends the connection if more than `BYTES_MAX` arrive between two answered requests.

    asyncua takes its limits from the server.
    """

    def __init__(self, url: str, timeout_s: float) -> None:
        # Polls detect a dead connection. The watchdog also fails if the server hides its state.
        super().__init__(url, timeout_s, watchdog_intervall=None)
        self.name = self.description = "gossipfl"
        self.application_uri = self.product_uri = "urn:gossipfl"
        self.session_timeout = SESSION_S * 1000
        self.max_messagesize = BYTES_MAX // 4
        self.received = 0
        self._socket: Any = None

    def fileno(self) -> int:
        """That of its socket, for `withhold`. The sockets of asyncio allow no weak reference."""
        return int(self._socket.fileno())

    async def connect_socket(self) -> None:
        await super().connect_socket()
        protocol = self.uaclient.protocol
        assert protocol is not None
        if protocol.transport is not None and not protocol.transport.is_closing():
            self._socket = protocol.transport.get_extra_info("socket")
            withhold(self)
        receive = protocol.data_received

        def count(data: bytes) -> None:
            self.received += len(data)
            if self.received > BYTES_MAX:
                protocol.disconnect_socket()
            else:
                receive(data)

        protocol.data_received = count

    async def drop(self) -> None:
        if self.uaclient.protocol is not None:
            self.uaclient.protocol.disconnect_socket()


class Session:
    """All methods raise PeerError."""

    def __init__(self, loop: Loop, client: BoundedClient) -> None:
        self._services = client.uaclient
        self._loop = loop
        self._client = client
        self._batch = BATCH

    @property
    def timeout_s(self) -> float:
        """The server ends the session after this time without a request."""
        return max(1.0, float(self._client.session_timeout) / 1000)

    async def read(
        self, nodes: Sequence[ua.NodeId], attribute: int = ua.AttributeIds.Value
    ) -> list[ua.DataValue]:
        async def ask(some: Sequence[ua.NodeId]) -> Any:
            items = [ua.ReadValueId(each, attribute) for each in some]
            return await self._loop.call(self._services.read(ua.ReadParameters(NodesToRead=items)))

        return await self._in_batches(nodes, ask, lambda code: ua.DataValue(StatusCode=code))

    async def children(
        self, nodes: Sequence[ua.NodeId], classes: int = _INSTANCES, *, up: bool = False
    ) -> list[list[ua.ReferenceDescription]]:
        """For each node those of these classes, a few more than `CHILDREN_MAX` at most."""
        return await self._in_batches(nodes, partial(self._browse, classes, up), lambda _: [])

    async def _browse(
        self, classes: int, up: bool, nodes: Sequence[ua.NodeId]
    ) -> list[list[ua.ReferenceDescription]]:
        asked = ua.BrowseParameters(RequestedMaxReferencesPerNode=PAGE)
        asked.View.Timestamp = ua.get_win_epoch()  # some servers refuse any other
        asked.NodesToBrowse = [
            ua.BrowseDescription(
                NodeId=each,
                BrowseDirection=ua.BrowseDirection.Inverse if up else ua.BrowseDirection.Forward,
                ReferenceTypeId=ua.NodeId(ua.ObjectIds.HierarchicalReferences),
                IncludeSubtypes=True,
                NodeClassMask=classes,
                ResultMask=ua.BrowseResultMask.All,
            )
            for each in nodes
        ]
        results = await self._loop.call(self._services.browse(asked)) or []
        found = [await self._all_pages(each) for each in results]
        if any(each.StatusCode.name == "BadNoContinuationPoints" for each in results):
            raise Refused("BadNoContinuationPoints")
        return found

    async def _all_pages(self, result: ua.BrowseResult) -> list[ua.ReferenceDescription]:
        found = list(result.References or ())
        for page in range(CHILDREN_MAX + 1):
            if not result.ContinuationPoint:
                break
            is_enough = len(found) > CHILDREN_MAX or page == CHILDREN_MAX
            asked = ua.BrowseNextParameters(is_enough, [result.ContinuationPoint])
            results = await self._loop.call(self._services.browse_next(asked))
            if is_enough or not results:
                break
            result = results[0]
            found += result.References or ()
        return found

    async def subscribe(self, nodes: Sequence[ua.NodeId], notify: Callable[[Any], None]) -> int:
        """Returns the subscription's id. Nodes that the server refuses are not reported.

        notify: gets each `PublishResult` in the loop's thread. Handles are indices of `nodes`.
        """
        count = KEEPALIVE_S * 1000 // SAMPLE_MS
        asked = ua.CreateSubscriptionParameters(SAMPLE_MS, 12 * count, count, 1000, True)
        created = await self._loop.call(self._services.create_subscription(asked, notify))

        async def monitor(some: Sequence[tuple[int, ua.NodeId]]) -> Any:
            items = [
                ua.MonitoredItemCreateRequest(
                    ua.ReadValueId(node, ua.AttributeIds.Value),
                    ua.MonitoringMode.Reporting,
                    ua.MonitoringParameters(handle, SAMPLE_MS, QueueSize=1, DiscardOldest=True),
                )
                for handle, node in some
            ]
            asked = ua.CreateMonitoredItemsParameters(
                created.SubscriptionId, ua.TimestampsToReturn.Both, items
            )
            return await self._loop.call(self._services.create_monitored_items(asked))

        with suppress(Refused):
            await self._in_batches(list(enumerate(nodes)), monitor, lambda _: None)
        return int(created.SubscriptionId)

    async def unsubscribe(self, subscription: int) -> None:
        with suppress(Refused):
            await self._loop.call(self._services.delete_subscriptions([subscription]))

    async def _in_batches[Item](
        self,
        items: Sequence[Item],
        ask: Callable[[Sequence[Item]], Awaitable[Any]],
        failed: Callable[[ua.StatusCode], Any],
    ) -> list[Any]:
        """Halves the batches until the server takes them, since few state their limits right."""
        results: list[Any] = []
        size = self._batch
        while some := items[len(results) : len(results) + size]:
            try:
                answers = await ask(some) or []
            except Refused as error:
                if error.status not in _TOO_MUCH:
                    raise
                if len(some) > 1:
                    size = len(some) // 2
                    if error.status == "BadTooManyOperations":
                        self._batch = size
                    continue
                answers = [failed(ua.StatusCode(ua.StatusCodes.BadResponseTooLarge))]
                size = BATCH
            if len(answers) != len(some):
                raise RemoteProtocolError("the server's answer does not fit the request; update it")
            results += answers
            self._client.received = 0
        return results
