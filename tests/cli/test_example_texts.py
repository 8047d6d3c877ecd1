"""The texts of an operator's file or model reach the members only under opaque names."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.cli.support.devices import Devices
from gossipfl.config import build_config
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.data.format import PLAIN
from gossipfl.exports.model_files import read_model_file
from gossipfl.node.offering import Offering
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from gossipfl.operator.releases.fitting import fitted
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.environment import run_inline
from gossipfl.tasks.registry import task_of

CREATE = "cluster", "create", "saws"
DEFINE = "cluster", "define", "--no-mdns", "--yes", "--now"
TARGET = "--target", "power"


def write(path: Path, *stocks: str) -> str:
    rng = np.random.default_rng(0)
    lines = ["stock,speed,power"]
    for place in rng.integers(len(stocks), size=200):
        speed = rng.uniform(1, 5)
        lines.append(f"{stocks[place]},{speed:.2f},{10 * place + speed + rng.normal():.2f}")
    path.write_text("\n".join([*lines, ""]))
    return str(path)


@pytest.fixture
def rows(tmp_path) -> str:
    return write(tmp_path / "rows.csv", "steel", "brass")


def stocks() -> list[str]:
    """Those of the cluster's model, with "?" for each opaque name."""
    rule = Operator(find_cluster(None)).manifest.schema.named_rules.get("stock")
    return [] if rule is None else ["?" if is_opaque(text) else text for text in rule.values]


@pytest.mark.parametrize("is_drafted", [False, True])
@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ((), ["?", "?"]),
        (("--use-column", "stock"), ["brass", "steel"]),
        (("--privacy", "epsilon=3"), []),
        (("--privacy", "epsilon=3", "--use-column", "stock"), ["brass", "steel"]),
    ],
)
def test_an_example_file_discloses_only_named_texts(ok, rows, is_drafted, flags, expected):
    if is_drafted:
        ok(*CREATE, *TARGET)
        ok(*DEFINE, "--like", rows, *flags)
    else:
        ok(*CREATE, *TARGET, "--like", rows, *flags)
    assert stocks() == expected


def test_a_second_file_adds_only_its_new_texts(ok, rows, tmp_path):
    ok(*CREATE, *TARGET, "--like", rows)
    before = Operator(find_cluster(None)).manifest.schema.row_names
    assert "Nothing changes" in ok(*DEFINE, "--like", rows)
    other = write(tmp_path / "other.csv", "Steel", "larch")
    assert "adds 1 hidden text to stock" in ok(*DEFINE, "--like", other)
    assert stocks() == ["?"] * 3
    assert Operator(find_cluster(None)).manifest.schema.row_names[:2] == before[:2]


def test_the_classes_of_an_example_file_stay_plain(ok, rows):
    ok(*CREATE, *TARGET)
    ok(*DEFINE, "--like", rows, "--target", "stock")
    assert Operator(find_cluster(None)).manifest.schema.classes == ("brass", "steel")


def test_the_devices_are_asked_for_the_classes_of_a_new_target(ok, rows, monkeypatch):
    ok(*CREATE, *TARGET)
    operator = Operator(find_cluster(None))
    operator.admit("saw", DeviceKey(bytes(range(32))).public, ("peer",))
    offering = Offering(build_config({"data": rows}, "test"), {})

    def offers(_, targets=()):
        encoded = partial(offering.encoded, run_inline, operator.text_key, targets=targets)
        return {"saw": trio.run(encoded)}

    monkeypatch.setattr(Devices, "offers", offers)
    monkeypatch.setattr(Devices, "deliver", lambda *_: [])
    ok(*DEFINE, "--target", "stock")
    assert operator.manifest.schema.classes == ("brass", "steel")


def test_a_trained_model_has_plain_texts_and_suits_a_cluster_that_hides_them(
    run, ok, rows, tmp_path
):
    path = tmp_path / "saw.model"
    run("train", "--data", rows, *TARGET, "--epochs", "2", "--output", str(path))
    model = read_model_file(path)
    assert model.manifest.schema.row_names[:2] == ("stock=brass", "stock=steel")
    ok(*CREATE, "--start", str(path))
    assert stocks() == ["?", "?"]
    cluster = Operator(find_cluster(None)).manifest
    np.testing.assert_allclose(fitted(model, cluster), cluster.start.vector, atol=1e-5)
    plain, hidden = (
        task_of(each.schema).builder.read(Path(rows), PLAIN) for each in (model.manifest, cluster)
    )
    assert np.array_equal(plain.features, hidden.features)
