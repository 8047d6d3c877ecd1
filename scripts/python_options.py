"""Prints gossipfl/api/keywords.py: the options of the Python API, for editors."""

from collections import defaultdict
from pathlib import Path
from typing import Literal, get_args, get_origin

import gossipfl
from gossipfl.api.signatures import SPECS, further_options, help_of
from gossipfl.common.options import Field, Pairs, element_of

MODULE_HEAD = '''"""The options of the public names, for editors and type checkers.

`scripts/reference` makes this file from the specs.
"""

from collections.abc import Mapping, Sequence
from os import PathLike
from typing import Any, Literal, TypedDict'''


def group_options(names: list[str]) -> dict[tuple[str, ...], dict[str, Field]]:
    """The options by the names that take them, the most widely used first."""
    takers = defaultdict[tuple[str, str], list[str]](list)
    fields = {}
    for name in names:
        for key, field in further_options(name, getattr(gossipfl, name)).items():
            takers[key, help_of(field)].append(name)
            fields[key, help_of(field)] = field
    groups = defaultdict[tuple[str, ...], dict[str, Field]](dict)
    for option, field in fields.items():
        groups[tuple(takers[option])][field.name] = field
    return dict(sorted(groups.items(), key=lambda group: -len(group[0])))


def type_of(field: Field) -> str:
    """What a caller may pass, which is more than the spec stores."""
    if field.type == Pairs:
        return "Mapping[str, object] | Sequence[str] | None"
    kind, is_list = element_of(field.type)
    if get_origin(kind) is Literal:
        one = f"Literal{[*get_args(kind)]}".replace("'", '"')
    elif field.metadata.get("parse") or len(get_args(field.type)) > 2:
        return "Any"
    elif kind in (bool, int, float):
        one = kind.__name__
    elif kind is Path:
        one = "str | PathLike[str]"
    else:  # texts also take numbers, lists and mappings
        return "Any"
    return f"{one} | Sequence[{one}] | None" if is_list else f"{one} | None"


def print_keywords() -> None:
    names = [name for name in SPECS if name != "GossipRegressor"]
    groups = group_options(names)
    shared = [takers for takers in groups if len(takers) > 1]
    print(MODULE_HEAD)
    for number, takers in enumerate(shared):
        print_class(f"_Shared{number}", [], groups[takers])
    for name in names:
        bases = [f"_Shared{number}" for number, takers in enumerate(shared) if name in takers]
        title = "Estimator" if name == "GossipClassifier" else name.title().replace("_", "")
        print_class(f"{title}Options", bases, groups.get((name,), {}))


def print_class(name: str, bases: list[str], fields: dict[str, Field]) -> None:
    print(f"\n\nclass {name}({', '.join(bases) or 'TypedDict'}, total=False):")
    print("\n".join(f"    {key}: {type_of(field)}" for key, field in fields.items()) or "    pass")


if __name__ == "__main__":
    print_keywords()
