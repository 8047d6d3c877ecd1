"""The simulations of one command: the runs, their settings and their results."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any

from attrs import evolve, field, frozen

from gossipfl.lab.simulation.experiment import Experiment, Result
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.studies.origin import describe_origin
from gossipfl.lab.studies.run_history import Histories, history_of


@frozen(eq=False)
class Case:
    """One run.

    changes: the settings that differ between the runs, except for the random seed, as plain values.
    code: source code of the parts that a program supplies, such as a topology.
    name: replaces the changes in tables and plots.
    unused: the changes that do not affect this run. Their values are None.
    """

    experiment: Experiment
    rows: Rows
    changes: Mapping[str, Any] = field(factory=dict)
    code: str = ""
    name: str = ""
    unused: frozenset[str] = frozenset()

    @property
    def used(self) -> dict[str, Any]:
        """The changes that affect this run."""
        return {key: value for key, value in self.changes.items() if key not in self.unused}

    @property
    def setting(self) -> str:
        """The settings in which this run differs, as text; "" if there are none."""
        return self.name or ", ".join(f"{key} {value}" for key, value in self.used.items())

    @property
    def label(self) -> str:
        """The settings in which this run differs, and its random seed, as text."""
        return ", ".join(filter(None, (self.setting, f"seed {self.experiment.seed}")))


def distinct_cases(cases: Iterable[Case]) -> list[Case]:
    """Of runs that differ only in options which their algorithm does not use, the first one."""
    found: dict[str, Case] = {}
    for case in cases:
        unused = case.experiment.unused.intersection(case.changes)
        changes = {key: None if key in unused else x for key, x in case.changes.items()}
        reduced = evolve(case, changes=changes, unused=unused)
        found.setdefault(reduced.label, reduced)
    return [*found.values()]


@frozen(kw_only=True, eq=False, slots=False)
class Study:
    """Finished runs.

    results: in the order of the cases.
    wall_s: total time in seconds.
    failed: why runs are missing, by their labels.
    reach: a test score. Each run in `plain` then has the bytes until it, or null.
    """

    cases: Sequence[Case]
    results: Sequence[Result]
    wall_s: float
    failed: Mapping[str, str] = field(factory=dict)
    reach: float | None = None

    @property
    def node_rounds(self) -> int:
        """The total number of rounds of honest nodes."""
        return sum(sum(result.rounds) for result in self.results)

    @property
    def rate(self) -> float:
        """Node rounds per second, over all runs."""
        return self.node_rounds / self.wall_s

    @cached_property
    def origin(self) -> dict[str, Any]:
        """Version, command and data; see `describe_origin`."""
        return describe_origin(case.rows for case in self.cases)

    @cached_property
    def by_setting(self) -> Mapping[str, Sequence[Result]]:
        """The results per setting, one for each random seed."""
        found: dict[str, list[Result]] = {}
        for case, result in zip(self.cases, self.results, strict=True):
            found.setdefault(case.setting, []).append(result)
        return found

    @property
    def histories(self) -> Histories:
        return {name: list(map(history_of, runs)) for name, runs in self.by_setting.items()}

    def plain(self) -> dict[str, Any]:
        """All results as JSON values. Equal arguments give equal values under "runs".

        "origin" has what others need to repeat them.
        """
        runs = [
            {"label": case.label, "changes": dict(case.changes), **result.plain()}
            for case, result in zip(self.cases, self.results, strict=True)
        ]
        if self.reach is not None:
            for run, result in zip(runs, self.results, strict=True):
                run["reach"] = {"score": self.reach, "sent_bytes": bytes_until(result, self.reach)}
        return {
            "origin": self.origin,
            "runs": runs,
            "failed": dict(self.failed),
            "wall_s": self.wall_s,
            "node_rounds_per_s": self.rate,
        }


def bytes_until(result: Result, score: float) -> float | None:
    """Bytes per node at the first evaluation with this mean test score, or None."""
    points = (point for point in result.curve if point.average.test.mean >= score)
    return next((point.sent_bytes for point in points), None)
