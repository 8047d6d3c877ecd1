"""Carries a teacher's answers into an own model, for conditions that the device has not met.

Lone networks, a line and a correction answer there too, but without any knowledge. The teacher is
the shared model, or a former one. It is asked at the rehearsed rows, or else at those of
`probes.py`. `keeping.py` is the entry.
"""
