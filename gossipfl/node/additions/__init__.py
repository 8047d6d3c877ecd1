"""Asks the holders of the cluster's key for the classes and columns that only this device has."""
