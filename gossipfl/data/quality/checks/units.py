"""Finds columns that have another unit than on the other devices.

A conversion makes such a column like the others', whatever its name. The machine's own law then
shows the effect: it gives the cluster's answers for its own readings, and other ones for the
cluster's readings. On a larger or busier machine, the target differs together with its input.
Where no law can show an effect, only a difference counts that machines hardly have.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array
from gossipfl.common.vocabulary.quantities import quantities_in
from gossipfl.data.cells.units import conversion, unit_of_name
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.blanks import are_far
from gossipfl.data.quality.checks.nonsense import Labels
from gossipfl.data.quality.finding import Cause, Check, Finding, Reference
from gossipfl.data.quality.law import FITTED_MAX
from gossipfl.data.quality.sizes import SHAPE, THOUSANDFOLD, Lane, has_target_sizes, sizes_of
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Moments, moments_of

# With fewer others, it is open which of the devices has the other unit.
OTHERS_MIN: Final = 2
# With fewer rows, a machine may not have run yet, so only a factor of a thousand is a question.
SETTLED_ROWS: Final = 100
# Factors between sizes: within which they are alike, usual between machines, and odd.
ALIKE: Final = 1.5
MACHINES: Final = 2.5
ODD: Final = 8.0
# Temperatures have no size. Their means are odd from this many deviations on.
ODD_DEVIATIONS: Final = 3.0
# Converted temperatures may differ by this many deviations, as the weather of two sites does.
SITE_DEVIATIONS: Final = 1.0
# A conversion has an effect if it moves the answers by this share of the labels' variance.
EFFECT: Final = 0.25
# A larger column whose smallest tenth is not odd beside the cluster's readings has both sizes.
SMALL_SHARE: Final = 0.1
# Under differential privacy, fewer targets far outside the scale can be a heavy tail.
FAR_SHARE: Final = 0.25
TEMPERATURES: Final = ("°C", "°F", "K")
# Names for a conversion: the usual units of each quantity, the most usual first.
QUANTITIES: Final = {
    "temperature": TEMPERATURES,
    "pressure": ("bar", "psi", "kPa", "hPa", "Pa"),
    "flow": ("m³/h", "L/min", "L/s", "L/h"),
    "current": ("A", "mA"),
    "power": ("kW", "W"),
    "voltage": ("V", "mV"),
    "speed": ("m/s", "km/h", "mph", "kn"),
    "energy": ("kWh", "Wh"),
}
# Registers hold temperatures as whole numbers of these parts of a degree.
FRACTIONS: Final = {"tenths": 0.1, "hundredths": 0.01}


@frozen
class OtherUnit:
    """A column whose numbers seem to have another unit.

    times: how many times as large as on the other devices they are.
    mean, usual: the mean on this device, and the usual one on the others.
    here, there: units that explain it, or "".
    factor: what would convert its numbers, or 0.
    is_stated: whether the cluster's column has a unit, which the device's may then state as well.
    """

    column: str
    times: float
    mean: float
    usual: float
    here: str = ""
    there: str = ""
    factor: float = 0.0
    is_stated: bool = False

    @property
    def setting(self) -> str:
        """The value of --unit that converts it."""
        if self.here and self.here not in FRACTIONS:
            return f"{self.here}:{self.there}"
        return f"{FRACTIONS.get(self.here, self.factor):g}"


class Units(Check):
    """moments: of the inputs.  sized: the columns that differ as another one does."""

    def __init__(
        self, schema: Schema, lanes: Sequence[Lane], mode: str, labels: Labels | None = None
    ) -> None:
        """lanes, mode: of the cluster's input statistics.  labels: knows the machine's law."""
        self.moments: Moments | None = None
        self.sized: list[str] = []
        self._schema = schema
        self._lanes = lanes
        self._mode = mode
        self._labels = labels
        self._rows: Dataset | None = None
        self._findings: list[Finding] = []

    def look(self, rows: Dataset, new: int | None) -> Sequence[Finding]:
        if self._lanes or self._schema.independent:
            self._rows = _sample(rows)
            self.moments = moments_of(self._rows, b"", self._mode)
        return ()

    def compare(self, reference: Reference) -> Sequence[Finding]:
        rows = self._rows
        if rows is None or reference.others is None:
            return ()
        columns = [*self._columns(rows, reference.others)]
        if not self._lanes:  # under differential privacy, only targets are compared
            far = (x for x in columns if x.is_far and not reference.given.has_unit(x.lane.name))
            return [column.finding(Cause.ODD_SIZE) for column in far]
        self.sized = [x.lane.name for x in columns if x.is_shared(columns)]
        moved = self._columns(rows, [reference.published] if reference.published else [])
        changed = {x.lane.name for x in moved if not x.is_target and x.is_odd}
        asked = {x.column for x in self._findings if x.cause is Cause.OTHER_UNIT}
        # The only other device can have withdrawn its statistics too.
        findings = [] if reference.others else [*filter(self._lasts, self._findings)]
        varying = [lane for lane in self._lanes if len(sizes_of(lane, reference.others))]
        is_off = any(not rows.features[:, x.place].any() for x in varying if not x.offset)
        for column in columns:
            name = column.lane.name
            is_new = reference.is_new or name in changed | asked
            # Of two devices the new one asks. A target's scale widens for the largest machine.
            is_due = is_new or len(column.others) >= OTHERS_MIN
            is_due |= column.is_target and column.times > THOUSANDFOLD
            if not is_due or reference.given.has_unit(name):
                continue
            activity = column.activity(columns)
            is_beyond = _factor(column.times) > THOUSANDFOLD * activity
            is_exact = _factor(column.times, column.prefix) < ALIKE and not is_off
            is_idle = activity > ODD or (is_off and column.times < 1)
            if column.is_thousandfold(columns) and (is_beyond or is_exact):
                findings.append(column.finding(Cause.OTHER_UNIT))
            elif name not in (*self.sized, *reference.sized) and not is_idle:
                findings += map(column.finding, self._judge(column, rows, is_new=is_new))
        self._findings = findings
        return findings

    def _lasts(self, finding: Finding) -> bool:
        unit = finding.evidence
        assert isinstance(unit, OtherUnit)
        own = [self.moments] if self.moments else []
        means = [
            x for lane in self._lanes if lane.name == unit.column for x, _ in sizes_of(lane, own)
        ]
        return any(abs(mean - unit.mean) < abs(mean - unit.usual) for mean in means)

    def _columns(self, rows: Dataset, others: Sequence[Moments]) -> Iterator[_Column]:
        """Targets are compared with the scale of the definition, so they need no other device."""
        schema = self._schema
        if self.moments is None and self._lanes:
            return
        for lane in self._lanes:
            assert self.moments is not None
            own = sizes_of(lane, [self.moments])
            usual = sizes_of(lane, others)
            if len(own) and len(usual):
                readings = rows.features[:, lane.place - len(self.moments.mean)]
                yield _Column(lane, readings.astype(np.float64) + lane.offset, own[0], usual)
        if rows.is_labelled and has_target_sizes(schema):
            for place, values in enumerate(rows.targets.astype(np.float64).T):
                name = schema.target[place]
                unit = schema.units[place] or unit_of_name(name)
                lane = Lane(name=name, place=place, offset=0.0, unit=unit)
                own = np.array([values.mean(), values.std()])
                if np.ptp(values):
                    yield _Column(lane, values, own, np.array([schema.target_scale[place]]), True)

    def _judge(self, column: _Column, rows: Dataset, *, is_new: bool) -> Iterator[Cause]:
        is_named = column.is_odd and bool(_units_of(column.lane) and column.conversion.here)
        # If a quantity is known and none of its units fits, the machine differs.
        is_unknown = column.is_odd and not _units_of(column.lane)
        # A missing class explains other readings.
        is_usual = not rows.classification or len(np.unique(rows.targets)) == self._schema.outputs
        may_ask = is_new and len(rows) >= SETTLED_ROWS and rows.is_labelled and self._labels
        if may_ask and (is_named or (is_usual and self._has_effect(column, rows))):
            yield Cause.OTHER_UNIT
        elif is_named or (is_unknown and is_usual and len(column.others) >= OTHERS_MIN):
            yield Cause.ODD_SIZE

    def _has_effect(self, column: _Column, rows: Dataset) -> bool:
        law = self._labels.nonsense.law if self._labels else None
        if (
            law is None
            or not law.is_lawful
            or column.is_target
            or self._schema.windowing.length > 1
        ):
            return False
        # Classes have no size, which would show that they follow a larger input.
        if column.nearest < (MACHINES if rows.classification else ALIKE):
            return False
        if rows.classification and column.is_usual_in_some(rows.targets):
            return False
        mean, deviation = column.usual
        best = column.conversion
        tolerated = SITE_DEVIATIONS if best.here in TEMPERATURES else math.log(ALIKE)
        if _distance(best.size, column.usual) > tolerated:
            return False
        # Far from its rows, a law also answers differently for an input that does not matter.
        if not law.relies_on(rows.features, column.lane.place):
            return False
        converted = rows.features.copy()
        standardised = (column.readings - column.own[0]) / column.own[1]
        converted[:, column.lane.place] = standardised * deviation + mean - column.lane.offset
        answers = law.answer(rows.features), law.answer(converted)
        if np.square(answers[0] - answers[1]).sum(1).mean() < EFFECT * law.variance:
            return False
        if not self._schema.target_scale:
            return True
        scale = np.transpose(self._schema.target_scale)
        own, other = (np.linalg.norm(([x.mean(0), x.std(0)] - scale) / scale[1]) for x in answers)
        return bool(other > MACHINES * own)


@frozen(eq=False)
class _Conversion:
    """size: the mean and the deviation after it.  here, there: see `OtherUnit`."""

    size: Float64Array
    here: str = ""
    there: str = ""


class _Column:
    """own, usual: a mean and a deviation.  others: f64[m, 2], those of each other device.

    times: the own size over the usual one.  prefix: the nearest power of a thousand.
    nearest: the factor to the most similar device.
    """

    def __init__(
        self,
        lane: Lane,
        readings: Float64Array,
        own: Float64Array,
        others: Float64Array,
        is_target: bool = False,
    ) -> None:
        self.lane = lane
        self.readings = readings
        self.own = own
        self.others = others
        self.is_target = is_target
        self.usual = np.median(others, axis=0)
        apart = np.log(np.hypot(*own) / np.hypot(*others.T))
        self.times = math.exp(np.median(apart))
        self.prefix = 1000.0 ** round(math.log(self.times, 1000))
        self.nearest = math.exp(np.abs(apart).min())
        self._units = _units_of(lane)

    @property
    def conversion(self) -> _Conversion:
        """The one that makes the column most like the others'. Without a name, it is a factor."""
        # No factor converts a temperature, and any name can be that of one.
        units = self._units or TEMPERATURES
        named = [
            _Conversion(self.own * change[0] + (change[1], 0), here, there)
            for there in ([self.lane.unit] if self.lane.unit else units)
            for here in units
            if here != there and (change := conversion(here, there))
        ]
        if self._units == TEMPERATURES:
            named += [_Conversion(self.own * x, name, "degrees") for name, x in FRACTIONS.items()]
        plain = _Conversion(self.own / self.times)
        if not self._units:
            named.append(plain)
        best = min(named, key=lambda x: _distance(x.size, self.usual), default=plain)
        is_near = _distance(best.size, self.usual) < _distance(self.own, self.usual) / MACHINES
        # A small factor is near that of some unit by chance, and QUANTITIES lacks many units.
        is_small = units != TEMPERATURES and _factor(self.times) <= ODD
        if is_small and _distance(best.size, self.usual) > math.log(ALIKE):
            return plain
        return best if is_near else plain

    @property
    def _has_shape(self) -> bool:
        """A machine that stands still has tiny readings of another shape."""
        return _factor(self.own[1] / self.times, self.usual[1]) < SHAPE

    @property
    def is_odd(self) -> bool:
        if self._units == TEMPERATURES and self.conversion.here:
            apart = np.abs(self.own[0] - self.others[:, 0]).min()
            return bool(apart > ODD_DEVIATIONS * self.usual[1])
        return _factor(self.times) > ODD and self.nearest > MACHINES and self._has_shape

    @property
    def is_far(self) -> bool:
        """Whether differential privacy blanks many of its values, or their unit has a prefix."""
        values = self.readings[self.readings != 0, None]
        share = float(are_far(values, self.others.tolist()).mean())
        return share > FAR_SHARE or self.is_thousandfold(())

    def is_usual_in_some(self, classes: NDArray[Any]) -> bool:
        """Whether the rows of some classes are like the cluster's, which may lack the rest."""
        parts = [self.readings[classes == code] for code in np.unique(classes)]
        parts.sort(key=lambda part: float(np.abs(part).mean()), reverse=self.times < 1)
        firsts = (np.concatenate(parts[:count]) for count in range(1, len(parts)))
        sizes = (np.array([first.mean(), first.std()]) for first in firsts if np.ptp(first))
        return any(_distance(size, self.usual) < math.log(ALIKE) for size in sizes)

    def is_shared(self, columns: Sequence[_Column]) -> bool:
        """Whether another column differs likewise, as on a machine of another size."""
        if self._units == TEMPERATURES or _factor(self.times) < ALIKE:
            return False
        most = math.sqrt(_factor(self.times))
        return any(_factor(x.times, self.times) < most for x in columns if x is not self)

    def activity(self, columns: Sequence[_Column]) -> float:
        """The largest factor, at least 1, by which other columns differ in the same direction.

        At a standstill, several inputs are small and the target hardly moves. No unit does that.
        """
        others = (x for x in columns if x is not self and _factor(x.times) < THOUSANDFOLD)
        factors = (x.own[1] / x.usual[1] if x.is_target else x.times for x in others)
        return max([1.0, *(each if self.times > 1 else 1 / each for each in factors)])

    def is_thousandfold(self, columns: Sequence[_Column]) -> bool:
        if _factor(self.times) <= THOUSANDFOLD or self.nearest <= THOUSANDFOLD / MACHINES:
            return False
        if self.times < 1:
            return self._has_shape
        small = np.quantile(np.abs(self.readings[self.readings != 0]), SMALL_SHARE)
        has_both = small < ODD * np.hypot(*self.usual)  # so the others may have stood still
        return not (has_both and any(_factor(x.times) > MACHINES for x in columns if x is not self))

    def finding(self, cause: Cause) -> Finding:
        name = self.lane.name
        named = self.conversion
        factor = float(f"{1 / self.times:.2g}")
        if _factor(self.times) > THOUSANDFOLD:
            factor = 1 / self.prefix
        unit = OtherUnit(
            name, self.times, float(self.own[0]), float(self.usual[0]), named.here, named.there
        )
        unit = evolve(unit, factor=factor, is_stated=bool(self.lane.unit))
        text = f"{name} is {self.times:.3g} times that of the other devices, as with another unit"
        return Finding(cause=cause, column=name, text=text, evidence=unit)


def _sample(rows: Dataset) -> Dataset:
    """One row of each stretch. A fixed step could take only the rows of midnight."""
    step = math.ceil(len(rows) / FITTED_MAX)
    starts = np.arange(0, len(rows), step)
    ends = np.minimum(starts + step, len(rows))
    return rows.take(np.random.default_rng(0).integers(starts, ends))


def _units_of(lane: Lane) -> tuple[str, ...]:
    for quantity, units in QUANTITIES.items():
        if lane.unit in units or (not lane.unit and quantity in quantities_in(lane.name)):
            return units
    return ()


def _factor(size: float, other: float = 1.0) -> float:
    return float(max(size / other, other / size))


def _distance(size: Float64Array, other: Float64Array) -> float:
    """Between two pairs of a mean and a deviation, in deviations."""
    return float(np.linalg.norm(size - other) / np.sqrt(size[1] * other[1]))
