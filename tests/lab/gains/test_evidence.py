"""What `compare` claims for given losses, and that its words claim no more."""

import numpy as np
import pytest

from gossipfl.lab.gains.answers import answer
from gossipfl.lab.gains.evidence import weigh
from gossipfl.lab.gains.findings import Case

RIVALS = {"fixed": 3, "simple": 2}


def device(*ratios: float, rows: int = 300, seed: int = 0, **others: float) -> list[dict]:
    """At each date, the cluster has this multiple of the error alone."""
    rng = np.random.default_rng(seed)
    return [
        {
            column: np.square(size * rng.normal(size=rows))
            for column, size in {"together": ratio, "alone": 1, **RIVALS, **others}.items()
        }
        for ratio in ratios
    ]


def steady(*ratios: float, sizes=(1, 1, 1)) -> list[dict]:
    """Likewise, exactly.  sizes: of the errors at each date."""
    noise = np.random.default_rng(0).normal(size=3000)
    return [
        {
            x: np.square(size * y * noise)
            for x, y in {"together": ratio, "alone": 1, **RIVALS}.items()
        }
        for ratio, size in zip(ratios, sizes, strict=True)
    ]


@pytest.mark.parametrize(
    ("losses", "verdict", "words"),
    [
        (device(0.7, 0.8, 0.6), "gain", "Yes: "),
        (device(1.3, 1.2, 1.5), "worse", "No, they are worse: "),
        (device(1, 1, 1), "no gain", "Not much, if at all: "),
        (device(0.5, 0.6, 1.15), "too few rows", "Cannot tell, because the dates disagree: "),
        (device(1.2, 0.5, 0.5), "too few rows", "Cannot tell, because the dates disagree: "),
        (device(1, 1, 1, rows=12), "too few rows", "Cannot tell, because "),
        (device(0.5, 0.5, 0.5, simple=0.4), "gain", "Yes, but a simple model was as good: "),
        (device(1.4, 1.4, 0.9), "no gain", "Hardly, and a loss is possible: "),
        (device(0.1), "too few rows", "Cannot tell, because the rows are too few: "),
        (device(0.5, 0.5, 0.5, fixed=0.48), "no gain", "No more than with a fixed answer: "),
        (device(0.7, 0.7, 0.7, train=0.6), "no gain", "No more than with `gossipfl train`: "),
    ],
)
def test_a_claim_needs_all_dates_and_enough_rows(losses, verdict, words):
    case = Case("history", {"pump": losses}, is_share=False)
    assert case.evidence.verdict == verdict
    assert answer(case).startswith(words)
    assert ("pump clearly gains" in answer(case)) == (verdict == "gain")


def test_the_answer_has_the_range_of_the_dates():
    said = answer(Case("history", {"buoy": steady(0.88, 0.96, 1.15)}, is_share=False))
    assert "(-12 to +15 %, depending on the date)" in said


def test_the_mean_change_lies_in_its_range_and_has_no_cap():
    losses = steady(0.02, 0.01, 0.04, sizes=(1, 100, 1))
    evidence = weigh([losses, losses], "alone", is_share=False)
    assert [each.change for each in evidence.by_date] == pytest.approx([-0.98, -0.99, -0.96])
    assert evidence.errors.change == pytest.approx(-0.98)


def test_the_reason_is_the_one_that_the_numbers_show():
    fading = weigh([steady(0.6, 0.7, 0.97)], "alone", is_share=False)
    assert fading.reason == "small at the newest date"
    unlike = {"a": device(0.4, 0.4, 0.4), "b": device(0.4, 0.4, 0.4), "c": device(2, 2, 2)}
    said = answer(Case("few_rows", unlike, is_share=False))
    assert said.startswith("Cannot tell, because some devices gain and others lose")
    assert said.endswith("it was clearly worse for c.")


def test_equal_models_seldom_get_a_claim():
    verdicts = [
        weigh([device(1, 1, 1, rows=20, seed=seed)], "alone", is_share=False).verdict
        for seed in range(200)
    ]
    assert verdicts.count("gain") + verdicts.count("worse") <= 10


def test_a_device_with_one_test_row_does_not_decide_for_the_fleet():
    devices = [device(0.8, 0.8, 0.8), device(0.8, 0.8, 0.8, seed=1), device(50, rows=1)]
    evidence = weigh(devices, "alone", is_share=False)
    assert evidence.verdict == "gain"
    assert evidence.errors.ratio == pytest.approx(0.8, abs=0.05)


def test_devices_without_any_error_have_no_ratio():
    flawless = [{"together": np.zeros(40), "alone": np.zeros(40)}] * 3
    for is_share in (False, True):
        case = Case("history", {"pump": flawless}, is_share)
        assert (case.evidence.verdict, case.evidence.errors.ratio) == ("no gain", None)
