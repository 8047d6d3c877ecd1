"""Replays logs to the anomaly detection of a node: `gossipfl replay`.

`log.py` shows the rows up to a time, `machine.py` gives them to the node's own predictor, and
`request.py` advances the time and trains the model. `findings.py` and `page.py` report the events,
with times as `zones.py` writes them.
"""
