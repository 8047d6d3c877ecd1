"""Says in words what is unusual about a window, and shows its spectrum beside the normal one."""

import math
from enum import IntEnum
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import FeatureExtractor
from gossipfl.data.signals.plan import band_centres, band_range
from gossipfl.kernels.signal_plan import STATISTICS
from gossipfl.tasks.live.predictions import Bands
from gossipfl.tasks.window_anomalies.profile import Profile

# Decibels in 1 of a natural logarithm of energy.
DECIBELS: Final = 10 / math.log(10)
# A Hann window keeps this share of the energy.
TAPERED: Final = 0.375
# Deviations within which a feature is normal, and from which a rhythm is clear.
RANGE = 3.0
CLEAR = 5.0
# Deviations by which knocks raise the kurtosis, and its place among the statistics.
PEAKED = 2.0
KURTOSIS = STATISTICS.index("kurtosis")
# A window is louder overall if this share of its bands has a third of the largest change.
BROAD: Final = 0.8
# Knocks also show at multiples of their rate. The first peak with this share of the highest counts.
FUNDAMENTAL: Final = 0.6
# A band is named by its range if that is wider than this share of its middle.
WIDE: Final = 0.25


class Kind(IntEnum):
    PATTERN = 0
    MORE = 1
    LESS = 2
    LOUDER = 3
    QUIETER = 4
    KNOCKS = 5
    OFFSET = 6


class Finding(NamedTuple):
    """place: of the band in the spectrum of the channel, in that of its envelope, or in PLACES."""

    kind: Kind
    channel: int = 0
    place: int = 0


# `predictions.is_finding` knows how these begin.
_PLAIN: Final = {
    Kind.PATTERN: "another pattern",
    Kind.LOUDER: "louder overall",
    Kind.QUIETER: "quieter overall",
    Kind.OFFSET: "another offset",
}
# The places of findings in a picture.
PLACES: Final = (
    *("at the top left", "at the top", "at the top right"),
    *("at the left", "in the middle", "at the right"),
    *("at the bottom left", "at the bottom", "at the bottom right"),
    "in the whole picture",
)


def explain(
    profile: Profile, extractor: FeatureExtractor, features: Float32Array, mode: int
) -> Finding:
    """What sets a window f32[f] apart from a mode, whichever detector has found the window."""
    apart = features - profile.centres[mode]
    sizes = apart / profile.deviations

    def part(values: Float32Array, name: str) -> Float32Array:
        return values[extractor.places[name]].reshape(extractor.channels, -1)

    # Knocks add energy to the bands that they excite, but their rate says more. Two tones also
    # make a rhythm, but no peaks.
    if "envelope" in extractor.places:
        knocks = _knocks(part(apart, "envelope"), part(sizes, "envelope"))
        if knocks and part(sizes, "statistics")[knocks.channel, KURTOSIS] >= PEAKED:
            return knocks
    bands = np.abs(part(sizes, "bands"))
    offsets = np.abs(part(sizes, "statistics")[:, 0])
    if offsets.max() > max(RANGE, bands.max()):
        return Finding(Kind.OFFSET, int(offsets.argmax()))
    if bands.max() < RANGE:
        return Finding(Kind.PATTERN, int(np.square(part(sizes, "statistics")).sum(1).argmax()))
    channel = int(bands.max(1).argmax())
    changes = part(apart, "bands")[channel]
    place = int((np.abs(changes) * (bands[channel] >= RANGE)).argmax())
    is_more = changes[place] > 0
    if np.mean(changes / changes[place] > 1 / 3) >= BROAD:
        return Finding(Kind.LOUDER if is_more else Kind.QUIETER, channel)
    return Finding(Kind.MORE if is_more else Kind.LESS, channel, place)


