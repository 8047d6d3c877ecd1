"""`gossipfl predict` and `gossipfl evaluate`, with files and pipes."""

import csv
import io
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.answers.trained import TrainedModel
from gossipfl.cli.main import gossipfl as program
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.exports.model_files import write_model_file

SCHEMA = Schema(columns=("a", "b"), target="mood", classes=("glad", "sad", "so-so"))
# The logits are a, -a and b, after 1 has been subtracted from each reading.
SCALE = Scale(mean=np.ones(2, "f4"), inverse_deviation=np.ones(2, "f4"))
WEIGHTS = np.array([1, 0, -1, 0, 0, 1, 0, 0, 0], np.float32)
REPLACED = "note: missing readings were replaced ({}); --json says where\n"
ROWS = "b,note,a\n1,x,3\n1,y,-1\n\n6,z,1\n"


@pytest.fixture
def model(tmp_path: Path) -> str:
    manifest = Manifest(cluster="home", schema=SCHEMA, layers=())
    write_model_file(tmp_path / "moods", TrainedModel(manifest, WEIGHTS, SCALE))
    return str(tmp_path / "moods")


@pytest.fixture
def values(tmp_path: Path) -> str:
    schema = Schema(columns=("a", "b"), target="warmth")
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    parameters = np.array([2, 1, 0.5], np.float32)
    write_model_file(tmp_path / "warmth", TrainedModel(manifest, parameters, None))
    return str(tmp_path / "warmth")


@pytest.fixture
def rows(tmp_path: Path) -> str:
    (tmp_path / "rows.csv").write_text(ROWS)
    return str(tmp_path / "rows.csv")


@pytest.fixture
def typed(monkeypatch):
    def type_in(text: str | bytes) -> None:
        raw = text if isinstance(text, bytes) else text.encode()
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(raw)))

    return type_in


def test_predict_prints_class_and_probability_of_each_row(ok, model, rows):
    found = list(csv.DictReader(io.StringIO(ok("predict", rows, "--model", model))))
    assert [(row["line"], row["class"]) for row in found] == [
        ("2", "glad"),
        ("3", "sad"),
        ("5", "so-so"),
    ]
    weights = np.exp([2, -2, 0])
    assert float(found[0]["probability"]) == pytest.approx(weights[0] / weights.sum(), abs=1e-6)


def test_predict_can_print_several_probable_classes(ok, model, rows):
    out = ok("predict", rows, "--model", model, "--top", "9")
    assert out.splitlines()[0] == (
        "line,class,probability,class_2,probability_2,class_3,probability_3"
    )
    (first, *_) = csv.DictReader(io.StringIO(out))
    assert [first["class"], first["class_2"], first["class_3"]] == ["glad", "so-so", "sad"]
    shares = [float(first[name]) for name in ("probability", "probability_2", "probability_3")]
    assert sum(shares) == pytest.approx(1, abs=1e-5)


def test_predict_reads_standard_input_and_prints_json(ok, model, typed):
    typed("\ufeff" + ROWS)
    found = [
        json.loads(line) for line in ok("predict", "-", "--model", model, "--json").splitlines()
    ]
    assert [row["class"] for row in found] == ["glad", "sad", "so-so"]
    assert set(found[0]) == {"line", "class", "probability"}
    typed(ROWS)
    out = ok("predict", "-", "--model", model, "--json", "--top", "2")
    (first, *_) = [json.loads(line) for line in out.splitlines()]
    assert [each["class"] for each in first["top"]] == ["glad", "so-so"]


def test_predict_prints_numeric_targets(ok, values, rows, typed):
    assert ok("predict", rows, "--model", values) == "line,warmth\n2,7.5\n3,-0.5\n5,8.5\n"
    typed(ROWS)
    (first, *_) = ok("predict", "-", "--model", values, "--json").splitlines()
    assert json.loads(first) == {"line": 2, "values": {"warmth": 7.5}}


def test_lines_without_a_prediction_are_mentioned(values, tmp_path):
    (tmp_path / "new.csv").write_text("a,b\n" + "1,2\n" * 20 + "1,2,3\n1,2\n")
    command = [sys.executable, "-m", "gossipfl", "predict", "new.csv", "--model", values]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert (
        "1 line is damaged or of other columns, and left out; the first is line 22" in done.stderr
    )
    assert [line.split(",")[0] for line in done.stdout.splitlines()[-2:]] == ["21", "23"]


