"""Tells the files of several sensors apart, which phones export under the same column names."""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.quantities import sensor_in
from gossipfl.data.cells.words import find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import SOURCES_MAX

Fields = Mapping[str, str]
_OF_PATH: Final = re.compile(r"(name|folder)[0-9]+")


def shared_words(files: Sequence[Fields], given: FileFormat) -> tuple[str, ...]:
    """The words in the paths of all these files that name a sensor, or that --where has chosen."""
    chosen = [name for name, _ in given.where]
    found = (
        text
        for name, text in files[0].items()
        if _OF_PATH.fullmatch(name) and (sensor_in(text) or find_name(name, chosen))
        if all(each.get(name, "").casefold() == text.casefold() for each in files)
    )
    return tuple(dict.fromkeys(found))[:SOURCES_MAX]


def chooses_sensor(where: Sequence[tuple[str, str]]) -> bool:
    """Whether the user has said which sensor's files count."""
    return any(sensor_in(text) for _, text in where)


def like_training(files: Mapping[int, Fields], words: Sequence[str]) -> tuple[list[int], list[str]]:
    """The files for a model that has learnt from those with these `shared_words`, and notes.

    Only a sensor's name leaves files out. Another word can be a person or a day.
    """
    places = [*files]
    notes = list[str]()
    sensors = [each for each in words if sensor_in(each)]
    counts = {place: _count(fields, sensors) for place, fields in files.items()}
    if most := max(counts.values()):
        places = [place for place in places if counts[place] == most]
        if others := [fields["name0"] for at, fields in files.items() if counts[at] < most]:
            notes.append(
                f"the model has learnt from {sensors[0]}, so {len(others):,} files of other "
                f"sensors are left out ({first_names([*dict.fromkeys(others)], 4)}); --where "
                "chooses files"
            )
    elif sensors and (other := next(filter(None, map(_sensor_field, files.values())), None)):
        notes.append(f"the model has learnt from {sensors[0]}, but gets files of {other[1]}")
    for word in (each for each in words if each not in sensors):
        if 0 < (count := sum(_count(files[at], [word]) for at in places)) < len(places):
            notes.append(
                f"the model has learnt only from files named {word}, as {count:,} of these "
                f"{len(places):,} are; --where chooses files"
            )
    return places, notes


def several_sensors(files: Sequence[Fields], target: Sequence[str]) -> list[str]:
    """A hint if the names of captures show several sensors, and these are not the classes."""
    sensors = {sensor_in(x["name0"]) for x in files} - {""}
    if len(sensors) < 2:
        return []
    name, text = next(filter(None, map(_sensor_field, files)))
    if name in target:
        return []
    return [
        "the names of the files show several sensors, but each file counts as a recording of "
        f'one; --where "{name}={text}" takes only that sensor'
    ]


def _sensor_field(fields: Fields) -> tuple[str, str] | None:
    own = (x for x in fields.items() if _OF_PATH.fullmatch(x[0]) and sensor_in(x[1]))
    return min(own, key=lambda each: not each[0].startswith("name"), default=None)


def _count(fields: Fields, words: Sequence[str]) -> int:
    own = {text.casefold() for name, text in fields.items() if _OF_PATH.fullmatch(name)}
    return sum(word.casefold() in own for word in words)
