"""All that a plug-in imports; see docs/reference/plugins.md. `checks` tests a plug-in."""

from gossipfl.common.addresses import Address
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.schema import Schema
from gossipfl.protocol.compression.plugin import Codec
from gossipfl.protocol.coordinator.plugin import Rule
from gossipfl.protocol.gossip.selection import Peer, RandomSelection, Selection
from gossipfl.sources.front_ends.front_end import FrontEnd, Window
from gossipfl.sources.live.driver import Driver, Sensor, Sink, Value, choice_of, number_of
from gossipfl.tasks.classification.task import Classification
from gossipfl.tasks.regression.encoded import EncodedRegression
from gossipfl.tasks.regression.task import Regression
from gossipfl.tasks.reports import Assessment
from gossipfl.tasks.task import Task

__all__ = [
    "Address",
    "Assessment",
    "Classification",
    "Codec",
    "Driver",
    "EncodedRegression",
    "ExampleBuilder",
    "FrontEnd",
    "Peer",
    "RandomSelection",
    "Regression",
    "Rule",
    "Schema",
    "Selection",
    "Sensor",
    "Sink",
    "Task",
    "Value",
    "Window",
    "choice_of",
    "number_of",
]
