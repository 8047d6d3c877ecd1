"""Which devices form a group of secure aggregation, and which ones a change of groups exposes."""

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence, Set

from gossipfl.cluster.groups import Group, Member, divide, keys_of
from gossipfl.protocol.wire.groups import SIZE_MAX, SIZE_MIN

# The public keys of a group. Another order only changes its host.
Keys = frozenset[bytes]


def keys_in(groups: Sequence[Group]) -> set[Keys]:
    return {frozenset(keys_of(each)) for each in groups}


def arrange(
    former: Sequence[Group],
    devices: Sequence[Member],
    chosen: Sequence[Group],
    size: int | None,
    *,
    regroup: bool,
    without: Keys = frozenset(),
) -> tuple[Group, ...]:
    """The next groups, with as few changes as possible. Raises ConfigError for too few devices.

    devices: all that learn. The other members of `former` are revoked or left out.
    chosen: groups that the operator has named. Other groups then change only if they lose a device
        to these.
    regroup: whether one or two new devices join a group that would otherwise stay as it is.
    without: those that are left out. Their groups change in any case.
    """
    by_key = {each[1]: each for each in devices}
    taken = {key for each in chosen for key in keys_of(each)}
    groups: list[Group] = []
    for group in former:
        keys = keys_of(group)
        if same := [each for each in chosen if set(keys_of(each)) == set(keys)]:
            groups += same
        elif chosen and taken.isdisjoint(keys) and without.isdisjoint(keys):
            groups.append(tuple(by_key.get(each[1], each) for each in group))
        elif len(rest := [by_key[x] for x in keys if x in by_key and x not in taken]) >= SIZE_MIN:
            groups.append(tuple(rest))
    groups += [each for each in chosen if each not in groups]
    taken = {key for each in groups for key in keys_of(each)}
    free = tuple(each for each in devices if each[1] not in taken)
    if len(free) >= SIZE_MIN or not groups:
        return (*groups, *_divided(free, size))
    known = keys_in(former)
    changed = [each for each in groups if not keys_in([each]) <= known]
    has_lost_group = any(not each.isdisjoint(keys_of(free)) for each in known)
    if free and not chosen and (regroup or changed or has_lost_group):
        at = groups.index(min(changed or groups, key=len))
        groups[at : at + 1] = _divided(groups[at] + free, SIZE_MAX)
    return tuple(groups)


def new_groups(newcomers: Group, unlabelled: Collection[str]) -> list[Group]:
    """Groups that can all train.  unlabelled: names of devices with too few labelled rows.

    One or two such devices become further seats. More of them can form their own group later.
    """
    lacking = [member for member in newcomers if member[2] in unlabelled]
    labelled = tuple(member for member in newcomers if member not in lacking)
    if len(labelled) < SIZE_MIN:
        return []
    groups = _divided(labelled, None)
    for member in lacking if len(lacking) < SIZE_MIN else ():
        groups[groups.index(min(groups, key=len))] += (member,)
    return groups


def has_sizes(groups: Sequence[Group], size: int) -> bool:
    """Whether a new division of their devices by this size would give groups as large as these."""
    sizes = sorted(map(len, groups))
    return sizes == sorted(map(len, divide(sum(sizes), size)))


def _divided(devices: Group, size: int | None) -> list[Group]:
    return [devices[each.start : each.stop] for each in divide(len(devices), size)]


def movers(groups: Collection[Keys]) -> set[bytes]:
    """The devices that are in more than one of these groups."""
    counts = Counter(key for each in groups for key in each)
    return {key for key, count in counts.items() if count > 1}


def exposed(earlier: Set[Keys], added: Set[Keys]) -> set[bytes]:
    """The devices that the sums of the added groups could expose, beside those of all earlier ones.

    No difference of sums separates devices that were always in the same groups. A device is exposed
    once it has fewer such companions than the smallest group would give it.
    """
    places = defaultdict[bytes, set[Keys]](set)
    for group in earlier | added:
        for key in group:
            places[key].add(group)
    companions = Counter(map(frozenset, places.values()))
    moved = {key for group in added for key in group}
    near = {key for group in earlier | added if group & moved for key in group}
    return {key for key in near if companions[frozenset(places[key])] < SIZE_MIN}
