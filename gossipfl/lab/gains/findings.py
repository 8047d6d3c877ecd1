"""Scores the models alone, together and pooled on the later rows of each device."""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from statistics import fmean
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.assessing.measuring import Met, within_limits
from gossipfl.answers.local.definition import is_table
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array
from gossipfl.common.listing import join
from gossipfl.fleet.gain import write_error
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.gains.inputs import find_revealing, find_summands
from gossipfl.lab.gains.training import (
    answer_alone,
    simulate_cluster,
    train_alone,
    train_pooled,
    train_together,
)
from gossipfl.lab.spec import PRIVATE_ROUNDS
from gossipfl.learning.own.gain import measure_gain, without_shared
from gossipfl.learning.quality import ROWS_MIN
from gossipfl.learning.verdicts import Gain, Outcome
from gossipfl.runtime.kernels import prepare_model
from gossipfl.tasks.holdout import Holdout

# Gets what is trained next, such as "alone: attic (2 of 5)".
Progress = Callable[[str], object]
OUTCOMES: Final[dict[Outcome, str]] = {
    "less": "less error",
    "same": "about the same error",
    "more": "more error",
}
# One device with almost no error would decide the mean of all ratios.
RATIO_MAX: Final = 10.0


@frozen(kw_only=True)
class Finding:
    """The errors of one device, in the unit of its gain.

    rows: number of rows that it has learnt from.  rule: see `Holdout`.
    alone: of the lone twin, or of `train` if the node has none.  train: of `gossipfl train`.
    has_failed: whether all models are worse than a fixed answer.
    protected: like `together` in a cluster with a protection, if that was asked for.
    """

    name: str
    rows: int
    rule: str
    gain: Gain
    train: float
    alone: float
    together: float
    pooled: float
    has_failed: bool = False
    protected: float | None = None

    @property
    def is_train_as_good(self) -> bool:
        """Whether the cluster beats the lone twin, but not `gossipfl train`."""
        return self.gain.outcome == "less" and self.train <= self.together

    def plain(self) -> dict[str, Any]:
        """The finding as JSON values."""
        protected = {} if self.protected is None else {"protected": self.protected}
        return {
            "name": self.name,
            "training_rows": self.rows,
            "test_rows": self.gain.rows,
            "held_back": self.rule,
            "train": self.train,
            "alone": self.alone,
            "together": self.together,
            **protected,
            "pooled": self.pooled,
            "verdict": self.gain.verdict,
            "worse_than_fixed_answer": self.has_failed,
            "classes_from_others": list(self.gain.classes_from_others),
        }