def _knocks(changes: Float32Array, sizes: Float32Array) -> Finding | None:
    """The rhythm in the envelopes f32[channels, bands], or None if all rates have risen alike."""
    channel = int(sizes.max(1).argmax())
    rises = changes[channel] - np.median(changes[channel])
    around = np.pad(rises, 1, constant_values=-np.inf)
    is_peak = (rises >= around[:-2]) & (rises >= around[2:]) & (sizes[channel] >= RANGE)
    is_clear = sizes.max() >= CLEAR
    places = np.flatnonzero(is_peak & (rises >= max(1.0, FUNDAMENTAL * rises.max())))
    return Finding(Kind.KNOCKS, channel, int(places[0])) if len(places) and is_clear else None


def describe_place(place: int) -> str:
    """The finding in a picture, such as "another pattern at the top"."""
    return f"{_PLAIN[Kind.PATTERN]} {PLACES[place]}"


def describe_window(finding: Finding, schema: Schema) -> str:
    """Such as "more energy near 3.2 kHz". Without a rate, periods are named in rows."""
    assert schema.extractor is not None
    plan = schema.extractor.plan
    rate_hz = schema.rate_hz
    (kind, channel, place) = finding
    if kind in _PLAIN:
        text = _PLAIN[kind]
    elif kind != Kind.KNOCKS:
        cycles = band_centres(plan.spectrum)[place]
        period = f"at a period of {_round(1 / cycles)} rows"
        where = f"near {_hertz(cycles * rate_hz)}" if rate_hz else period
        low, high = band_range(plan.spectrum, place)
        if rate_hz and high - low > WIDE * cycles:
            where = f"between {_hertz(low * rate_hz)} and {_hertz(high * rate_hz)}"
        text = f"{'more' if kind == Kind.MORE else 'less'} energy {where}"
    else:
        assert plan.timing is not None
        cycles = band_centres(plan.timing.envelope)[place] / plan.timing.block
        often = (
            f"{_round(cycles * rate_hz)} times a second"
            if rate_hz
            else f"every {_round(1 / cycles)} rows"
        )
        text = f"knocks about {often}"
    name = schema.channel_names[channel]
    return f"{text} in {name}" if plan.channels > 1 else text


def window_findings(extractor: FeatureExtractor) -> tuple[Finding, ...]:
    """All findings that a window can have. Nodes and viewers rely on their order."""
    parts = extractor.plan.parts
    (channels, bands) = parts["bands"]
    (_, rates) = parts.get("envelope", (0, 0))
    places = {Kind.MORE: bands, Kind.LESS: bands, Kind.KNOCKS: rates}
    return tuple(
        Finding(kind, channel, place)
        for channel in range(channels)
        for kind in Kind
        for place in range(places.get(kind, 1))
    )


def _round(value: float) -> str:
    return f"{float(f'{value:.2g}'):g}"


def _hertz(value: float) -> str:
    return f"{_round(value / 1000)} kHz" if value >= 995 else f"{_round(value)} Hz"


def spectrum(
    profile: Profile, schema: Schema, features: Float32Array, mode: int, finding: Finding | None
) -> Bands:
    """That of one channel of a window f32[f]: the finding's, or else the first."""
    extractor = schema.extractor
    assert extractor is not None
    channel = finding.channel if finding else 0
    now, normal, deviation = (
        DECIBELS
        * each[extractor.places["bands"]]
        .reshape(extractor.channels, -1)[channel]
        .astype(np.float64)
        for each in (features, profile.centres[mode], profile.deviations)
    )
    # White noise with a deviation of 1 in the units of the readings has 0 dB in each band.
    base = DECIBELS * math.log(extractor.scale[channel][1] ** 2 / TAPERED)

    def decibels(values: Float64Array) -> tuple[float, ...]:
        return tuple(np.round(values + base, 1).tolist())

    centres = band_centres(extractor.plan.spectrum) * (schema.rate_hz or 1)
    return Bands(
        channel=schema.channel_names[channel] if extractor.channels > 1 else "",
        unit="Hz" if schema.rate_hz else "cycles per row",
        centres=tuple(float(f"{each:.4g}") for each in centres),
        now=decibels(now),
        low=decibels(normal - RANGE * deviation),
        high=decibels(normal + RANGE * deviation),
        marked=finding.place if finding and finding.kind in (Kind.MORE, Kind.LESS) else None,
    )
