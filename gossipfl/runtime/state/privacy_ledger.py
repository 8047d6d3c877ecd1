"""Opens the ledger of a device's private steps.

The ledger is not a part of the database, because a damaged database is replaced by a new one. Each
step replaces the whole file, so a crash leaves the old or the new content.
"""

import threading
import time
from functools import partial
from typing import Final

from gossipfl.cluster.privacy.earlier_rows import spend_earlier
from gossipfl.cluster.privacy.ledger import LEDGER_MAX, Account, Book, decode_account, earlier_lines
from gossipfl.cluster.privacy.used_rows import FILE_MAX, UsedRows, decode_courses
from gossipfl.common.files import read_bytes, write_private
from gossipfl.errors import StateError
from gossipfl.runtime.state.decisions import record_decision, recorded_terms
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.volatile import needs_warning

# Under this name, `decisions` has why the present rows can be spent, until the ledger has a line.
DOUBT: Final = "earlier-rows"
REPLACES: Final = "this device replaces another"
IN_MEMORY: Final = "the privacy ledger is in memory"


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
    return Book(account, partial(write_private, path), threading.RLock())


def note_successor(home: Home) -> None:
    """Call it before the device is admitted in the place of another."""
    record_decision(home, DOUBT, REPLACES)


def note_start(home: Home, *, has_unused_rows: bool) -> None:
    """Call it before the ledger is opened. Raises StateError.

    has_unused_rows: the owner's word. It also undoes `settle_doubt`, until a step is made.
    """
    if has_unused_rows:
        _end_doubt(home)
        entries = read_account(home).entries
        if entries and entries == earlier_lines(entries):
            home.used_rows.unlink(missing_ok=True)
            write_private(home.ledger, Account().encode())
    elif needs_warning(home.path):
        record_decision(home, DOUBT, IN_MEMORY)


def settle_doubt(home: Home, book: Book, budget: float) -> str | None:
    """Take the present rows for spent if they can be, and return why. Raises StateError."""
    reason = recorded_terms(home, DOUBT)
    if reason is not None:
        spend_earlier(book, budget, time.time())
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
