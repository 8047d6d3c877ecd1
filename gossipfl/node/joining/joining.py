"""Makes this device a member, with a join file or an invitation."""

import hashlib
import os
import re
import shlex
import socket
import time
import unicodedata
from collections.abc import Callable, Collection
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio
from attrs import define, evolve

from gossipfl.common.encodings import as_utf8
from gossipfl.common.files import read_bytes, read_present, write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError, Unreachable, Untrusted
from gossipfl.node.joining.patience import BRIEF, COMMAND, SERVICE, Patience, is_service
from gossipfl.protocol.invitations.messages import NAME_MAX, write_knock
from gossipfl.protocol.invitations.text import (
    JOIN_COMMANDS,
    PEER,
    TEXT_MAX,
    Invitation,
    read_invitation,
    resembles_invitation,
)
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, MAGIC, open_with
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.revocations import KnownRevocations, split_lists
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.state.decisions import may_decide, record_decision, recorded_terms
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import (
    ADMISSION,
    FORMER,
    JOINING,
    name_viewer,
    note_inviter,
    settle_move,
    stored_admission,
    take_admission,
)
from gossipfl.runtime.state.volatile import ADVICE, needs_warning

if TYPE_CHECKING:
    from gossipfl.node.joining.request import Reply

# Names in certificates are ASCII. Other letters than these only lose their accents.
_SPELLINGS: Final = str.maketrans({
    "ä": "ae", "ö": "oe", "ü": "ue", "ß": "ss", "æ": "ae", "ø": "oe", "œ": "oe", "ł": "l", "đ": "d",
    "Ä": "Ae", "Ö": "Oe", "Ü": "Ue", "ı": "i", "Æ": "Ae", "Ø": "Oe", "Œ": "Oe", "Ł": "L", "Đ": "D",
})  # fmt: skip

# In a state directory: the knocks of the last invitations that have admitted this device.
USED: Final = "used-invitations"
KNOCKS_MAX: Final = 16
# Begins the only sentence of `join_cluster` that reports no obstacle.
ADMITTED: Final = "this device is admitted"


def read_join(value: Path) -> Invitation | bytes:
    """The invitation that the value of --join is or names, or else the content of a join file.

    Raises ConfigError for a mistyped invitation, and StateError for an unreadable file.
    """
    if resembles_invitation(str(value)) and not os.path.exists(value):
        return read_invitation(str(value))
    if str(value) == "INVITATION" and not os.path.exists(value):
        raise ConfigError(
            "replace the word INVITATION by the line that `gossipfl cluster invite` prints first"
        )
    content = read_bytes(value, JOIN_FILE_MAX)
    text = as_utf8(content)[: TEXT_MAX + 1].decode(errors="replace")
    if not content.startswith(MAGIC) and resembles_invitation(text):
        return read_invitation(text)
    return content


def is_missing_file(value: Path) -> bool:
    """Whether the value of --join is meant as a file, and there is none."""
    is_text = resembles_invitation(str(value)) or str(value) == "INVITATION"
    return not is_text and not os.path.exists(value)


@define(eq=False)
class Join:
    """A checked value of --join. Only `take` changes the device's membership.

    option: under which the decision is recorded. Empty if the value is not used.
    sealed: the join file that the device has without an answer, or b"".
    invitation: what it still has to ask with.
    """

    config: NodeConfig
    say: Callable[[str], None]
    option: str = ""
    sealed: bytes = b""
    invitation: Invitation | None = None
    patience: Patience = COMMAND
    _answer: "tuple[Invitation, Reply] | None" = None

    async def ask(self, say: Callable[[str], None], waited_s: float = 0.0) -> None:
        """Returns when the device has a join file. Raises Unreachable or Untrusted.

        say: gets what it waits for.  waited_s: in an earlier call that was cancelled.
        """
        invitation = self.invitation
        if invitation is None:
            return
        key = Home(self.config.state).device_key()  # it is on the disk before it is admitted
        name = name_for(invitation.role, self.config)
        if invitation.role == "viewer":
            name = proposal_of(name_viewer([NodeConfig().state], invitation.cluster_id) or name)
        try:
            reply = await _fetch(key, name, self.config, invitation, say, self.patience, waited_s)
        except (Unreachable, Untrusted) as error:
            if not self.sealed:
                raise
            # The invitation can be an old one in a service, whose alarms must continue.
            self.say(f"{error}. This device starts with its former certificate")
        else:
            self._answer = invitation, reply
            self.sealed = reply.join_file
        self.invitation = None

    def take(self) -> None:
        """Store the join file, after `ask`. Raises ConfigError, StateError or Untrusted."""
        if not self.option:
            return
        home = Home(self.config.state)
        if self._answer is None:
            take_admission(home, self.sealed)
        else:
            self._take_answer(home, *self._answer)
            self._answer = None
        # A move waits for the start, which can fail. Until then, the terms stay the same.
        present = _cluster_in(home, home.admission)
        former = _cluster_in(home, home.path / FORMER / ADMISSION)
        record_decision(home, self.option, f"in {present} after {former}")

    def _take_answer(self, home: Home, invitation: Invitation, reply: "Reply") -> None:
        key = home.device_key()
        name = open_with(key, reply.join_file).certificate_of(key).name
        former = stored_admission(home.admission, key)
        returns = former is not None and former.certificate_of(key).name == name
        if invitation.replaces and not (returns or self.config.unused_rows):
            from gossipfl.runtime.state.privacy_ledger import note_successor  # it loads NumPy

            note_successor(home)
        note_inviter(home, invitation.cluster_id, reply.address)
        take_admission(home, reply.join_file)
        note_used(home, invitation)
        self.say(f"{ADMITTED} as {name}")


