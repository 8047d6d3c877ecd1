"""What a cluster would gain each real device, from its files and before anything is installed.

`fleet.py` reads the devices and holds back their later rows. `cases.py` trains models and tests
them on these rows, and `evidence.py` decides what their errors show. `findings.py` has
the result, and `answers.py`, `table.py` and `chart.py` present it.
"""
