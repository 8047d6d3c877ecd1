"""The status of a gateway: the schema of `gossipfl gateway status --json`."""

from typing import Final

from attrs import Factory, frozen

from gossipfl.fleet.status import NodeStatus

UNKNOWN_ADVICE: Final = (
    "A chip that has had another code ignores a new one. Erase its flash memory (ESP32: `esptool "
    "erase_flash`; emulated: delete its flash file), flash it again, and give it the code of "
    "`gossipfl gateway enrol NAME`"
)


@frozen(kw_only=True)
class DeviceScore:
    """What a device that predicts values has reported; see `protocol.devices.messages.Report`.

    error, naive_error: root mean squared errors of its model, and of "the same as now".
    errors: the course of `error` since the gateway has started, the newest last.
    """

    unit: str
    error: float | None
    naive_error: float | None
    errors: list[float]
    checked: int
    left_out: int
    unusual: int
    is_unusual: bool
    unchanged_s: int
    outside: int


@frozen(kw_only=True)
class DeviceStatus:
    """key: number of its present key.  battery: percent.  unfit: why it cannot take part.

    enrolled_as: its name in the gateway's commands, if the cluster has given it another one.
    """

    name: str
    id: str
    enrolled: bool
    key: int
    state: str
    battery: int | None
    link: str | None
    silent_s: float | None
    asleep_s: float
    samples: int
    exchanges: int
    refused: int
    unfit: str | None
    score: DeviceScore | None = None
    enrolled_as: str | None = None


@frozen(kw_only=True)
class GatewayStatus:
    """starting: number of admitted devices that are not served yet.

    failures: the reason for each of those whose last start failed, by name.
    seat: the status of the gateway's own node, if it runs one.  seat_failure: why it does not.
    note: a remark on all devices, or "".
    unknown: the links on which chips without a key of this gateway are calling.
    lost: the reason for each of the wires that does not work now, by name.
    """

    version: str
    wires: list[str]
    devices: list[DeviceStatus]
    starting: int = 0
    failures: dict[str, str] = Factory(dict)
    seat: NodeStatus | None = None
    seat_failure: str | None = None
    note: str = ""
    unknown: list[str] = Factory(list)
    lost: dict[str, str] = Factory(dict)
    memory_bytes: int
    events: dict[str, int]
