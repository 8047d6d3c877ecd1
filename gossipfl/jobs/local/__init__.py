"""The local learner of a job, for a device that needs more than its cluster's definition.

`definer.py` decides whether there is one, and with which columns; `proposing.py` finds them.
`rows.py` reads the rows a second time, and `learner.py` updates the own model on its own clock.
`service.py` runs these. Nothing here sends a message. docs/design/own-model.md explains why.
"""
