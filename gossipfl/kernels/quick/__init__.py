"""The updates of the quick layer, see `learning/quick/`."""
