"""The summaries from which a node rehearses what only other devices have seen.

The cluster's protection decides which of three kinds travels:

- Plain ones describe the rows of one device (`rehearsal.py`).
- With secure aggregation, summed ones describe a whole group (`summed.py`).
- With differential privacy, noised ones come from the sums of each batch (`batch_rehearsal.py`).
  A device adds up those of all its batches (`noised_memory.py`).
"""
