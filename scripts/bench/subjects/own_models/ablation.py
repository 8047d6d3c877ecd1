"""Measures what each part of the own model gains, by leaving it out.

The fleets and the cases are those of scripts/bench/fleets. A figure is the error without the part,
divided by that with all parts, as a geometric mean over the fleets. Above 1, the part helps.

A second table has made-up devices that differ from their cluster. Its figures are errors divided
by those of `gossipfl train`, because the lone networks exist only for such devices.
"""

import contextlib
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import geometric_mean
from typing import Any, Final
from unittest.mock import patch

import numpy as np
from attrs import evolve

import gossipfl
from gossipfl.common.arrays import Float64Array
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.gains.training import simulate_cluster
from gossipfl.learning.own import basis, choice, fitting, head, tied
from gossipfl.learning.own.choice import Candidates
from gossipfl.learning.own.history import History
from gossipfl.learning.own.lone import train_lone_networks
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.unmet import keeping
from gossipfl.learning.trainer import prior
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.training import Trainer
from gossipfl.tasks.holdout import Holdout
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.fleets.cases import LEAST, with_gap
from scripts.bench.subjects.fleets.gains import QUICK_DEVICES, QUICK_ROUNDS, ROUNDS, read_source
from scripts.bench.subjects.fleets.sources import FLEETS, GROUPS, MADE_UP, Source

CASES: Final = "all", "few", "newcomer", "unmet"
QUICK_FLEETS: Final = "heating", "hospitals"
WHOLE: Final = "nothing"
PRIOR: Final = "prior"
SHARED: Final = "own model"
UNLIKE_ROWS: Final = small(600, 60)


def _candidates(change: Callable[[Candidates], Candidates]) -> Any:
    def changed(*model: Any, **cluster: bool) -> Candidates:
        return change(choice.candidates_for(*model, **cluster))

    return patch.object(fitting, "candidates_for", changed)


def _without_lone(candidates: Candidates) -> Candidates:
    mixes = (evolve(mix, lone=0) for mix in candidates.mixes if mix.correction or mix.line)
    return evolve(candidates, mixes=tuple(mixes))


def _with_equal_priors(candidates: Candidates) -> Candidates:
    mixes = (evolve(mix, prior=1.0) for mix in candidates.mixes)
    return evolve(candidates, mixes=tuple(mixes))


@contextlib.contextmanager
def _without_correction() -> Iterator[None]:
    with (
        _candidates(lambda usual: evolve(usual, penalties={1e9: 1.0})),
        patch.object(tied, "VOTES_PENALTY", 1e9),
    ):
        yield


# What is left out -> a context in which own models are fitted without it.
PARTS: Final[Mapping[str, Callable[[], Any]]] = {
    WHOLE: contextlib.nullcontext,
    "correction": _without_correction,
    "head": lambda: patch.multiple(head, WEIGHT_PENALTY=1e9, OFFSET_PENALTY=1e9),
    "noise": lambda: patch.object(head, "NOISE", 0.0),
    "used columns": lambda: patch.object(tied, "USE_MIN", 1e3),
    "guard": lambda: patch.object(tied, "WRONG_ROWS", np.inf),
    "relevance": lambda: patch.object(basis, "RELEVANCE_MIN", 1e3),
    "lone networks": lambda: _candidates(_without_lone),
    "preference": lambda: _candidates(_with_equal_priors),
    "rare classes": lambda: patch.object(
        keeping, "find_rare", lambda spec, _: np.zeros(spec.outputs, np.bool_)
    ),
    "rehearsed rows": lambda: patch.object(Trainer, "drawn_rows", lambda _: None),
}


@contextlib.contextmanager
def _lone_networks_once() -> Iterator[None]:
    """They take most of the time, and no part changes them."""
    known: dict[bytes, Any] = {}

    def train(history: History, sample: ModelRows, recipe: Recipe, lines: Sequence[Term]) -> Any:
        key = sample.features[:4].tobytes()
        if key not in known:
            known[key] = train_lone_networks(history, sample, recipe, lines)
        return known[key]

    with patch.object(fitting, "train_lone_networks", train):
        yield


def _runs(fleet: Fleet, source: Source, case: str) -> Iterator[tuple[list[Holdout], range]]:
    """The rows of all devices, and the places of those that are judged."""
    whole = [*fleet.holdouts.values()]
    short = [each.shortened(source.few, is_by_class=source.is_by_class) for each in whole]
    if case == "unmet":
        short = [with_gap(each, place) for place, each in enumerate(whole)]
    if case in ("all", "few"):
        yield whole if case == "all" else short, range(len(whole))
        return
    for half in (0, 1):
        judged = range(half, len(whole), 2)
        yield [short[d] if d in judged else each for d, each in enumerate(whole)], judged


