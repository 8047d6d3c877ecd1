"""Whole nodes answer with their own models, and say what the cluster gains them.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

import attrs
import numpy as np
import pytest
import trio
import trio.testing

from gossipfl.api.model import Model
from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.cli.status import _facts
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.exports.export import export_model
from gossipfl.exports.model_files import decode_trained, read_model_file
from gossipfl.fleet.metrics import write_metrics
from gossipfl.fleet.status import NodeStatus
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.node.model_loading import answered_model
from gossipfl.operator.releases.fitting import fitted
from gossipfl.runtime.status_socket import read_answer
from tests.simulation.cluster import MANIFEST, Cluster, SteadyCluster, until
from tests.simulation.readings import clouds
from tests.simulation.test_private import PRIVATE
from tests.simulation.test_releases import users

COLUMNS = tuple("abcdefgh")
TARGET = "return [K]"
HEATING = attrs.evolve(
    MANIFEST,
    schema=Schema(columns=COLUMNS, target=TARGET),
    standardise="feature",
    layers=perceptron((32,)),
    training=TrainingSettings(learning_rate=0.1, batch_size=32, local_steps=10, clip_norm=1.0),
    keep_ratio=0.2,
)


def station(rng, rows, slope=0.0) -> Dataset:
    """All stations share a curve. The slope in the last column is the station's own."""
    features = rng.normal(size=(rows, len(COLUMNS))).astype(np.float32)
    curve = np.abs(features[:, :6]).sum(1) - 5
    targets = curve + slope * features[:, -1] + rng.normal(0, 0.1, rows)
    return Dataset(
        features=features, targets=np.float32(targets)[:, None], columns=COLUMNS, source=""
    )


def cluster_of(tmp_path, rows, **options) -> Cluster:
    return SteadyCluster(tmp_path, rows, **{"manifest": HEATING, "validation": 0.1} | options)


def model_of(device, **options):
    return answered_model(device.running.report_model(), device.manifest, **options)


def error(model, test) -> float:
    return float(np.sqrt(np.square(model.outputs(test.features) - test.targets).mean()))


def facts(device) -> dict[str, str]:
    return dict(_facts(read_answer(NodeStatus, device.status())))


@pytest.mark.smoke
async def test_devices_that_differ_answer_with_their_own_models(autojump_clock, tmp_path, rng):
    slopes = -1, 1
    cluster = cluster_of(tmp_path, [station(rng, 1000, slope) for slope in slopes])
    async with cluster.open():
        await cluster.start()
        await trio.sleep(90)
        for device, slope in zip(cluster.devices, slopes, strict=True):
            test = station(rng, 1000, slope)
            own = error(model_of(device), test)
            assert own < 0.3 < 0.8 < error(model_of(device, shared=True), test)
            assert device.status()["error"] == pytest.approx(own, rel=0.3)


async def test_status_viewer_and_metrics_say_the_gain(autojump_clock, tmp_path, rng, capsys):
    rows = [station(rng, 3000), station(rng, 3000), station(rng, 100), station(rng, 10)]
    cluster = cluster_of(tmp_path, rows, validation=0.4)
    *_, small, tiny = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(200)
        gain = small.status()["gain"]
        assert gain["together"] < gain["alone"] / 2
        assert facts(small)["gain"].endswith(f"K with the cluster, {gain['alone']:#.3g} K alone)")
        assert facts(tiny)["gain"].startswith("too few rows to tell")
        async with cluster.watch(small) as viewer:
            await until(lambda: sum(bool(d.gain) for d in viewer.view().devices) == 4, within_s=60)
            view = viewer.view()
    print_fleet(view)
    assert "less error than alone on" in capsys.readouterr().out
    labels = f'node="{small.name}",cluster="simulated"'
    assert f'gossipfl_gain_rows{{{labels},verdict="gain"}} {gain["rows"]}' in write_metrics(view)


