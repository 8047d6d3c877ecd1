"""The definitions of a cluster, and the draft that stands for a model while there is none.

A definition lists the tasks of a cluster, with one manifest each. The authority signs it with a
number, and the highest number counts; see `Step`. Join files always contain the agreement with
which the cluster was created. It is in force until there is a definition.
"""

from collections.abc import Mapping
from enum import IntEnum
from functools import cached_property
from typing import Any, Final, Self

import msgpack
import numpy as np
from attrs import asdict, field, fields_dict, frozen
from attrs.validators import deep_iterable, instance_of, optional
from numpy.typing import NDArray

from gossipfl.cluster.agreement import Agreement, id_of_body, one_of
from gossipfl.cluster.lineage import NO_EDITION, Edition, check_edition, digest_of
from gossipfl.cluster.privacy.terms import Privacy, parse_privacy
from gossipfl.cluster.protection import Protection
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.fields import check_whole, sized, whole
from gossipfl.protocol.security.identity import decode_public
from gossipfl.protocol.security.signed import BODY_MAX, open_signed

KIND: Final = "definition"
OPTIONS_MAX: Final = 8192
NUMBER_BYTES: Final = 4
NUMBER_MAX: Final = 2**32 - 1
TASKS_MAX: Final = 8
NAME_MAX: Final = 200
# The option of a draft with the public key of the node that made it, as text.
DEFINER: Final = "definer"
# The option for `Protection.is_continual`. Clusters of releases up to 0.8 lack it.
CONTINUAL: Final = "continual"
# What the node of a microcontroller offers instead of columns.
CHIP_OFFER: Final = b"chip"


@frozen(kw_only=True, slots=False, getstate_setstate=True)
class Draft(Agreement):
    """The agreement of a cluster without columns and model.

    Its vector is one placeholder that is never trained, stored or sent. So the services of a node
    need no second form.

    draft: the encoded `options`.
    protected: whether they have a measure of `Protection`. It is part of the signed bytes.
    """

    draft: bytes = field(validator=sized(1, OPTIONS_MAX))
    protected: bool = field(default=False, validator=one_of(False, True))

    @classmethod
    def of(cls, cluster: str, options: Mapping[str, Any]) -> Self:
        """options: plain values by name. Raises ConfigError if they take more than OPTIONS_MAX."""
        packed = msgpack.packb(dict(sorted(options.items())))
        if len(packed) > OPTIONS_MAX:
            raise ConfigError(
                f"the options take {len(packed)} bytes, at most {OPTIONS_MAX} fit: shorten them"
            )
        return cls(cluster=cluster, draft=packed, protected=bool(_protection(options).measures))

    def __attrs_post_init__(self) -> None:
        if not isinstance(self.options, dict):
            raise ConfigError("the options of a draft are a table")
        _ = self.protection, self.definer

    @cached_property
    def options(self) -> dict[str, Any]:
        """What the operator has chosen so far, such as task and target. Lists are tuples."""
        found: dict[str, Any] = msgpack.unpackb(self.draft, use_list=False)
        return found

    @property
    def definer(self) -> bytes | None:
        """The public key of the node that made the cluster, if one did."""
        text = self.options.get(DEFINER)
        return decode_public(str(text)) if text else None

    @property
    def protection(self) -> Protection:
        return _protection(self.options)

    @property
    def parameters(self) -> int:
        return 1

    @property
    def ranges(self) -> tuple[tuple[int, int], ...]:
        return ((0, 1),)

    def initial(self) -> NDArray[np.float32]:
        return np.zeros(1, np.float32)

    def summary(self) -> str:
        return "no model yet"


def _protection(options: Mapping[str, Any]) -> Protection:
    text = options.get("privacy")
    privacy = parse_privacy(str(text)) if text else Privacy()
    is_summed = bool(options.get("secure_aggregation"))
    return Protection(privacy, is_summed, is_continual=bool(options.get(CONTINUAL)))


def gives_positions(agreement: Agreement, key: bytes) -> bool:
    """Whether the device with this public key has yet to define its private cluster.

    That can take many more rows than its own model, whose order of inputs the cluster will get.
    """
    return isinstance(agreement, Draft) and agreement.promises_privacy and agreement.definer == key


def without_model(joined: Agreement, protection: Protection) -> Draft:
    """What a device of this cluster runs while it cannot use a manifest."""
    if isinstance(joined, Draft) and joined.protection == protection:
        return joined
    options = {
        "privacy": protection.privacy.text,
        "secure_aggregation": protection.secure_aggregation,
    }
    return Draft.of(joined.cluster, options)


class Step(IntEnum):
    """By how much the number of a definition exceeds that of its parent.

    All releases adopt the highest number. So a signer that has missed a decision of the owner
    cannot undo it with lesser steps.
    """

    AUTOMATIC = 1
    UNINFORMED = 100  # by the owner, with a copy of the key that has reached no member
    MINORITY = 1_000  # likewise, but it has reached at most half of them
    DECIDED = 10_000


