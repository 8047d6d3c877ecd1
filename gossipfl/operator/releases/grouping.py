"""Releases of the groups of secure aggregation, and what the operator has to know about them."""

import json
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from itertools import chain
from typing import Final

from attrs import evolve, frozen

from gossipfl.cluster.groups import Group, Groups, Member, keys_of, read_groups
from gossipfl.cluster.releases.envelope import FILE_MAX
from gossipfl.cluster.releases.groups import compose_groups
from gossipfl.cluster.releases.release import COURSE_MAX, SALT_BYTES, Release
from gossipfl.common.files import read_bytes, read_present, write_private
from gossipfl.common.listing import join, join_names
from gossipfl.errors import ConfigError, StateError
from gossipfl.operator import ledger
from gossipfl.operator.definitions.chips import chip_names, protected_learners
from gossipfl.operator.directory import RELEASES, VIEWER, Operator
from gossipfl.operator.places import cluster_flag
from gossipfl.operator.releases.arranging import Keys, arrange, exposed, has_sizes, keys_in, movers
from gossipfl.protocol.groups.promise import may_sum
from gossipfl.protocol.wire.groups import SIZE_MIN
from gossipfl.protocol.wire.releases import GROUPS

# The keys of all groups that can have reached devices. Members can have recorded their sums.
HISTORY: Final = "groups-history.json"
# Groups have no slices, so their salt can mark those that `cluster define` has chosen by itself.
# It writes no file of them, so they enter the history only when a viewer has a link.
_WITH_DEFINITION: Final = b"\1" * SALT_BYTES
# The same for those that a node has added.
_BY_NODE: Final = b"\2" * SALT_BYTES
# The number of the newest release, unless the operator has chosen its groups or sizes. A node adds
# groups only to that one: in any other, devices may have been left out on purpose.
UNCHOSEN: Final = "groups-unchosen"
RESTORED: Final = (
    "This directory was restored from a backup, and lacks groups and devices from after it. Those "
    "devices stop training, and a device that has trained in such a group refuses its new one. "
    "`gossipfl watch` shows them. Name their groups again with --group."
)
UNKNOWN: Final = (
    "Devices will accept these groups even if they have trained in others, which this computer may "
    "not know. A member that compares sums from before and after could then work out the updates, "
    "statistics and number of rows of any device in a changed group."
)


@frozen
class GroupPlan:
    """The next release of groups.

    after: number of the release that it replaces, or 0.  is_new: whether it differs from that.
    is_restored: whether the directory was restored from a backup since that release.
    consequence: the sentence to which the operator has to consent, or "".
    by_define: whether `cluster define` has chosen the groups.
    ignores_size: whether the size that was asked for has formed no group, and they have others.
    is_chosen: whether the operator has named a size or devices.
    """

    groups: Groups
    after: int
    is_new: bool
    is_restored: bool
    consequence: str
    by_define: bool = False
    ignores_size: bool = False
    is_chosen: bool = False


def plan_groups(
    operator: Operator,
    size: int | None = None,
    chosen: Sequence[Sequence[str]] = (),
    *,
    regroup: bool = False,
    without: Sequence[str] = (),
    by_define: bool = False,
) -> GroupPlan:
    """Groups for all devices that learn; see `arrange`. Raises ConfigError.

    without: names of devices that get no group.
    by_define: whether `cluster define` asks, which may be about to switch the protection on.
    """
    if not (operator.manifest.has_groups or by_define):
        raise ConfigError(
            "this cluster has no secure aggregation: switch it on with "
            f"`gossipfl cluster define --secure-aggregation{cluster_flag(operator.path)}`"
        )
    admitted = _devices(operator)
    newest = operator.newest_release(GROUPS)
    _check_names("--without", sorted({*without} - {*chip_names(operator)}), admitted)
    if both := [name for names in chosen for name in names if name in without]:
        raise ConfigError(f"--group and --without both name {both[0]}: name it once")
    devices = tuple(each for each in admitted if each[2] not in without)
    if len(devices) < SIZE_MIN:
        others = f" other{'s' * (len(devices) != 1)}" if without else ""
        raise ConfigError(
            f"secure aggregation needs at least {SIZE_MIN} devices that learn, and this cluster "
            f"has {len(devices)}{others}: admit more with "
            f"`gossipfl cluster invite{cluster_flag(operator.path)}` or "
            f"`gossipfl cluster admit NAME --public-key KEY{cluster_flag(operator.path)}`"
        )
    former = current_groups(operator)
    after = newest.number if newest else 0
    is_restored = operator.ledger.numbers_from > after
    named = _named(chosen, devices)
    out = frozenset(keys_of(admitted)) - set(keys_of(devices))
    # A device that has made a sum nevertheless refuses another group, since it lacks the consent.
    used = () if _are_unsent(operator) and not is_restored else former.groups
    groups = arrange(used, devices, named, size, regroup=regroup, without=out)
    is_unchosen = newest is not None and newest.salt in (_WITH_DEFINITION, _BY_NODE)
    may_divide = not named and (regroup or (is_unchosen and keys_in(groups) == keys_in(used)))
    if size is not None and may_divide and not has_sizes(groups, size):
        groups = arrange((), devices, (), size, regroup=regroup)
    earlier = _read_history(operator) | keys_in(used)
    added = keys_in(groups) - keys_in(used)
    moved = movers(earlier | added) & {key for each in added for key in each}
    # A device can miss releases, so consent lasts. After a restore, it could cover later changes.
    lasting = () if is_restored else former.consent
    is_general = regroup and (is_restored or not (added or without))
    members = [each for group in groups for each in group]
    consent = [n for n, key, _ in members if is_general or key in moved or n in lasting]
    planned = Groups(groups, tuple(consent))
    if len(planned.body) > COURSE_MAX:
        raise ConfigError(
            f"the groups of {len(devices)} devices do not fit into a release, which holds about "
            f"{len(devices) * COURSE_MAX // len(planned.body)}: divide them among several clusters"
        )
    shown = exposed(earlier, added)
    # A script that chooses groups can come after the node.
    only_unites = all(any(keys <= new for new in keys_in(groups)) for keys in keys_in(used))
    is_harmless = only_unites and not shown and newest is not None and newest.salt == _BY_NODE
    consequence = _consequence(operator, shown) if moved and not is_harmless else ""
    is_new = planned != former or is_restored
    if is_general:
        consequence = UNKNOWN
    placed = {key for group in (*used, *named) for key in keys_of(group)}
    has_new_group = any(map(placed.isdisjoint, added))
    ignores_size = size is not None and not has_new_group and not has_sizes(groups, size)
    is_chosen = bool(size or chosen or without)
    return GroupPlan(
        planned, after, is_new, is_restored, consequence, by_define, ignores_size, is_chosen
    )


