"""A release: a model, training settings or a course that all nodes are to adopt, or the end of an
earlier release.

The authority signs the subject, the stages, and the hashes of a model's parts. The parts are sent
separately, while settings and courses are in the release itself. The numbers of each subject only
increase, so an old release cannot return.
"""

import hashlib
import math
from collections.abc import Collection, Iterable
from typing import Any, Final

import attrs

from gossipfl.cluster.agreement import ID_BYTES
from gossipfl.errors import ConfigError
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER, PARAMETERS_ADVISED, PARAMETERS_MAX
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.fields import check_size, pack, sized, unpack, whole
from gossipfl.protocol.security.signed import open_signed
from gossipfl.protocol.wire.releases import COURSE, GROUPS, MODEL, PART_MAX, SETTINGS, SUBJECT_MAX

KIND: Final = "release"
NUMBER_MAX: Final = 2**32 - 1
STAGES_MAX: Final = 8
CONTENT_MAX: Final = BYTES_PER_PARAMETER * PARAMETERS_MAX
# A release contains a hash of each part, so models above the advised size have longer parts.
USUAL_PART_BYTES: Final = 8 * 1024
USUAL_CONTENT_MAX: Final = BYTES_PER_PARAMETER * PARAMETERS_ADVISED
PARTS_MAX: Final = -(-CONTENT_MAX // PART_MAX)
# 128 bits are enough: a forger must match a hash that the authority has signed already.
HASH_BYTES: Final = 16
JUDGE_MAX_S: Final = 30 * 86_400
TOLERANCE_MAX: Final = 1000
SETTINGS_MAX: Final = 512
COURSE_MAX: Final = 60 * 1024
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
    """A member's place in a release, 0 to PLACES - 1. `member` is its id.

    It follows from a hash, so all nodes compute the same slices.
    """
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


def _check_parts(_: object, attribute: attrs.Attribute[Any], value: Any) -> None:
    if not isinstance(value, tuple) or len(value) > PARTS_MAX:
        raise ConfigError(f"at most {PARTS_MAX} {attribute.name} are allowed")
    for each in value:
        check_size("the hash of a part", each, HASH_BYTES, HASH_BYTES)


def _check_stages(_: object, attribute: attrs.Attribute[Any], value: tuple[Stage, ...]) -> None:
    reaches = [stage.reach for stage in value]
    if len(reaches) > STAGES_MAX or reaches != sorted(set(reaches)):
        raise ConfigError(
            f"at most {STAGES_MAX} {attribute.name} are allowed, and each must reach more nodes"
        )


@attrs.frozen(kw_only=True)
class Release:
    """The content that the operator signs.

    number: a newer release of the same subject has a higher one.
    manifest_id: the manifest to whose model the release belongs.
    withdraws: number of the release that this one ends, or 0. Such a release has no model.
    subject: MODEL, SETTINGS, COURSE or GROUPS.
    settings, former: the new and the previous settings, see `releases.settings`; empty for models.
        The previous ones apply until the release is adopted, and if it fails.
        For a course, `settings` is the course, see `privacy.course`. It has no stages: all nodes
        adopt it at once. The same holds for groups, see `cluster.groups`.
    salt: random bytes, so that each release has other slices.
    size: length of the model in bytes. parts: hashes of its parts, see `part_bytes`.
    stages: which nodes use the release when. The last stage reaches all nodes.
    judge_s: seconds for which a node tries the release before it reports.
    tolerance: permitted decrease in thousandths, see `comparison.py`.
    Raises ConfigError for values outside the limits.
    """

    number: int = attrs.field(validator=whole(1, NUMBER_MAX))
    manifest_id: bytes = attrs.field(validator=sized(ID_BYTES, ID_BYTES))
    withdraws: int = attrs.field(default=0, validator=whole(0, NUMBER_MAX))
    salt: bytes = attrs.field(validator=sized(SALT_BYTES, SALT_BYTES))
    size: int = attrs.field(default=0, validator=whole(0, CONTENT_MAX))
    parts: tuple[bytes, ...] = attrs.field(default=(), validator=_check_parts)
    stages: tuple[Stage, ...] = attrs.field(default=(), validator=_check_stages)
    judge_s: int = attrs.field(default=0, validator=whole(0, JUDGE_MAX_S))
    tolerance: int = attrs.field(default=0, validator=whole(0, TOLERANCE_MAX))
    subject: int = attrs.field(default=MODEL, validator=whole(MODEL, SUBJECT_MAX))
    settings: bytes = attrs.field(default=b"", validator=sized(0, COURSE_MAX))
    former: bytes = attrs.field(default=b"", validator=sized(0, SETTINGS_MAX))

    def __attrs_post_init__(self) -> None:
        if len(self.parts) != -(-self.size // part_bytes(self.size)):
            raise ConfigError("the number of hashes does not match the size")
        if self.withdraws >= self.number:
            raise ConfigError("a release can only withdraw an older one")
        if self.subject in (COURSE, GROUPS):
            self._check_course()
            return
        if len(self.settings) > SETTINGS_MAX:
            raise ConfigError(f"settings must be 0 to {SETTINGS_MAX} bytes")
        reaches_all = bool(self.stages) and self.stages[-1].is_last
        if reaches_all != (self.withdraws == 0):
            raise ConfigError("a release must reach all nodes, or withdraw another one")
        brings_settings = self.subject == SETTINGS
        if (len(self.settings) > 0, len(self.former) > 0) != (brings_settings,) * 2:
            raise ConfigError(
                "a release of settings needs the new and the previous settings, and no other "
                "release has them"
            )
        if (self.size > 0) != (reaches_all and not brings_settings):
            raise ConfigError(
                "a release of a model needs a model, unless it withdraws another release"
            )

    def _check_course(self) -> None:
        other = self.withdraws or self.stages or self.former or self.size
        if other or not self.settings:
            raise ConfigError("a course has no stages and no model, and cannot withdraw another")

    @property
    def body(self) -> bytes:
        """The bytes that the authority signs."""
        return pack(*attrs.astuple(self))

    @property
    def id(self) -> bytes:
        """The hash with which reports identify the release, HASH_BYTES long."""
        return hash_part(self.body)


_FIELDS: Final = tuple(field.name for field in attrs.fields(Release))


def sign_release(authority: Authority, release: Release) -> bytes:
    """The signed release, at most RELEASE_MAX bytes."""
    return authority.sign(KIND, release.body)


def open_release(blob: bytes, authority: bytes) -> Release:
    """Verify a release. Raises Untrusted unless the authority signed it and it is valid."""
    return unpack(KIND, open_signed(blob, kind=KIND, authority=authority), _from_fields, _FIELDS)


def _from_fields(**fields: Any) -> Release:
    stages = fields.pop("stages")
    if not isinstance(stages, tuple) or not all(
        isinstance(each, tuple) and len(each) == len(attrs.fields(Stage)) for each in stages
    ):
        raise ConfigError("stages must be arrays with four entries")
    return Release(stages=tuple(Stage(*each) for each in stages), **fields)


def part_bytes(size: int) -> int:
    """Length of all parts except the last one, for a model of `size` bytes."""
    return USUAL_PART_BYTES if size <= USUAL_CONTENT_MAX else PART_MAX


def hash_part(content: bytes) -> bytes:
    """The hash of a part of a model, HASH_BYTES long."""
    return hashlib.blake2b(content, digest_size=HASH_BYTES).digest()
