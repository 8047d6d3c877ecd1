"""Models of other frameworks, which become models of a cluster.

An import follows the operators of a file with one example in the batch. Operators that only reorder
numbers change an array of positions, which then orders the weights of the next layer. Constant
factors become part of a layer beside them.
"""
