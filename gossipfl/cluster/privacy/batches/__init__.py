"""Lets a device of a private cluster learn each batch of new rows by itself.

A row is in one batch only (new_rows.py), so batches do not add up. The batch pays in advance
(budget.py) for noised sums (noised_sums.py) and for its steps, which rehearse what it lacks
(cluster/summaries/batch_rehearsal.py). docs/design/privacy.md has the reasons.
"""
