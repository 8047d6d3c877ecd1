"""A course: one run of private training, in which members share most of their noise.

Two partners add the same noise with opposite signs. So each model is noisy, and the mean of all
models hardly. The operator signs the members and the noise. Each node checks both.
"""

import hashlib
import math
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any, Final

import attrs
import numpy as np
from nacl.utils import randombytes_deterministic
from numpy.typing import NDArray

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.ledger import Book, Budget
from gossipfl.cluster.privacy.noise import RandomBytes, Vector, on_grid, standard_normal
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.common.arrays import Float64Array
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.fields import check_size, check_whole, pack, sized, unpack, whole
from gossipfl.protocol.security.identity import KEY_BYTES
from gossipfl.protocol.security.revocations import SERIAL_MAX

MEMBERS_MIN: Final = 8
MEMBERS_MAX: Final = 1024
SALT_BYTES: Final = 16
ID_BYTES: Final = 16
NOISE_MAX: Final = 1e4
# Noise of all pairs of a member together, relative to the noise that protects it. More of it needs
# less own noise, but makes single models worse and does more harm if members leave.
COVER: Final = math.sqrt(2)
# Relative difference between the results of different computers.
TOLERANCE: Final = 1e-6

# Public key of the partner -> secret that only the two know.
Agree = Callable[[bytes], bytes]

Graph = NDArray[np.bool_]
# Each distance gives a member two partners. More partners take time and need hardly less noise.
DISTANCES: Final = 8


def _check_members(_: object, __: object, value: Any) -> None:
    if not isinstance(value, tuple) or not MEMBERS_MIN <= len(value) <= MEMBERS_MAX:
        count = len(value) if isinstance(value, tuple) else 0
        raise ConfigError(
            f"differential privacy with shared noise needs {MEMBERS_MIN} to {MEMBERS_MAX} devices, "
            f"not {count}: change their number, or add `,alone` to --privacy, so that each device "
            "adds all the noise"
        )
    for each in value:
        if not isinstance(each, tuple) or len(each) != 2:
            raise ConfigError("a member is a serial number and a key")
        check_whole("serial", each[0], 1, SERIAL_MAX)
        check_size("key", each[1], KEY_BYTES, KEY_BYTES)
    serials, keys = zip(*value, strict=True)
    if list(serials) != sorted(set(serials)) or len(set(keys)) < len(keys):
        raise ConfigError("members are in the order of their serial numbers, each once")


def _check_noise(_: object, attribute: attrs.Attribute[float], value: Any) -> None:
    if not isinstance(value, float) or not 0 < value <= NOISE_MAX:
        raise ConfigError(f"{attribute.name} must be above 0 and at most {NOISE_MAX:g}")


