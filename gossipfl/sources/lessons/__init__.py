"""True values that arrive apart from a machine's log.

`calls/` turns the lessons of programs into rows. `results/` stores them, and the results that
belong to earlier rows. The files here check values, and report on stores without loading either.
"""
