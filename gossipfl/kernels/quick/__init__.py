"""The updates and the curves of the quick layer, see `learning/quick/`."""
