"""scripts/last-release finds planted regressions."""

import json
from pathlib import Path

import pytest

from scripts.bench.common.figures import SMOKE_FOLDER, Unavailable
from scripts.last_release import fleets, history, main
from scripts.release import ROOT, git

RELEASED = {
    "CHANGELOG.md": "## 1.1.0 (unreleased)\n\n## 1.0.0\n\n## 0.8.0\n\nCommit abc, released",
    "pyproject.toml": '[project]\nversion = "1.0.0"',
    history.FIGURES: json.dumps({name: {"command": name, "runs": 1} for name in ("a", "b")}),
}


@pytest.fixture
def clone(tmp_path) -> Path:
    """Has a tiny release."""
    for name, text in RELEASED.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    git(tmp_path, "init")
    git(tmp_path, "add", ".")
    git(tmp_path, "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "1")
    git(tmp_path, "tag", "v1.0.0")
    return tmp_path


def test_a_difference_needs_a_reason_for_this_release(clone, monkeypatch):
    listed = clone / "differences.toml"
    monkeypatch.setattr(main, "ROOT", clone)
    monkeypatch.setattr(main, "LISTED", listed)
    monkeypatch.setattr(main, "compare", lambda *_: {"fleet air": "1.3 x"})
    monkeypatch.setattr("sys.argv", [""])
    listed.write_text('["0.8.0"]\n"fleet air" = "Of another release."')
    with pytest.raises(SystemExit, match="Fix these"):
        main.main()
    listed.write_text('["1.0.0"]\n"fleet air" = "Each round is now stored."')
    main.main()


def test_a_reason_excuses_only_its_own_difference():
    differences = dict.fromkeys("abc", "has failed")
    assert main.unexplained(differences, {"a": "A wrong result.", "b": ""}) == ["b", "c"]


def test_a_comparison_of_nothing_fails(clone):
    with pytest.raises(Unavailable, match="a folder for each fleet"):
        fleets.find_sources(clone / "fleets", None)


def test_a_figure_is_stale_until_it_is_measured_again(clone):
    figures = clone / history.FIGURES
    figures.write_text(figures.read_text().replace("1", "2", 1))
    assert history.stale_figures(clone, "v1.0.0") == {"b": 1}


def test_a_figure_stays_stale_under_another_name(clone):
    figures = clone / history.FIGURES
    figures.write_text(figures.read_text().replace('"a"', '"c"'))
    assert history.stale_figures(clone, "v1.0.0") == {"b": 1, "c": 1}


def run_of(case: str, error: float) -> dict:
    errors = {"train": [1], "alone": [1], "together": [error]}
    return {"case": case, "devices": ["a"], "is_share": False, **errors}


@pytest.mark.parametrize("error", [1.2, float("nan")])
def test_a_better_case_does_not_hide_a_worse_one(error):
    released = [run_of("all", 1), run_of("few", 1)]
    present = [run_of("all", 0.1), run_of("few", error)]
    assert list(fleets.worse_cases("air", released, present)) == ["fleet air, few, together"]
    assert not fleets.worse_cases("air", released, released)


@pytest.mark.long
def test_the_benchmark_measures_a_fleet_from_a_folder(tmp_path, monkeypatch):
    monkeypatch.setenv(SMOKE_FOLDER, str(tmp_path))
    (tmp_path / "fans").mkdir()
    (tmp_path / "fans.json").write_text('{"options": {"target": "power"}, "few": 20}')
    for device in (1, 2):
        speeds = [(7 * row + device) % 31 for row in range(60)]
        rows = "".join(f"{speed},{speed**1.5:.1f}\n" for speed in speeds)
        (tmp_path / f"fans/fan{device}.csv").write_text(f"speed,power\n{rows}")
    ((data, source),) = fleets.find_sources(tmp_path, None).items()
    runs = fleets.measure(ROOT, data, source, 1, quick=True)
    worse = [run | {"train": [2 * error for error in run["train"]]} for run in runs]
    expected = [f"fleet fans, {case}, train" for case in ("all", "few", "newcomer", "unmet")]
    assert list(fleets.worse_cases("fans", runs, worse)) == expected
