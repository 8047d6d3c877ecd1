"""Draws a week in which a thermostat's owner wants warmer evenings, with a real node's answers.

The node has the model of docs/guides/thermostat.md, and five weeks of a simulated home in a file.
In the sixth, it is asked for each hour, and then taught it.
"""

import csv
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import chdir, suppress
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple

import gossipfl
from gossipfl.data.datasets.homes import make_homes, write_history
from gossipfl.lab.plots.svg import element, text
from scripts.curve import STYLE

HOURS: Final = 7 * 24
EVENING: Final = range(18, 22)
WARMER: Final = 2.0
FIRST_ROUNDS: Final = 400
PATIENCE_S: Final = 600
QUICK: Final = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.02}
CONVERT: Final = (
    "data homeassistant history.csv --climate climate.hall -o all.csv "
    "--entity outdoor=sensor.outdoor_temperature --entity people=zone.home"
)
DEFINE: Final = "cluster define --like home.csv --predict value --clock day --clock week --yes"
UNUSED: Final = ["temperature", "mode"]

WIDTH, HEIGHT = 880, 330
LEFT, RIGHT, TOP, BOTTOM = 66, 860, 72, 290
DEGREES: Final = range(19, 26)
LINES: Final = {"owner": "the owner's setpoint", "former": "before that week", "node": "the node"}
COLOURS: Final = """
.owner { color: var(--fedavg) }
.node { color: var(--gossip) }
.former { color: var(--faint) }
.former polyline { stroke-width: 1.5; stroke-dasharray: 4 3 }
.owner polyline { stroke-width: 1.5 }
"""


class Hour(NamedTuple):
    time: datetime
    readings: dict[str, float]
    setpoint: float


def run(command: str) -> None:
    words = sys.executable, "-m", "gossipfl", *command.split()
    subprocess.run(words, check=True, stdout=sys.stderr)


def make_home() -> list[Hour]:
    """Writes home.csv, and returns the week after it. Gaps repeat the hour before."""
    with Path("history.csv").open("w") as file:
        write_history(make_homes(1, 6, 3)[0], file)
    run(CONVERT)
    lines = Path("all.csv").read_text().splitlines(keepends=True)
    Path("home.csv").write_text("".join(lines[:-HOURS]))
    known: dict[str, str] = {}
    hours = []
    for row in csv.DictReader(lines):
        known |= {name: cell for name, cell in row.items() if cell}
        moment = datetime.fromisoformat(known["time"])
        readings = {name: float(known[name]) for name in ("outdoor", "people")}
        setpoint = float(known["setpoint"]) + WARMER * (moment.hour in EVENING)
        hours.append(Hour(moment, readings, setpoint))
    return hours[-HOURS:]


def wait_for_clock(node: gossipfl.Node) -> None:
    end_s = time.monotonic() + PATIENCE_S
    while time.monotonic() < end_s:
        with suppress(gossipfl.StateError):
            if "ignored" not in node.ask({"outdoor": 0, "people": 1, "time": time.time()}):
                return
        time.sleep(1)
    raise TimeoutError("the node has not taken the model with the clock")


def follow(week: Sequence[Hour]) -> dict[str, list[float]]:
    """The values of each of LINES."""
    with gossipfl.Node(data="home.csv", target="setpoint", without=UNUSED, **QUICK) as node:
        node.wait(1, PATIENCE_S)
        run(DEFINE)
        wait_for_clock(node)
        node.wait(node.status()["rounds"] + FIRST_ROUNDS, PATIENCE_S)
        former = [node.ask(hour.readings, time=hour.time)["value"] for hour in week]
        answers = []
        for hour in week:
            answers.append(node.ask(hour.readings, time=hour.time)["value"])
            node.learn(hour.setpoint, readings=hour.readings, time=hour.time)
            node.wait(node.status()["rounds"] + 1, PATIENCE_S)
    return {"owner": [hour.setpoint for hour in week], "former": former, "node": answers}


def x(hour: float) -> float:
    return LEFT + (RIGHT - LEFT) * hour / HOURS


def y(degrees: float) -> float:
    return BOTTOM - (BOTTOM - TOP) * (degrees - DEGREES[0]) / (DEGREES[-1] - DEGREES[0])


def draw_axes(week: Sequence[Hour]) -> list[str]:
    parts = [text(LEFT, 28, f"The owner wants evenings {WARMER:g} °C warmer", class_="heading")]
    for degrees in DEGREES:
        parts.append(element("line", x1=LEFT, x2=RIGHT, y1=y(degrees), y2=y(degrees)))
        parts.append(text(LEFT - 8, y(degrees) + 5, f"{degrees} °C", text_anchor="end"))
    for hour in range(0, HOURS, 24):
        parts.append(element("line", x1=x(hour), x2=x(hour), y1=TOP, y2=BOTTOM))
        parts.append(text(x(hour + 12), BOTTOM + 22, f"{week[hour].time:%a}", text_anchor="middle"))
    return parts


def draw_line(name: str, values: Sequence[float]) -> str:
    steps = (
        f"{x(at + end):.1f},{y(value):.1f}" for at, value in enumerate(values) for end in (0, 1)
    )
    key_x = LEFT + 220 * [*LINES].index(name)
    return element(
        "g",
        element("polyline", points=" ".join(steps)),
        element("polyline", points=f"{key_x},50 {key_x + 18},50"),
        text(key_x + 24, 55, LINES[name]),
        class_=name,
    )


def draw(week: Sequence[Hour], lines: dict[str, list[float]]) -> str:
    parts = [element("style", STYLE + COLOURS), element("rect", width=WIDTH, height=HEIGHT, rx=12)]
    parts += draw_axes(week)
    parts += [draw_line(name, values) for name, values in lines.items()]
    size = {"width": WIDTH, "height": HEIGHT, "viewBox": f"0 0 {WIDTH} {HEIGHT}"}
    return element("svg", "\n".join(["", *parts, ""]), xmlns="http://www.w3.org/2000/svg", **size)


def main() -> None:
    picture = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as home, chdir(home):
        os.environ |= {"HOME": home, "TZ": "UTC"}
        time.tzset()
        week = make_home()
        lines = follow(week)
    for name, values in lines.items():
        evenings = (values[day + EVENING.start : day + EVENING.stop] for day in range(0, HOURS, 24))
        print(f"{LINES[name]:22}", *(f"{sum(own) / len(own):.1f}" for own in evenings))
    picture.write_text(f"{draw(week, lines)}\n")


if __name__ == "__main__":
    main()
