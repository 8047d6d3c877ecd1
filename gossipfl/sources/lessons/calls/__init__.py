"""The calls of programs as a source of rows.

A lesson is a `Result` with its own readings. `results/` keeps them, also before there is a
model, and makes them training rows. spelling.py notes the names and units that each had.
rows.py makes one table of all, for definitions, and for the `Source` of a node without other data.
"""
