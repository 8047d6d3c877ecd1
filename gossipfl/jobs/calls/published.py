"""The answerer that a node has published. Any thread may use it while it is the present one.

A row takes about a microsecond of arithmetic, and a thread switch a hundred times as long. So
`Node.ask` answers in the caller's thread, with this snapshot. If the snapshot is stale, the request
goes to the node's thread, which publishes a new one. Each `learn` withdraws all snapshots before it
replies, so that all threads see its lessons. It renews only those that were asked since the last
lesson, so a program that only teaches pays for none. These answers count towards the limit of
requests, because they hold Python's global lock like the node's own.
"""

from collections.abc import Callable
from typing import Final

from attrs import define

from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.limits import Document
from gossipfl.sources.taught import Taught

# Seconds after which the node looks again for what no stamp shows, such as a fading correction.
FRESH_S: Final = 1.0
# For this time, a caller can look itself. That takes a tenth of a trip to the node's thread.
LASTS_S: Final = 30.0


@define(eq=False, kw_only=True)
class Published:
    """warnings: go with each answer.  taught: notes the time of each answer, if that counts.

    stamp, since_s: the result of `read_stamp`, and the Unix time, when it was published.
    has_lasted: whether all that no stamp shows is as it was.  checked_s: when that last held.
    offer_ids: lets answered requests of this Unix time wait for their results. It returns False if
        only the node's thread can do that.
    """

    answerer: Answerer
    warnings: list[str]
    taught: Taught | None
    read_stamp: Callable[[], object]
    stamp: object
    since_s: float
    has_lasted: Callable[[], bool]
    checked_s: float
    offer_ids: Callable[[list[Document], float], bool] = lambda *_: False

    def is_present(self, now_s: float) -> bool:
        if not 0 <= now_s - self.checked_s < FRESH_S:
            if not (0 <= now_s - self.since_s < LASTS_S and self.has_lasted()):
                return False
            self.checked_s = now_s
        return self.read_stamp() == self.stamp

    def complete(self, replies: list[Document], now_s: float) -> list[Document]:
        """Add the warnings, and note the time of the answers."""
        if self.taught is not None:
            self.taught.called_s = now_s
        for reply in replies if self.warnings else ():
            if "error" not in reply:
                reply["warnings"] = [*self.warnings]
        return replies
