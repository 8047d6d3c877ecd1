"""Prints the devices of a gateway."""

from typing import Final

from rich.table import Column

from gossipfl.cli.output.fleet_list import describe_errors
from gossipfl.cli.output.terminal import UncutTable, make_console
from gossipfl.common.durations import describe_duration
from gossipfl.data.cells.words import clean_text
from gossipfl.microcontrollers.gateway.status import UNKNOWN_ADVICE, DeviceScore, GatewayStatus
from gossipfl.runtime.state.volatile import describe_volatile

# Fewer readings outside the range are a glitch.
OUTSIDE_MIN: Final = 3
# Fewer faulty readings are no reason for advice.
LEFT_OUT_MIN: Final = 10
# A healthy reading can rest for a night.
FROZEN_S: Final = 86_400


def print_devices(gateway: GatewayStatus) -> None:
    console = make_console()
    headings = ("device", "state", "battery", "link", "last seen", "exchanges", "samples", "key")
    columns = (Column(each, overflow="fold", no_wrap=each == "state") for each in headings)
    table = UncutTable(*columns)
    for device in gateway.devices:
        state = device.state
        table.add_row(
            device.enrolled_as or device.name,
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
        name = device.enrolled_as or device.name
        if device.enrolled_as:
            console.print(f"{name}: its name in the cluster is {device.name}", markup=False)
        if device.unfit:
            console.print(f"{name}: {device.unfit}", markup=False)
        lines = _describe_score(device.score) if device.score else []
        if device.state == "collecting":
            lines.insert(0, "collects readings, and learns once they give examples")
        for line in lines:
            console.print(f"{name}: {line}", markup=False)
    if gateway.unknown:
        links = ", ".join(gateway.unknown)
        console.print(f"An unknown chip is calling from {links}. {UNKNOWN_ADVICE}.", markup=False)
    if warning := describe_volatile(gateway.events):
        console.print(f"storage: {warning}", markup=False)
    if gateway.note:
        console.print(gateway.note, markup=False)
    for name, reason in gateway.failures.items():
        console.print(f"{name} is not served: {reason}", markup=False)
    if starting := gateway.starting - len(gateway.failures):
        console.print(f"starting: {starting} more devices")
    if gateway.seat_failure:
        console.print(f"the gateway's own node: {gateway.seat_failure}", markup=False)
    console.print(f"connections: {', '.join(gateway.wires)}")
    for name, reason in gateway.lost.items():
        console.print(clean_text(f"{name} does not work: {reason}"), markup=False)


def _describe_score(score: DeviceScore) -> list[str]:
    lines = []
    unit = f" {score.unit}".rstrip()
    if score.error is not None:
        naive = f', "the same as now" {score.naive_error:.3g}{unit}' if score.naive_error else ""
        lines.append(f"error {score.error:.3g}{unit}{naive}; {score.checked:,} predictions checked")
    if course := describe_errors(score.errors):
        lines.append(course)
    if score.unusual:
        newest = ", also the newest" * score.is_unusual
        lines.append(f"readings far from their prediction: {score.unusual:,}{newest}")
    if score.left_out:
        lines.append(f"faulty readings that were left out: {score.left_out:,}{_advise(score)}")
    if abs(score.outside) >= OUTSIDE_MIN:
        side = "above" if score.outside > 0 else "below"
        lines.append(
            f"all of the last {abs(score.outside):,} readings are {side} the range: check the "
            f"sensor, and that its unit is the cluster's{unit}"
        )
    elif score.unchanged_s:
        advice = ": check the sensor" * (score.unchanged_s >= FROZEN_S)
        lines.append(
            f"the reading has not changed for {describe_duration(score.unchanged_s)}{advice}"
        )
    return lines


def _advise(score: DeviceScore) -> str:
    """Chips report no count of missing readings in a row, only that of all faulty ones."""
    if score.left_out < LEFT_OUT_MIN or abs(score.outside) >= OUTSIDE_MIN:
        return ""
    condition = "if this number keeps rising, " * bool(score.checked)
    return f"; {condition}check the sensor and its wiring"
