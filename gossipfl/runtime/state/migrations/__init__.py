"""Brings what an earlier release has stored to the present format.

Each `state.db` states its format in SQLite's `user_version`. Releases up to 0.11 all wrote 2. The
file `to_N_*.py` is the step from format N - 1 to N, and `steps.py` lists them in order.

- A step has no I/O. It gets what is stored, and returns the values that change.
- `migrate` in `reading.py` writes the changes and the new number in one transaction. So a crash or
  a full disk leaves the former format whole, and the next start repeats all steps.
- Only the process with the directory's lock changes a file, when it opens its `Store`. On a full
  disk, it migrates a copy in memory, and the file before its first write.
- All other readers get a migrated copy in memory from `open_newest`. That serves commands beside
  an older node, read-only directories, and the databases in `former/` and `earlier/`.
- A step leaves alone what it does not recognise, so repeating it does no harm.

The numbered steps are not imported while all databases are current.

The other files of a node state no format, or need more than the directory has. Their owner calls
their step when it opens them:

lesson_lines.py     the lessons and results of releases 0.8 and 0.9
privacy_rows.py     `privacy.rows` of 0.9 to 0.13. It needs the rows of the job.
addresses.py        values in which releases up to 0.5 named an address. It needs the addresses.
split.py            the validation rows of 0.1. It needs the rows of the job.
saved_settings.py   `saved.toml` of 0.11
"""

from typing import Final

OLDEST_FORMAT: Final = 2
FORMAT: Final = 6