def join_cluster(
    config: NodeConfig,
    given: Path | Invitation | bytes,
    say: Callable[[str], None],
    role: str = PEER,
    patience: Patience = COMMAND,
) -> None:
    """Take the value of --join, and block until then. See `prepare_join`.

    Raises ConfigError, StateError, Unreachable or Untrusted.
    """
    join = prepare_join(config, given, say, role, patience)
    if join.invitation is not None:
        trio.run(join.ask, say)
    join.take()


def prepare_join(
    config: NodeConfig,
    given: Path | Invitation | bytes,
    say: Callable[[str], None],
    role: str = PEER,
    patience: Patience = COMMAND,
) -> Join:
    """The value is not used if the device has used it, and has left that cluster since.

    say: gets sentences on the progress.  role: that of the program which is to run.
    patience: applies if the device cannot start without an answer.
    Raises ConfigError, StateError or Untrusted.
    """
    home = Home(config.state)
    settle_move(home)
    way_back = home.path / FORMER / ADMISSION
    if (
        isinstance(given, Path)
        and is_missing_file(given)
        and (is_service() or patience == SERVICE)
        and home.admission.exists()
    ):
        say(f"{given} is missing, so this device stays in its cluster")
        return Join(config, say)
    value = read_join(given) if isinstance(given, Path) else given
    if isinstance(value, bytes):
        cluster = cluster_id_of(open_with(home.device_key(), value).authority).hex()
        option = f"join {hashlib.blake2b(value, digest_size=16).hexdigest()}"
    else:
        check_role(value, role)
        cluster = value.cluster_id.hex()
        option = f"join {write_knock(value.key).hex()}"
        # The state of release 0.7 has no record of an invitation that it has used.
        if _is_used(home, value) and recorded_terms(home, option) is None:
            record_decision(home, option, "unknown")
    present = _cluster_in(home, home.admission)
    former = _cluster_in(home, way_back)
    terms = f"in {present} after {former}"
    is_way_back = isinstance(given, Path) and os.path.realpath(given) == os.path.realpath(way_back)
    # Without `former`, the device has never moved, and the value repairs a damaged admission.
    has_former = bool(former) or (bool(present) and way_back.exists())  # a new key cannot read it
    has_moved = has_former and cluster != present
    if has_moved and not is_way_back and not may_decide(home, option, terms):
        remedy = shlex.quote(str(way_back)) if cluster == former else "and a new invitation"
        refusal = (
            "--join is not used again, because this device has left that cluster since. Leave it "
            f"out. To return there, start once with --join {remedy}"
        )
        if present:
            say(f"warning: {refusal}")
            return Join(config, say)
        if cluster == former or not home.admission.exists():
            raise ConfigError(refusal)
    if isinstance(value, bytes):
        return Join(config, say, option, value)
    join = _with_invitation(home, Join(config, say, option, patience=patience), value)
    # The node's own warning is lost with the log of an earlier boot.
    if join.invitation is not None and needs_warning(home.path):
        say(
            f"warning: {home.path} is in memory. After each reboot, this device has a new key and "
            f"takes another place of the invitation: {ADVICE}"
        )
    return join


def _cluster_in(home: Home, join_file: Path) -> str:
    """The cluster's id, or "" if the file is missing or damaged."""
    admission = stored_admission(join_file, home.device_key())
    return "" if admission is None else cluster_id_of(admission.authority).hex()


