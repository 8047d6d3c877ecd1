"""The bytes of a device's summaries. They name their columns and classes by hashes, so that they
stay valid in each later definition of the same target.
"""

import hashlib
from collections.abc import Sequence
from typing import Any, Final

import msgpack
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray, pack_floats, unpack_floats
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.coarse import pack, unpack
from gossipfl.errors import RemoteProtocolError
from gossipfl.learning.rehearsal.summary import FACTORS_MAX, NO_CLASS, Summary

FORMAT: Final = 1
KEY_BYTES: Final = 4
# Limits of one device's summaries, and of their means. Compressed bytes would not bound them.
SUMMARIES_MAX: Final = 96
MEANS_MAX: Final = 2**15
COUNT_BITS_MAX: Final = 30
# Loadings have this many steps up to 1, and slopes up to the steepest one.
STEPS: Final = 127


def key_of(*parts: object) -> int:
    """A hash of 32 bits."""
    text = "\0".join(map(str, parts)).encode(errors="replace")
    return int.from_bytes(hashlib.blake2b(text, digest_size=KEY_BYTES).digest())


class SummaryCodec:
    """Writes and reads summaries for one schema.

    task: differs between schemas that cannot use each other's summaries.
    classes, inputs: the key of each. Computed features are all part of `task` instead.
    """

    def __init__(self, schema: Schema) -> None:
        self.schema = schema
        increases = [name in schema.increases for name in schema.target]
        self._values = 0 if schema.classes else schema.values
        meaning = [*schema.target, *schema.units, *increases, schema.windowing.horizon]
        self.classes = [key_of(name) for name in schema.classes]
        self.inputs: list[int] = []
        self._categories: list[list[int]] = []
        if schema.has_features:
            meaning += [*schema.names, schema.readings, schema.rate_hz]
        else:
            self._name_inputs()
        self.task = key_of(*meaning, self._values)

    def _name_inputs(self) -> None:
        schema = self.schema
        names = schema.names
        for rule, places in zip(schema.rules, schema.places, strict=True):
            for name in names[places.start : places.stop]:
                self.inputs.append(key_of(name, rule.unit, rule.offset, name in schema.increases))
            if rule.values or rule.marked:
                self._categories.append(list(places))
        self.inputs += map(key_of, names[len(names) - schema.history_width :])

    @property
    def capacity(self) -> int:
        """The most summaries that `decode` accepts."""
        return min(SUMMARIES_MAX, MEANS_MAX // self.schema.inputs)

    def encode(self, summaries: Sequence[Summary]) -> bytes:
        """Empty without summaries."""
        if not summaries:
            return b""
        means = np.concatenate([summary.mean for summary in summaries])
        variances = np.concatenate([summary.variance for summary in summaries])
        inputs = np.array(self.inputs, "<u4").tobytes()
        groups = [self._encode_group(summary) for summary in summaries]
        with np.errstate(invalid="ignore"):  # NaN is packed by its bits, as any constant is
            moments = pack(means, variances)
        return bytes(msgpack.packb([FORMAT, self.task, inputs, moments, groups]))

    def _encode_group(self, summary: Summary) -> list[object]:
        steepest = np.abs(summary.slopes).max(1, keepdims=True)
        slopes = summary.slopes / np.where(steepest > 0, steepest, 1)
        steps = np.rint(STEPS * np.concatenate([slopes, summary.loadings]))
        return [
            0 if summary.label == NO_CLASS else self.classes[summary.label],
            summary.count.bit_length() - 1,
            pack_floats(np.concatenate([summary.level, steepest[:, 0]])),
            steps.astype(np.int8).tobytes(),
        ]

    def decode(self, content: bytes) -> list[Summary]:
        """The summaries that suit the schema. Invalid content has none."""
        try:
            return self._decode(msgpack.unpackb(content))
        except ValueError, msgpack.UnpackException, RemoteProtocolError:
            return []

    def _decode(self, fields: Any) -> list[Summary]:
        match fields:
            case [int(version), self.task, bytes(inputs), bytes(moments), [_, *_] as groups]:
                pass
            case _:
                raise ValueError("no summaries of this task")
        width, sources = self._find_sources(inputs)
        if version != FORMAT or len(groups) > min(SUMMARIES_MAX, MEANS_MAX // width):
            raise ValueError("another format, or too many summaries")
        means, variances = unpack(moments, width * len(groups))
        if np.isinf(means).any():
            raise ValueError("a mean is infinite")
        parts = zip(groups, means.reshape(-1, width), variances.reshape(-1, width), strict=True)
        summaries = (self._decode_group(*part, sources) for part in parts)
        return [summary for summary in summaries if summary is not None]

    def _find_sources(self, inputs: bytes) -> tuple[int, IndexArray]:
        """The number of encoded inputs, and the place of each present input among them, or -1."""
        if self.schema.has_features:
            return self.schema.inputs, np.arange(self.schema.inputs)
        keys = np.frombuffer(inputs, "<u4").tolist()
        places = {key: place for place, key in enumerate(keys)}
        if places.keys().isdisjoint(self.inputs):
            raise ValueError("no common input")
        return len(keys), np.array([places.get(key, -1) for key in self.inputs])

    def _decode_group(
        self, fields: Any, mean: Float32Array, variance: Float32Array, sources: IndexArray
    ) -> Summary | None:
        """None for a class that the schema lacks."""
        match fields:
            case [int(label), int(count_bits), bytes(numbers), bytes(packed)]:
                level, steepest = unpack_floats(numbers, 2 * self._values).reshape(2, self._values)
                steps = np.frombuffer(packed, np.int8).reshape(-1, len(mean))
            case _:
                raise ValueError("no summary")
        factors = len(steps) - self._values
        if not (0 <= factors <= FACTORS_MAX and 0 <= count_bits <= COUNT_BITS_MAX):
            raise ValueError("a summary is out of range")
        if self.classes and label not in self.classes:
            return None
        is_known = sources >= 0
        shares = (np.maximum(steps[:, sources], -STEPS) * is_known / STEPS).astype(np.float32)
        present = self._present_mean(mean, sources)
        return Summary(
            label=self.classes.index(label) if self.classes else NO_CLASS,
            count=1 << count_bits,
            mean=present,
            variance=variance[sources] * (is_known & ~np.isnan(present)),
            loadings=shares[self._values :],
            level=level,
            slopes=shares[: self._values] * steepest[:, None],
        )

    def _present_mean(self, mean: Float32Array, sources: IndexArray) -> Float32Array:
        """A new column is unknown. A new text or mark of a known column has not occurred.

        Rows without times have an unknown history. With zeros, they would teach no timed question.
        """
        present = np.where(sources >= 0, mean[sources], np.float32(np.nan))
        history = present[len(present) - self.schema.history_width :]
        if not history.any():
            history[:] = np.nan
        for places in self._categories:
            if not np.isnan(present[places]).all():
                present[places] = np.nan_to_num(present[places])
        return present
