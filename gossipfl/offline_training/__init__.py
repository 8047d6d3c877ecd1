"""Trains one model from a file, without a node: `gossipfl train` and `gossipfl.train`."""
