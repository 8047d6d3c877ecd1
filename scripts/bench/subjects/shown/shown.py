"""Measures whether the gain and the error that a node shows hold on the rows that come next.

Each device starts with its earlier rows, all or as a newcomer, and holds out the newest of them.
Then all get their later rows in 20 stretches, and answer each before they learn from it. "Alone" is
the lone twin. What a node shows is compared with other rows:

file        its held-out rows, with all later rows
later rows  the odd stretches with the even ones, and the reverse. Both have the same conditions.
first half  the first half of the later rows, with the second. Conditions and gains can change.
shuffled    a device has two neighbours with shuffled targets, so "gain" is false at any of 20 looks

A node says "less error" only with the verdict "gain", which allows for chance.
A gain is large if it is more than a tenth. Errors of classes count as at least 5 %.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import Final, Literal

import numpy as np
from attrs import evolve, frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.lab.gains.cases import Holdouts
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.holdout import Holdout
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.fleets.cases import LEAST
from scripts.bench.subjects.fleets.gains import read_source
from scripts.bench.subjects.fleets.marked import Marked
from scripts.bench.subjects.fleets.sources import FLEETS, GROUPS, MADE_UP, Source
from scripts.bench.subjects.shown.later_rows import Beliefs, Claim, Shown, follow_cluster
from scripts.bench.subjects.shown.probabilities import add_calibration

ROUNDS: Final = 300
QUICK_ROUNDS: Final = small(150, 40)
QUICK_FLEETS: Final = ("hospitals", "rivers")
# All devices of a fleet are judged. The first ones also get shuffled neighbours.
JUDGED: Final = small(None, 2)
BESIDE_SHUFFLED: Final = small(3, 1)
LARGE: Final = 0.9
# The shown error, divided by the next one, counts as right between these.
NEAR: Final = (0.7, 1.4)
CLOSE: Final = (0.85, 1.2)
TARGETS: Final[dict[str, tuple[Literal["<=", ">="], float]]] = {
    "gains_that_hold": (">=", 85),
    "gains_beside_shuffled": ("<=", 10),
    "errors_near_next": (">=", 50),
}
# A case -> what the nodes have shown.
Results = Mapping[str, Sequence[Shown]]


@frozen
class Outcome:
    """A gain that was shown, and the errors on the other rows."""

    gain: Gain
    together: float
    alone: float
    least: float

    @classmethod
    def of(cls, claim: Claim) -> Outcome:
        is_share = claim.gain.is_share
        power = 1.0 if is_share else 0.5
        errors = [float(losses.mean()) ** power for losses in (claim.together, claim.alone)]
        return cls(claim.gain, errors[0], errors[1], LEAST if is_share else 1e-12)

    @property
    def is_told(self) -> bool:
        return self.gain.verdict == "gain"

    @property
    def is_large(self) -> bool:
        return max(self.together, self.least) < LARGE * self.alone

    @property
    def holds(self) -> bool:
        return self.together < self.alone

    @property
    def shown_ratio(self) -> float:
        """The shown error, divided by the next one."""
        return max(self.gain.together or 0, self.least) / max(self.together, self.least)


def main() -> None:
    fleets = {name: each for name, each in small(FLEETS, MADE_UP).items() if each.is_table}
    parser = make_parser(__doc__, "two small fleets, in fewer rounds")
    parser.add_argument("--only", action="append", choices=fleets, help="a fleet; repeatable")
    parser.add_argument(
        "--marked",
        action="append",
        default=[],
        type=Path,
        metavar="FOLDER",
        help="a further fleet, as fleets/marked.py describes it; repeatable",
    )
    asked = parser.parse_args()
    every = *GROUPS["tuning"], *GROUPS["untouched"]
    usual = small(QUICK_FLEETS if asked.quick else every, [*fleets])
    chosen: dict[str, Source | Path] = {name: fleets[name] for name in asked.only or usual}
    chosen |= {folder.name: folder for folder in asked.marked}
    rounds = QUICK_ROUNDS if asked.quick else ROUNDS
    results = defaultdict[str, list[Shown]](list)
    by_group = defaultdict[str, defaultdict[str, list[Shown]]](lambda: defaultdict(list))
    beliefs = defaultdict[str, list[Beliefs]](list)
    for name, source in chosen.items():
        group = next((group for group, names in GROUPS.items() if name in names), "further")
        for case, shown in run_cases(*read(name, source), rounds):
            results[case] += shown
            by_group[group][case] += shown
            for node in shown:
                if node.beliefs is not None and case != "shuffled":
                    beliefs[name].append(node.beliefs)
            progress(f"{name}, {case}: {', '.join(each.looks[-1].verdict for each in shown)}")
    figures = Figures()
    for group, own in by_group.items() if len(by_group) > 1 else ():
        add_figures(figures, own, f"{group}_")
    add_figures(figures, results)
    add_calibration(figures, beliefs)
    figures.finish()


def read(name: str, source: Source | Path) -> tuple[Fleet, Holdouts]:
    """A fleet, and its devices as newcomers."""
    if isinstance(source, Path):
        return Marked.read(source).prepare(0)
    fleet = read_source(name, source, 0, None)
    return fleet, {
        device: each.shortened(source.few, is_by_class=source.is_by_class)
        for device, each in fleet.holdouts.items()
    }


def run_cases(fleet: Fleet, young: Holdouts, rounds: int) -> Iterator[tuple[str, list[Shown]]]:
    whole = fleet.holdouts
    judged = [*islice(whole, JUDGED)]
    yield "all", follow_cluster(fleet, whole, judged, rounds)
    for new in (judged[::2], judged[1::2]):
        few = {name: young[name] for name in new}
        yield "newcomer", follow_cluster(fleet, {**whole, **few}, new, rounds)
    rng = np.random.default_rng(0)
    for name in judged[:BESIDE_SHUFFLED]:
        others = islice((other for other in whole if other != name), 2)
        shuffled = {other: _shuffled(whole[other], rng) for other in others}
        yield "shuffled", follow_cluster(fleet, {name: whole[name], **shuffled}, [name], rounds)


def _shuffled(holdout: Holdout, rng: np.random.Generator) -> Holdout:
    earlier, later = (
        evolve(rows, targets=rng.permutation(rows.targets))
        for rows in (holdout.earlier, holdout.later)
    )
    return evolve(holdout, earlier=earlier, later=later)


def add_figures(figures: Figures, results: Results, prefix: str = "") -> None:
    """prefix: of the names, for a part of the fleets. Such figures have no targets."""
    nodes = [*results["all"], *results["newcomer"]]
    from_file = _outcomes(node.from_file for node in nodes)
    later = _outcomes(claim for node in nodes for claim in node.from_later)
    halves = _outcomes(node.from_first_half for node in nodes)
    losses = [each for each in (*later, *from_file) if each.gain.verdict == "worse"]
    shuffled = results["shuffled"]
    ratios = _shown_ratios(halves)
    shares = {
        "large_gains_told_from_later_rows": [each.is_told for each in later if each.is_large],
        "gains_that_hold": [each.holds for each in (*later, *from_file) if each.is_told],
        "losses_that_hold": [each.together > each.alone for each in losses],
        "gains_beside_shuffled": [any(x.verdict == "gain" for x in y.looks) for y in shuffled],
        "errors_near_next": _are_within(ratios, NEAR),
        "errors_close_to_next": _are_within(ratios, CLOSE),
        "errors_near_next_from_file": _are_within(_shown_ratios(from_file), NEAR),
    }
    for name, flags in ((prefix + key, own) for key, own in shares.items()):
        print(f"{name}: {sum(flags)} of {len(flags)}")
        percent = 100 * sum(flags) / max(len(flags), 1)
        figures.note(f"{name}_cases", [len(flags)], "cases")
        if name in TARGETS:
            figures.add(name, percent, "%", *TARGETS[name])
        else:
            figures.note(name, [percent], "%")
    figures.note(f"{prefix}error_shown_by_next", [float(np.median(ratios))], "x")


def _outcomes(claims: Iterable[Claim]) -> list[Outcome]:
    return [Outcome.of(claim) for claim in claims if len(claim.alone)]


def _shown_ratios(outcomes: Sequence[Outcome]) -> Float64Array:
    return np.array([outcome.shown_ratio for outcome in outcomes if outcome.gain.rows])


def _are_within(ratios: Float64Array, limits: tuple[float, float]) -> list[bool]:
    return [limits[0] <= ratio <= limits[1] for ratio in ratios]