def _with_invitation(home: Home, join: Join, invitation: Invitation) -> Join:
    """A member asks only for its own replacement or after its revocation, and once.

    It also asks if its certificate has expired, which can be due to a wrong clock. A viewer asks
    if its certificate does not show that role.
    """
    is_used = _is_used(home, invitation)
    stored = _find_stored(home, invitation.cluster_id)
    if stored is None or (not is_used and invitation.replaces):
        return evolve(join, invitation=invitation)
    join = evolve(join, sealed=read_bytes(stored, JOIN_FILE_MAX))
    key = home.device_key()
    certificate = open_with(key, join.sealed).certificate_of(key)
    has_expired = time.time() > certificate.not_after_s
    lacks_role = invitation.role == "viewer" and not certificate.is_viewer
    if has_expired or (not is_used and (lacks_role or _is_revoked(home, stored))):
        return evolve(join, invitation=invitation, patience=BRIEF)
    return join


def _is_used(home: Home, invitation: Invitation) -> bool:
    knock = write_knock(invitation.key)
    return knock in read_present(home.path / USED, KNOCKS_MAX * len(knock))


def note_used(home: Home, invitation: Invitation) -> None:
    knock = write_knock(invitation.key)
    size = KNOCKS_MAX * len(knock)
    earlier = read_present(home.path / USED, size)
    write_private(home.path / USED, (earlier + knock)[-size:])


def check_role(invitation: Invitation, role: str) -> None:
    """Raises ConfigError if the invitation is for another program."""
    if invitation.role != role:
        option = "" if role == PEER else f" --role {role}"
        raise ConfigError(
            f"the invitation is for `{JOIN_COMMANDS[invitation.role]}`, and was not tried. For "
            f"this command, get one with `gossipfl cluster invite{option}`"
        )


def default_name(config: NodeConfig, stored: Collection[str] = ()) -> str:
    """The name of the device's only machine, or else its host name.

    stored: names in a ledger, which can have hyphens in place of letters with accents.
    """
    names = config.machine_names
    name = names[0] if len(names) == 1 else socket.gethostname().partition(".")[0]
    return _with_hyphens(name) if _with_hyphens(name) in stored else proposal_of(name)


def name_for(role: str, config: NodeConfig) -> str:
    """The name that a program proposes. A node on the same computer has the host name."""
    name = default_name(config)
    return name if role == PEER or role in name.lower() else proposal_of(f"{role}-{name}")


def proposal_of(name: str) -> str:
    """The name in the form that an inviting node accepts."""
    spelt = unicodedata.normalize("NFC", name).translate(_SPELLINGS)
    letters = unicodedata.normalize("NFKD", spelt)
    return _with_hyphens("".join(each for each in letters if not unicodedata.combining(each)))


def _with_hyphens(name: str) -> str:
    return re.sub("[^A-Za-z0-9_-]+", "-", name).strip("-_")[:NAME_MAX] or "device"


def fetch(
    key: DeviceKey,
    name: str,
    config: NodeConfig,
    invitation: Invitation,
    say: Callable[[str], None],
) -> "Reply":
    """Use the invitation for this key. Raises Unreachable or Untrusted."""
    return trio.run(_fetch, key, name, config, invitation, say, COMMAND, 0.0)


async def _fetch(
    key: DeviceKey,
    name: str,
    config: NodeConfig,
    invitation: Invitation,
    say: Callable[[str], None],
    patience: Patience,
    waited_s: float,
) -> "Reply":
    from gossipfl.node.joining.request import Request, fetch_over_network  # needed only once

    reply = await fetch_over_network(
        Request(invitation, key, name, patience, waited_s), config, say
    )
    if cluster_id_of(open_with(key, reply.join_file).authority) != invitation.cluster_id:
        raise Untrusted(f"{reply.address} sent the join file of another cluster")
    return reply


def _find_stored(home: Home, cluster_id: bytes) -> Path | None:
    """This device's join file for the cluster, or None."""
    key = home.device_key()
    for path in (home.admission, home.path / JOINING):
        admission = stored_admission(path, key)
        if admission is not None and cluster_id_of(admission.authority) == cluster_id:
            return path
    return None


def _is_revoked(home: Home, join_file: Path) -> bool:
    """Whether the device's stored revocation lists name the certificate in this file."""
    key = home.device_key()
    admission = open_with(key, read_bytes(join_file, JOIN_FILE_MAX))
    try:
        lists = split_lists(read_bytes(home.revocations, SIGNED_MAX))
        revoked = KnownRevocations.open(lists, admission.authority).united.serials
    except StateError, Untrusted:  # missing, damaged, or of another cluster
        return False
    return admission.certificate_of(key).serial in revoked
