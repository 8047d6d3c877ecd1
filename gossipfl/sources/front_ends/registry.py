"""Lists the front ends. The code of each is imported when an address first names it."""

from typing import TYPE_CHECKING, Final

from gossipfl.common.plugins import Registry

if TYPE_CHECKING:
    from gossipfl.sources.front_ends.front_end import FrontEnd

FRONT_ENDS: Final["Registry[FrontEnd]"] = Registry(
    "front end",
    "gossipfl.front_ends",
    "gossipfl.sources.front_ends.front_end:FrontEnd",
    {"bands": "gossipfl.sources.front_ends.bands:Bands"},
)
