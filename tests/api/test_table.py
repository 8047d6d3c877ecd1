"""`gossipfl.read` shows a file as models see it."""

import numpy as np
import pytest

import gossipfl
from gossipfl.errors import ConfigError, DataError


@pytest.fixture
def rooms(tmp_path):
    path = tmp_path / "rooms.csv"
    lines = ["time;celsius;window"]
    cells = ["19,5;closed", "20,25;closed", ";open", "18;open"] * 5
    lines += [f"2025-03-01 12:{i:02};{cell}" for i, cell in enumerate(cells)]
    path.write_text("\n".join(lines))
    return path


def test_columns_are_arrays_of_their_kind(rooms):
    found = gossipfl.read(rooms)
    assert found.kinds == {"time": "a time", "celsius": "number", "window": "flag"}
    assert found.columns["time"][0] == np.datetime64("2025-03-01T12:00")
    np.testing.assert_equal(found.columns["celsius"][:3], [19.5, 20.25, np.nan])
    assert found.columns["window"][:3].tolist() == ["closed", "closed", "open"]
    with pytest.raises(DataError, match="name the column to predict"):
        found.features  # noqa: B018


def test_a_target_shows_what_a_model_learns_from(rooms):
    found = gossipfl.read(rooms, target="window")
    assert found.classes == ("closed", "open")
    assert found.targets[:3].tolist() == ["closed", "closed", "open"]
    assert found.features.shape == (len(found.targets), len(found.inputs))
    assert np.isfinite(found.features).all()
    from_arrays = gossipfl.train((found.features, found.targets), epochs=2, seed=1)
    from_file = gossipfl.train(rooms, target="window", epochs=2, seed=1)
    assert (
        from_arrays.predict(found.features).tolist() == from_file.predict(found.features).tolist()
    )


def test_values_and_options_are_those_of_the_command(rooms):
    found = gossipfl.read(rooms, target="celsius", window=2, stride=1)
    assert found.targets.dtype == np.float32
    assert found.features.shape[1] == 2 * len(found.inputs)
    with pytest.raises(ConfigError, match="did you mean separator"):
        gossipfl.read(rooms, seperator=";")


def test_archives_have_their_target(tmp_path):
    np.savez(tmp_path / "a.npz", X=np.eye(4), y=[0, 1, 0, 1])
    found = gossipfl.read(tmp_path / "a.npz")
    assert found.targets.tolist() == ["0", "1", "0", "1"]
    assert found.columns["x1"].tolist() == [0, 1, 0, 0]
