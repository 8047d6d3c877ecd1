"""Chooses an endpoint, and keeps this client's certificate.

The list of endpoints arrives unauthenticated. So nothing in it can lower the security that the
address asks for, and a password goes only to a server whose certificate the user has named.
"""

import datetime
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from asyncua import ua
from asyncua.crypto import cert_gen
from asyncua.crypto import security_policies as policies
from attrs import frozen
from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509.oid import ExtendedKeyUsageOID

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.systems import system
from gossipfl.errors import StateError, Unreachable, Untrusted
from gossipfl.sources.opcua.settings import Settings

# The best first.
CURRENT: Final = (
    policies.SecurityPolicyAes256Sha256RsaPss,
    policies.SecurityPolicyBasic256Sha256,
    policies.SecurityPolicyAes128Sha256RsaOaep,
)
OUTDATED: Final = (policies.SecurityPolicyBasic256, policies.SecurityPolicyBasic128Rsa15)
# The clocks of PLCs are often years behind, and a new certificate must be trusted by hand again.
VALID: Final = (datetime.datetime(2000, 1, 1), datetime.datetime(2049, 12, 31))
_OTHER_FILES: Final = "name other files with certificate=FILE&key=FILE"
_MODE: Final = ua.MessageSecurityMode


@frozen
class Choice:
    """policy, certificate: None for an endpoint without security."""

    endpoint: ua.EndpointDescription
    policy: Any = None
    certificate: x509.Certificate | None = None


@frozen
class Identity:
    certificate: x509.Certificate
    key: Any
    uri: str


def choose_endpoint(endpoints: Sequence[ua.EndpointDescription], settings: Settings) -> Choice:
    """Raises PeerError with the steps that are missing."""
    login = ua.UserTokenType.UserName if settings.user else ua.UserTokenType.Anonymous
    usable = [
        each
        for each in endpoints
        if login in ([token.TokenType for token in each.UserIdentityTokens or ()] or [login])
    ]
    if not usable:
        raise Untrusted(
            "the server takes no user names; remove USER@ from the address"
            if settings.user
            else "the server needs a login; write opc.tcp://USER@HOST?password_file=FILE"
        )
    if settings.pin is not None:
        return _secure(usable, settings)
    plain = next((each for each in usable if each.SecurityMode == _MODE.None_), None)
    if plain is not None and (settings.insecure or not settings.user):
        return Choice(plain)
    secured = (each for each in usable if each.SecurityMode != _MODE.None_)
    offered = next(filter(None, map(_certificate_of, secured)), None)
    if offered is None:
        raise Untrusted(
            "the server offers no encryption, so others could read the password. Enable "
            "Sign & Encrypt in the server, or add insecure=yes to send it anyway"
        )
    load_identity(settings)  # so that the file exists for the last step
    raise Untrusted(
        f"{'a password needs' if plain else 'the server demands'} encryption. Check that the "
        f"server's certificate has the thumbprint {offered.fingerprint(hashes.SHA1()).hex()}. "
        f"Then add server_certificate={_digest(offered).hex()} to the address, and make the "
        f"server trust {settings.certificate}"
    )


def _secure(endpoints: Sequence[ua.EndpointDescription], settings: Settings) -> Choice:
    modes = (_MODE.SignAndEncrypt, _MODE.Sign) if settings.insecure else (_MODE.SignAndEncrypt,)
    choices = [
        Choice(each, policy, certificate)
        for mode in modes
        for policy in (*CURRENT, *(OUTDATED if settings.insecure else ()))
        for each in endpoints
        if (each.SecurityMode, each.SecurityPolicyUri) == (mode, policy.URI)
        and (certificate := _certificate_of(each))
    ]
    if not choices:
        raise Untrusted(
            "the server offers no Sign & Encrypt with Basic256Sha256 or newer; enable it there. "
            "insecure=yes allows Sign and older policies"
        )
    pin = (
        _digest(_read_certificate(settings.pin)) if isinstance(settings.pin, Path) else settings.pin
    )
    for choice in choices:
        if choice.certificate and _digest(choice.certificate) == pin:
            return choice
    assert choices[0].certificate is not None
    raise Untrusted(
        "the server's certificate is not the named one, so this can be another server. If it was "
        f"renewed and has the thumbprint {choices[0].certificate.fingerprint(hashes.SHA1()).hex()}"
        f", write server_certificate={_digest(choices[0].certificate).hex()}"
    )