@frozen(kw_only=True)
class Header:
    """How a definition was made. The defaults apply to a definition without a header.

    ordinal: the number that people see.  parent: the definition that it changes.
    grows: see `is_growing`. None unless the owner has chosen.
    leaves_out: whether the options may exclude a column.  states: --categories of used columns.
    choices: all options, from `seal_choices`.
    """

    ordinal: int = field(default=0, validator=whole(0, NUMBER_MAX))
    parent: Edition = NO_EDITION
    grows: bool | None = field(default=None, validator=optional(instance_of(bool)))
    leaves_out: bool = field(default=True, validator=instance_of(bool))
    states: tuple[str, ...] = field(default=(), validator=deep_iterable(instance_of(str)))
    choices: bytes = field(default=b"", validator=sized(0, BODY_MAX), repr=False)

    def __attrs_post_init__(self) -> None:
        check_edition(self.parent)


@frozen
class Definition:
    """A definition with a valid signature.

    names: of its tasks, for people, such as "anomalies" and "power". All differ.
    bodies: their encoded manifests. They stay encoded, so that a node can pass on a manifest that
        its version cannot read.
    signed: the envelope, as it is in messages and files.
    """

    number: int
    names: tuple[str, ...]
    bodies: tuple[bytes, ...] = field(repr=False)
    signed: bytes = field(repr=False)
    header: Header = field(factory=Header, repr=False)

    @property
    def ordinal(self) -> int:
        """The number for people. It counts in steps of one."""
        return self.header.ordinal or self.number

    @property
    def edition(self) -> Edition:
        """The higher edition wins, also if two holders of the key have used one number."""
        return self.number, digest_of(self.signed)

    @property
    def body(self) -> bytes:
        """The encoded manifest of the first task."""
        return self.bodies[0]

    @property
    def manifest_id(self) -> bytes:
        """The id of the first task's manifest."""
        return id_of_body(self.body)

    @property
    def manifest_ids(self) -> tuple[bytes, ...]:
        """The ids of all manifests."""
        return tuple(map(id_of_body, self.bodies))


def prevailing(*definitions: Definition | None) -> Definition | None:
    """The one that counts, in whatever order they have arrived."""
    return max(filter(None, definitions), key=lambda each: each.edition, default=None)


def is_growing(joined: Agreement, definition: Definition | None) -> bool:
    """Whether nodes beside the authority key add the classes and columns that members request."""
    if definition is not None and definition.header.grows is not None:
        return definition.header.grows
    return isinstance(joined, Draft) and joined.definer is not None


def sign_definition(
    authority: Authority, number: int, *manifests: Agreement, header: Header | None = None
) -> bytes:
    """The signed definition with this number, from 1 on. Raises ConfigError."""
    check_whole("the number of a definition", number, 1, NUMBER_MAX)
    if not 1 <= len(manifests) <= TASKS_MAX:
        raise ConfigError(f"a cluster has 1 to {TASKS_MAX} tasks: drop one with --drop NAME")
    names = [each.task_name[:NAME_MAX] for each in manifests]
    for name in (name for name in names if names.count(name) > 1):
        raise ConfigError(f"the cluster already has the task {name!r}: drop it with --drop first")
    # The start of the first one can be in the join files.
    if any(each.start is not None for each in manifests[1:]):
        raise ConfigError(
            "a definition cannot bring a trained model: leave out --start, and publish the model "
            "as a release afterwards"
        )
    pairs = [*zip(names, (each.body for each in manifests), strict=True)]
    if header is not None:
        # In the signed format, the header comes first and repeats the key of the first task.
        pairs.insert(0, (names[0], msgpack.packb(asdict(header))))
    body = number.to_bytes(NUMBER_BYTES, "big") + msgpack.Packer().pack_map_pairs(pairs)
    if len(body) > BODY_MAX:
        raise ConfigError(
            "the names of columns and classes are too long: shorten them, or drop a task"
        )
    return authority.sign(KIND, body)


def open_definition(signed: bytes, authority: bytes) -> Definition:
    """Raises Untrusted unless this authority, which has only one cluster, signed a definition."""
    body = open_signed(signed, kind=KIND, authority=authority)
    number = int.from_bytes(body[:NUMBER_BYTES], "big")
    try:
        pairs = msgpack.unpackb(body[NUMBER_BYTES:], object_pairs_hook=tuple)
        tasks = dict(pairs) if isinstance(pairs, tuple) else {}
        header = _read_header(pairs[0][1]) if 0 < len(tasks) < len(pairs) else Header()
    except ValueError, TypeError, ConfigError:
        tasks = {}
    if not (number and _are_tasks(tasks)):
        raise Untrusted("the definition is damaged or of another version: ask for a new one")
    return Definition(number, tuple(tasks), tuple(tasks.values()), signed, header)


def _read_header(packed: bytes) -> Header:
    """Later releases can add fields."""
    given = dict(msgpack.unpackb(packed, use_list=False))
    return Header(**{name: given[name] for name in given.keys() & fields_dict(Header)})


def _are_tasks(found: object) -> bool:
    return (
        isinstance(found, dict)
        and 1 <= len(found) <= TASKS_MAX
        and all(isinstance(name, str) and 0 < len(name) <= NAME_MAX for name in found)
        and all(isinstance(body, bytes) and body for body in found.values())
    )
