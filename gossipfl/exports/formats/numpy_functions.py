"""Layers in NumPy, for exported programs, which contain the functions that they need.

They take and return f32[n, ...], with one example in each entry of the first axis.
"""

from typing import Any

import numpy as np


def remove_codes(x: Any, codes: Any) -> Any:
    """Replaces the numbers that stand for a missing reading by NaN."""
    return np.where((x[..., None, :] == codes).any(-2), np.float32("nan"), x)


def replace_missing(x: Any, values: Any, sources: Any, is_held: bool) -> Any:
    """Replaces NaN by the previous reading in a window, or by `values`, and sets its mark to 1."""
    found = x.copy()
    gaps = np.isnan(x)
    marks = (sources != np.arange(len(values))) & (gaps | gaps[..., sources])
    for row in range(1, x.shape[1] if is_held else 0):
        found[:, row] = np.where(gaps[:, row], found[:, row - 1], found[:, row])
    found = np.where(np.isnan(found), values, found)
    found[marks] = 1
    return found


def neutralise(x: Any, texts: Any, neutral: Any) -> Any:
    """A text whose features are all 0 is unknown, and gets an equal share of each value."""
    for start, stop in texts:
        x[~x[..., start:stop].any(-1), start:stop] = neutral[start:stop]
    return x


def impute(x: Any, gaps: Any, imputer: Any, iterations: int, tiny: float) -> Any:
    """Estimates missing readings from the others, by conjugate gradients."""
    mean, unit, low, high, precision, estimated = imputer
    mask = gaps * estimated
    scores = (np.clip(x, low, high) - mean) / unit * (1 - mask)
    direction = residual = scores @ precision * mask
    for _ in range(iterations):
        size = (residual * residual).sum(-1, keepdims=True) + tiny
        product = direction @ precision * mask
        step = size / ((direction * product).sum(-1, keepdims=True) + tiny)
        scores = scores - step * direction
        residual = residual - step * product
        share = ((residual * residual).sum(-1, keepdims=True) + tiny) / size
        direction = residual + share * direction
    return np.where(mask > 0, np.clip(scores * unit + mean, low, high), x)


def mirror(x: Any, reach: float) -> Any:
    """Readings beyond `reach` deviations are faults, and are mirrored."""
    return np.divide(reach * reach, x, out=x.copy(), where=np.abs(x) > reach)


def centre(x: Any, least: float) -> Any:
    """Subtracts the mean of each example, and divides by the largest difference."""
    found = x.astype(np.float64)
    found -= found.mean(1, keepdims=True)
    return (found / np.maximum(np.abs(found).max(1, keepdims=True), least)).astype(np.float32)


def lengthen(x: Any, length: float, least: float) -> Any:
    """Gives all examples the same length as vectors."""
    own = np.linalg.norm(x.astype(np.float64), axis=1, keepdims=True)
    return (x * (length / np.maximum(own, least))).astype(np.float32)


def flatten(x: Any) -> Any:
    """[n, entries]"""
    return x.reshape(len(x), -1)


def linear(x: Any, weights: Any, biases: Any) -> Any:
    """Products along the last axis. weights: [outputs, inputs]"""
    return x @ weights.T + biases


def logistic(x: Any) -> Any:
    """1 / (1 + exp(-x)), without overflow."""
    return (1 + np.tanh(x / 2)) / 2


def convolution(parts: Any, weights: Any, biases: Any) -> Any:
    """weights: [filters, kernel rows, kernel columns, channels]"""
    taps = parts.reshape(*parts.shape[:3], -1)
    return taps @ weights.reshape(len(weights), -1).T + biases


def norm(x: Any, axes: Any, epsilon: float) -> Any:
    """Mean 0 and variance 1 along the axes."""
    centred = x - x.mean(axes, keepdims=True)
    return centred / np.sqrt((centred * centred).mean(axes, keepdims=True) + np.float32(epsilon))


def gru(x: Any, into_x: Any, into_h: Any, biases_x: Any, biases_h: Any) -> Any:
    """The last state for x [n, times, channels]. Gates: reset, update, candidate."""
    state = np.zeros((len(x), into_h.shape[1]), np.float32)
    for time in range(x.shape[1]):
        given = np.split(linear(x[:, time], into_x, biases_x), 3, axis=1)
        own = np.split(linear(state, into_h, biases_h), 3, axis=1)
        reset = logistic(given[0] + own[0])
        update = logistic(given[1] + own[1])
        candidate = np.tanh(given[2] + reset * own[2])
        state = candidate + update * (state - candidate)
    return state


def fastgrnn(x: Any, into_x: Any, into_h: Any, biases: Any, zeta: Any, nu: Any) -> Any:
    """The last state for x [n, times, channels]."""
    state = np.zeros((len(x), len(into_h)), np.float32)
    for time in range(x.shape[1]):
        both = x[:, time] @ into_x.T + state @ into_h.T
        gate = logistic(both + biases[0])
        candidate = np.tanh(both + biases[1])
        state = (logistic(zeta) * (1 - gate) + logistic(nu)) * candidate + gate * state
    return state


def attention(x: Any, weights: Any, heads: int) -> Any:
    """Values of all times, weighted by softmax(query * key). x: [n, times, width]"""
    rows = (x @ weights.T).reshape(*x.shape[:2], 3, heads, -1)
    query, key, value = rows.transpose(2, 0, 3, 1, 4)
    mixed = softmax(query @ key.swapaxes(2, 3) / np.float32(query.shape[-1] ** 0.5)) @ value
    return mixed.swapaxes(1, 2).reshape(x.shape)


def softmax(x: Any) -> Any:
    """Probabilities along the last axis."""
    found = np.exp(x - x.max(-1, keepdims=True))
    return found / found.sum(-1, keepdims=True)
