"""The answerer that a node has published. Any thread may use it while it is the present one."""

from collections.abc import Callable
from typing import Final

from gossipfl.common.records import frozen
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.sources.taught import Taught

# Seconds after which the node looks again for what no stamp shows, such as a fading correction.
FRESH_S: Final = 1.0


@frozen(eq=False, kw_only=True)
class Published:
    """warnings: go with each answer.  taught: notes the time of each answer, if that counts.

    stamp, since_s: the result of `read_stamp`, and the Unix time, when it was published.
    """

    answerer: Answerer
    warnings: list[str]
    taught: Taught | None
    read_stamp: Callable[[], object]
    stamp: object
    since_s: float

    def is_present(self, now_s: float) -> bool:
        return 0 <= now_s - self.since_s < FRESH_S and self.read_stamp() == self.stamp
