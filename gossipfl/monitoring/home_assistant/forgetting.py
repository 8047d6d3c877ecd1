"""Answers the questions of unknown clients without remembering their ids.

A node keeps the readings of a question under its id, and a later result for that id teaches them.
So a client that reuses or displaces the owner's ids would change the model.
"""

import json
from collections.abc import Awaitable, Callable

from gossipfl.jobs.calls.limits import Refusal, is_id
from gossipfl.jobs.calls.requests import decode, split_batch


async def call_without_ids(call: Callable[[bytes], Awaitable[object]], body: bytes) -> object:
    """The reply of `call`, which sees no id. The reply has them, so that clients can match it."""
    document = None
    try:
        document = decode(body)
        ids = [_take_id(request) for request in split_batch(document)]
    except Refusal as refusal:
        return refusal.reply(document)
    if not any(ids):
        return await call(body)
    try:
        text = json.dumps(document, ensure_ascii=False, separators=(",", ":"))
    except RecursionError:
        return Refusal("", "the request is nested too deeply").reply()
    reply = await call(text.encode(errors="surrogatepass"))
    if isinstance(reply, list):
        return [name | each for name, each in zip(ids, reply, strict=True)]
    if isinstance(document, dict) and isinstance(reply, dict):
        return ids[0] | reply
    return reply  # the refusal of a whole batch


def _take_id(request: object) -> dict[str, object]:
    """Removes a valid id from the request. An invalid one stays, so that the node refuses it."""
    if isinstance(request, dict) and is_id(request.get("id")):
        return {"id": request.pop("id")}
    return {}
