"""Keeps what a cluster has learnt after the rows are gone, by generative replay.

A device divides its rows into groups (grouping.py), and describes each by a normal distribution
(summary.py). These summaries travel (encoding.py), and outlive their rows (memory.py). Each node
selects those that its own rows do not cover (coverage.py), moves them to its own level and draws
rows from them (drawing.py). docs/design/own-model.md has the reasons.
"""
