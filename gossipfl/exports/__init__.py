"""Writes trained models to files, also for other runtimes, and reads the models of those."""
