"""Runs the quick layer of `learning/quick/` on a node.

keeper     passes it each new row and each new model, and stores what a restart needs
rows       chooses the rows that it learns
age        how old its newest lesson is, which decides how far it fades
folding    makes one ordinary model of a model and its correction
"""