def release_groups(operator: Operator, plan: GroupPlan) -> bytes:
    """The file for the devices. Raises ConfigError if the plan is outdated."""
    if not plan.is_new:
        note_sent(operator)
        _note_unchosen(operator, 0 if plan.is_chosen else plan.after)
        return read_bytes(operator.path / RELEASES[GROUPS], FILE_MAX)

    def composed(number: int, newest: Release | None) -> tuple[Release, bytes]:
        if (newest.number if newest else 0) != plan.after:
            raise ConfigError("another command has just changed the groups: run this one again")
        release = compose_groups(number, operator.joined.id, plan.groups)
        _note_unchosen(operator, 0 if plan.is_chosen else number)
        if newest is not None and newest.salt == _BY_NODE:  # it can have signed on another computer
            _add_to_history(operator, current_groups(operator))
        if plan.by_define:
            return evolve(release, salt=_WITH_DEFINITION), b""
        _add_to_history(operator, plan.groups)  # first, so that no crash leaves a group out
        return release, b""

    return operator.release(GROUPS, composed)


def find_newcomers(operator: Operator) -> Group:
    """The devices that a node may put into new groups. They have never been in one."""
    if not forms_by_itself(operator):
        return ()
    earlier = _read_history(operator) | keys_in(current_groups(operator).groups)
    seated = frozenset().union(*earlier)
    return tuple(member for member in _devices(operator) if member[1] not in seated)


def forms_by_itself(operator: Operator) -> bool:
    """Whether a node beside the key adds groups. A restored directory may lack earlier ones."""
    newest = operator.newest_release(GROUPS)
    number = newest.number if newest else 0
    if not operator.manifest.protection.is_continual or operator.ledger.numbers_from > number:
        return False
    return not number or read_present(operator.path / UNCHOSEN, FILE_MAX) == b"%d" % number


def add_groups(operator: Operator, added: Sequence[Group]) -> None:
    """Sign these groups of newcomers beside the present ones. Raises ConfigError."""

    def composed(number: int, _: Release | None) -> tuple[Release, bytes]:
        if not set(find_newcomers(operator)).issuperset(chain(*added)):
            raise ConfigError("a command has just changed the groups or the devices")
        former = current_groups(operator)
        groups = evolve(former, groups=(*former.groups, *added))
        release = compose_groups(number, operator.joined.id, groups)
        _note_unchosen(operator, number)
        return evolve(release, salt=_BY_NODE), b""

    operator.release(GROUPS, composed)


def added_after(operator: Operator, number: int) -> bytes | None:
    """The file of `add_groups`, if it follows the release with this number. It counts as sent."""
    with operator.locked():
        newest = operator.newest_release(GROUPS)
        if newest is None or newest.salt != _BY_NODE or newest.number <= number:
            return None
        _add_to_history(operator, current_groups(operator))
        return read_bytes(operator.path / RELEASES[GROUPS], FILE_MAX)


def _note_unchosen(operator: Operator, number: int) -> None:
    write_private(operator.path / UNCHOSEN, b"%d" % number)


