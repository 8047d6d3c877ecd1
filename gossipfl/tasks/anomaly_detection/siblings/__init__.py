"""Lets a new machine begin with what its siblings, the other machines of its cluster, have learnt.

`guidance.Guidance` is the interface, and finds the rows that only siblings know as normal.
`statistics.py` is what leaves a device, and `prior.py` makes relations of it. `tally.py` counts
what the machine gains.
"""
