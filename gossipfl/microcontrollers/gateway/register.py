"""The gateway's state directory.

It has a folder for each device, with the state directory of the device's node and the device's
keys. Commands leave requests there as files, and a running gateway checks them every two seconds.
So a command works in the same way whether the gateway runs or not.

With secure aggregation the gateway itself is admitted. Its node has the folder `seat`.
"""

import re
import secrets
from collections.abc import Container
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.paths import expand
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.protocol.devices.keyring import Keyring, decode_keyring, keyring_of
from gossipfl.protocol.devices.keys import CODE_BYTES, print_code
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, Admission, open_with
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.state.home import GATEWAY as GATEWAY
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.moving import ADMISSION, stored_admission

if TYPE_CHECKING:
    from gossipfl.cluster.agreement import Agreement

DEVICES_MAX: Final = 1024
KEYRING_BYTES_MAX: Final = 256
LEAVING: Final = "leaving"
ONE_SEAT: Final = (
    "with secure aggregation, a gateway is one member for all its devices: the operator revokes "
    "this device, and admits the key that `gossipfl gateway key` prints"
)
_OTHER_CLUSTER: Final = "this gateway is in another cluster: use a second one, with another --state"
_NAME: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z._-]{0,62}")


class DeviceFolder:
    """The folder of one device: the state directory of its node, and the device's keys."""

    def __init__(self, path: Path) -> None:
        """Raises StateError, as Home does."""
        self.name = path.name
        self.home = Home(path)
        self._enrolment = path / "enrolment"
        self._rotation = path / "rotate"
        self._leaving = path / LEAVING

    def enrol(self) -> str:
        """Stores a new one-time code and returns it in printed form.

        The previous code becomes invalid.
        """
        code = secrets.token_bytes(CODE_BYTES)
        write_private(self._enrolment, keyring_of(code).encode())
        return print_code(code)

    def enrolment(self) -> Keyring:
        """The keyring of the newest code, or the one from the gateway that handed the device over.

        Raises StateError.
        """
        return decode_keyring(read_bytes(self._enrolment, KEYRING_BYTES_MAX))

    @property
    def is_ready(self) -> bool:
        """Whether the device has been admitted and does not leave."""
        return is_ready(self.home.path)

    @property
    def is_served(self) -> bool:
        """False once the device leaves, or its folder is gone."""
        return _is_served(self.home.path)

    def ask_for_rotation(self) -> None:
        """Requests a new key for the device. The gateway replaces it when it runs."""
        write_private(self._rotation, b"")

    @property
    def rotation_requested(self) -> bool:
        return self._rotation.exists()

    def clear_rotation(self) -> None:
        self._rotation.unlink(missing_ok=True)

    def mark_leaving(self) -> None:
        """Makes every gateway stop serving the device from this folder."""
        write_private(self._leaving, b"")


def _is_served(path: Path) -> bool:
    return (path / "enrolment").exists() and not (path / LEAVING).exists()


def is_ready(path: Path) -> bool:
    """Whether the folder belongs to a device that a gateway should serve."""
    return (path / "admission.join").exists() and not (path / LEAVING).exists()