@frozen
class Findings:
    """The result of a comparison.

    measure: what the errors are, such as "root mean squared error of power".
    left_out: see `Fleet`.
    inputs: the columns that the models get, if these have names.  revealing: see `find_revealing`.
    summands: see `find_summands`.
    """

    devices: Sequence[Finding]
    measure: str
    rounds: int
    left_out: Mapping[str, str]
    inputs: Sequence[str] = ()
    revealing: Sequence[str] = ()
    summands: Sequence[str] = ()

    @property
    def ratio(self) -> float | None:
        """The error together divided by that alone. None if no device alone has any error.

        For classes, it is that of the means. Values can differ in size between devices, so it is
        the geometric mean of their ratios.
        """
        alone = np.array([each.alone for each in self.devices])
        together = np.array([each.together for each in self.devices])
        if not alone.any():
            return None
        if self.devices[0].gain.is_share:
            return fmean(together, self._weights) / fmean(alone, self._weights)
        has_error = alone > 0
        ratios = np.clip(together[has_error] / alone[has_error], 1 / RATIO_MAX, RATIO_MAX)
        return math.exp(fmean(np.log(ratios), self._weights[has_error]))

    @property
    def _weights(self) -> Float64Array:
        """f64[devices], for means. A few test rows must not decide the conclusion."""
        return np.array([min(each.gain.rows / ROWS_MIN, 1.0) for each in self.devices])

    @property
    def conclusion(self) -> str:
        """What a cluster does for all devices, in words."""
        learners = sum(bool(each.gain.classes_from_others) for each in self.devices)
        if not learners:
            return self._outcomes()
        # The test rows of a device can lack the classes that it learns from others.
        return f"{self._outcomes()} {learners} of them would also know classes from others."

    @property
    def cost(self) -> str:
        """What the protection does to the errors, in words. Empty without one."""
        protected = [each for each in self.devices if each.protected is not None]
        if not protected:
            return ""
        devices = [evolve(each, together=each.protected or 0.0) for each in protected]
        change = evolve(self, devices=devices)._change().removeprefix("; ")
        return f"With the protection, {change}." if change else ""

    def _outcomes(self) -> str:
        counts = Counter(each.gain.outcome for each in self.devices)
        total = len(self.devices)
        if counts["unknown"] == total:
            return "The test rows are too few to tell whether a cluster helps: record longer."
        clauses = [f"{text} on {counts[x]}" for x, text in OUTCOMES.items() if counts[x]]
        clauses[0] += f" of {total} devices"
        sentence = f"A cluster has {join(clauses)}"
        if unknown := counts["unknown"]:
            sentence += f" (too few test rows on {unknown})"
        return f"{sentence}{self._change()}."

    def _change(self) -> str:
        """Errors of classes are not divided, because one more row can double a small one."""
        gain = self.devices[0].gain
        if not gain.is_share:
            return _change_of_values(self.ratio)
        together = write_error(fmean([x.together for x in self.devices], self._weights), gain)
        alone = write_error(fmean([x.alone for x in self.devices], self._weights), gain)
        return f"; the mean error is {together} together and {alone} alone"

    def plain(self) -> dict[str, Any]:
        """The result as JSON values."""
        return {
            "measure": self.measure,
            "unit": self.devices[0].gain.unit,
            "rounds": self.rounds,
            "devices": [each.plain() for each in self.devices],
            "inputs": [*self.inputs],
            "revealing_inputs": [*self.revealing, *self.summands],
            "left_out": dict(self.left_out),
            "ratio": self.ratio,
            "conclusion": self.conclusion,
        }


def compare(fleet: Fleet, rounds: int, progress: Progress = lambda _: None) -> Findings:
    """Train and score all models. Raises DataError and TrainingDiverged."""
    prepare_model(fleet.manifest)
    holdouts = [*fleet.holdouts.values()]
    alone = []
    for number, (name, holdout) in enumerate(fleet.holdouts.items(), 1):
        progress(f"alone: {name} ({number} of {len(holdouts)})")
        alone.append(train_alone(fleet, holdout))
    progress(f"pooled: {sum(each.rows for each in holdouts):,} rows")
    pooled = train_pooled(fleet, holdouts)
    progress(f"together: {len(holdouts)} nodes, {rounds} rounds")
    nodes = simulate_cluster(fleet, holdouts, rounds)
    devices = []
    for place, (name, holdout) in enumerate(fleet.holdouts.items()):
        together = holdout.on_node(nodes[place], rounds)
        finding = score(fleet, name, alone[place], together, pooled[place], rounds)
        # For a table, an own model that owes nothing to the shared one is the twin itself.
        if not (is_table(fleet.manifest) or nodes.uses_shared(place)):
            gain = without_shared(finding.gain)
            finding = evolve(finding, gain=gain, alone=min(finding.alone, finding.together))
        devices.append(finding)
    schema = fleet.manifest.schema
    revealing = find_revealing(schema, holdouts)
    summands = () if revealing else find_summands(schema, holdouts)
    return Findings(
        devices, _measure(fleet), rounds, fleet.left_out, schema.row_columns, revealing, summands
    )


