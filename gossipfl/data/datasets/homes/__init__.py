"""Simulates homes in winter: their inhabitants, their heating, and the records of their
thermostats.

`make_homes` creates them at random. `write_history` writes the file that Home Assistant offers for
download. The data is simulated, not measured. Numbers from studies of real homes have their
source beside them. Numbers without a source are guesses. None was adjusted to the results of a
model.
"""

from gossipfl.data.datasets.homes.download import write_history
from gossipfl.data.datasets.homes.home import Home, make_homes

__all__ = ["Home", "make_homes", "write_history"]
