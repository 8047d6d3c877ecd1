"""Codecs and rules of other packages: what the engine checks, and what it refuses.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import sys

import msgpack
import numpy as np
import pytest
from attrs import evolve

from gossipfl.cluster.manifest import decode_manifest
from gossipfl.common.plugins import PluginError
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, RemoteProtocolError
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.plugins.checks import check_codec, check_rule
from gossipfl.protocol.compression import Delta
from gossipfl.protocol.compression.plugin import CODECS, PluginCodec, open_codec
from gossipfl.protocol.coordinator.rules import make_rule
from tests.examples.conftest import EXAMPLES
from tests.simulation.cluster import MANIFEST, SteadyCluster, until
from tests.simulation.readings import skewed

LARGEST = (EXAMPLES / "plugin/gossipfl_weather/largest.py").read_text().replace("Largest", "Plugin")
CODED = evolve(MANIFEST, codec="lab-codec/own")
CODEC = """
import numpy as np
from gossipfl.plugins import Codec
class Plugin(Codec):
    def encode(self, x, keep_ratio):
        return {}
    def decode(self, payload):
        return np.frombuffer(payload, "f4")
"""
RULE = """
from gossipfl.plugins import Rule
class Plugin(Rule):
    def combine(self, updates, weights):
        return {}
"""


@pytest.fixture
def codec(offer):
    return lambda code: offer("lab-codec", "gossipfl.codecs", "own", code)


@pytest.mark.parametrize("values", [[], [1], [np.nan] * 6, [np.inf] * 6, [3e38] * 6, [0] * 99])
@pytest.mark.parametrize("rest", [b"", b"x"])
def test_an_invalid_payload_is_the_fault_of_the_peer(codec, values, rest):
    codec(CODEC.format("x.tobytes()"))
    with pytest.raises(RemoteProtocolError, match="lab-codec/own cannot decode"):
        CODED.make_codec().decode(np.array(values, "f4").tobytes() + rest)


async def test_nodes_go_on_after_a_payload_that_fails(codec, autojump_clock, tmp_path, monkeypatch):
    codec(LARGEST)
    cluster = SteadyCluster(tmp_path, skewed(np.random.default_rng(1), 2), manifest=CODED)
    scheme = type(CODED.make_scheme())
    read = scheme.read
    payloads = []

    def read_damaged(self, payload):
        payloads.append(payload)
        return read(self, b"\xff" * 6 if len(payloads) == 5 else payload)

    monkeypatch.setattr(scheme, "read", read_damaged)
    async with cluster.open():
        await cluster.start()
        await until(lambda: len(payloads) > 40, within_s=600)
    assert all(len(each) % sys.modules["lab_codec"].ENTRY.itemsize == 0 for each in payloads)
    events = [event for device in cluster.devices for event in device.events]
    assert any("cannot decode a payload: IndexError" in str(event) for event in events)


def test_huge_values_of_peers_do_not_overflow_the_codec(codec):
    codec(LARGEST)
    own = CODED.make_codec()
    assert isinstance(own, PluginCodec)
    assert own.decode(own.encode(np.full(6, 1e9, "f4"))).values.tolist() == [1e4, 1e4]


@pytest.mark.parametrize(
    ("payload", "remedy"),
    [
        ("x", "must be bytes"),
        ("x[1:].tobytes()", "must return 1000 numbers"),
        ("1 / 0", r"ZeroDivisionError at .*lab_codec.py:6"),
        ("(x + 1).tobytes()", "zeros to zeros"),
        ("(3 * x).tobytes()", "2.00 times the residual"),
    ],
)
def test_the_check_says_what_is_wrong_with_a_codec(codec, payload, remedy):
    codec(CODEC.format(payload))
    with pytest.raises((AssertionError, PluginError), match=remedy):
        check_codec("own")


def test_limits_on_bytes_need_a_codec_that_shrinks(codec):
    codec(CODEC.format("x.tobytes()"))
    with pytest.raises(ConfigError, match="remove the limits on bytes"):
        open_codec(CODECS.load("own"), ((0, 100),), 0.1, np.random.default_rng(0)).check_shrinks()


def test_only_a_manifest_with_a_codec_has_the_field_and_it_opens_without_the_package():
    assert "codec" not in msgpack.unpackb(MANIFEST.body)
    with pytest.raises(PluginError, match="install or update the package lab-codec"):
        decode_manifest(CODED.body).make_scheme()


def test_groups_and_boards_refuse_a_codec(codec, refused, tmp_path, monkeypatch):
    codec(LARGEST)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    create = "cluster", "create", "lab", "--scheme", "own", "--secure-aggregation"
    assert "with a plug-in's codec: masked updates" in refused(*create)
    with pytest.raises(ConfigError, match="with a plug-in's codec: their firmware lacks it"):
        plan_for(CODED, NodeConfig())


def test_a_rule_gets_shortened_updates_and_the_weights_of_its_round(offer):
    offer("lab-rule", "gossipfl.rules", "own", RULE.format("weights @ updates"))
    rule = make_rule("lab-rule/own", 2, np.random.default_rng(0))
    for _ in range(2):
        rule.add(Delta(np.int32([0]), np.float32([4]), 2), 10, 1.0)
        rule.add(Delta(np.int32([1]), np.float32([8]), 2), 30, 0.5)
        assert rule.finish().tolist() == [1, 3]


@pytest.mark.parametrize(
    ("step", "remedy"),
    [
        ("updates[1]", "lab-rule/own has failed: IndexError"),
        ("updates", "100 finite numbers"),
        ("updates[0] + float('nan')", "100 finite numbers"),
        ("-updates[0]", "in their direction"),
    ],
)
def test_the_check_says_what_is_wrong_with_a_rule(offer, step, remedy):
    offer("lab-rule", "gossipfl.rules", "own", RULE.format(step))
    with pytest.raises((AssertionError, PluginError), match=remedy):
        check_rule("own")


@pytest.mark.parametrize(
    ("flags", "remedy"),
    [
        ("--rule median --trust open", "--trust open cannot be combined with --scheme plain"),
        ("--rule median --with-seed", "--trust open"),
        ("--rule lab/own --with-seed", "install or update the package lab"),
    ],
)
def test_a_swarm_refuses_a_rule_that_cannot_run(refused, flags, remedy):
    assert remedy in refused("swarm", "2", *flags.split())
