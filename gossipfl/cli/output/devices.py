"""Prints the devices of a gateway."""

from rich.table import Table

from gossipfl.cli.output.durations import describe_duration
from gossipfl.cli.output.fleet_list import describe_errors
from gossipfl.cli.output.terminal import make_console
from gossipfl.microcontrollers.gateway.status import DeviceScore, GatewayStatus


def print_devices(gateway: GatewayStatus) -> None:
    console = make_console()
    table = Table("device", "state", "battery", "link", "last seen", "exchanges", "samples", "key")
    for device in gateway.devices:
        state = device.state
        table.add_row(
            device.name,
            f"asleep for {describe_duration(device.asleep_s)}" if state == "asleep" else state,
            "" if device.battery is None else f"{device.battery} %",
            device.link or "",
            "" if device.silent_s is None else f"{describe_duration(device.silent_s)} ago",
            str(device.exchanges),
            str(device.samples),
            str(device.key) if device.enrolled else "code not used",
        )
    console.print(table)
    for device in gateway.devices:
        if device.unfit:
            console.print(f"{device.name}: {device.unfit}")
        for line in _describe_score(device.score) if device.score else ():
            console.print(f"{device.name}: {line}", markup=False)
    if gateway.starting:
        console.print(f"starting: {gateway.starting} more devices")
    if gateway.seat_failure:
        console.print(f"the gateway's own node: {gateway.seat_failure}", markup=False)
    console.print(f"connections: {', '.join(gateway.wires)}")


def _describe_score(score: DeviceScore) -> list[str]:
    lines, unit = [], f" {score.unit}".rstrip()
    if score.error is not None:
        naive = f', "the same as now" {score.naive_error:.3g}{unit}' if score.naive_error else ""
        lines.append(f"error {score.error:.3g}{unit}{naive}; {score.checked:,} predictions checked")
    if course := describe_errors(score.errors):
        lines.append(course)
    if score.unusual:
        newest = ", also the newest" * score.is_unusual
        lines.append(f"readings far from their prediction: {score.unusual:,}{newest}")
    if score.left_out:
        lines.append(f"faulty readings that were left out: {score.left_out:,}")
    return lines