class Register:
    """All devices of a gateway."""

    def __init__(self, path: Path = GATEWAY) -> None:
        """Raises StateError if the directory cannot be created, or if other users can read it."""
        self.home = Home(expand(path))
        self._devices = self.home.path / "devices"
        self.seat = self.home.path / "seat"
        Home(self._devices)

    def key(self) -> DeviceKey:
        """The gateway's own key.

        Devices that are handed over to this gateway are encrypted for it.
        """
        return self.home.device_key()

    def names(self) -> list[str]:
        # Folders that begin with a dot are being created or deleted.
        return sorted(path.name for path in self._devices.iterdir() if path.name[0] != ".")

    def ready(self) -> list[str]:
        """Names of the devices that should be served."""
        return [name for name in self.names() if is_ready(self._devices / name)]

    def chip_ids(self, *, without: Container[str]) -> set[bytes]:
        """The ids that the chips have from their newest codes.  without: names to skip."""
        ids = set()
        for name in self.names():
            path = self._devices / name
            if name not in without and _is_served(path):
                with suppress(StateError):  # the start of that device reports it
                    ids.add(DeviceFolder(path).enrolment().identity.id)
        return ids

    @property
    def has_seat(self) -> bool:
        """Whether the gateway itself has been admitted."""
        return is_ready(self.seat)

    def boards(self) -> list[str]:
        """Names of the devices behind the seat: those without an admission of their own."""
        paths = (self._devices / name for name in self.names())
        return [path.name for path in paths if _is_served(path) and not is_ready(path)]

    def path(self, name: str) -> Path:
        """The folder of a device, which may not exist yet.

        Raises ConfigError if the name is invalid.
        """
        if not _NAME.fullmatch(name):
            raise ConfigError(
                f"{name[:80]!r} is not a valid device name: use 1 to 63 letters (a to z, A to Z), "
                "digits, hyphens, underscores or dots, and begin with a letter or digit"
            )
        return self._devices / name

    def place(self, name: str) -> DeviceFolder:
        """The folder of an enrolled device. Raises ConfigError if there is none."""
        path = self.path(name)
        if not path.exists():
            enrolled = ", ".join(self.names()) or "none"
            raise ConfigError(f"no device named {name} is enrolled here; enrolled: {enrolled}")
        return DeviceFolder(path)

    def enrol(self, name: str) -> tuple[DeviceFolder, str]:
        """Creates the folder of a device, if needed, and a one-time code.

        Raises ConfigError if the name is invalid or the gateway has too many devices.
        """
        path = self.path(name)
        if not path.exists() and len(self.names()) >= DEVICES_MAX:
            raise ConfigError(
                f"a gateway serves at most {DEVICES_MAX} devices; start another gateway"
            )
        folder = DeviceFolder(path)
        folder.home.device_key()
        return folder, folder.enrol()

    def admit(self, join_file: Path, *, any_size: bool = False) -> str:
        """Stores a join file for the device or gateway that it is for, and returns that name.

        any_size: accept a model that is too large for an ESP32.
        Raises ConfigError or Untrusted if it belongs to no device of this gateway, if the device
        is in another cluster, or if chips cannot train the model.
        """
        sealed = read_bytes(join_file, JOIN_FILE_MAX)
        try:
            given = open_with(self.key(), sealed)
        except Untrusted:
            return self._admit_device(join_file, sealed, any_size)
        self._admit_seat(given, sealed, any_size)
        return given.certificate_of(self.key()).name

    def member_name(self, name: str) -> str:
        """The name in the certificate of the device that is enrolled as `name`, or else `name`."""
        if name not in self.names():
            return name
        home = self.place(name).home
        key = home.device_key()
        admission = stored_admission(home.admission, key)
        return name if admission is None else admission.certificate_of(key).name

    def check_model(self, *, any_size: bool) -> None:
        """Raises ConfigError if the gateway is a member, and chips cannot train the model."""
        given = stored_admission(self.seat / ADMISSION, self.key()) if self.has_seat else None
        if given is not None:
            check_trainable(_agreement(self.seat, given), any_size)

    def _admit_seat(self, given: Admission, sealed: bytes, any_size: bool) -> None:
        agreement = _agreement(self.seat, given)
        key = self.key()
        if not agreement.has_groups:
            raise ConfigError(
                "a gateway is itself a member only with secure aggregation: the operator revokes "
                "it, and admits the key that `gossipfl gateway enrol` prints for each device"
            )
        check_trainable(agreement, any_size or self.has_seat)
        home = Home(self.seat)
        stored = stored_admission(home.admission, key)
        if stored is not None and stored.authority != given.authority:
            raise ConfigError(_OTHER_CLUSTER)
        write_private(home.path / "device.key", key.secret)
        write_private(home.admission, sealed)
        # A definition has switched secure aggregation on. The devices keep their keys.
        for folder in map(self.place, self.ready()):
            own = stored_admission(folder.home.admission, folder.home.device_key())
            if own is not None and own.authority == given.authority:
                folder.home.admission.unlink()

    def _admit_device(self, join_file: Path, sealed: bytes, any_size: bool) -> str:
        for name in self.names():
            folder = DeviceFolder(self._devices / name)
            # Only the key of the right device opens the file, so its name is not needed.
            key = folder.home.device_key()
            try:
                given = open_with(key, sealed)
            except Untrusted:
                continue
            agreement = _agreement(folder.home.path, given)
            if agreement.has_groups:
                raise ConfigError(ONE_SEAT)
            stored = stored_admission(folder.home.admission, key)
            if stored is None and self.has_seat:  # its database belongs to the seat's cluster
                raise ConfigError(_OTHER_CLUSTER)
            is_other = stored is not None and stored.authority != given.authority
            check_trainable(agreement, any_size or (stored is not None and not is_other))
            if is_other and folder.home.database.exists():
                _move(folder, agreement.id, sealed)
            else:
                write_private(folder.home.admission, sealed)
            return name
        raise Untrusted(
            f"{join_file} belongs to no device of this gateway; the operator has to admit the "
            "public key that `gossipfl gateway enrol` printed"
        )


def _move(folder: DeviceFolder, manifest_id: bytes, sealed: bytes) -> None:
    """Gives a device to another cluster. Its database stays, because that has its counter."""
    from gossipfl.runtime.state.definition import hand_over

    home = folder.home
    if is_locked(home.path):
        raise ConfigError(
            f"{folder.name} is in another cluster. To move it, stop the gateway, and repeat this "
            "command"
        )
    home.lock()
    try:
        hand_over(home, manifest_id)
        write_private(home.admission, sealed)
    finally:
        home.unlock()


def _agreement(folder: Path, given: Admission) -> "Agreement":
    """That of the newest definition, in the join file or in this folder of a node."""
    from gossipfl.cluster.draft import open_definition  # all are slow to import
    from gossipfl.cluster.manifest import open_agreement
    from gossipfl.runtime.state.definition import current_agreement, first_agreement

    if folder.exists():
        return current_agreement(Home(folder), given)
    definition = open_definition(given.definition, given.authority) if given.definition else None
    return first_agreement(open_agreement(given), definition)


def check_trainable(agreement: "Agreement", any_size: bool) -> None:
    """Raises ConfigError if chips cannot train it. A draft has no model yet."""
    from gossipfl.cluster.draft import Draft
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.microcontrollers.gateway.suitability import plan_for
    from gossipfl.microcontrollers.room import check_memory

    if isinstance(agreement, Draft):
        return
    plan_for(agreement, NodeConfig())
    assert isinstance(agreement, Manifest)
    if not any_size:
        check_memory(agreement)
