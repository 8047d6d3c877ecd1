"""How well devices of a fleet find their events, and classic detectors on each device alone."""

import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.tasks.anomaly_detection.detectors.events import compare_events
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import Scorer
from gossipfl.tasks.anomaly_detection.detectors.scores import smooth
from scripts.bench.common.environments import environment
from scripts.bench.subjects.anomaly_detection.fleets import (
    EVENT,
    NORMAL,
    WINDOW,
    Fleet,
    Learnt,
    Stretch,
    errors_of,
)

Scores = NDArray[np.floating]
# Share of the normal rows in alarm at which methods are compared.
SHARE: Final = 0.01


@frozen(eq=False)
class Scored:
    """scores: of the rows after a learning phase.  labels: of the same rows."""

    scores: Scores
    labels: NDArray[np.int64]


@frozen
class Found:
    """events, found: their number, and those with a row in alarm.

    false: alarms in normal rows.  share: of the normal rows in alarm.
    """

    events: int
    found: int
    false: int
    share: float


def score_device(
    device: Sequence[Stretch], model: TrainedModel, profile: NormalProfile
) -> Iterator[Scored]:
    """The rows of a device after its learning phase."""
    for stretch in device:
        errors = errors_of(model, stretch.rows)
        scores = Scorer(profile).scores(errors, stretch.rows.astype(np.float32)).score
        yield Scored(scores[stretch.normal :], stretch.labels[stretch.normal :])


def score_fleet(
    devices: Sequence[Sequence[Stretch]], learnt: Learnt, profiles: Sequence[NormalProfile]
) -> list[Scored]:
    parts = zip(devices, learnt.models, profiles, strict=True)
    return [each for part in parts for each in score_device(*part)]


def count(scored: Sequence[Scored], threshold: float = 1.0) -> Found:
    reports = []
    for each in scored:
        known = (each.labels == EVENT) | (each.labels == NORMAL)
        is_anomaly = (each.scores >= threshold) & known
        events = each.labels == EVENT
        reports.append(compare_events(is_anomaly, events))
    normal = np.concatenate([each.scores[each.labels == NORMAL] for each in scored])
    return Found(
        events=sum(each.events for each in reports),
        found=sum(each.found for each in reports),
        false=sum(each.false for each in reports),
        share=float((normal >= threshold).mean()),
    )


def found_at(scored: Sequence[Scored]) -> float:
    """The share of events that are found if SHARE of the normal rows are in alarm."""
    normal = np.concatenate([each.scores[each.labels == NORMAL] for each in scored])
    found = count(scored, float(np.quantile(normal, 1 - SHARE)) + 1e-12)
    return found.found / max(found.events, 1)


Exact = NDArray[np.float64]
SCRIPT: Final = Path(__file__).with_name("rivals.py")
LIMIT: Final = 20.0  # deviations


def found_by_rivals(fleet: Fleet) -> dict[str, float]:
    """For each detector, the better result of those with single rows and with windows."""
    python = environment("unusual", "scikit-learn==1.9.1", "river==0.28.0")
    if python is None:
        return {}
    parts: dict[str, NDArray[np.generic]] = {}
    for number, device in enumerate(fleet.devices):
        own = np.concatenate([stretch.rows[: stretch.normal] for stretch in device])
        mean = own.mean(0)
        deviation = np.maximum(own.std(0), 1e-6)
        found = [
            _windows(np.clip((stretch.rows - mean) / deviation, -LIMIT, LIMIT))
            for stretch in device
        ]
        learn = [w[: s.normal - WINDOW + 1] for w, s in zip(found, device, strict=True)]
        parts[f"learn-{number}"] = np.concatenate(learn)
        parts |= {f"judge-{number}-{place}": each for place, each in enumerate(found)}
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "fleet.npz")
        out = Path(folder, "scores.npz")
        np.savez(source, columns=np.array(fleet.devices[0][0].rows.shape[1]), **parts)
        subprocess.run([python, SCRIPT, source, out], check=True)
        with np.load(out) as scores:
            kinds = {name.rpartition("/")[0] for name in scores}
            results = {kind: _quality(fleet, kind, dict(scores)) for kind in sorted(kinds)}
    best: dict[str, float] = {}
    for kind, result in results.items():
        name = kind.partition("/")[0]
        best[name] = max(best.get(name, 0.0), result)
    return best


def _windows(rows: Exact) -> Exact:
    found = np.lib.stride_tricks.sliding_window_view(rows, WINDOW, axis=0).transpose(0, 2, 1)
    return found.reshape(len(found), -1)


def _quality(fleet: Fleet, kind: str, scores: dict[str, Exact]) -> float:
    """Scores of different devices become comparable by their learning phases."""
    scored = []
    for number, device in enumerate(fleet.devices):
        own = [scores[f"{kind}/{number}-{place}"] for place in range(len(device))]
        starts = [stretch.normal - WINDOW + 1 for stretch in device]
        learnt = np.concatenate([s[:start] for s, start in zip(own, starts, strict=True)])
        centre = np.median(learnt)
        spread = max(1.4826 * np.median(np.abs(learnt - centre)), 0.3 * learnt.std(), 1e-9)
        for values, start, stretch in zip(own, starts, device, strict=True):
            smoothed = smooth(np.maximum((values - centre) / spread, 0)[:, None])[:, 0]
            scored.append(Scored(smoothed[start:], stretch.labels[stretch.normal :]))
    return found_at(scored)
