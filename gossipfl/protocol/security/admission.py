"""Join files: all that an admitted device needs, encrypted for this device only."""

import attrs
from nacl.bindings import crypto_box_SEALBYTES
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, PublicKey, SealedBox

from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.certificates import Certificate, open_certificate
from gossipfl.protocol.security.fields import check_size, pack, sized, unpack
from gossipfl.protocol.security.identity import KEY_BYTES, DeviceKey
from gossipfl.protocol.security.revocations import open_revocations
from gossipfl.protocol.security.signed import SIGNATURE_BYTES, SIGNED_MAX

MAGIC = b"GFLJOIN1"
CLUSTER_KEY_BYTES = 32
CERTIFICATE_MAX = 512
# Enough for the largest model with its input statistics, or with arrays of 64 bits.
START_MAX = 16 * 2**20
JOIN_FILE_MAX = 3 * SIGNED_MAX + CERTIFICATE_MAX + 512 + START_MAX


@attrs.frozen(kw_only=True)
class Admission:
    """The content of a join file.

    authority: the cluster's Ed25519 public key, 32 bytes.
    cluster_key: the pre-shared key of all links, 32 bytes. The repr hides it.
    certificate, manifest, revocations: signed blobs of at most 512 bytes, 64 KiB and 64 KiB.
    start: the model with which all nodes begin, if the manifest has the hash of one.
    definition: the cluster's newest signed definition when the file was written, if it had one.
    Raises ConfigError outside these sizes.
    """

    authority: bytes = attrs.field(validator=sized(KEY_BYTES, KEY_BYTES))
    cluster_key: bytes = attrs.field(
        validator=sized(CLUSTER_KEY_BYTES, CLUSTER_KEY_BYTES), repr=False
    )
    certificate: bytes = attrs.field(validator=sized(SIGNATURE_BYTES, CERTIFICATE_MAX), repr=False)
    manifest: bytes = attrs.field(validator=sized(SIGNATURE_BYTES, SIGNED_MAX), repr=False)
    revocations: bytes = attrs.field(validator=sized(SIGNATURE_BYTES, SIGNED_MAX), repr=False)
    start: bytes = attrs.field(default=b"", validator=sized(0, START_MAX), repr=False)
    definition: bytes = attrs.field(default=b"", validator=sized(0, SIGNED_MAX), repr=False)

    def certificate_of(self, key: DeviceKey) -> Certificate:
        """The content of the certificate. Raises Untrusted unless it is that of this device."""
        return open_certificate(
            self.certificate,
            authority=self.authority,
            cluster_id=cluster_id_of(self.authority),
            public_key=key.public,
        )


_FIELDS = tuple(field.name for field in attrs.fields(Admission))


def seal_for(public_key: bytes, bundle: Admission) -> bytes:
    """A join file for the device with this X25519 public key.

    Raises ConfigError unless the key has 32 bytes and full order.
    """
    check_size("device key", public_key, KEY_BYTES, KEY_BYTES)
    fields = attrs.astuple(bundle, recurse=False)
    # The format ends before an empty definition, and then also before an empty start.
    body = pack(*(fields if bundle.definition else fields[: -1 if bundle.start else -2]))
    try:
        return MAGIC + SealedBox(PublicKey(public_key)).encrypt(body)
    except RuntimeError:  # libsodium refuses keys of low order
        raise ConfigError("the device key is not a usable key: copy it again") from None


def open_with(device_key: DeviceKey, blob: bytes) -> Admission:
    """The admission in a join file, after checking that its authority admitted this device.

    Anyone can encrypt a file for a public key. So a person must compare the authority's id. The
    manifest is checked when it is read, and the certificate's dates by `verify`.
    Raises ConfigError if this is not a join file. Raises Untrusted if it is for another device,
    damaged, or not signed by its own authority.
    """
    if not blob.startswith(MAGIC) or len(blob) > JOIN_FILE_MAX:
        raise ConfigError("this is not a join file: ask the cluster's operator for one")
    body = _unseal(device_key, blob[len(MAGIC) :])
    bundle = unpack("join file", body, Admission, _FIELDS, optional=2)
    bundle.certificate_of(device_key)
    open_revocations(bundle.revocations, authority=bundle.authority)
    return bundle


def _unseal(device_key: DeviceKey, sealed: bytes) -> bytes:
    if len(sealed) < crypto_box_SEALBYTES:
        raise ConfigError("the join file is truncated: copy all of it")
    try:
        return SealedBox(PrivateKey(device_key.secret)).decrypt(sealed)
    except CryptoError:
        raise Untrusted(
            "the join file is for another device, or damaged. Admit the key that `gossipfl key` "
            "prints on this device, and use the new join file"
        ) from None
