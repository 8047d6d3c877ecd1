"""The commands take folders of pictures without options."""

import csv
import io
import json
import struct
import sys
from pathlib import Path

import pytest

import gossipfl
from gossipfl.data.schema_inference.pictures import SIDES
from gossipfl.exports.model_files import read_model_file
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from tests.data.pictures.drawn import ANGLES, write_classes, write_picture
from tests.pretrained import network_or_skip

CNN = 'shape = [16, 16, 3]\n[[layers]]\nlayer = "Conv2D"\nfilters = 4\nkernel = 3\n'


@pytest.fixture
def parts(tmp_path: Path, monkeypatch) -> str:
    network_or_skip()
    monkeypatch.setitem(SIDES, "pretrained", 64)  # a twelfth of the time
    write_classes(tmp_path / "parts" / "test", 4, seed=1000)
    return str(write_classes(tmp_path / "parts" / "train", 8).parent)


@pytest.fixture
def ok(run):
    """These commands also write notes."""

    def run_well(*arguments: str) -> str:
        status, out, errors = run(*arguments)
        assert status == 0, errors
        return out

    return run_well


def rows_of(text: str) -> list[dict[str, str]]:
    return [*csv.DictReader(io.StringIO(text))]


def test_a_folder_for_each_class_is_trained_evaluated_predicted_and_simulated(ok, parts, tmp_path):
    model = str(tmp_path / "parts.model")
    assert json.loads(ok("train", parts, "--output", model, "--json"))["test"]["accuracy"] == 1
    report = json.loads(ok("evaluate", parts, "--model", model, "--json"))
    assert (report["samples"], report["accuracy"]) == (12, 1)
    folders = sorted(Path(parts, "test").iterdir())[:2]
    both = rows_of(ok("predict", *map(str, folders), "--model", model))
    assert [each["class"] for each in both] == [x.name for x in folders for _ in range(4)]
    one, other = f"{parts}/test/flat/0.JPG", f"{parts}/test/upright/1.png"
    (row,) = rows_of(ok("predict", one, "--model", model))
    assert [*row.items()][:2] == [("file", "0.JPG"), ("class", "flat")]
    found = rows_of(ok("predict", one, other, "--model", model))
    assert [each["class"] for each in found] == ["flat", "upright"]
    assert gossipfl.load(model).predict(other).tolist() == ["upright"]
    assert "100.0%" in ok("simulate", "2", "--data", parts, "--rounds", "5")
    ok("cluster", "create", "line", "--like", parts)
    assert (
        Operator(find_cluster("line")).manifest.schema
        == read_model_file(Path(model)).manifest.schema
    )


def test_damaged_huge_and_foreign_pictures_are_named_and_skipped(run, parts):
    folder = Path(parts, "train", "flat")
    (folder / "cut.png").write_bytes((folder / "1.png").read_bytes()[:200])
    (folder / "phone.HEIC").write_bytes(b"\0\0\0\x18ftypheic")
    bitmap = (folder / "3.bmp").read_bytes()
    (folder / "huge.bmp").write_bytes(bitmap[:18] + struct.pack("<ii", 9000, 9000) + bitmap[26:])
    (status, _, errors), shown = (
        run("train", parts),
        json.loads(run("data", "show", parts, "--json")[1]),
    )
    assert (status, shown["labels"]) == (0, {name: {"pictures": 8} for name in ANGLES})
    for said in (errors, "\n".join(shown["notes"])):
        assert "damaged or incomplete): flat/cut.png" in said.replace("train/", "")
        assert "convert it to one of these): flat/phone.HEIC" in said.replace("train/", "")
        assert "make it smaller): flat/huge.bmp" in said.replace("train/", "")


def test_one_folder_shows_what_is_normal_and_a_spot_is_located(ok, tmp_path):
    network_or_skip()
    good, model = write_classes(tmp_path, 24, "flat") / "flat", str(tmp_path / "good.model")
    ok("train", str(good), "--anomalies", "--output", model, "--epochs", "3")
    for seed in range(500, 503):
        write_picture(tmp_path / "new" / "good" / f"{seed}.png", "flat", seed)
        write_picture(tmp_path / "new" / "spot" / f"{seed}.png", "flat", seed, spot=True)
        write_picture(tmp_path / "new" / "MASK" / f"{seed}.png", "upright", seed)
    assert "MASK" not in ok("evaluate", str(tmp_path / "new"), "--model", model)
    found = rows_of(ok("predict", str(tmp_path / "new"), "--model", model))
    assert [each["unusual"] for each in found] == ["no"] * 3 + ["yes"] * 3
    assert {each["finding"] for each in found[3:]} == {"another pattern at the top left"}
    assert json.loads(ok("evaluate", str(tmp_path / "new"), "--model", model, "--json"))["auc"] == 1


@pytest.mark.long
def test_the_trainable_cnn_takes_the_same_folder_without_the_network(
    ok, parts, tmp_path, monkeypatch
):
    monkeypatch.setattr("gossipfl.data.pictures.inputs.open_network", None)
    report = json.loads(ok("train", parts, "--front-end", "none", "--epochs", "25", "--json"))
    assert report["test"]["accuracy"] > 0.9
    (tmp_path / "cnn.toml").write_text(CNN)
    model = gossipfl.train(parts, model=tmp_path / "cnn.toml", epochs=1)
    assert model.trained.manifest.schema.shape == (16, 16, 3)


@pytest.mark.parametrize(
    ("folder", "options", "text"),
    [
        ("train/flat", "", "put the pictures of each class into a folder, or learn what is normal"),
        ("train", "--window 5", "--window is for readings"),
        ("train", "--anomalies --front-end none", "leave out --front-end none"),
        ("test/flat/0.JPG", "--anomalies", "only 1 of the 4 pictures"),
    ],
)
def test_what_does_not_suit_pictures_gets_a_remedy(run, parts, folder, options, text):
    status, _, errors = run("train", f"{parts}/{folder}", *options.split())
    assert status
    assert text in " ".join(errors.split())


def test_without_the_extra_the_error_has_the_command(run, parts, monkeypatch):
    monkeypatch.setitem(sys.modules, "PIL.Image", None)
    assert "pip install 'gossipfl[pictures]'" in run("train", parts)[2]
