"""The quick layer, which corrects a model with each labelled row. See docs/design/own-model.md.

layer         keeps the newest lessons, and decides when the candidates learn them again
lessons       their table, and the rows that were only taught again
stored        a sample of all rows
grid          the columns and knots of all curves
clocks        the phase of a sine and a cosine, and curves over it
changes       change-point detection over the ranges of each column
sizes         refines the size of these changes
evidence      limits them to what their lessons show
filters       Kalman filters for a slow drift
candidates    both together, and what each had said before a lesson
weighing      their weights, from their log scores
outlook       all that at one moment, and how it fades
correction    the result
curves        its curves, and their hidden units
effect        how far it changes the answers to the stored rows
"""
