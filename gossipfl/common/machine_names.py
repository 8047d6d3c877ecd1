"""The names of a device's machines, and the settings that belong to each."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.common.addresses import Address, Addresses, Files
from gossipfl.common.options import Pairs
from gossipfl.errors import ConfigError

# The key of a device's only machine. It has the device's name, and files without a suffix.
ONLY: Final = ""
MACHINES_MAX: Final = 256
NAME_MAX: Final = 40
# Stands for the name of each machine in a setting.
PLACEHOLDER: Final = "{machine}"
ALL: Final = "*"
# Names become those of files, and parts of topics.
_FOREIGN: Final = re.compile(r"[^\w. -]+")
_MONTHS: Final = (
    "jan(uary?)?|feb(ruary?)?|mar(ch)?|märz|apr(il)?|ma[iy]|jun[ei]?|jul[iy]?|aug(ust)?"
    "|sep(t|tember)?|o[ck]t(ober)?|nov(ember)?|de[cz](ember)?"
)
# Words and numbers by which the files of one machine differ.
_PERIOD: Final = re.compile(
    rf"(?<![^\W\d_])(?:{_MONTHS}|old|new|today|yesterday|train|test"
    r"|(?:day|week|month|year|part|kw|q)[ _-]?\d+)(?![^\W\d_])"
    r"|(?<!\d)(?:19|20)\d\d(?:[ _.-]?\d\d?){0,6}(?!\d)"
)


Data = Path | Files | Addresses | None


def find_names(data: Data, given: Sequence[str], *, is_divided: bool) -> tuple[str, ...]:
    """The machines of `--machine`, of addresses or of several files. Raises ConfigError.

    is_divided: whether settings select each machine's part of one file.
    """
    names = parse_names(given)
    if isinstance(data, Addresses):
        owners = (name for each in data for name in _owners(each) if name != ALL)
        every = parse_names([*{name_key(x): x for x in (*names, *owners, *names)}.values()])
        if len(every) > 1 and not names and (free := [x for x in data if not _owners(x)]):
            raise ConfigError(
                f"{free[0].place} belongs to no machine: add ?machine=NAME, or ?machine={ALL} for "
                "all, or give --machine NAME for the machines in the names of its sensors"
            )
        return every
    if isinstance(data, Files):
        if len(names) == 1 or (not names and are_periods(data)):
            return names  # one machine, whose own settings keep all files
        if names and len(names) != len(data):
            raise ConfigError(
                f"--data has {len(data)} files, and --machine {len(names)} names: give a name for "
                "each, in the same order, or put the files of each machine into a folder"
            )
        return names or names_of_files(data)
    if len(names) > 1 and not is_divided:
        raise ConfigError(
            "several machines need addresses, or --data for the file or folder of each. If a "
            f"column of one file names the machine, add --where 'COLUMN={PLACEHOLDER}'"
        )
    return names


def own_data(data: Data, machine: str, names: Sequence[str], given: Sequence[str]) -> Data:
    """The files or addresses of one of these machines.  given: the texts of `--machine`."""
    if not isinstance(data, Addresses):
        return data[names.index(machine)] if isinstance(data, Files) and names[1:] else data
    key = name_key(machine)
    found = []
    for address in data:
        if not (owners := _owners(address)):
            found += [address] if len(names) == 1 or machine in parse_names(given) else []
        elif ALL in owners or key in map(name_key, owners):
            options = (each for each in address.options if each[0] != "machine")
            found.append(evolve(address, options=(*options, ("machine", machine))))
    if not found:
        raise ConfigError(f"no address belongs to {machine}: add ?machine={machine} to one")
    return Addresses(found)


def _owners(address: Address) -> list[str]:
    texts = (text for option, text in address.options if option == "machine")
    return [name.strip() for each in texts for name in each.split(",")]


def own_pairs(pairs: Pairs, machine: str, names: Sequence[str]) -> Pairs:
    """`room1:air=x` is only for room1, and replaces `air=y` there."""
    known = {*map(name_key, names)}
    common = []
    own = []
    for key, text in pairs:
        head, colon, rest = key.partition(":")
        if not colon or name_key(head) not in known:
            common.append((key, text.replace(PLACEHOLDER, machine)))
        elif name_key(head) == name_key(machine):
            own.append((rest, text))
    return (*(each for each in common if each[0] not in dict(own)), *own)


def parse_names(given: Sequence[str]) -> tuple[str, ...]:
    """Each text is a name, or several with commas. Raises ConfigError."""
    names = tuple(name.strip() for each in given for name in each.split(","))
    if len(names) > MACHINES_MAX:
        raise ConfigError(f"a device has at most {MACHINES_MAX} machines, not {len(names)}")
    for name in names:
        if "*" in name:
            raise ConfigError(
                f"machine {name[:NAME_MAX]!r}: name each machine, as in room1,room2; "
                "`gossipfl data show ADDRESS` lists them"
            )
        if _FOREIGN.search(name) or len(name) > NAME_MAX or not name[:1].isalnum():
            raise ConfigError(
                f"machine {name[:NAME_MAX]!r}: a name begins with a letter or a digit,"
                f" and has at most {NAME_MAX} of them, with blanks, dots, - or _"
            )
    keys = [name_key(each) for each in names]
    if twice := [name for name, key in zip(names, keys, strict=True) if keys.count(key) > 1]:
        raise ConfigError(f"{twice[0]} and {twice[-1]} are one machine; give each its own name")
    return names


def name_key(name: str) -> str:
    """The same for `Room 2` and `room2`, which select the same sensors."""
    return " ".join(re.findall(r"[^\W\d_]+|\d+", name.casefold()))


def names_of_files(paths: Sequence[Path]) -> tuple[str, ...]:
    """Their stems, or else the nearest folders that differ. Raises ConfigError."""
    parts = [[_stem(each), *(up.name for up in each.absolute().parents)] for each in paths]
    for texts in zip(*parts, strict=False):
        names = [_FOREIGN.sub("_", each).lstrip("_. -")[:NAME_MAX].strip() for each in texts]
        if all(names) and len({*map(name_key, names)}) == len(names):
            return parse_names(names)
    raise ConfigError("the names of the files show no machines; give --machine NAME for each")


def are_periods(paths: Sequence[Path]) -> bool:
    """Whether some differ only by dates or the like, as `jan.csv` and `feb.csv` do."""
    rests = [_PERIOD.sub("*", f"{each.parent}/{_stem(each)}".casefold()) for each in paths]
    return any("*" in each and rests.count(each) > 1 for each in rests)


def _stem(path: Path) -> str:
    """Without endings such as `.csv.gz`."""
    return re.sub(r"(?:\.[A-Za-z][A-Za-z0-9]*){1,2}$", "", path.name)


def own_name(name: str, machine: str) -> str:
    """The name of a file or of a stored value that each machine has."""
    return f"{name}-{machine}" if machine else name


def kept_prefix(machine: str) -> str:
    """What the names of a machine's values in the store begin with."""
    return f"{machine}/" if machine else ""
