"""Tries gossipfl on earlier logs: the Python forms of `gossipfl compare` and `gossipfl replay`."""

from collections.abc import Iterable, Mapping
from os import PathLike
from pathlib import Path
from typing import Any, Unpack

from gossipfl.api.data import Data, find_data, is_frame
from gossipfl.api.keywords import CompareDevicesOptions, ReplayOptions
from gossipfl.common.options import keywords_in_errors, read_options
from gossipfl.common.warn import warn_caller
from gossipfl.errors import ConfigError
from gossipfl.lab.defaults import HISTORY_DAYS, ROUNDS
from gossipfl.lab.gains.chart import draw_chart
from gossipfl.lab.gains.comparison import compare
from gossipfl.lab.gains.findings import Findings
from gossipfl.lab.gains.fleet import read_fleet
from gossipfl.lab.gains.plain import as_plain
from gossipfl.lab.gains.protected import with_protection
from gossipfl.lab.gains.table import write_table
from gossipfl.lab.replay.request import Replayed, replay_logs
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.runtime.outfile import write_whole
from gossipfl.tasks.spec import ClusterSpec

Place = str | PathLike[str]


class Gains:
    """The result of `compare_devices`. Printing it gives the text of `gossipfl compare`.

    >>> gains = gossipfl.compare_devices("rooms", target="window", rounds=5)
    >>> len(gains.devices), gains.left_out
    (2, {})

    cases: the "answer" and the "verdict" for "history", "few_rows" and "no_labels". A case that
        cannot be tested is None.
    devices: a dict for each, with "name", errors such as "alone" and "together", and "verdict".
        They are those of `gossipfl compare --json`, and suit `pandas.DataFrame`.
    left_out: why each other device is not compared.
    conclusion: the three questions with their answers, in words.
    """

    def __init__(self, found: Findings) -> None:
        self._found = found
        plain = as_plain(found)
        self.cases: dict[str, dict[str, Any] | None] = plain["cases"]
        self.devices: list[dict[str, Any]] = plain["devices"]
        self.left_out: dict[str, str] = plain["left_out"]
        self.conclusion: str = plain["conclusion"]

    def save(self, path: Place) -> None:
        """Write a chart of the three cases. Raises ConfigError unless the name ends with .svg."""
        if Path(path).suffix.lower() != ".svg":
            raise ConfigError(f"{path}: the chart is SVG; end the name with .svg")
        write_whole(Path(path), lambda file: file.write_text(draw_chart(self._found), "utf-8"))

    def __repr__(self) -> str:
        return write_table(self._found)


class Replay:
    """The result of `replay`. Printing it gives the lines of `gossipfl replay`.

    >>> gossipfl.replay("pump.csv").save("events.html")

    machines: a dict for each, as in `gossipfl replay --json`.
    events: those of all machines, each with its "machine". They suit `pandas.DataFrame`.
    """

    def __init__(self, found: Replayed) -> None:
        self._found = found
        self.machines: list[dict[str, Any]] = found.plain()["machines"]
        self.events: list[dict[str, Any]] = [
            {"machine": machine["machine"], **event}
            for machine in self.machines
            for event in machine["events"]
        ]

    def save(self, path: Place) -> None:
        """Write a page with the curves of all events. Raises ConfigError unless it is .html."""
        if Path(path).suffix.lower() not in (".html", ".htm"):
            raise ConfigError(f"{path}: the page is HTML; end the name with .html")
        self._found.write_page(Path(path))

    def __repr__(self) -> str:
        return "\n".join(self._found.lines())


@keywords_in_errors()
def compare_devices(
    data: "Data | list[Place]",
    *,
    group: str | None = None,
    rounds: int = ROUNDS,
    secure_aggregation: bool = False,
    privacy: str | None = None,
    **options: "Unpack[CompareDevicesOptions]",
) -> Gains:
    """Find out whether devices would learn better together than alone, as `gossipfl compare` does.

    >>> gains = gossipfl.compare_devices("rooms", target="window", rounds=20)
    >>> [device["name"] for device in gains.devices]
    ['north', 'south']

    data: a folder with all devices, a list of them, a file or data frame with `group`, or "watch".
        A device is a file, a folder of daily files, or a node's state directory or saved.toml.
    group: the column with the device of each row.
    rounds: of each node.
    secure_aggregation, privacy="epsilon=3": also find the error "protected" of such a cluster.
    options: those of the command, with underscores. The usual ones:
        target="state"      the column to predict
        ahead=24            hours to forecast it
        without=["door"]    columns to leave out
    Raises ConfigError and DataError, which name the remedy.
    """
    if not isinstance(rounds, int) or rounds < 1:
        raise ConfigError("rounds: give a whole number from 1")
    spec = read_options(TrainSpec, options)
    spec = spec.without_overlap() if privacy else spec
    cluster = ClusterSpec(privacy=privacy, secure_aggregation=secure_aggregation)
    found = _paths(data) if isinstance(data, list) else find_data(data)
    fleet = read_fleet(found, group, spec, cluster)
    warn_caller(fleet.notes)
    protected = with_protection(fleet, cluster) if privacy or secure_aggregation else None
    return Gains(compare(fleet, rounds, protected))


@keywords_in_errors()
def replay(
    logs: "Place | Iterable[Place]",
    *,
    alone: bool = False,
    history_days: float | Mapping[str, float] = HISTORY_DAYS,
    state: Place | None = None,
    **options: "Unpack[ReplayOptions]",
) -> Replay:
    """Find out which anomalies a node would have reported, as `gossipfl replay` does.

    >>> found = gossipfl.replay("pump.csv")
    >>> [machine["machine"] for machine in found.machines]
    ['pump']

    logs: for each machine a file, a folder of daily files, or its node's state directory or
        saved.toml.
    alone: judge each machine by itself, without a cluster.
    history_days: the days that a node has when it starts, or those of some machines by name.
    state: directory of a node whose saved settings apply to the logs.
    options: those of the command, with underscores. The usual ones:
        false_events=0.3    tolerated false events of a machine
        without=["door"]    columns to leave out
    Raises ConfigError and DataError, which name the remedy.
    """
    days = history_days if isinstance(history_days, Mapping) else {"": history_days}
    found = replay_logs(
        _paths([logs] if isinstance(logs, str | PathLike) else logs),
        options,
        alone=alone,
        history_days={"": HISTORY_DAYS, **days},
        state=None if state is None else Path(state),
        note=lambda note: warn_caller([note]),
    )
    return Replay(found)


def _paths(given: Iterable[Any]) -> list[Path]:
    places = [] if is_frame(given) else list(given)
    if not places or not all(isinstance(each, str | PathLike) for each in places):
        raise ConfigError("give the path of a file or folder for each device")
    return [*map(Path, places)]
