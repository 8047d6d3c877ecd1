"""The values of a device that conditions refer to."""

from attrs import frozen


@frozen(kw_only=True)
class DeviceValues:
    """The present values of a device. None if it cannot measure one.

    minute: local time of day, in minutes since midnight.
    charging: whether it has external power.
    battery: charge in percent.
    temperature: of the hottest sensor, in °C.
    load: processor load of other programs, per core.
    metered: whether the network connection is metered.
    """

    minute: int
    charging: bool | None = None
    battery: float | None = None
    temperature: float | None = None
    load: float | None = None
    metered: bool | None = None