@attrs.frozen(kw_only=True, slots=False)
class Course:
    """The terms of one course.

    members: (serial number, public key) of the certificates of all that take part.
    steps: number of private steps of each member.
    sigma: noise by which each row is protected in each step, for gradients of length 1.
    own: noise that each member adds by itself. pair: noise that it shares with each partner.
    salt: random bytes, so that no two courses have the same noise.
    Raises ConfigError for values outside the limits.
    """

    members: tuple[tuple[int, bytes], ...] = attrs.field(validator=_check_members)
    steps: int = attrs.field(validator=whole(1, STEPS))
    sigma: float = attrs.field(validator=_check_noise)
    own: float = attrs.field(validator=_check_noise)
    pair: float = attrs.field(validator=_check_noise)
    salt: bytes = attrs.field(validator=sized(SALT_BYTES, SALT_BYTES))

    @cached_property
    def body(self) -> bytes:
        """The bytes that the operator signs."""
        return pack(*(getattr(self, name) for name in _FIELDS))

    @cached_property
    def id(self) -> bytes:
        """The hash that identifies the course, ID_BYTES long."""
        return hashlib.blake2b(self.body, digest_size=ID_BYTES).digest()

    def id_for(self, manifest_id: bytes) -> bytes:
        """What replaces `id` in a further task. Tasks must not share the noise of a step."""
        return hashlib.blake2b(self.id + manifest_id, digest_size=ID_BYTES).digest()

    @cached_property
    def graph(self) -> Graph:
        """Which members are partners."""
        return partner_graph([key for _, key in self.members], self.salt)

    @property
    def cost(self) -> float:
        """What each step costs the rows that take part, as mu squared."""
        return 1 / self.sigma**2

    @property
    def betrayed_epsilon(self) -> float:
        """The epsilon for a member's rows if all other members conspire."""
        return epsilon_of(math.sqrt(self.steps) / self.own)

    def check(self, terms: Privacy) -> None:
        """Raises Untrusted if the course would break the promise of the cluster's manifest."""
        if not terms.shares_noise:
            raise Untrusted("this cluster does not use differential privacy with shared noise")
        if self.steps * self.cost > terms.budget * (1 + TOLERANCE):
            raise Untrusted(f"the training run would spend more than epsilon {terms.epsilon:g}")
        if exposure(self.graph, self.own, self.pair) > self.cost * (1 + TOLERANCE):
            raise Untrusted(f"the training run has too little noise for epsilon {terms.epsilon:g}")

    def seat_of(self, key: bytes) -> int | None:
        """The position of the member with this public key, or None if it does not take part."""
        return next((seat for seat, (_, each) in enumerate(self.members) if each == key), None)

    def open_budget(self, book: Book) -> Budget:
        """The steps of this course that a device without earlier courses has not made yet."""
        return Budget(
            book,
            course=self.id.hex(),
            most=self.steps * self.cost,
            each=self.cost,
            steps_max=self.steps,
        )

    def partners_of(self, key: bytes) -> list[tuple[int, bytes]]:
        """The partners of the member with this public key, like `members`."""
        seat = self.seat_of(key)
        assert seat is not None
        return [self.members[each] for each in np.flatnonzero(self.graph[seat])]

    def noise_of(self, key: bytes, agree: Agree, random_bytes: RandomBytes) -> CourseNoise:
        """The noise of the member with this public key.

        agree: returns the secret that only this member and the one with the given public key know.
            It must be another one for each course. Raises Untrusted for invalid keys.
        """
        partners = [other for _, other in self.partners_of(key)]
        secrets = [(1 if key < other else -1, agree(other)) for other in partners]
        return CourseNoise(self, secrets, random_bytes)


_FIELDS: Final = tuple(field.name for field in attrs.fields(Course))


def read_course(body: bytes) -> Course:
    """Decode a course. Raises Untrusted if it is not valid."""
    return unpack("course", body, Course, _FIELDS)


def plan_course(
    terms: Privacy, members: Sequence[tuple[int, bytes]], salt: bytes, steps: int = STEPS
) -> Course:
    """The course with the least noise that keeps the promise. Raises ConfigError.

    members: see `Course`, in any order. steps: with fewer, a part of the budget remains.
    """
    ordered = tuple(sorted(members))
    _check_members(None, None, ordered)
    graph = partner_graph([key for _, key in ordered], salt)
    pair = COVER * terms.sigma / math.sqrt(graph[0].sum())
    own = _own_noise(graph, terms.sigma, pair)
    return Course(members=ordered, steps=steps, sigma=terms.sigma, own=own, pair=pair, salt=salt)


class CourseNoise:
    """The noise of one member in one course."""

    def __init__(
        self, course: Course, secrets: Sequence[tuple[int, bytes]], random_bytes: RandomBytes
    ) -> None:
        """secrets: for each partner, the sign of the noise and the common secret."""
        self._course = course
        self._secrets = secrets
        self._random_bytes = random_bytes

    def blur(self, values: Vector, step: int) -> Vector:
        """`values` f64[d] with the noise of this step, rounded to a coarse grid.

        A step must not be used for two different `values`: their difference would have no shared
        noise.
        """
        own = self._course.own * standard_normal(len(values), self._random_bytes)
        return on_grid(values + own + self.shared(step, len(values)), self._course.sigma)

    def shared(self, step: int, size: int) -> Vector:
        """f64[size]: the noise that this member shares with all partners.

        Numbers on the grid are added without rounding. So the noise of all members cancels exactly,
        also if computers differ in the last bit of a logarithm.
        """
        total = np.zeros(size)
        for sign, secret in self._secrets:
            noise = self._course.pair * standard_normal(size, _stream(secret, step))
            total += sign * on_grid(noise, self._course.sigma)
        return total