async def test_the_own_model_follows_a_drift_of_its_device(autojump_clock, tmp_path, rng):
    rows = [station(rng, 600, slope) for slope in (0, -1)]
    cluster = cluster_of(tmp_path, rows, newest_rows=500)
    device = cluster.devices[1]
    test = station(rng, 500, 1)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert error(model_of(device), test) > 1.5
        inputs = device.running.jobs[0].training.inputs
        await inputs.add(Arrival(station(rng, 700, 1)), "later.csv")
        await until(lambda: error(model_of(device), test) < 0.7, within_s=200)


async def test_a_lone_node_claims_no_gain(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, [station(rng, 400)])
    async with cluster.open():
        await cluster.start()
        await trio.sleep(90)
        assert model_of(cluster.devices[0]).shared is not None
        assert cluster.devices[0].status()["gain"] is None


def test_own_models_change_nothing_that_is_sent(tmp_path, rng, monkeypatch):
    # Tasks run in a fixed order. One more task of the own model would shift a random one.
    monkeypatch.setattr("trio._core._run._r.shuffle", lambda _: None)
    rows = [station(rng, 200, slope) for slope in (-1, 1)]

    async def sent(adapts):
        cluster = cluster_of(tmp_path / str(adapts), rows, own_offsets=adapts)
        device = cluster.devices[0]
        async with cluster.open():
            await cluster.start()
            await trio.sleep(70)
            assert (model_of(device).shared is not None) == adapts
            assert device.status()["gain"] is not None
            return device.status()["sent_bytes"], device.parameters().tobytes()

    def run(adapts):
        return trio.run(sent, adapts, clock=trio.testing.MockClock(autojump_threshold=0))

    assert run(True) == run(False)


async def test_the_own_model_survives_a_power_cut(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, [station(rng, 600, slope) for slope in (-1, 1)])
    device = cluster.devices[1]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(150)
        await cluster.cut_power()
        await cluster.start(device)
        assert error(model_of(device), station(rng, 500, 1)) < 0.4


async def test_a_file_has_the_own_model_and_releases_the_shared_one(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, [station(rng, 300, slope) for slope in (-1, 1)])
    device = cluster.devices[0]
    features = station(rng, 20).features
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        own = model_of(device)
        shared = model_of(device, shared=True)
        stored = decode_trained(own.encode())
        np.testing.assert_array_equal(stored.outputs(features), own.outputs(features))
        released = fitted(stored, HEATING)
        np.testing.assert_allclose(released, shared.parameters, atol=1e-6)
        await device.running.take_release(
            cluster.release(1, released, Plan(stages=(0.5, 1.0), judge_s=20, tolerance=1000))
        )
        await until(lambda: users(cluster), within_s=30)
        np.testing.assert_allclose(model_of(users(cluster)[0]).parameters, released, atol=0.05)


async def test_exports_of_a_private_cluster_stay_covered_unless_asked(
    autojump_clock, tmp_path, rng
):
    odd = clouds(rng, 200)
    odd = attrs.evolve(odd, targets=1 - odd.targets)
    cluster = cluster_of(tmp_path, [clouds(rng, 2000), odd], manifest=PRIVATE, validation=0.3)
    device = cluster.devices[1]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(100)
        own = model_of(device)
        shared = model_of(device, shared=True)
        assert device.status()["gain"] is not None
        async with cluster.watch(device) as viewer:
            await until(
                lambda: sum(bool(d.rounds) for d in viewer.view().devices) == 2, within_s=60
            )
            assert [each.gain for each in viewer.view().devices] == [None, None]
    assert own.judge(odd).score > 0.8 > 0.3 > shared.judge(odd).score
    assert own.encode() == shared.encode()
    path = tmp_path / "exported.model"
    assert "privacy covers" in export_model(own, path)[-1]
    assert path.read_bytes() == shared.encode()
    with pytest.warns(UserWarning, match="the file has the shared model"):
        Model(own).save(path)
    assert "does not cover" in export_model(own, path, own=True)[-1]
    assert read_model_file(path).judge(odd).score > 0.8
