"""Programs that pass the cluster's features by position work with a local model."""

import numpy as np
import pytest
import trio
from attrs import evolve

import gossipfl
from gossipfl.api.model import Model
from gossipfl.exports.export import export_model
from gossipfl.node.model_loading import with_known_format
from tests.simulation.drafted import Drafted
from tests.simulation.local_logs import call, without_mode
from tests.simulation.test_one_answer import (
    PROTECTIONS,
    STATES,
    VALUES,
    floods,
    join,
    model_of,
    readings,
)

onnxruntime = pytest.importorskip("onnxruntime")
pd = pytest.importorskip("pandas")
pytestmark = pytest.mark.filterwarnings("ignore:.* (is missing, so|without a value)")


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


async def learn(cluster, log, theirs, own, protection=PROTECTIONS[1], lessons=()):
    """Returns the device's model from a file, and the cluster's schema as it shows it."""
    data = log.write(cluster.folder / "first.csv", rows=600, salt=1, change=theirs)
    first = cluster.found_by("first", data=data, target="power", interval_s=5.0, **protection)
    data = log.write(cluster.folder / "own.csv", change=own)
    device = cluster.admit("device", data=data, interval_s=5.0)
    async with cluster.open():
        await trio.sleep(10)
        if not protection:
            await cluster.stop(first)  # it would add what the device has
        if lessons:
            await call(device, "learn", lessons)
        await trio.sleep(30 if protection else 100)
        answering = with_known_format(model_of(device), device.home, device.home.path, "")
        export_model(answering, cluster.folder / "own.model", own=True)
        model = gossipfl.load(cluster.folder / "own.model")
        return model, device.agent.context.agreement.schema.readable(model.trained.known.texts)


def run_export(model, folder, features, lacking):
    for ending in ("h", "npz", "py", "onnx"):
        with pytest.warns(UserWarning, match=f"lacks {lacking}; .* export to own.local.{ending}"):
            model.export(folder / f"own.{ending}")
    session = onnxruntime.InferenceSession(folder / "own.onnx")
    return session.run(None, {"features": np.asarray(features, np.float32)})[0]


async def test_a_further_text_shifts_no_position(autojump_clock, cluster):
    def change(row):
        return {"mode": row["mode"].replace("boost", "idle")} | without_mode(row)

    lessons = [{"readings": row | {"mode": "boost"}, "value": 80} for row in readings(VALUES)]
    model, schema = await learn(cluster, VALUES, change, change, {}, lessons)
    assert model.inputs[: schema.width] != schema.names
    rows = [row for row in readings(VALUES) if row["mode"] != "boost"]
    frame = pd.DataFrame([row | {f"mode={row['mode']}": 1} for row in rows])
    frame = frame.reindex(columns=schema.names).fillna(0)
    same = pytest.approx(model.predict(rows), rel=1e-4)
    assert model.predict(frame.to_numpy()) == same
    assert model.predict(frame) == same
    lasting = pytest.approx(gossipfl.Model(model.trained.faded()).predict(rows), rel=1e-4)
    assert run_export(model, cluster.folder, frame, "mode=boost").ravel() == lasting


@pytest.mark.parametrize(
    ("column", "protection"), [("mode", PROTECTIONS[0]), ("speed", PROTECTIONS[1])]
)
async def test_an_export_estimates_a_local_column(autojump_clock, cluster, rng, protection, column):
    def own(row):
        speed = round(100 + 7 * row["flow"] + rng.normal(0, 2), 2)
        return row if column == "mode" else row | {"speed": speed}

    log = evolve(VALUES, has_modes=column == "mode")
    model, schema = await learn(cluster, log, without_mode, own, protection)
    rows = [*map(without_mode, readings(log, 100))]
    features = [[row[name] for name in schema.names] for row in rows]
    by_name = model.predict(rows)
    assert model.predict(features) == pytest.approx(by_name)
    exported = run_export(model, cluster.folder, features, column).ravel()
    assert exported == pytest.approx(by_name, abs=0.3)  # the noise is 1


async def test_a_local_class_adds_no_output(autojump_clock, cluster):
    model, schema = await learn(cluster, STATES, without_mode, without_mode, lessons=floods(20))
    features = [[row[name] for name in schema.names] for row in readings(STATES)]
    known = model.probabilities(features)[:, :-1]
    exported = run_export(model, cluster.folder, features, "the class flooded")
    assert exported == pytest.approx(known / known.sum(1, keepdims=True), abs=1e-4)


async def test_a_question_about_labels_stops_neither_arrays_nor_exports(autojump_clock, cluster):
    device = join(cluster, STATES)
    data = device.config.data
    for label, other in {",ok": ",gut", ",worn": ",alt", ",dry": ",leer"}.items():
        data.write_text(data.read_text().replace(label, other))
    pd.read_csv(data)[["time", "pressure", "flow", "power"]].to_csv(data, index=False)
    async with cluster.open():
        await trio.sleep(40)
        assert not device.status()["learns_alone"]
        own = Model(model_of(device))
        shared = Model(model_of(device, shared=True))
    features = [[row[name] for name in shared.inputs] for row in readings(STATES)]
    assert [*own.predict(features)] == [*own.predict(readings(STATES))]
    assert own.classes == shared.classes
    export_model(own.trained, cluster.folder / "own.onnx")
    session = onnxruntime.InferenceSession(cluster.folder / "own.onnx")
    exported = session.run(None, {"features": np.asarray(features, np.float32)})[0]
    assert exported == pytest.approx(shared.probabilities(features), abs=1e-4)


async def test_a_question_about_an_input_and_labels_exports_the_shared_model(
    autojump_clock, cluster
):
    device = join(cluster, STATES)
    frame = pd.read_csv(device.config.data).rename(columns={"flow": "flow_in"})
    frame["power"] = frame["power"].map({"ok": "gut", "worn": "alt", "dry": "leer"})
    frame.to_csv(device.config.data, index=False)
    async with cluster.open():
        await trio.sleep(40)
        assert device.status()["learns_alone"]
        own = model_of(device)
        shared = Model(model_of(device, shared=True))
    assert export_model(own, cluster.folder / "own.onnx")[-1].startswith("it is the cluster's")
    features = [[row[name] for name in shared.inputs] for row in readings(STATES)]
    session = onnxruntime.InferenceSession(cluster.folder / "own.onnx")
    exported = session.run(None, {"features": np.asarray(features, np.float32)})[0]
    assert exported == pytest.approx(shared.probabilities(features), abs=1e-4)
