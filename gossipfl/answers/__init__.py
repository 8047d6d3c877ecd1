"""A trained model, and what it says about a row.

`trained.py` is the model. `assessing/` gives the intervals, doubts and reasons of its answers, from
what `measured/` stores. `own_models.py` and `local/` set up the model of one device.
"""
