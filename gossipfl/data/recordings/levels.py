"""Notices a silent or clipped signal."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array

# A microphone whose samples span less is silent: about three steps of 16 bits, or -80 dB.
SILENT_SPAN: Final = 1e-4
# A signal is clipped if this share of its samples stays at the highest or the lowest value.
CLIPPED_SHARE: Final = 0.005
# Coarse signals, with fewer steps between these values, stay there by chance.
STEPS_MIN: Final = 100


class Levels:
    """The extremes of each channel of a signal, and how long it has stayed at them."""

    def __init__(self, *, is_audio: bool = True) -> None:
        """is_audio: whether samples end at -1 and 1. Otherwise only constant ones are silent."""
        self._floor = SILENT_SPAN if is_audio else 0.0
        self._rows = 0
        # [2, channels]: for the samples and for their negatives.
        self._tops = np.full((2, 1), -np.inf)
        self._stays = np.zeros((2, 1))
        self._step = np.full(1, np.inf)
        self._sums = np.zeros(1)

    def add(self, block: Float32Array) -> None:
        """Takes the next rows f32[n, channels]."""
        if not len(block):
            return
        lanes = np.ascontiguousarray(block.T)
        tops = np.maximum(self._tops, [lanes.max(1), -lanes.min(1)])
        ends = (tops * [[1], [-1]]).astype(np.float32)
        stays = ((lanes[:, 1:] == ends[..., None]) & (lanes[:, 1:] == lanes[:, :-1])).sum(2)
        self._stays = self._stays * (tops == self._tops) + stays
        gaps = np.diff(np.sort(lanes[:, :: 1 + len(block) // 4096]))
        finest = np.where(gaps > 0, gaps, np.inf).min(1, initial=np.inf)
        self._step = np.minimum(self._step, finest)
        self._tops = tops
        self._rows = self._rows + len(block)
        self._sums = self._sums + lanes.sum(1, dtype=np.float64)

    @property
    def fault(self) -> str:
        """ "silent", "clipped", "silent in channel 2", or ""."""
        spans = self._tops.sum(0)
        is_silent = spans <= self._floor
        if is_silent.all():
            return "silent" if self._rows else ""
        # A signal that rests at one end, such as rectified pulses, is not clipped there.
        is_far = self._tops - self._sums / self._rows * [[1], [-1]] > spans / 4
        is_long = (self._stays * is_far).sum(0) > max(2, CLIPPED_SHARE * self._rows)
        if (is_long & (spans > STEPS_MIN * self._step) & ~is_silent).any():
            return "clipped"
        return f"silent in channel {is_silent.argmax() + 1}" if is_silent.any() else ""
