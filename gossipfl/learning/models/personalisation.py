"""Selects the layers that remain private to each node.

A private head is FedPer (Arivazhagan et al. 2019, arXiv:1912.00818), with training steps of its
own FedRep (Collins et al. 2021, arXiv:2102.07078). Private normalisation is FedBN (Li et al.
2021, arXiv:2102.07623).
"""

from collections.abc import Iterable
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.common.suggestion import suggest
from gossipfl.errors import ConfigError
from gossipfl.learning.models.frequencies import PLAIN, Frequencies, parse_exchange_basis
from gossipfl.learning.models.layers import Dense, Dropout, FakeQuantise
from gossipfl.learning.models.sequential import Sequential

HEAD: Final = "head"
NORM: Final = "norm"
# Layers after which an image is still the same image.
PASSING: Final = (FakeQuantise, Dropout)
STEPS_MAX: Final = 10_000


def _check_steps(_: object, attribute: attrs.Attribute[int], value: object) -> None:
    if type(value) is not int or not 0 <= value <= STEPS_MAX:
        raise ConfigError(f"{attribute.name} is a whole number 0 to {STEPS_MAX}, not {value!r}")


@attrs.frozen(kw_only=True)
class Personalisation:
    """The private parts of a model. By default there are none.

    private: layers that are never sent: "head" for the last one, "norm" for all normalisations, or
        a kind or name as in the summary, such as "GRU" or "Dense3".
    private_steps: steps per round that train only the private layers. The local steps then train
        only the shared ones. 0: all layers train together.
    fine_tune: steps on the node's rows before the whole model is evaluated or used. They do not
        change what is sent.
    Raises ConfigError for a value outside its range.
    """

    private: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    private_steps: int = attrs.field(default=0, validator=_check_steps)
    fine_tune: int = attrs.field(default=0, validator=_check_steps)

    def __attrs_post_init__(self) -> None:
        if self.private_steps and not self.private:
            raise ConfigError("private_steps train private layers: say which are private")


@attrs.frozen(kw_only=True, eq=False)
class Split:
    """Divides a model's parameter vector into a shared part and the rest, which is never sent.

    shared, private: i64, ascending indices of both parts.
    fixed: i64, those of `private` that do not learn.
    ranges: (start, stop) of each shared tensor within the shared part.
    names, fixed_names: of the private layers and of those that do not learn, as in the summary.
    frequencies: form in which the first layer is exchanged, or None for weights.
    """

    shared: IndexArray
    private: IndexArray
    ranges: tuple[tuple[int, int], ...]
    names: tuple[str, ...]
    fixed: IndexArray = attrs.field(factory=lambda: np.zeros(0, np.int64))
    fixed_names: tuple[str, ...] = ()
    frequencies: Frequencies | None = None

    @property
    def size(self) -> int:
        """Length of the shared part."""
        return len(self.shared)

    @property
    def is_plain(self) -> bool:
        """Whether nodes exchange the whole vector as it is."""
        return not len(self.private) and self.frequencies is None

    def exchanged(self, whole: Vector) -> Vector:
        """The shared part of a whole vector f32[d], as nodes exchange it. A new array."""
        if self.frequencies is None:
            return whole[self.shared]
        return self.frequencies.forward(whole[self.shared] if len(self.private) else whole)

    def first(self, whole: Vector) -> Vector:
        """Like `exchanged`, but with the same bits on all devices, as the first anchor needs."""
        shared = whole[self.shared]
        return shared if self.frequencies is None else self.frequencies.exact(shared)

    def join(self, shared: Vector, private: Vector) -> Vector:
        """The whole vector f32[d], as a new array.  shared: as nodes exchange it."""
        if self.frequencies is not None:
            shared = self.frequencies.backward(shared)
            if not len(private):
                return shared
        whole = np.empty(len(shared) + len(private), np.float32)
        whole[self.shared] = shared
        whole[self.private] = private
        return whole


def split(
    model: Sequential, private: Iterable[str], trains: Iterable[str] = (), basis: str = PLAIN
) -> Split:
    """trains: the layers that learn. Empty: all.  basis: the exchange basis of the first layer.

    Raises ConfigError for names without a layer that learns, if no layer would be shared, and for a
    basis that does not suit the first layer.
    """
    own = {place for name in private for place in _places(model, name, "private")}
    learning = {place for name in trains for place in _places(model, name, "train")}
    fixed = set(range(len(model.layers))) - learning if learning else set()
    places = own | fixed
    is_private = np.zeros(model.parameters, bool)
    is_fixed = np.zeros(model.parameters, bool)
    ranges = []
    start = 0
    shared = 0
    for place, bound in enumerate(model.bound):
        for tensor in bound.tensors:
            is_private[start : start + tensor.size] = place in places
            is_fixed[start : start + tensor.size] = place in fixed
            start += tensor.size
            if place not in places:
                ranges.append((shared, shared + tensor.size))
                shared += tensor.size
    if not shared:
        raise ConfigError("every layer that learns is private: leave some to learn together")
    return Split(
        shared=np.flatnonzero(~is_private),
        private=np.flatnonzero(is_private),
        fixed=np.flatnonzero(is_fixed),
        ranges=tuple(ranges),
        names=tuple(model.names[place] for place in sorted(own - fixed)),
        fixed_names=tuple(model.names[place] for place in sorted(fixed)),
        frequencies=None if basis == PLAIN else _frequencies(model, basis, places),
    )


def _frequencies(model: Sequential, basis: str, unsent: set[int]) -> Frequencies | None:
    """unsent: indices of the layers that are not shared."""
    place = next(i for i, layer in enumerate(model.layers) if not isinstance(layer, PASSING))
    first = model.layers[place]
    name = model.names[place]
    if not isinstance(first, Dense) or first.each:
        raise ConfigError(
            f"exchange basis {basis[:60]}: the first layer has to be Dense for whole examples, not "
            f"{name}"
        )
    if place in unsent:
        raise ConfigError(f"exchange basis {basis[:60]}: the first layer, {name}, is never sent")
    start = sum(bound.parameters for i, bound in enumerate(model.bound[:place]) if i not in unsent)
    return parse_exchange_basis(basis, first.units, model.inputs, start)


def _places(model: Sequential, wanted: str, setting: str) -> list[int]:
    known = _called(model)
    if wanted not in known:
        raise ConfigError(f"{setting}: no layer {wanted[:40]!r} learns; {suggest(wanted, known)}")
    return known[wanted]


def _called(model: Sequential) -> dict[str, list[int]]:
    """Indices of the layers with parameters, by each name that can be used for them."""
    found: dict[str, list[int]] = {}
    for place, (layer, bound) in enumerate(zip(model.layers, model.bound, strict=True)):
        kind = type(layer).__name__
        roles = [HEAD] if place == len(model.layers) - 1 else []
        roles += [NORM] if kind.endswith("Norm") else []
        for name in [model.names[place], kind, *roles] if bound.tensors else ():
            found.setdefault(name, []).append(place)
    return found
