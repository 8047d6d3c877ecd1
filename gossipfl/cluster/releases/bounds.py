"""Checks whether a release fits this node."""

from abc import ABC, abstractmethod
from typing import ClassVar

from attrs import frozen

from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.release import Release
from gossipfl.common.arrays import Vector
from gossipfl.errors import Untrusted
from gossipfl.protocol.wire.releases import MODEL


@frozen
class Bounds[T](ABC):
    """The requirements for releases of one subject.

    manifest_id: releases must be for this manifest.
    takes_time: whether the effect of such a release appears only after it was tried for some time.
    """

    manifest_id: bytes
    subject: ClassVar[int]
    takes_time: ClassVar[bool]

    def check(self, release: Release) -> None:
        """Raises Untrusted if the release does not fit this cluster or subject."""
        if release.manifest_id != self.manifest_id:
            raise Untrusted(f"release {release.number} is for another manifest")
        if release.subject != self.subject:
            raise Untrusted(f"release {release.number} has another subject")

    @abstractmethod
    def read(self, release: Release, content: Content) -> T | None:
        """The content of a release, or None if it cannot be used."""


@frozen
class ModelBounds(Bounds[Vector]):
    """Requirements for models with `parameters` entries."""

    subject = MODEL
    takes_time = False
    parameters: int

    def check(self, release: Release) -> None:
        super().check(release)
        if not release.withdraws and release.size != 4 * self.parameters:
            raise Untrusted(f"release {release.number} is for a model of another size")

    def read(self, release: Release, content: Content) -> Vector | None:
        return content.model(self.parameters)
