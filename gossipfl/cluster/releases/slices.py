"""Which nodes use a release in which stage. It follows from hashes, so all nodes compute the
same.
"""

import hashlib
import math
from collections.abc import Collection, Iterable
from typing import Final

import attrs

from gossipfl.errors import ConfigError
from gossipfl.protocol.security.fields import whole

SALT_BYTES: Final = 8
PLACES: Final = 2**32
# Nodes per slice that report their result. This is enough for a verdict, and few enough to send all
# reports to all nodes.
JUDGES_MAX: Final = 24


@attrs.frozen
class Stage:
    """One slice: the nodes whose place is below `reach` and not in an earlier slice.

    judges: the nodes of the slice whose place is below this report their result.
    quorum: number of reports that is needed to pass. alarm: number of reports of "worse" with which
        the release fails.
    Raises ConfigError for values outside the limits.
    """

    reach: int = attrs.field(validator=whole(1, PLACES))
    judges: int = attrs.field(validator=whole(1, PLACES))
    quorum: int = attrs.field(validator=whole(1, JUDGES_MAX))
    alarm: int = attrs.field(validator=whole(1, JUDGES_MAX))

    def __attrs_post_init__(self) -> None:
        if self.judges > self.reach or self.alarm > self.quorum:
            raise ConfigError("judges must be within reach, and alarm must not be above quorum")

    @property
    def is_last(self) -> bool:
        """Whether the stage reaches all nodes."""
        return self.reach == PLACES


def place_of(salt: bytes, member: bytes) -> int:
    """A member's place in a release, 0 to PLACES - 1. `member` is its id."""
    return int.from_bytes(hashlib.blake2b(member, digest_size=4, key=salt).digest(), "big")


def slice_of(stages: tuple[Stage, ...], place: int) -> int:
    """The number of the stage to which this place belongs."""
    return next(number for number, stage in enumerate(stages) if place < stage.reach)


def plan_stages(
    members: Iterable[bytes],
    salt: bytes,
    shares: tuple[float, ...],
    quorum: float,
    unlabelled: Collection[bytes] = (),
) -> tuple[Stage, ...]:
    """Stages that reach these shares of the members, each with at least one additional judge.

    shares: ascending to 1. quorum: share of a slice's judges that must report.
    unlabelled: members that cannot judge, because their rows have no labels.
    A stage fails if more than half of a quorum report "worse".
    Raises ConfigError if there are no members or judges, or for invalid shares.
    """
    known = frozenset(unlabelled)
    places = sorted((place_of(salt, member), member not in known) for member in members)
    if not places:
        raise ConfigError("no device is admitted yet, so a release would reach none")
    if not any(can_judge for _, can_judge in places):
        raise ConfigError("no device has rows with labels, so none could test a release")
    _check_shares(shares, quorum)
    stages: list[Stage] = []
    reached = 0
    for share in shares:
        count = max(1, math.ceil(share * len(places)))
        if count <= reached:
            continue
        while count < len(places) and not any(can for _, can in places[reached:count]):
            count += 1
        judges = [place for place, can in places[reached:count] if can][:JUDGES_MAX]
        if judges:
            reach = PLACES if count == len(places) else places[count - 1][0] + 1
            stages.append(_stage(reach, judges, quorum))
            reached = count
    # Those behind the last judge have no stage of their own.
    stages[-1] = attrs.evolve(stages[-1], reach=PLACES)
    return tuple(stages)


def _stage(reach: int, judges: list[int], quorum: float) -> Stage:
    needed = max(1, math.ceil(quorum * len(judges)))
    return Stage(reach=reach, judges=judges[-1] + 1, quorum=needed, alarm=needed // 2 + 1)


def _check_shares(shares: tuple[float, ...], quorum: float) -> None:
    if not shares or list(shares) != sorted(set(shares)) or shares[0] <= 0 or shares[-1] != 1:
        raise ConfigError("stages must ascend to 100%, such as 5%,25%,100%")
    if not 0 < quorum <= 1:
        raise ConfigError(f"the quorum must be above 0 and at most 1, not {quorum!r}")