@pytest.mark.parametrize("source", ["file", "-"])
def test_each_line_can_have_its_time(ok, values, tmp_path, typed, source):
    text = "time,a,b\n2026-03-09 12:00,1,2\n,0,0\n2026-03-09 11:00:01.5,0,0\n"
    typed(text)
    (tmp_path / "new.csv").write_text(text)
    file = "-" if source == "-" else "new.csv"
    assert ok("predict", file, "--model", values, "--time").splitlines() == [
        "line,time,warmth",
        "2,2026-03-09 12:00:00,4.5",
        "3,,0.5",
        "4,2026-03-09 11:00:01.500,0.5",
    ]
    typed(text)
    (_, second, _) = ok("predict", file, "--model", values, "--time", "--json").splitlines()
    assert json.loads(second) == {"line": 3, "time": None, "values": {"warmth": 0.5}}


@pytest.mark.parametrize(
    ("cells", "shown"),
    [
        (["2026-03-09T12:00+02:00", "2026-03-09T13:00+02:00"], "2026-03-09 10:00:00Z"),
        (["23:30", "23:45"], "23:30:00"),
        (["0.25", "0.5"], "0.25"),
    ],
)
def test_times_have_the_precision_of_the_file(ok, values, tmp_path, cells, shown):
    rows = "".join(f"{cell},1,2\n" for cell in cells)
    (tmp_path / "new.csv").write_text(f"time,a,b\n{rows}")
    first = ok("predict", "new.csv", "--model", values, "--time").splitlines()[1]
    assert first == f"2,{shown},4.5"


def test_an_output_file_is_written_whole_or_not_at_all(ok, refused, values, rows, tmp_path):
    printed = ok("predict", rows, "--model", values)
    found = tmp_path / "found.csv"
    assert ok("predict", rows, "--model", values, "--output", str(found)) == ""
    assert found.read_text() == printed
    (tmp_path / "bad.csv").write_text("c\n1\n")
    refused("predict", "bad.csv", "--model", values, "-o", str(found))
    assert found.read_text() == printed
    said = refused("predict", rows, "--model", values, "-o", rows)
    assert "choose another file for the output" in said
    assert {path.name for path in tmp_path.iterdir()} == {
        *("rows.csv", "bad.csv", "found.csv", "warmth")
    }


def test_labels_and_names_are_no_formulas_for_a_spreadsheet(ok, tmp_path):
    label = '=HYPERLINK("http://example.org")'
    schema = Schema(columns=("a", "b"), target="mood", classes=("-1", label))
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    write_model_file(
        tmp_path / "moods", TrainedModel(manifest, np.array([1, 0, -1, 0, 0, 0], "f4"), None)
    )
    (tmp_path / "new.csv").write_text("a,b\n1,0\n-1,0\n")
    found = [*csv.reader(io.StringIO(ok("predict", "new.csv", "--model", "moods")))]
    assert [row[1] for row in found] == ["class", "-1", f"'{label}"]
    (_, second) = ok("predict", "new.csv", "--model", "moods", "--json").splitlines()
    assert json.loads(second)["class"] == label


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16"])
def test_a_pipe_supports_the_same_formats_as_a_file(run, values, typed, encoding):
    text = "Außen, Küche\n\nb;Wärme;a\n1,5;x;3\n-9999;y;-1\n9;z;1\n" + "1;x;0\n" * 9
    typed(text.encode(encoding))
    status, out, notes = run("predict", "-", "--model", values)
    assert (status, notes) == (0, REPLACED.format("b in 1 row"))
    assert out.splitlines()[:4] == ["line,warmth", "4,8.0", "5,-0.5", "6,11.5"]


@pytest.mark.parametrize("source", ["file", "-"])
@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "empty; its first line must name the columns"),
        ("a,c\n1,2\n", "no column 'b' among 'a', 'c'"),
        ("c\n1\n", "no column 'a', 'b' among 'c'"),
    ],
)
def test_errors_in_the_data_are_one_line(refused, model, tmp_path, typed, source, text, said):
    typed(text)
    (tmp_path / "bad.csv").write_text(text)
    where = "standard input" if source == "-" else "bad.csv"
    line = refused("predict", "-" if source == "-" else "bad.csv", "--model", model)
    assert line.startswith(where)
    assert said in line


@pytest.mark.parametrize("source", ["file", "-"])
def test_a_missing_reading_does_not_end_a_stream(run, model, tmp_path, typed, source):
    """It is replaced by the mean of all nodes, which is 1 here."""
    text = "b;a\n1,0;3,0\nunavailable;3,0\n1,0;\n"
    typed(text)
    (tmp_path / "gaps.csv").write_text(text)
    status, out, notes = run("predict", "-" if source == "-" else "gaps.csv", "--model", model)
    assert (status, notes) == (0, REPLACED.format("b in 1 row, a in 1 row"))
    assert [line.split(",")[1] for line in out.splitlines()[1:]] == ["glad", "glad", "glad"]


def test_other_errors_are_one_line(refused, model, tmp_path):
    assert "cannot read none.csv: No such file" in refused("predict", "none.csv", "--model", model)
    assert "there is no model in" in refused("predict", "none.csv")
    assert "there is no model in" in refused("evaluate", "none.csv", "--state", "x")
    assert "none.csv" in refused("evaluate", "none.csv", "--model", model)