def describe_unlabelled(groups: Groups, names: Collection[str], *, allows_idle: bool) -> list[str]:
    """A sentence for each group that these devices with too few labelled rows would stop."""
    sentences = []
    for number, group in enumerate(groups.groups, 1):
        lacking = [name for _, _, name in group if name in names]
        if lacking and not (allows_idle and may_sum(len(group), len(lacking))):
            sentences.append(
                f"group {number} cannot train while there are too few labelled rows on "
                f"{join(lacking)}. Give each more, or choose other groups."
            )
    return sentences


def note_sent(operator: Operator) -> None:
    """From now on, the present groups can have made sums. Raises StateError."""
    if _are_unsent(operator):
        with operator.locked():
            _add_to_history(operator, current_groups(operator))


def _are_unsent(operator: Operator) -> bool:
    newest = operator.newest_release(GROUPS)
    if newest is None or newest.salt != _WITH_DEFINITION:
        return False
    return not keys_in(read_groups(newest.settings).groups) <= _read_history(operator)


def current_groups(operator: Operator) -> Groups:
    """Those of the newest release. Before the first one, they are empty."""
    newest = operator.newest_release(GROUPS)
    return Groups(()) if newest is None else read_groups(newest.settings)


def describe_groups(operator: Operator, groups: Groups) -> Iterator[str]:
    """A line for each group, and what remains to be done."""
    for number, group in enumerate(groups.groups, 1):
        host, *others = (name for _, _, name in group)
        yield f"group {number}: {host} (host), {', '.join(others)}"
    yield from advise(operator, groups)


def advise(operator: Operator, groups: Groups) -> Iterator[str]:
    """A line for each reason why devices do not train, with the remedy."""
    command = f"gossipfl release groups{cluster_flag(operator.path)}"
    devices = _devices(operator)
    keys = set(keys_of(devices))
    lacking = SIZE_MIN - len(devices)
    replacements = f"{lacking} more" if lacking > 0 else "any replacement"
    for number, group in enumerate(groups.groups, 1):
        if lost := [name for _, key, name in group if key not in keys]:
            yield (
                f"Group {number} does not train without {join(lost)}. To change it, admit "
                f"{replacements}, then run `{command}`."
            )
    seated = {key for group in groups.groups for key in keys_of(group)}
    free = [name for _, key, name in devices if key not in seated]
    if not groups.groups:
        yield (
            f"No device trains without a group. When all are admitted (at least {SIZE_MIN}), run "
            f"`{command}`."
        )
    elif len(free) >= SIZE_MIN:
        yield f"Without a group, {join_names(free)} only get the model: run `{command}`."
    elif free and lacking <= 0:
        yield (
            f"Without a group, {join(free)} {'get' if free[1:] else 'gets'} the model but "
            f"{'do' if free[1:] else 'does'} not train. Admit {SIZE_MIN - len(free)} more for a "
            f"new group, or change one with `{command} --regroup`."
        )


def _devices(operator: Operator) -> Group:
    learning = (x for x in protected_learners(operator) if not {"seed", VIEWER} & {*x.roles})
    return tuple((each.serial, bytes.fromhex(each.public_key), each.name) for each in learning)


def _check_names(flag: str, names: Iterable[str], devices: Sequence[Member]) -> None:
    known = {name for _, _, name in devices}
    for name in names:
        if name not in known:
            raise ConfigError(
                f"{flag}: no admitted device that learns is named {name[:64]!r}; the cluster has "
                f"{join_names(sorted(known)) if known else 'none'}"
            )


def _named(chosen: Sequence[Sequence[str]], devices: Sequence[Member]) -> list[Group]:
    by_name = {each[2]: each for each in devices}
    for name, count in Counter(name for names in chosen for name in names).items():
        _check_names("--group", [name], devices)
        if count > 1:
            raise ConfigError(f"--group: a device has one place in one group: name {name} once")
    return list(Groups(tuple(tuple(map(by_name.__getitem__, names)) for names in chosen)).groups)


def _consequence(operator: Operator, keys: Set[bytes]) -> str:
    names = {bytes.fromhex(each.public_key): each.name for each in operator.members}
    named = list(dict.fromkeys(name for key, name in names.items() if key in keys))
    shown = f"sums over fewer devices, but still over at least {SIZE_MIN}"
    return (
        "This changes existing groups: if they have trained, a member that compares sums from "
        "before and after could work out "
        + (
            f"the updates, statistics and number of rows of {join(named)}."
            if named
            else f"{shown}."
        )
    )


def _add_to_history(operator: Operator, groups: Groups) -> None:
    every = _read_history(operator) | keys_in(groups.groups)
    listed = sorted(sorted(map(bytes.hex, keys)) for keys in every)
    write_private(operator.path / HISTORY, json.dumps(listed).encode())


def _read_history(operator: Operator) -> set[Keys]:
    path = operator.path / HISTORY
    try:
        listed = json.loads(read_present(path, ledger.BYTES_MAX) or b"[]")
        return {frozenset(map(bytes.fromhex, each)) for each in listed}
    except ValueError, TypeError:
        raise StateError(f"{path} is damaged: restore a copy, or delete it") from None