def add_protected(findings: Findings, fleet: Fleet, progress: Progress) -> Findings:
    """fleet: see `with_protection`. Private nodes run until their budget is spent."""
    rounds = PRIVATE_ROUNDS if fleet.manifest.privacy else findings.rounds
    holdouts = [*fleet.holdouts.values()]
    progress(f"protected: {len(holdouts)} nodes, {rounds} rounds")
    models = train_together(fleet, holdouts, rounds)
    devices = []
    for finding, holdout, model in zip(findings.devices, holdouts, models, strict=True):
        losses = holdout.losses(model)
        error = measure_gain(losses, losses, is_share=_is_share(fleet)).together
        devices.append(evolve(finding, protected=error))
    return evolve(findings, devices=devices)


def score(
    fleet: Fleet,
    name: str,
    trained: TrainedModel,
    together: TrainedModel,
    pooled: TrainedModel,
    rounds: int,
) -> Finding:
    """The errors of these models and of the lone twin, on the later rows of one device."""
    holdout = fleet.holdouts[name]
    schema = fleet.manifest.schema
    units = schema.units
    is_share = _is_share(fleet)
    unit = units[0] if len(units) == 1 and not is_share else ""
    losses = losses_trained = holdout.losses(trained)
    twin = answer_alone(together.as_shared(), holdout.earlier, holdout.later.features, rounds)
    if twin is not None:
        met = Met.in_rows(holdout.earlier.features, holdout.earlier.targets, schema.width)
        twin = within_limits(fleet.manifest, [met], twin)
        losses = holdout.losses_of(twin, fleet.manifest.loss)
    losses_together = holdout.losses(together)
    losses_pooled = holdout.losses(pooled)
    gain = measure_gain(losses_together, losses, is_share=is_share, unit=unit)
    over_trained = measure_gain(losses_together, losses_trained, is_share=is_share)
    if gain.verdict == "gain":  # unless the owner would do as well with `train`
        is_beaten = over_trained.verdict == "worse"
        gain = evolve(gain, verdict="no gain" if is_beaten else over_trained.verdict)
    of_pooled = measure_gain(losses_pooled, losses, is_share=is_share)
    least = min(each.mean() for each in (losses, losses_trained, losses_together, losses_pooled))
    fixed = holdout.fixed_loss(is_share=is_share)
    assert over_trained.alone is not None
    assert gain.alone is not None
    assert gain.together is not None
    assert of_pooled.together is not None
    learnt = _classes_from_others(fleet, holdout)
    return Finding(
        name=name,
        rows=holdout.rows,
        rule=holdout.rule,
        gain=evolve(gain, classes_from_others=learnt, classes_from_others_count=len(learnt)),
        train=over_trained.alone,
        alone=gain.alone,
        together=gain.together,
        pooled=of_pooled.together,
        has_failed=bool(fixed is not None and len(losses) >= ROWS_MIN and least > fixed),
    )


def _classes_from_others(fleet: Fleet, own: Holdout) -> tuple[str, ...]:
    if not own.earlier.classification:
        return ()
    seen = np.concatenate([each.earlier.targets for each in fleet.holdouts.values()])
    places = np.setdiff1d(seen, own.earlier.targets)
    return tuple(fleet.manifest.schema.classes[int(place)] for place in places)


def _is_share(fleet: Fleet) -> bool:
    return bool(fleet.manifest.schema.classes) or fleet.manifest.loss == "binary"


def _measure(fleet: Fleet) -> str:
    targets = fleet.manifest.schema.target
    if _is_share(fleet):
        return "share of wrong classes"
    scale = ", in standard deviations" if len(targets) > 1 else ""
    return f"root mean squared error of {join(targets)}{scale}"


def _change_of_values(ratio: float | None) -> str:
    if ratio is None:
        return ""
    percent = round(100 * (ratio - 1))
    if not percent:
        return "; the mean error is the same as alone"
    return f"; the mean error is {abs(percent)} % {'higher' if percent > 0 else 'lower'} than alone"
