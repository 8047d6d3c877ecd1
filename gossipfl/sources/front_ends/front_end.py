"""The interface of a front end, which turns a window of samples into named readings.

Connections, formats, windows, silence and clipping are the same for all, and not its job.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import ClassVar, Final

from attrs import frozen

from gossipfl.common.addresses import Address
from gossipfl.common.arrays import Float32Array
from gossipfl.common.plugins import Registry
from gossipfl.sources.live.driver import Sensor, Value

# The code of each is imported when an address first names it.
FRONT_ENDS: Final[Registry[FrontEnd]] = Registry(
    "front end",
    "gossipfl.front_ends",
    "gossipfl.sources.front_ends.front_end:FrontEnd",
    {"bands": "gossipfl.sources.front_ends.bands:Bands"},
)


@frozen(eq=False)
class Window:
    """Successive samples without a gap.

    samples: f32[rows, channels], all finite. Those of integer audio end at -1 and 1.
    channels: a name for each, such as "x". The only channel of a stream without names has "".
    """

    samples: Float32Array
    rate_hz: float
    channels: tuple[str, ...]


class FrontEnd(ABC):
    """Its readings become the columns `NAME@vVERSION.SENSOR` of a machine's rows.

    A cluster's definition lists columns, and so names the front end and its version. Devices mix
    readings with equal names. So an option that changes what a reading means belongs in its name.

    version: raise it when the same samples give other readings.
    options: name -> help text, of its own options in the address.
    """

    version: ClassVar[int] = 1
    options: ClassVar[Mapping[str, str]] = {}

    def __init__(self, address: Address) -> None:
        """Raises ConfigError for wrong options."""
        self.address = address

    @abstractmethod
    def read(self, window: Window) -> Mapping[Sensor, Value]:
        """The readings of one window. It runs in a thread, for one window at a time.

        Raises DataError, with the remedy, if it cannot use such a signal.
        """