def measure_case(fleet: Fleet, source: Source, case: str, rounds: int) -> dict[str, float]:
    """The mean error of the devices without each part."""
    losses = defaultdict[str, list[float]](list)
    for holdouts, judged in _runs(fleet, source, case):
        models = simulate_cluster(fleet, holdouts, rounds)
        with patch.object(prior, "DECAY_MAX", 0.0):
            has_prior = sum(each.rows for each in holdouts) < 2 * prior.ENOUGH_ROWS
            without_prior = simulate_cluster(fleet, holdouts, rounds) if has_prior else models
        for place in judged:
            found = {SHARED: models.shared(place)}
            with _lone_networks_once():
                found[PRIOR] = without_prior[place]
                for part, context in PARTS.items():
                    with context():
                        found[part] = models[place]
            for part, model in found.items():
                losses[part].append(float(holdouts[place].losses(model).mean()))
    if fleet.manifest.schema.classes:
        return {part: max(float(np.mean(each)), LEAST) for part, each in losses.items()}
    return {part: geometric_mean(each) ** 0.5 for part, each in losses.items()}


def _unlike_fleet(kind: str, seed: int) -> tuple[Float64Array, Float64Array, Float64Array]:
    """Readings, targets and devices of three pumps. The first one differs in this way."""
    rng = np.random.default_rng(seed)
    devices = np.arange(3).repeat(UNLIKE_ROWS)
    readings = rng.uniform((2, 1, 0), (10, 5, 1), (len(devices), 3))
    flow, pressure, valve = readings.T
    power = flow * pressure / 8 + 2 * np.sin(flow) + rng.normal(0, 0.1, len(devices))
    if kind == "size":
        sizes = np.where(devices, 20, 1)
        return readings * sizes[:, None], power * sizes, devices
    others = valve * pressure if kind == "law" else rng.permutation(power)
    return readings, np.where(devices, others, power), devices


def measure_unlike(kind: str, rounds: int) -> dict[str, float]:
    """The error of the first pump without each part, divided by its error alone."""
    readings, targets, devices = _unlike_fleet(kind, 0)
    later, truth, _ = (each[:UNLIKE_ROWS] for each in _unlike_fleet(kind, 1))

    def error(model: gossipfl.Model) -> float:
        return float(np.sqrt(np.square(model.predict(later) - truth).mean()))

    alone = error(gossipfl.train((readings[:UNLIKE_ROWS], targets[:UNLIKE_ROWS])))
    options = {"group": devices, "rounds": rounds, "own_validation": 0.1, "held_back": 0}
    errors = {}
    for part in (WHOLE, "lone networks"):
        with PARTS[part]():
            errors[part] = error(gossipfl.simulate((readings, targets), **options).models[0])
    return {part: each / alone for part, each in errors.items()}


def _line(first: str, cells: Sequence[str]) -> str:
    return f"{first:16}" + "".join(f"{cell:>10}" for cell in cells)


def main() -> None:
    parser = make_parser(__doc__, f"{QUICK_DEVICES} devices of two fleets, in fewer rounds")
    parser.add_argument(
        "--only", action="append", choices=GROUPS["tuning"], help="a fleet; repeatable"
    )
    asked = parser.parse_args()
    sources = small(FLEETS, MADE_UP)
    names = small(QUICK_FLEETS if asked.quick else GROUPS["tuning"], ("classes",))
    rounds = QUICK_ROUNDS if asked.quick else ROUNDS
    ratios = defaultdict[str, dict[str, list[float]]](lambda: defaultdict(list))
    for name in asked.only or names:
        fleet = read_source(name, sources[name], 0, QUICK_DEVICES if asked.quick else None)
        for case in small(CASES, CASES[1:2]):
            progress(f"{name}, {case}")
            errors = measure_case(fleet, sources[name], case, rounds)
            progress(", ".join(f"{part} {error:.3g}" for part, error in errors.items()))
            for part in errors.keys() - {WHOLE}:
                ratios[part][case].append(errors[part] / errors[WHOLE])
    figures = Figures()
    lines = [_line("without", CASES)]
    for part, cases in sorted(ratios.items()):
        means = {case: geometric_mean(each) for case, each in cases.items()}
        lines.append(_line(part, [f"{mean:.3f}" for mean in means.values()]))
        for case, mean in means.items():
            figures.note(f"{part.replace(' ', '_')}_{case}", [mean], "x")
    lines.append(_line("another", ("whole", "no lone")))
    for kind in small(("size", "law", "neighbours"), ("law",)):
        whole, without = measure_unlike(kind, rounds).values()
        lines.append(_line(kind, [f"{whole:.2f}", f"{without:.2f}"]))
        figures.note(f"unlike_{kind}_without_lone_networks", [without], "x")
        figures.add(f"unlike_{kind}", whole, "x", "<=", 1.3)
    print(*lines, sep="\n")
    figures.finish()
