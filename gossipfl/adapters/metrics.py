"""Interprets the metrics of apps, whose names differ."""

import math
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import evolve

from gossipfl.errors import TrainingFailed
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Metric

METRICS_MAX: Final = 32
NAME_MAX: Final = 64
VALUE_MAX: Final = 1e30  # weighted sums stay finite
# These match the words of a name, which are joined by blanks.
ACCURACY: Final = re.compile(r"accura|(?<!v)acc(?![a-z])|\bacc(?=test|val|eval|train)")
LOSS: Final = re.compile("loss")
RMSE: Final = re.compile("rmse")
ROWS: Final = re.compile("num ?examples")
HELD_OUT: Final = re.compile(
    r"\b(?:test(?:ing)?|val(?:id(?:ation)?)?|eval(?:uation)?|dev|h[eo]ld ?out|oob)"
    r"(?=\b|acc|loss|rmse|set)"
)
TRAINING: Final = re.compile(r"\b(?:train(?:ing)?|trn|tr|fit)(?=\b|acc|loss|rmse|set)")
PLAIN_NAMES: Final = ("acc", "accuracy", "loss", "rmse", "numexamples")


def count(value: Any) -> int:
    """A number of rows. Raises TrainingFailed."""
    try:
        rows = int(value)
    except TypeError, ValueError, OverflowError:
        rows = -1
    if rows < 0 or rows != value:
        raise TrainingFailed(f"{value!r:.80} is not a number of rows; return num-examples")
    return rows


def rows_in(metrics: Mapping[str, Any]) -> int:
    """The number of rows in a reply. Raises TrainingFailed without one."""
    return count(_find(metrics, ROWS, prefers=None))


def loss_in(metrics: Mapping[str, Any]) -> float:
    """The loss of a training, or nan."""
    return _number(_find(metrics, LOSS, prefers=TRAINING), math.nan)


def accuracy_in(metrics: Mapping[str, Any]) -> float | None:
    """The accuracy on held-out rows, if it is a share or percentage."""
    return share(_score(metrics, ACCURACY))


def share(value: Any) -> float | None:
    """An accuracy from 0 to 1, also from a percentage. None for other values."""
    number = _number(value, None)
    if number is None or not 0 <= number <= 100:
        return None
    return number if number <= 1 else number / 100


def evaluation(metrics: Mapping[str, Any], loss: float | None, samples: int) -> Evaluation:
    """The evaluation from an app's metrics.

    loss: None if it is among the metrics. Without a loss, the error or the share of wrong answers
    is used instead. Without these, the result has no samples.
    """
    accuracy = accuracy_in(metrics)
    error = _number(_score(metrics, RMSE), None)
    if loss is None:
        loss = _number(_score(metrics, LOSS), error)
    if loss is None and accuracy is not None:
        loss = 1 - accuracy
    found = NOT_JUDGED
    if loss is not None:
        found = Evaluation(loss=loss, accuracy=accuracy, error=error, samples=samples)
    named = named_metrics(metrics, samples)
    lost = left_out(metrics, samples)
    return evolve(found, metrics=named, metrics_left_out=lost)


def named_metrics(metrics: Mapping[str, Any], rows: int) -> dict[str, Metric]:
    """Up to METRICS_MAX finite numbers with a short, printable name. None without rows.

    Single numbers come first. The entries of a list are named NAME[0] and so on, if all fit.
    """
    found: dict[str, Metric] = {}
    lists: list[dict[str, Any]] = []
    for name, value in _named(metrics) if rows > 0 else ():
        if _is_number(value):
            found |= {name: Metric(float(value), rows)} if len(found) < METRICS_MAX else {}
        elif isinstance(value, list | tuple) or getattr(value, "ndim", 0) == 1:
            lists.append({f"{name}[{at}]": x for at, x in enumerate(value[: METRICS_MAX + 1])})
    for entries in lists:
        if len(found) + len(entries) <= METRICS_MAX:
            found |= {name: Metric(float(x), rows) for name, x in entries.items() if _is_number(x)}
    return found


def left_out(metrics: Mapping[str, Any], rows: int) -> tuple[str, ...]:
    """The first names of which `named_metrics` keeps nothing."""
    kept = named_metrics(metrics, rows)
    lists = {name.rpartition("[")[0] for name in kept}
    names = [name for name, _ in _named(metrics) if name not in kept and name not in lists]
    return tuple(names[:METRICS_MAX]) if rows > 0 else ()


def _named(metrics: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """The number of rows is left out, because it is the weight of the others."""
    for name, value in metrics.items():
        is_name = isinstance(name, str) and 0 < len(name) <= NAME_MAX and name.isprintable()
        if is_name and "numexamples" not in _plain(name):
            yield name, value


def _is_number(value: Any) -> bool:
    return not isinstance(value, str | bytes) and abs(_number(value, math.nan)) <= VALUE_MAX


def training_metrics(metrics: Mapping[str, Any], rows: int) -> dict[str, Metric]:
    """The same with names that begin with "train", so that they differ from an evaluation's."""
    return {
        name if name.startswith("train") else f"train_{name}": metric
        for name, metric in named_metrics(metrics, rows).items()
    }


def _plain(name: object) -> str:
    return str(name).lower().replace("-", "").replace("_", "")


def _words(name: object) -> str:
    """The words of `valAcc`, `val_acc` or `Val/Acc` as "val acc"."""
    divided = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", str(name))
    return " ".join(re.findall("[a-z]+|[0-9]+", divided.lower()))


def _score(metrics: Mapping[str, Any], measure: re.Pattern[str]) -> Any:
    """The value of a measure on held-out rows, or None. One on training rows is no score."""
    scores = {
        name: value
        for name, value in metrics.items()
        if HELD_OUT.search(_words(name)) or not TRAINING.search(_words(name))
    }
    return _find(scores, measure, prefers=HELD_OUT)


def _find(
    metrics: Mapping[str, Any], measure: re.Pattern[str], *, prefers: re.Pattern[str] | None
) -> Any:
    """The value of a measure, or None.

    A plain name comes before a variant such as "top5_acc". Then the rows that `prefers` matches
    come first, and names without rows second.
    """

    def rank(name: str) -> tuple[bool, bool, bool]:
        words = _words(name)
        bare = TRAINING.sub("", HELD_OUT.sub("", words))
        is_variant = bare.replace(" ", "") not in PLAIN_NAMES
        is_preferred = prefers is not None and prefers.search(words) is not None
        return is_variant, not is_preferred, bare != words

    names = [name for name in metrics if measure.search(_words(name))]
    return metrics[min(names, key=rank)] if names else None


def _number[T](value: Any, otherwise: T) -> float | T:
    try:
        return float(value)
    except TypeError, ValueError, OverflowError, RuntimeError:  # the last is PyTorch's
        return otherwise
