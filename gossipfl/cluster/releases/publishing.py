"""Creates releases from a model or settings and a list of members."""

from collections.abc import Collection
from typing import Any, Final

import attrs

from gossipfl.cluster.releases.content import encode_content, split_content
from gossipfl.cluster.releases.release import Release, hash_part, plan_stages
from gossipfl.common.arrays import Vector
from gossipfl.protocol.wire.releases import COURSE, SETTINGS

STAGES: Final = (0.05, 0.25, 1.0)


@attrs.frozen(kw_only=True)
class Plan:
    """How a release reaches a cluster.

    stages: shares of the members, ascending to 1.
    quorum: share of a stage's judges that must report before it passes.
    judge_s: seconds for which each node tries the release before it reports.
    tolerance: permitted decrease of the accuracy in thousandths.
    unlabelled: ids of members without labels, which cannot report.
    """

    stages: tuple[float, ...] = STAGES
    quorum: float = 0.5
    judge_s: int = 600
    tolerance: int = 20
    unlabelled: Collection[bytes] = ()


def compose(
    number: int,
    manifest_id: bytes,
    model: Vector,
    members: Collection[bytes],
    salt: bytes,
    plan: Plan,
) -> tuple[Release, bytes]:
    """A release of `model`, f32[d] as it is gossiped, and its content.

    members: ids of all members. salt: random bytes that define the slices.
    Raises ConfigError for an invalid plan, or a model that is not finite.
    """
    content = encode_content(model)
    release = Release(
        number=number,
        manifest_id=manifest_id,
        salt=salt,
        size=len(content),
        parts=tuple(map(hash_part, split_content(content))),
        **_plan_fields(members, salt, plan),
    )
    return release, content


def compose_settings(
    number: int,
    manifest_id: bytes,
    settings: bytes,
    former: bytes,
    members: Collection[bytes],
    salt: bytes,
    plan: Plan,
) -> tuple[Release, bytes]:
    """A release of settings, encoded as in `releases.settings`, and its content, which is empty.

    former: the present settings, which apply until the release is adopted, and if it fails.
    Raises ConfigError for an invalid plan.
    """
    release = Release(
        number=number,
        manifest_id=manifest_id,
        salt=salt,
        subject=SETTINGS,
        settings=settings,
        former=former,
        **_plan_fields(members, salt, plan),
    )
    return release, b""


def compose_course(number: int, manifest_id: bytes, course: bytes, salt: bytes) -> Release:
    """The release that starts a course, encoded as in `privacy.course`."""
    return Release(
        number=number, manifest_id=manifest_id, salt=salt, subject=COURSE, settings=course
    )


def _plan_fields(members: Collection[bytes], salt: bytes, plan: Plan) -> dict[str, Any]:
    return {
        "stages": plan_stages(members, salt, plan.stages, plan.quorum, plan.unlabelled),
        "judge_s": plan.judge_s,
        "tolerance": plan.tolerance,
    }
