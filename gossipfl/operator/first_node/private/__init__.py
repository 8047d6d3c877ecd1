"""The first definition of a private cluster, from a header and from noised results alone.

`rows.py` reads the cells, and only `mechanisms.py` turns them into results. From these, `survey.py`
decides on classes and kinds, and `models.py` makes the manifest. `tasks.py` is the entry.
"""
