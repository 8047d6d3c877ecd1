"""The delivery policy: which receiver gets which message about an alarm, and when.

`step.deliver` is the whole policy. `routes.py` has its settings, `orders.py` is
what people ask of it, and `state.py` what it remembers.
"""
