"""Courses of private training, as releases."""

from typing import Final

from attrs import frozen

from gossipfl.cluster.privacy.course import Course, read_course
from gossipfl.cluster.releases.bounds import Bounds
from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.release import SALT_BYTES, Release
from gossipfl.protocol.wire.releases import COURSE

# A course has no slices, so its salt can mark the one that `cluster define` has begun.
# `release course` then sends that course again, for example after a failed delivery.
WITH_DEFINITION: Final = bytes(SALT_BYTES)


def came_with_definition(course: Release) -> bool:
    return course.salt == WITH_DEFINITION


@frozen
class CourseBounds(Bounds[Course]):
    """Requirements for courses.

    Each node checks the promised epsilon when it begins a course, and not when it forwards one.
    """

    subject = COURSE
    takes_time = False

    def check(self, release: Release) -> None:
        """Raises Untrusted if the release is for another cluster, or has no valid course."""
        super().check(release)
        read_course(release.settings)

    def read(self, release: Release, content: Content) -> Course:
        return read_course(release.settings)
