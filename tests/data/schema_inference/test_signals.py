"""Fast signals in tables and arrays."""

import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.common.options import read_options
from gossipfl.data.dataset import check_trainable
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.store.examples import GrowingFile
from gossipfl.data.store.recent import read_recent
from gossipfl.errors import ConfigError, DataError, OptionError
from gossipfl.offline_training.run import train_baseline
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.operator.releases.fitting import fitted
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.predictions import Stream, predict_stream
from gossipfl.tasks.reading import propose_schema, read, read_inputs
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

TONES = {"low": 30, "high": 70}
EPOCH_S = 1.75e9


def waves(rate=1000, seconds=2.05, seed=0):
    """Samples and labels: two runs of each tone."""
    rng, times = np.random.default_rng(seed), np.arange(int(seconds * rate)) / rate
    parts = [np.sin(2 * np.pi * hz * times + rng.uniform(0, 6)) for hz in 2 * [*TONES.values()]]
    samples = np.concatenate(parts) + 0.02 * rng.normal(size=4 * len(times))
    return samples.round(3), np.repeat(2 * [*TONES], len(times))


def write(path, **columns):
    rows = zip(*(np.asarray(each).tolist() for each in columns.values()), strict=True)
    path.write_text("".join(",".join(map(str, row)) + "\n" for row in (columns, *rows)))
    return path


def timed(path, rate=1000, seed=0):
    samples, labels = waves(rate, seed=seed)
    return write(path, time=EPOCH_S + np.arange(len(samples)) / rate, a=samples, state=labels)


def proposed(path, **options):
    spec = read_options(ModelSpec, {"target": "state", **options})
    choices = spec.choices()
    if choices.front_end == "auto":
        choices = attrs.evolve(choices, front_end="auto small")  # which is faster
    return propose_schema(path, spec.target, spec.windowing(), choices, spec.format)


@pytest.fixture(scope="module")
def table(tmp_path_factory):
    return timed(tmp_path_factory.mktemp("signals") / "tones.csv")


@pytest.fixture(scope="module")
def model(table):
    return gossipfl.train(table, target="state", front_end="small")


def jitter(rows):
    return np.random.default_rng(0).uniform(-0.7, 0.7, len(rows))


