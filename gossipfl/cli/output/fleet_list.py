"""Prints the devices of a cluster, for `gossipfl watch`."""

import sys
import time
from collections.abc import Iterator, Sequence
from typing import Final

from attrs import evolve
from rich.table import Table
from rich.text import Text

from gossipfl.cli.output.machine_list import draw_headline, draw_machines
from gossipfl.cli.output.terminal import UncutTable, make_console
from gossipfl.common.durations import describe_duration
from gossipfl.common.listing import NAMES_MAX, first_names
from gossipfl.fleet.folding import fold_devices
from gossipfl.fleet.gain import describe_gain
from gossipfl.fleet.quality import describe_score, remark_on
from gossipfl.fleet.view import (
    PROBLEMS,
    DeviceView,
    FleetView,
    by_device,
)
from gossipfl.fleet.words import day_and_hour, time_left
from gossipfl.monitoring.page.sentence import Headline, make_headline

# Columns of a list that is not printed on a terminal, so that no cell is cut.
WIDTH: Final = 160
# Devices that answer report at least every 90 s.
_REPORTED_S: Final = 150
# Errors that show the trend.
ERRORS_SHOWN: Final = 6
# The journal has the earlier steps of releases.
STEPS_SHOWN: Final = 3
_HEADINGS: Final = (
    *("device", "state", "last seen", "quality", "data drift"),
    *("rounds", "releases", "version", "certificate"),
)


def print_fleet(view: FleetView) -> None:
    """What needs attention, what the models say, the devices and their links, and remarks."""
    console = make_console(width=None if sys.stdout.isatty() else WIDTH, highlight=False)
    headline = make_headline(view)
    # Advice can have a command to copy.
    console.print(draw_headline(headline), soft_wrap=True)
    folded = set(fold_devices(view.devices).folded if sys.stdout.isatty() else ())
    weak = _describe_weak([machine for machine in view.devices if machine.device_name in folded])
    listed = (machine for machine in view.devices if machine.device_name not in folded)
    view = evolve(view, devices=tuple(listed))
    if any(device.predictions or device.alarms or device.silences for device in view.devices):
        console.print(draw_machines(view, console.width))
        if any(device.alarms or device.silences for device in view.devices):
            console.print(f"Times are in {time.strftime('%Z')}, the zone of this computer.\n")
    devices = by_device(view.devices)
    if devices:
        console.print(_list_devices(devices, view.now_s), "")
    remarks = _list_remarks(view, headline)
    below = describe_folded(len(folded)) if folded else _describe_links(devices)
    releases = [
        f"{day_and_hour(x.time_s, view.now_s)}: {x.text}." for x in view.releases[-STEPS_SHOWN:]
    ]
    for text in filter(None, (below, *remarks, *releases, weak, view.unshown, view.notice)):
        console.print(text, markup=False)


def describe_folded(count: int) -> str:
    """The line below a folded list."""
    return f"And {count:,} more without a known problem. Add `| more` to list all."


def _describe_weak(machines: Sequence[DeviceView]) -> str:
    """One remark for all folded machines, because a shared model can be weak on all of them."""
    names = [machine.name for machine in machines if machine.is_current and remark_on(machine)]
    if not names:
        return ""
    return (
        f"{first_names(names, NAMES_MAX)}: The model misses most rows of one of the classes. "
        "`gossipfl status` there names it."
    )


def _list_devices(devices: Sequence[DeviceView], now_s: float) -> Table:
    """Without empty columns."""
    rows = [(device.name, *_cells(device, now_s)) for device in devices]
    filled = [place for place in range(len(_HEADINGS)) if any(row[place] for row in rows)]
    table = UncutTable(*(_HEADINGS[place] for place in filled))
    for device, row in zip(devices, rows, strict=True):
        style = "yellow" if device.condition in PROBLEMS or device.hides_alarms else ""
        table.add_row(*(Text(row[place]) for place in filled), style=style)
    return table


def _describe_links(devices: Sequence[DeviceView]) -> str:
    """Each link once, although both of its ends report it."""
    links = {tuple(sorted((each.name, other))) for each in devices for other in each.neighbours}
    count = len({each.name for each in devices}.union(*links))
    if count > 2 and len(links) == count * (count - 1) // 2:
        return "Links: each device to all others."
    partners: dict[str, list[str]] = {}
    for first, second in sorted(links):
        partners.setdefault(first, []).append(second)
    parts = [f"{name} to {', '.join(others)}" for name, others in partners.items()]
    return f"Links: {'; '.join(parts)}." if parts else ""


def _list_remarks(view: FleetView, headline: Headline) -> Iterator[str]:
    """What the headline has not said about each device."""
    named = (each.names for each in headline.concerns if len(each.names) <= NAMES_MAX)
    covered = {name for names in named for name in names}
    remarks: dict[str, dict[str, str]] = {}
    for machine in view.devices:
        problem = "" if machine.name in covered else f"{machine.problem} {machine.advice}"
        text = f"{problem} {remark_on(machine) if machine.is_current else ''}".strip()
        remarks.setdefault(machine.device or machine.name, {})[machine.name] = text
    for device in by_device(view.devices):
        texts = remarks[device.name]
        if len(set(texts.values())) == 1:
            texts = {device.name: texts.popitem()[1]}
        yield from (f"{subject}: {text}" for subject, text in texts.items() if text)
        if not device.is_current:
            continue
        if device.gain is not None:
            yield f"{device.name}: {describe_gain(device.gain)}"
        if device.naive_error and (trend := describe_errors(device.trend)):
            yield f"{device.name}: {trend}"
        if device.page:
            yield f"{device.name} shows its readings at {device.page}"


def describe_errors(errors: Sequence[float]) -> str:
    """Some of these errors at equal distances, with the first and the last. "" for a single one."""
    if (last := len(errors) - 1) < 1:
        return ""
    places = sorted({last * i // (ERRORS_SHOWN - 1) for i in range(ERRORS_SHOWN)})
    return "error over the rounds: " + ", ".join(f"{errors[i]:.3g}" for i in places)


def _cells(device: DeviceView, now_s: float) -> tuple[str, ...]:
    return (
        device.condition.value + ", alarms hidden" * device.hides_alarms,
        _seen(device, now_s),
        " ".join(describe_score(device)).strip(),
        "" if device.drift is None else f"{100 * device.drift:.0f} %",
        "" if device.rounds is None else f"{device.rounds:,}",
        device.release_state,
        device.version or "",
        time_left(device.certificate_until_s, now_s),
    )


def _seen(device: DeviceView, now_s: float) -> str:
    """In the words of the page."""
    if device.heard_s is None:
        return "never"
    if not device.was_seen:
        return "unknown"
    passed_s = now_s - device.heard_s
    if device.is_current and passed_s < _REPORTED_S:
        return "now"
    return f"{describe_duration(passed_s)} ago"
