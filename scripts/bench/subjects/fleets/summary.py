"""Sums up the errors of fleets in figures, with a value for each random seed.

In the figures of a group, each fleet has the same weight, whatever the number of its devices.
"""

import math
import re
from collections.abc import Mapping, Sequence
from itertools import pairwise
from statistics import fmean, geometric_mean
from typing import Final

from attrs import evolve

from gossipfl.common.arrays import Float64Array
from scripts.bench.common.figures import Figures
from scripts.bench.subjects.fleets.cases import Errors

# A case -> the highest mean ratio, and the highest percentage of devices that are worse off.
TARGETS: Final = {"all": (0.97, 25), "few": (0.96, 30), "newcomer": (0.91, 15), "unmet": (0.91, 15)}
# Beside the rival, in each case.
RIVAL_MAX: Final = 1.0
# A fleet gains or loses if its ratio is further than this from 1.
CHANGE_MIN: Final = 0.05
# A fleet -> its errors for each random seed. The first ones have the controls.
Runs = Mapping[str, Sequence[Errors]]


def mean_ratio(runs: Sequence[Errors]) -> float:
    return fmean(map(_ratio, runs))


def add_fleets(figures: Figures, case: str, runs: Runs) -> None:
    for name, seeds in runs.items():
        prefix = f"{name}_{case}"
        figures.note(f"{prefix}_ratio", [*map(_ratio, seeds)], "x")
        figures.note(f"{prefix}_worse_devices", [*map(_worse_in_cluster, seeds)], "%")
        beside = [_ratio(errors.beside_rival) for errors in seeds]
        if not math.isnan(beside[0]):
            figures.note(f"{prefix}_beside_rival", beside, "x")
        cloud = seeds[0].ratio(seeds[0].cloud)
        if not math.isnan(cloud):
            figures.note(f"{prefix}_ratio_cloud", [cloud], "x")


def add_group(figures: Figures, group: str, cases: Mapping[str, Runs]) -> None:
    """cases: the runs of the group's fleets in each case."""
    worse_by_case = []
    for case, runs in cases.items():
        prefix = f"{group}_{case}"
        by_seed = [*zip(*runs.values(), strict=True)]
        ratios = [geometric_mean(map(_ratio, fleets)) for fleets in by_seed]
        worse = [fmean(map(_worse_in_cluster, fleets)) for fleets in by_seed]
        worse_by_case.append(worse)
        ratio_max, worse_max = TARGETS[case]
        figures.add_mean(f"{prefix}_ratio", ratios, "x", "<=", ratio_max)
        figures.add_mean(f"{prefix}_worse_devices", worse, "%", "<=", worse_max)
        trained = [_ratio_of_model("train", fleets) for fleets in by_seed]
        figures.note(f"{prefix}_ratio_train", trained, "x")
        _add_counts(figures, prefix, runs)
        _add_chance(figures, prefix, by_seed)
        _add_controls(figures, prefix, by_seed[0])
        if not math.isnan(by_seed[0][0].rival[0]):
            _add_rival(figures, prefix, by_seed)
    in_all_cases = [fmean(shares) for shares in zip(*worse_by_case, strict=True)]
    figures.note(f"{group}_worse_devices", in_all_cases, "%")


def add_young(figures: Figures, errors: Errors) -> None:
    """Adds the figures of homes that forecast from three days."""
    for half, rest in (("tuning", 0), ("other", 1)):
        own = errors.of([name for name in errors.names if _number_in(name) % 2 == rest])
        figures.note(f"three_days_ratio_{half}_homes", [_ratio(own)], "x")
    figures.note("three_days_ratio_train", [errors.ratio(errors.train)], "x")
    figures.note("three_days_worse_devices", [_worse_in_cluster(errors)], "%")
    figures.add("three_days_ratio", _ratio(errors), "x", "<=", 1.0)


