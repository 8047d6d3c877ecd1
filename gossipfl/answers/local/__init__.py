"""The local definition of a device: a manifest that follows its own rows, and never leaves it.

`columns.py` adds what the cluster's schema lacks, and `definition.py` gives the result layers and
scales. `translation.py` brings the cluster's models and rows to these inputs, and `training.py`
fits the own model there. docs/design/own-model.md explains them.
"""
