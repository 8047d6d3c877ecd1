"""The limits of calls, and the error for a request that is refused."""

from http import HTTPStatus
from typing import Any, Final

from gossipfl.errors import DataError

BATCH_MAX: Final = 1000
EXPLAINED_MAX: Final = 16  # in one batch
# Characters of an id, a name or a text.
TEXT_MAX: Final = 128
# Requests a second, of all callers together. Each of a batch counts, unless that comes from the
# node's own process.
RATE_MAX: Final = 20_000
# Seconds of requests that a burst can have. Answers in callers' threads leave room for batches.
BURST_S: Final = 1.0
THREADS_BURST_S: Final = 0.5
# Calls that wait for their turn: batches, reasons and results. A web server has up to 100 threads.
QUEUED_MAX: Final = 128
# Readings of one row.
READINGS_MAX: Final = 1024
# Ids that wait for a result, and their readings together, for each machine and model.
WAITING_MAX: Final = 10_000
WAITING_READINGS_MAX: Final = 100_000
# The call with which the node's own process has an answerer published.
PUBLISH: Final = "publish"
# Seconds by which a caller's clock can be ahead.
AHEAD_S: Final = 60.0
# The name of "predict" for callers that may not teach.
GUEST_PREDICT: Final = "predict as a guest"

Document = dict[str, Any]
UNAVAILABLE: Final = HTTPStatus.SERVICE_UNAVAILABLE
UNFIT: Final = HTTPStatus.UNPROCESSABLE_ENTITY


class Refusal(DataError):
    """field: the part of the request that is at fault, or "".  status: as in HTTP."""

    def __init__(self, field: str, reason: str, status: int = HTTPStatus.BAD_REQUEST) -> None:
        super().__init__(f"{field}: {reason}" if field else reason)
        self.field = field
        self.status = int(status)

    def reply(self, request: object = None) -> Document:
        """It has the id of the request, so that callers by MQTT know which one was refused."""
        name = request.get("id") if isinstance(request, dict) else None
        reply = {"id": name} if is_id(name) else {}
        return reply | {"error": str(self), "field": self.field or None, "status": self.status}


def is_id(value: object) -> bool:
    if isinstance(value, str):
        return 0 < len(value) <= TEXT_MAX
    return type(value) is int and abs(value) < 2**63


def status_of(reply: object) -> HTTPStatus:
    """A batch is answered even if some of its requests are refused."""
    return HTTPStatus(reply.get("status", 200) if isinstance(reply, dict) else 200)
