"""Signed reports of nodes about a release.

Like member records, a report contains its author's certificate. So any node can verify the author
and the release that it is about.
"""

import hashlib
from typing import Final

import attrs

from gossipfl.cluster.releases.release import HASH_BYTES, STAGES_MAX
from gossipfl.errors import ConfigError
from gossipfl.protocol.membership.records import Id, Judge, id_of, open_statement, sign_statement
from gossipfl.protocol.security.fields import sized, unpack, whole

# A digest only avoids that a report is sent twice, so it can be short.
DIGEST_BYTES: Final = 8
THOUSAND: Final = 1000
_KIND: Final = "release-report"


@attrs.frozen
class Finding:
    """The content of a report.

    release: hash of the release. stage: stage of the author.
    worse: whether the release is worse than permitted.
    change: see `Comparison`, in thousandths.
    Raises ConfigError for values outside the limits.
    """

    release: bytes = attrs.field(validator=sized(HASH_BYTES, HASH_BYTES))
    stage: int = attrs.field(validator=whole(0, STAGES_MAX - 1))
    worse: bool = attrs.field(validator=attrs.validators.instance_of(bool))
    change: int = attrs.field(validator=whole(-THOUSAND, THOUSAND))


@attrs.frozen
class Report:
    """A verified report.

    signed: the original bytes, which are forwarded to others.
    """

    author: Id
    name: str
    finding: Finding
    signed: bytes = attrs.field(repr=False)
    digest: bytes = attrs.field(init=False)

    @digest.default
    def _hash(self) -> bytes:
        return digest_of(self.signed)


def digest_of(signed: bytes) -> bytes:
    """A hash of 8 bytes that identifies a signed report."""
    return hashlib.blake2b(signed, digest_size=DIGEST_BYTES).digest()


_FIELDS: Final = tuple(field.name for field in attrs.fields(Finding))


def sign_report(secret: bytes, certificate: bytes, finding: Finding) -> bytes:
    """The signed report: about 250 bytes, at most REPORT_MAX.

    certificate: the signed certificate of the key `secret`.
    """
    return sign_statement(_KIND, secret, certificate, finding)


def open_report(blob: bytes, judge: Judge) -> Report:
    """Verify a report, as `open_statement` does. Raises Untrusted."""
    certificate, body = open_statement(_KIND, blob, judge)
    finding = unpack(_KIND, body, _finding, _FIELDS)
    return Report(id_of(certificate.public_key), certificate.name, finding, blob)


def _finding(release: bytes, stage: int, worse: bool, change: int) -> Finding:
    if not isinstance(worse, bool):
        raise ConfigError("worse must be true or false")
    return Finding(release, stage, worse, change)
