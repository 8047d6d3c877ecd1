"""Opens the ledger of a device's private steps.

The ledger is not a part of the database, because a damaged database is replaced by a new one. Each
step replaces the whole file, so a crash leaves the old or the new content.

Two stamps show a restored backup, whose ledger can lack steps. Each is written with the change time
of the other, which no copy preserves. So the newer one fits, also after a crash between the two.
Each step renews them, because rsync restores only the files that have changed.
"""

import threading
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from gossipfl.cluster.privacy.earlier_rows import spend_earlier
from gossipfl.cluster.privacy.ledger import (
    EARLIER,
    LEDGER_MAX,
    OF_BACKUP,
    Account,
    Book,
    decode_account,
    earlier_lines,
)
from gossipfl.cluster.privacy.used_rows import FILE_MAX, UsedRows, decode_courses
from gossipfl.common.files import read_bytes, read_present, write_private
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.decisions import record_decision, recorded_terms
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.volatile import needs_warning

# Under this name, `decisions` has why the present rows can be spent, until the ledger has a line.
DOUBT: Final = "earlier-rows"
REPLACES: Final = "this device replaces another"
IN_MEMORY: Final = "the privacy ledger is in memory"
RESTORED: Final = "the state directory is a copy, whose privacy ledger can be outdated"
STAMPS: Final = ("privacy.stamp-1", "privacy.stamp-2")
_STAMP_MAX: Final = 4096  # bytes


def read_account(home: Home) -> Account:
    """The steps of this device so far.

    Raises StateError if the ledger is damaged, or missing although the device may have made steps.
    """
    path = home.ledger
    if path.exists():
        return decode_account(read_bytes(path, LEDGER_MAX), str(path))
    if any(home.path.glob(f"{home.database.name}*")):
        raise StateError(
            f"{path} is missing, so it is unknown whether this used device has made private steps: "
            "restore a copy, or choose another --state with a new key. If the device was ever in a "
            "cluster with --privacy, give it only new rows"
        )
    return Account()


def open_ledger(home: Home) -> Book:
    """The account of this device. Call it before the database is created.

    Raises StateError like `read_account`, and if the ledger cannot be written.
    """
    path = home.ledger
    account = read_account(home)
    if not path.exists():
        write_private(path, account.encode())
    if not (home.path / STAMPS[-1]).exists():  # the state is new, or of an earlier release
        with suppress(StateError):  # a node also runs on a full disk
            _renew_stamps(home)
    return Book(account, partial(_write_ledger, home), threading.RLock())


def _write_ledger(home: Home, content: bytes) -> None:
    write_private(home.ledger, content)
    _renew_stamps(home)


def _renew_stamps(home: Home) -> None:
    for name, other in STAMPS, STAMPS[::-1]:
        write_private(home.path / name, _change_time(home.path / other))


def _is_restored(home: Home) -> bool:
    stored = [read_present(home.path / name, _STAMP_MAX) for name in STAMPS]
    first, second = (_change_time(home.path / name) for name in STAMPS)
    return stored[0] != second and stored[1] != first


def _change_time(path: Path) -> bytes:
    return b"%d" % system.changed_ns(path) if path.exists() else b""


def note_successor(home: Home) -> None:
    """Call it before the device is admitted in the place of another."""
    record_decision(home, DOUBT, REPLACES)


def note_start(home: Home, *, has_unused_rows: bool) -> None:
    """Call it before the ledger is opened. Raises StateError.

    has_unused_rows: the owner's word. It also undoes `settle_doubt`, until a step is made.
    """
    if has_unused_rows:
        _end_doubt(home)
        _renew_stamps(home)
        entries = read_account(home).entries
        if entries and entries == earlier_lines(entries):
            home.used_rows.unlink(missing_ok=True)
            write_private(home.ledger, Account().encode())
    elif needs_warning(home.path):
        record_decision(home, DOUBT, IN_MEMORY)


def settle_doubt(home: Home, book: Book, budget: float) -> str | None:
    """Take the present rows for spent if they can be, and return why. Raises StateError."""
    reason = RESTORED if _is_restored(home) else recorded_terms(home, DOUBT)
    if reason is not None:
        spend_earlier(book, budget, time.time(), OF_BACKUP if reason == RESTORED else EARLIER)
        _end_doubt(home)
    return reason


def forget_succession(home: Home) -> None:
    """For a cluster without privacy, in which no former device has spent a budget.

    A state in memory stays in doubt: a reboot can have undone the definition that brought privacy.
    """
    if not needs_warning(home.path):
        _end_doubt(home)


def _end_doubt(home: Home) -> None:
    record_decision(home, DOUBT, None)


def open_used_rows(home: Home) -> UsedRows:
    """The rows of earlier courses. Raises StateError if the file is damaged."""
    path = home.used_rows
    courses = decode_courses(read_bytes(path, FILE_MAX), str(path)) if path.exists() else {}
    return UsedRows(partial(write_private, path), courses)
