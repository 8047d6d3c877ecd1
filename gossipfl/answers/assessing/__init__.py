"""Says how far to trust an answer, and why the model gives it. Nothing here does I/O.

Callers use `assess` and `importance` of assessment.py. Both need only the model, which carries an
`Experience` (in `measured`). `train` and nodes make that with measuring.py.
"""
