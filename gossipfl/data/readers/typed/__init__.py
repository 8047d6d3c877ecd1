"""Reads tables whose columns have types: Parquet files, data frames, and lists of Python values."""
