"""Computers in a cluster of chips that forecast their own sensor."""
