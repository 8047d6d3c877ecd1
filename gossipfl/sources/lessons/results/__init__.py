"""Stores the late results of a machine, and joins them with its readings. `Results` does both."""
