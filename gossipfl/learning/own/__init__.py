"""The model with which a device answers: the shared one, corrected where the device has rows.

`fitting.py` is the method, and `twin.py` applies it without the cluster. `ensemble.py` mixes these
and other candidates, and `training.py` decides when a node fits them again.
docs/design/own-model.md explains them.
"""