def test_a_too_long_line_is_refused(refused, model, monkeypatch, typed):
    monkeypatch.setattr("gossipfl.sources.standard_input.LINE_MAX", 100)
    monkeypatch.setattr(
        "gossipfl.sources.standard_input.START_BYTES_MAX", 50
    )  # later rows arrive one by one
    typed("a,b\n" + "1" * 200)
    assert "a line of 100 characters or more" in refused("predict", "-", "--model", model)


def test_each_row_of_a_pipe_is_answered_immediately(values):
    with subprocess.Popen(
        [sys.executable, "-m", "gossipfl", "predict", "-", "--model", values],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        for sent, answer in (
            ("a,b\n", "line,warmth\n"),
            ("1,2\n", "2,4.5\n"),
            ("0,0\n", "3,0.5\n"),
        ):
            process.stdin.write(sent)
            process.stdin.flush()
            assert process.stdout.readline() == answer
        process.stdin.close()
        assert process.wait() == 0


@pytest.mark.long
def test_a_reader_of_the_output_can_stop_early(values, tmp_path):
    (tmp_path / "many.csv").write_text("a,b\n" + "1,2\n" * 50_000)
    command = (
        f"{sys.executable} -m gossipfl predict {tmp_path}/many.csv --model {values} | head -n 2"
    )
    done = subprocess.run(
        ["bash", "-o", "pipefail", "-c", command],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout, done.stderr) == (0, "line,warmth\n2,4.5\n", "")


@pytest.mark.long
def test_letters_that_a_terminal_cannot_show_are_escaped(tmp_path):
    schema = Schema(columns=("a", "b"), target="värme", classes=("av", "på"))
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    parameters = np.array([0, 0, 1, 0, 0, 0], np.float32)
    write_model_file(tmp_path / "heat", TrainedModel(manifest, parameters, None))
    (tmp_path / "rows.csv").write_text("a,b\n9,0\n")
    done = subprocess.run(
        [sys.executable, "-m", "gossipfl", "predict", "rows.csv", "--model", "heat"],
        cwd=tmp_path,
        env={**os.environ, "PYTHONIOENCODING": "ascii"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines()[1].startswith("2,p\\xe5,")


@pytest.fixture
def answers(tmp_path: Path) -> str:
    (tmp_path / "answers.csv").write_text("a,b,mood\n3,1,glad\n3,1,sad\n-1,1,sad\n5,1,GLAD\n")
    return str(tmp_path / "answers.csv")


def test_evaluate_prints_accuracy_and_confusion_matrix(ok, model, answers):
    out = ok("evaluate", answers, "--model", model)
    assert "accuracy 75.00% of 4 rows" in out
    lines = [line.split() for line in out.splitlines()]
    assert ["glad", "2", "0", "0", "100.0%", "66.7%", "80.0%"] in lines
    assert ["sad", "1", "1", "0", "50.0%", "100.0%", "66.7%"] in lines
    assert ["so-so", "0", "0", "0", "-", "-", "-"] in lines
    found = json.loads(ok("evaluate", answers, "--model", model, "--json"))
    assert found["confusion"] == [[2, 0, 0], [1, 1, 0], [0, 0, 0]]
    assert found["recall"] == {"glad": 1.0, "sad": 0.5, "so-so": None}
    assert found["precision"] == {"glad": 2 / 3, "sad": 1.0, "so-so": None}
    assert found["f1"] == pytest.approx({"glad": 0.8, "sad": 2 / 3, "so-so": None})
    assert (found["accuracy"], found["samples"]) == (0.75, 4)


def test_the_first_line_of_evaluate_counts_unknown_classes_as_wrong(run, model, answers):
    with open(answers) as file:
        _, first, *_ = file.read().splitlines()
    unknown = re.sub("glad|sad", "cross", first)
    with open(answers, "a") as file:
        file.write(f"{unknown}\n{unknown}\n")
    first, second, *_ = run("evaluate", answers, "--model", model)[1].splitlines()
    assert first.startswith("accuracy 50.00% of 6 rows")
    assert "counting as wrong 2 with a class that the model does not know: 'cross'" in first
    assert second.startswith("among its own classes: accuracy 75.00% of 4 rows")
    found = json.loads(run("evaluate", answers, "--model", model, "--json")[1])
    assert (found["accuracy"], found["samples"]) == (0.75, 4)
    assert (found["accuracy_with_unknown"], found["unknown_classes"]) == (0.5, {"cross": 2})


def test_evaluate_names_the_classes_whose_windows_it_leaves_out(run):
    for name, states in {"own": ("off", "idle"), "other": ("off", "idle", "busy")}.items():
        rows = [f"{n + row % 5 / 10},{x}" for n, x in enumerate(states) for row in range(60)]
        Path(f"{name}.csv").write_text("\n".join(["ampere,state", *rows, ""]))
    options = "--target", "state", "--window", "4", "--epochs", "2", "--output", "own.model"
    status, _, errors = run("train", "--data", "own.csv", *options)
    assert status == 0, errors
    evaluate = "evaluate", "other.csv", "--model", "own.model"
    assert run(*evaluate)[1].splitlines()[0].endswith("it can never answer 'busy'")
    found = json.loads(run(*evaluate, "--json")[1])
    assert (found["accuracy_with_unknown"], found["unknown_classes"]) == (None, {"busy": 60})


def test_evaluate_prints_errors_of_numeric_targets(ok, values, typed):
    typed("a,b,warmth\n1,2,4.5\n0,0,1.5\n")
    out = ok("evaluate", "-", "--model", values)
    assert "warmth: root mean squared error 0.7071, R squared 0.7778" in out
    typed("a,b,warmth\n1,2,4.5\n0,0,1.5\n")
    found = json.loads(ok("evaluate", "-", "--model", values, "--json"))
    assert found["samples"] == 2
    assert found["targets"]["warmth"]["rmse"] == pytest.approx(0.5**0.5)
    assert 0.5 <= found["targets"]["warmth"]["mae"] <= 0.5**0.5 + 1e-6
    typed("a,b,warmth\n1,2,4.5\n")
    assert "R squared -, it never varies" in ok("evaluate", "-", "--model", values)


def test_evaluate_needs_the_target_column(refused, model, rows):
    assert "no column 'mood'" in refused("evaluate", rows, "--model", model)


@pytest.mark.parametrize(
    ("word", "cell"),
    [("none", "none"), ("NA", "NA"), ("01", "01"), ("1.50", "1.50"), ("2", "2.0"), ("0.5", "0.50")],
)
@pytest.mark.parametrize("others", [[], ["eco"], ["7"] * 20])
def test_a_known_word_gets_its_answer_whatever_the_other_rows_are(tmp_path, word, cell, others):
    recipe = (ColumnRule(), ColumnRule.of_texts(("7", "eco", word)))
    schema = Schema(columns=("a", "mode"), recipe=recipe, target="warmth")
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    parameters = np.array([1, 10, 20, 90, 0], np.float32)
    write_model_file(tmp_path / "modes", TrainedModel(manifest, parameters, None))
    rows = "a,mode\n" + "".join(f"1,{mode}\n" for mode in (cell, *others))
    (tmp_path / "rows.csv").write_text(rows)
    for source in (str(tmp_path / "rows.csv"), "-"):
        arguments = ["predict", source, "--model", str(tmp_path / "modes")]
        done = CliRunner().invoke(program, arguments, input=rows)
        assert float(done.stdout.splitlines()[1].split(",")[1]) == 91
        assert done.stderr == ""


@pytest.mark.parametrize(
    ("own", "shared", "is_noted"), [(-1, 1, True), (1, 1, False), (-1, -1, False)]
)
def test_evaluate_says_if_the_shared_model_is_far_better(tmp_path, own, shared, is_noted):
    manifest = Manifest(cluster="home", schema=SCHEMA, layers=())
    model = TrainedModel(manifest, shared * WEIGHTS, SCALE).with_own(own * WEIGHTS)
    write_model_file(tmp_path / "own", model)
    command = ["evaluate", "-", "--model", str(tmp_path / "own")]
    result = CliRunner().invoke(program, command, input="a,b,mood\n3,1,glad\n-1,1,sad\n")
    assert result.exit_code == 0
    assert ("use --shared" in result.stderr) == is_noted


def test_each_line_for_a_piped_log_has_values_and_its_id(run, values, typed):
    typed("id,a,b\nw,1,2\nx,,\ny,3,4\nz,,\n")
    _, printed, _ = run("predict", "-", "--json", "--model", values)
    records = map(json.loads, printed.splitlines())
    assert [(record["id"], "values" in record) for record in records] == [("w", True), ("y", True)]


@pytest.mark.parametrize("source", ["capture.txt", "-"])
def test_the_header_can_be_in_any_line(run, values, typed, monkeypatch, source):
    text = "warming up\n" * 240 + "a,b\n" + "1,2\n3,4\n" * 100
    Path("capture.txt").write_text(text)
    typed(text)
    monkeypatch.setattr("gossipfl.sources.standard_input.START_BYTES_MAX", 20)  # it stays open
    command = "--json", "--model", values, "--header"
    _, printed, _ = run("predict", source, *command, "241")
    assert [json.loads(line)["line"] for line in printed.splitlines()] == [*range(242, 442)]
    assert "no names in line 900" in run("predict", "capture.txt", *command, "900")[2]