def _add_counts(figures: Figures, prefix: str, runs: Runs) -> None:
    """Counts the fleets that gain or lose on the mean of the seeds, and with each single seed."""
    means = [*map(mean_ratio, runs.values())]
    by_seed = [[*map(_ratio, fleets)] for fleets in zip(*runs.values(), strict=True)]
    for name, count in ("gaining_fleets", _count_gains), ("losing_fleets", _count_losses):
        figures.note(f"{prefix}_{name}", [count(means)], "fleets", runs=len(by_seed))
        figures.note(f"{prefix}_{name}_by_seed", [*map(count, by_seed)], "fleets")


def _add_chance(figures: Figures, prefix: str, by_seed: Sequence[Sequence[Errors]]) -> None:
    """Devices that are far worse off. In the control, a second lone run replaces the cluster."""
    figures.note(f"{prefix}_far_worse_devices", [*map(_percent_far_worse, by_seed)], "%")
    if len(by_seed) < 2:
        return
    controls = [
        [evolve(own, together=other.alone) for own, other in zip(*pair, strict=True)]
        for pair in pairwise([*by_seed, by_seed[0]])
    ]
    worse = [fmean(map(_worse_in_cluster, fleets)) for fleets in controls]
    figures.note(f"{prefix}_worse_by_chance", worse, "%")
    figures.note(f"{prefix}_far_worse_by_chance", [*map(_percent_far_worse, controls)], "%")


def _percent_far_worse(fleets: Sequence[Errors]) -> float:
    return fmean(100 * errors.far_worse(errors.together) / len(errors.names) for errors in fleets)


def _add_controls(figures: Figures, prefix: str, fleets: Sequence[Errors]) -> None:
    if not math.isnan(fleets[0].pooled[0]):
        pooled = geometric_mean(errors.ratio(errors.pooled) for errors in fleets)
        figures.note(f"{prefix}_ratio_pooled", [pooled], "x")
    if not math.isnan(fleets[0].cloud[0]):
        cloud = geometric_mean(errors.ratio(errors.cloud) for errors in fleets)
        figures.note(f"{prefix}_ratio_cloud", [cloud], "x")
        worse = fmean(_percent_worse(errors, errors.cloud) for errors in fleets)
        figures.note(f"{prefix}_worse_devices_cloud", [worse], "%")


def _add_rival(figures: Figures, prefix: str, by_seed: Sequence[Sequence[Errors]]) -> None:
    for name in ("rival", "ridge", "trees"):
        ratios = [_ratio_of_model(name, fleets) for fleets in by_seed]
        figures.note(f"{prefix}_ratio_{name}", ratios, "x")
    rivals = [[errors.beside_rival for errors in fleets] for fleets in by_seed]
    worse = [fmean(map(_worse_in_cluster, fleets)) for fleets in rivals]
    figures.note(f"{prefix}_worse_than_rival", worse, "%")
    beside = [geometric_mean(map(_ratio, fleets)) for fleets in rivals]
    figures.add_mean(f"{prefix}_beside_rival", beside, "x", "<=", RIVAL_MAX)


def _ratio(errors: Errors) -> float:
    return errors.ratio(errors.together)


def _ratio_of_model(name: str, fleets: Sequence[Errors]) -> float:
    return geometric_mean(errors.ratio(getattr(errors, name)) for errors in fleets)


def _percent_worse(errors: Errors, of: Float64Array) -> float:
    return 100 * errors.worse(of) / len(errors.names)


def _worse_in_cluster(errors: Errors) -> float:
    return _percent_worse(errors, errors.together)


def _count_gains(ratios: Sequence[float]) -> int:
    return sum(ratio < 1 - CHANGE_MIN for ratio in ratios)


def _count_losses(ratios: Sequence[float]) -> int:
    return sum(ratio > 1 + CHANGE_MIN for ratio in ratios)


def _number_in(name: str) -> int:
    return int(re.sub(r"\D", "", name))
