"""Runs the batches of a private cluster on a node. cluster/privacy/batches decides."""