CLOCKS = {
    "seconds": ("time", lambda rows: rows / 1000),
    "restarts": ("time", lambda rows: rows % 2050 / 1000),
    "t": ("t", lambda rows: rows / 1000),
    "milliseconds": ("time_ms", lambda rows: rows),
    "jitter": ("time (µs)", lambda rows: (1000 * (5 + rows + jitter(rows))).astype(int)),
    "micros": ("micros", lambda rows: 1000 * rows),
    "no unit": ("timestamp", lambda rows: 49_000_000_000_000 + 1_000_000 * rows),
    "unix milliseconds in bursts": ("timestamp", lambda rows: int(1e3 * EPOCH_S) + rows // 20 * 20),
    "whole seconds": (
        "time",
        lambda rows: np.datetime_as_string((int(EPOCH_S) + rows // 1000).astype("M8[s]")),
    ),
    "a pause": ("time", lambda rows: rows / 1000 + 500 * (rows >= 2050)),
}


@pytest.mark.parametrize(("name", "clock"), CLOCKS.values(), ids=CLOCKS)
def test_the_rate_follows_from_inexact_times_and_no_row_moves(tmp_path, name, clock):
    samples, labels = waves()
    times = {name: clock(np.arange(len(samples)))}
    found = proposed(write(tmp_path / "a.csv", **times, a=samples, state=labels))
    assert (found.schema.rate_hz, found.schema.columns) == (1000, ("a",))
    assert found.schema.windowing.length == 128
    assert "1,000 Hz" in found.notes[0]
    assert found.examples.timeline.starts.tolist() == [0, 2050, 4100, 6150]
    assert np.allclose(found.examples.timeline.table.column("a").values, samples)


def test_without_times_long_runs_of_oscillating_columns_are_a_signal(tmp_path):
    samples, labels = waves()
    path = write(tmp_path / "a.csv", a=samples, state=labels)
    assert proposed(path).schema.extractor is not None
    assert "--rate" in proposed(path).notes[2]
    assert proposed(path, rate=250).schema.rate_hz == 250


def test_other_tables_keep_their_rows(tmp_path):
    samples, labels = waves()
    noise, rows = np.random.default_rng(0).normal(size=len(samples)), np.arange(len(samples))
    tables = [
        {"a": noise, "state": labels},  # sorted by class
        {"time": EPOCH_S + 60 * rows, "a": samples, "state": labels},
        {"temp": samples + 3 * (labels == "low"), "state": labels},  # a daily rhythm
        {"time": rows / 1000, "a": samples, "state": noise},  # the target changes in each row
    ]
    for columns in tables:
        schema = proposed(write(tmp_path / "a.csv", **columns)).schema
        assert (schema.windowing.length, schema.is_signal) == (1, False)


def test_options_for_a_model_of_single_rows_keep_them(table):
    found = proposed(table, hidden=8)
    assert found.schema.windowing.length == 1
    assert "--window 128" in found.hints[-1]
    assert proposed(table, window=1).schema.windowing.length == 1
    assert proposed(table, window=100, hidden=8).schema.extractor is None


def test_machines_that_take_turns_get_windows_of_their_own(tmp_path):
    samples, labels = waves()
    both = {"time": np.arange(2 * len(samples)) // 2 / 1000, "machine": len(samples) * [7, 8]}
    mixed = np.stack([samples, samples + 100], 1).ravel()
    found = proposed(write(tmp_path / "a.csv", **both, a=mixed, state=labels.repeat(2)))
    assert (found.schema.rate_hz, found.schema.columns) == (1000, ("a",))
    assert np.allclose(found.examples.dataset.features[:, 0] > 10, found.examples.groups == 8)


@pytest.mark.parametrize("rate", [500, 2500])
def test_a_table_of_another_rate_is_resampled(model, tmp_path, rate):
    path, schema = timed(tmp_path / "b.csv", rate, seed=1), model.trained.manifest.schema
    rows = read(path, schema=schema)
    assert (len(rows), model.trained.judge(rows).accuracy) == (64, 1)
    assert f"has {rate} Hz" in rows.notes[0]
    assert f"has {rate} Hz" in read_inputs(path, schema, PLAIN, None).notes[0]


def test_a_much_slower_table_is_refused_unless_its_rate_is_named(model, tmp_path):
    path, schema = timed(tmp_path / "b.csv", 100), model.trained.manifest.schema
    with pytest.raises(DataError, match=r"100 rows a second.*--rate"):
        read(path, schema=schema)
    assert len(read(path, schema=schema, given=FileFormat(rate=1000))) == 4


@pytest.mark.parametrize("rate", [1000, 2000])
def test_a_stream_and_a_growing_file_have_the_windows_of_the_whole_file(model, tmp_path, rate):
    path, schema = timed(tmp_path / "b.csv", rate), model.trained.manifest.schema
    lines, whole = path.read_text().splitlines(keepends=True), read(path, schema=schema)
    inputs = read_inputs(path, schema, PLAIN, None)
    batches = [*predict_stream(model.trained, Stream(iter(lines), "-"), PLAIN, lambda _: None)]
    assert [int(each.lines[0]) for each in batches] == inputs.lines.tolist()
    outputs = np.concatenate([each.outputs for each in batches])
    assert np.allclose(outputs, model.trained.outputs(inputs.values), atol=1e-3)
    path.write_text("".join(lines[:3000]))
    file = GrowingFile(path, task_of(schema).builder)
    parts = [file.read(path.stat().st_size)]
    for end in range(3700, len(lines) + 700, 700):
        path.write_text("".join(lines[:end]))
        parts += filter(None, [file.read_on()])
    assert np.allclose(np.concatenate([each.dataset.features for each in parts]), whole.features)


def test_live_predictions_have_the_same_windows_at_each_look(model, table, tmp_path):
    lines, path = table.read_text().splitlines(keepends=True), tmp_path / "b.csv"
    builder, looks = task_of(model.trained.manifest.schema).builder, []
    for end in (7000, 7333):
        path.write_text("".join(lines[:end]))
        looks.append(read_recent(path, builder, PLAIN, None).times)
    assert np.allclose(np.diff(looks[1]), 0.128, atol=0.002)
    assert {*looks[1][looks[1] <= looks[0][-1]]} <= {*looks[0]}


def test_a_channel_with_another_unit_is_named(model, table):
    windows = gossipfl.read(table, "state").features
    assert windows.shape == (64, 128)
    assert {*model.unusual(windows)} == {""}
    with pytest.warns(UserWarning, match="in the same unit"):
        assert {*model.unusual(1000 * windows)} == {"a"}


def test_values_are_learnt_from_windows(tmp_path):
    samples, labels = waves()
    speeds = np.where(labels == "low", 30.5, 70.5)
    path = write(tmp_path / "a.csv", time=np.arange(len(samples)) / 1000, a=samples, hz=speeds)
    model = gossipfl.train(path, target="hz", front_end="small")
    assert np.allclose(model.predict(samples[:256]), [30.5, 30.5], atol=3)


def test_a_long_array_is_cut_into_windows(tmp_path):
    samples, labels = waves()
    np.savez(tmp_path / "a.npz", X=samples, y=labels, rate=1000)
    np.savez(tmp_path / "b.npz", X=samples, y=labels, rate=2000)
    model = gossipfl.train(tmp_path / "a.npz", front_end="small")
    assert model.predict(samples[2050:2400]).tolist() == ["high", "high"]
    assert model.rows(samples[2050:2400]).tolist() == [127, 255]
    with pytest.raises(DataError, match="2000 rows a second"):
        model.predict(tmp_path / "b.npz")


def test_windows_can_have_their_channels_first():
    samples, labels = waves(seconds=2)
    windows = np.stack([samples, samples**2], 1).reshape(-1, 100, 2)
    turned, labels = windows.transpose(0, 2, 1), labels[::100]
    one, other = (gossipfl.train((each, labels), front_end="small") for each in (windows, turned))
    assert one.trained.manifest == other.trained.manifest
    assert np.array_equal(one.probabilities(turned), other.probabilities(windows))


def test_whole_signals_get_the_feature_extractor_in_tables_and_a_hint_in_arrays(tmp_path):
    samples, labels = waves(seconds=2)
    columns = {f"x{i}": each for i, each in enumerate(samples.reshape(-1, 100).T)}
    path = write(tmp_path / "a.csv", state=labels[::100], **columns)
    with pytest.warns(UserWarning, match="--front-end full"):
        gossipfl.train((samples.reshape(-1, 100), labels[::100]), epochs=1)
    assert gossipfl.train(path, target="state").trained.manifest.schema.extractor
    assert gossipfl.train(path, target="state", front_end="small").evaluate(path).accuracy == 1


def manifest_like(path, cluster=None, **options):
    spec = read_options(ModelSpec, {"target": "state", **options})
    return make_manifest("pumps", spec, cluster or ClusterSpec(), like=path)


def test_only_a_model_with_the_feature_extractor_of_the_cluster_is_released(model, table, tmp_path):
    same = fitted(model.trained, manifest_like(table, front_end="small"))
    assert np.allclose(same, model.trained.parameters)
    with pytest.raises(ConfigError, match="measured on other data"):
        fitted(model.trained, manifest_like(timed(tmp_path / "b.csv", seed=1), front_end="small"))


def test_private_clusters_scale_the_features_by_the_example(table):
    private = ClusterSpec(privacy="epsilon=3")
    assert manifest_like(table, private).schema.extractor.form == "small"
    full = manifest_like(table, private, front_end="full")
    assert full.standardise == "example"
    assert len(full.body) < 50_000


def test_validation_keeps_whole_people_apart(tmp_path):
    samples, labels = (np.tile(each, 3) for each in waves(seconds=0.6))
    people = np.repeat([4, 5, 6], len(samples) // 3)
    path = write(tmp_path / "a.csv", subject=people, a=samples, state=labels)
    np.savez(tmp_path / "a.npz", X=samples, y=labels, group=people)
    for data, target in ((path, "state"), (tmp_path / "a.npz", "y")):
        spec = read_options(TrainSpec, {"target": target, "rate": 1000, "front_end": "small"})
        manifest, given = spec.begin(data)
        held = train_baseline(manifest, data, spec.plan(manifest), given).held
        assert len(held) == len(read(data, schema=manifest.schema)) / 3
        assert len({*held.groups}) == 1


def test_a_class_with_short_recordings_shortens_the_window_or_is_named(tmp_path):
    samples, labels = waves()
    for rows, length in ((70, 64), (30, 64)):
        states = np.where(np.arange(len(labels)) < rows, "knock", labels)
        found = proposed(write(tmp_path / "a.csv", a=samples, state=states), rate=1000)
        assert found.schema.windowing.length == length
        assert any("knock" in each for each in found.hints) == (rows < length)


def test_only_a_constant_channel_is_reported_as_constant(model, table):
    schema = model.trained.manifest.schema
    rows = read(table, schema=schema)
    rows.features[:, -1] = 0
    assert not check_trainable(rows, channels=schema.extractor_channels)
    still = rows.with_features(schema.features_of(np.ones((len(rows), 128), "f4")), rows.columns)
    assert "constant here: a;" in check_trainable(still, channels=schema.extractor_channels)[0]


def test_a_feature_extractor_needs_a_file():
    with pytest.raises(OptionError, match="--like"):
        make_manifest("a", ModelSpec(front_end="small", window=128), like=None, features=3)
