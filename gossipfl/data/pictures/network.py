"""Runs the pretrained network, the fixed feature extractor for pictures, in ONNX Runtime."""

from functools import cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.common.onnx_runtime import import_runtime
from gossipfl.data.pictures.decoding import NEEDS_EXTRA, Picture
from gossipfl.data.pictures.graph import FEATURES, INPUT, MAPS, OUTPUT, STRIDES, network_file
from gossipfl.data.pictures.weights import WEIGHTS_SHA256, load_weights
from gossipfl.errors import ConfigError

__all__ = ["FEATURES", "WEIGHTS_SHA256", "Network", "open_network"]

ERRORS_ONLY: Final = 3


class Network:
    """Takes pictures whose height and width are multiples of 32. Threads can share it."""

    def __init__(self) -> None:
        try:
            runtime = import_runtime()
        except ImportError:
            raise ConfigError(NEEDS_EXTRA) from None
        options = runtime.SessionOptions()
        options.intra_op_num_threads = options.inter_op_num_threads = 1
        # Without the arena, results that the caller keeps lie between the large buffers of each
        # run. The heap then fragments, and can grow by a megabyte with each picture.
        options.enable_cpu_mem_arena = True
        options.log_severity_level = ERRORS_ONLY
        self._session = runtime.InferenceSession(
            network_file(load_weights()), options, providers=["CPUExecutionProvider"]
        )

    def features(self, picture: Picture) -> Float32Array:
        """The features f32[1600] of one picture."""
        return np.asarray(self._run(picture[None], OUTPUT)[0][0])

    def features_and_map(self, picture: Picture, number: int) -> tuple[Float32Array, Float32Array]:
        """`features` and one of the `batch_maps`, in the time of one."""
        features, found = self._run(picture[None], OUTPUT, MAPS[number])
        return features[0], found[0].transpose(1, 2, 0)

    def batch_maps(self, pictures: Picture) -> tuple[Float32Array, ...]:
        """f32[n, height / stride, width / stride, channels] for `graph.STRIDES` and `CHANNELS`."""
        return tuple(each.transpose(0, 2, 3, 1) for each in self._run(pictures, *MAPS))

    def _run(self, pictures: Picture, *outputs: str) -> list[Float32Array]:
        sides = pictures.shape[1:3]
        step = STRIDES[-1]
        is_rgb = pictures.dtype == np.uint8 and pictures.shape[3:] == (3,)
        if not is_rgb or any(side % step or not side for side in sides):
            raise ValueError(f"the network takes u8[h, w, 3], with multiples of {step} as sides")
        # Copies leave all of the arena to the next run.
        return [np.array(output) for output in self._session.run(outputs, {INPUT: pictures})]


@cache
def open_network() -> Network:
    """The network of this process. The first call on a device downloads the weights, and blocks.

    Raises ConfigError if the packages or the weights are missing.
    """
    return Network()
