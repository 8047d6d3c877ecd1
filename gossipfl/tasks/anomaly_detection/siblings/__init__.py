"""Lets a new machine begin with what its siblings, the other machines of its cluster, have learnt.

`guidance.Guidance` is the interface. `statistics.py` is what leaves a device, `prior.py` makes
relations of it, and `loads.py` finds the rows that only siblings know as normal. `tally.py` counts
what the machine gains.
"""
