"""The cache does not change what a codec returns."""

import numpy as np
import pytest

from gossipfl.errors import RemoteProtocolError
from gossipfl.lab.simulation.caching_codec import REMEMBERED_MAX, CachingCodec
from gossipfl.protocol.compression import SparseCodec


def test_the_cache_decodes_like_its_codec():
    plain = SparseCodec(50, ((0, 50),), keep_ratio=0.1)
    codec, rng, payloads = CachingCodec(plain), np.random.default_rng(0), []
    for _ in range(REMEMBERED_MAX + 20):
        payload = codec.encode(rng.normal(size=50).astype("f4"))
        assert codec.decode(payload) is codec.decode(payload)
        payloads.append(payload)
    for payload in payloads:
        assert codec.decode(payload) == plain.decode(payload)
    assert (codec.size, codec.payload_max) == (50, plain.payload_max)


def test_the_cache_refuses_invalid_payloads():
    codec = CachingCodec(SparseCodec(50, ((0, 50),)))
    for _ in range(2):
        with pytest.raises(RemoteProtocolError):
            codec.decode(b"\xff\xff\xff")