def _stream(secret: bytes, step: int) -> RandomBytes:
    """ChaCha20's key stream for one step."""
    key = hashlib.blake2b(step.to_bytes(8, "big"), digest_size=32, key=secret).digest()
    return lambda size: randombytes_deterministic(size, key)


def partner_graph(members: Sequence[bytes], salt: bytes) -> Graph:
    """bool[n, n]: which members are partners. It is the same on all nodes.

    Up to 18 members are all partners of each other. More members form a ring in random order, and
    are partners at 8 random distances. So all have 16 partners, and are protected equally.
    salt: at most 64 bytes, different for each course.
    """
    count = len(members)
    half = (count - 1) // 2
    if half <= DISTANCES:
        return ~np.eye(count, dtype=np.bool_)
    order = np.array(_shuffled(members, salt))
    distances = _shuffled([each.to_bytes(4, "big") for each in range(half)], salt)[:DISTANCES]
    graph = np.zeros((count, count), np.bool_)
    for distance in distances:
        graph[order, np.roll(order, distance + 1)] = True
    return graph | graph.T


def _shuffled(items: Sequence[bytes], salt: bytes) -> list[int]:
    """The positions of the items, in an order that depends on their hashes."""
    hashes = [hashlib.blake2b(item, digest_size=16, key=salt).digest() for item in items]
    return sorted(range(len(items)), key=hashes.__getitem__)


def covariance(graph: Graph, own: float, pair: float) -> Float64Array:
    """S f64[n, n], the covariance of one parameter's noise on all members."""
    links = graph.astype(np.float64)
    return own**2 * np.eye(len(graph)) + pair**2 * (np.diag(links.sum(1)) - links)


def exposure(graph: Graph, own: float, pair: float, member: int = 0) -> float:
    """1 / sigma^2 of one step of a member, if the worst other member conspires.

    The noise of all members together has the covariance S = own^2 I + pair^2 L, where L is the
    Laplacian of the partner graph. An observer of all messages sees a member's gradients with a
    noise of variance 1 / (S^-1)_ii. A member that conspires with the observer knows the noise that
    it shares with others, so it is removed from the graph first.

    In a graph of `partner_graph`, it is the same for all members.
    """
    # One inverse serves for all possible conspirators c. To remove c from S is one step of an
    # elimination. The noise that c shares ends with a correction of the rank of its partners.
    inverse = np.linalg.inv(covariance(graph, own, pair))
    worst = 0.0
    for c in range(len(graph)):
        if c == member:
            continue
        partners = np.flatnonzero(graph[c])
        column = inverse[:, c]
        found = inverse[member, member] - column[member] ** 2 / column[c]
        if pair and partners.size:
            own_part = inverse[member, partners] - column[member] * column[partners] / column[c]
            part = inverse[np.ix_(partners, partners)]
            part = part - np.outer(column[partners], column[partners]) / column[c]
            core = np.eye(len(partners)) / pair**2 - part
            found += own_part @ np.linalg.solve(core, own_part)
        worst = max(worst, float(found))
    return worst


def _own_noise(graph: Graph, sigma: float, pair: float) -> float:
    """The smallest own noise with which each member is protected as by `sigma` alone.

    The result is rounded up, so that other computers find the limit kept too.
    """
    low = sigma / math.sqrt(len(graph)) / 2
    high = sigma
    while high - low > 1e-3 * sigma:
        middle = (low + high) / 2
        kept = exposure(graph, middle, pair) <= 1 / sigma**2
        low, high = (low, middle) if kept else (middle, high)
    return high