def _digest(certificate: x509.Certificate) -> bytes:
    return certificate.fingerprint(hashes.SHA256())


def _certificate_of(endpoint: ua.EndpointDescription) -> x509.Certificate | None:
    chain = endpoint.ServerCertificate or b""
    try:
        # The server's own certificate is the first of a chain.
        return x509.load_der_x509_certificate(chain[: 4 + int.from_bytes(chain[2:4])])
    except ValueError, x509.InvalidVersion:
        return None


def _read_certificate(path: Path) -> x509.Certificate:
    try:
        content = read_bytes(path)
        if b"-----BEGIN" in content:
            return x509.load_pem_x509_certificate(content)
        return x509.load_der_x509_certificate(content)
    except StateError as error:
        raise Unreachable(str(error)) from None
    except ValueError, x509.InvalidVersion:
        raise Unreachable(f"{path} is no certificate; export it as DER or PEM") from None


def load_identity(settings: Settings) -> Identity:
    """Creates certificate and key if there is no certificate. Raises Unreachable."""
    try:
        if not settings.certificate.exists():
            _create(settings)
        key = _read_key(settings.key)
    except StateError as error:
        raise Unreachable(f"{error}; {_OTHER_FILES}") from None
    except OSError as error:
        reason = f"cannot create {settings.certificate}: {error.strerror}"
        raise Unreachable(f"{reason}; {_OTHER_FILES}") from None
    certificate = _read_certificate(settings.certificate)
    if certificate.public_key() != key.public_key():
        raise Unreachable(f"{settings.key} is not the key of {settings.certificate}; correct key=")
    # Servers refuse a client whose application URI differs from that in its certificate.
    uris = [
        uri
        for each in certificate.extensions
        if isinstance(each.value, x509.SubjectAlternativeName)
        for uri in each.value.get_values_for_type(x509.UniformResourceIdentifier)
    ]
    if not uris:
        raise Unreachable(
            f"{settings.certificate} has no URI as alternative name, which OPC UA needs; remove "
            "certificate= and key= to get one that has"
        )
    return Identity(certificate, key, uris[0])


def _read_key(path: Path) -> Any:
    content = read_bytes(path)
    try:
        if b"-----BEGIN" in content:
            return serialization.load_pem_private_key(content, None)
        return serialization.load_der_private_key(content, None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        raise Unreachable(f"{path} is no private key; save it as PEM without a password") from None


def _create(settings: Settings) -> None:
    """Two programs that do this at the same time end with the same key and certificate."""
    for path in (settings.key, settings.certificate):
        system.make_private_folder(path.parent, parents=True, exist_ok=True)
    fresh = cert_gen.dump_private_key_as_pem(cert_gen.generate_private_key())
    write_private(settings.key, fresh, replace=False)
    key = _read_key(settings.key)
    host = socket.gethostname().encode("ascii", "ignore").decode()[:50] or "device"
    draft = cert_gen.generate_self_signed_app_certificate(
        key,
        f"gossipfl@{host}",
        {},
        [x509.UniformResourceIdentifier(f"urn:{host}:gossipfl"), x509.DNSName(host)],
        [ExtendedKeyUsageOID.CLIENT_AUTH, ExtendedKeyUsageOID.SERVER_AUTH],
    )
    # asyncua's certificates begin now, so this one is signed again with other dates.
    certificate = x509.CertificateBuilder(
        draft.issuer,
        draft.subject,
        key.public_key(),
        draft.serial_number,
        *VALID,
        extensions=list(draft.extensions),
    ).sign(key, hashes.SHA256())
    is_pem = settings.certificate.suffix == ".pem"
    encoding = serialization.Encoding.PEM if is_pem else serialization.Encoding.DER
    write_private(settings.certificate, certificate.public_bytes(encoding), replace=False)
