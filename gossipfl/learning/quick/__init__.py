"""The quick layer, which corrects a model with each labelled row. See docs/design/quick-layer.md.

layer         keeps the newest lessons, and decides when the candidates learn them again
lessons       their table, and the rows that were only taught again
grid          the columns and knots of all curves
clocks        the phase of a sine and a cosine, and curves over it
changes       change-point detection over the ranges of each column
sizes         refines the size of these changes
filters       Kalman filters for a slow drift
candidates    both together, and what each had said before a lesson
weighing      their weights, from their log scores
correction    the result, and its hidden units
"""
