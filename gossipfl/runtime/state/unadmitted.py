"""Stores the draft that a device runs before its first admission.

The file stays until the device has opened its database as a member.
"""

from contextlib import suppress

from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import decode_manifest
from gossipfl.common.files import read_present, write_private
from gossipfl.errors import StateError, Untrusted
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.state.home import Home


def stored_draft(home: Home) -> Draft | None:
    """The agreement to which the database belongs. None if the file is missing or damaged."""
    with suppress(StateError, Untrusted):
        found = decode_manifest(read_present(home.unadmitted, SIGNED_MAX))
        return found if isinstance(found, Draft) else None
    return None


def keep_draft(home: Home, draft: Draft) -> None:
    """Call it before the database is created. Raises StateError."""
    if stored_draft(home) != draft:
        write_private(home.unadmitted, draft.body)


def forget_draft(home: Home) -> None:
    with suppress(OSError):  # the next start tries again
        home.unadmitted.unlink(missing_ok=True)
