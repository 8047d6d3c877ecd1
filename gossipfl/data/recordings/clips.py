"""Finds the label and the group of each recording among its fields; see selection.py."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final
from unicodedata import normalize

import attrs

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.conditions import LABEL_COLUMNS
from gossipfl.common.vocabulary.ids import GROUP_COLUMNS
from gossipfl.data.cells.words import find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.readers.endings import is_media
from gossipfl.data.recordings.captures import open_recording
from gossipfl.data.recordings.index import ONE_HOT
from gossipfl.data.recordings.parts import WHOLE, Part, divided, label_column, parts_of
from gossipfl.data.recordings.recording import Recording
from gossipfl.data.recordings.selection import Fields, Selected, noun_of, select
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError

# The target of a schema whose classes are from folders.
LABEL: Final = "label"
GROUP: Final = "group"


@attrs.frozen
class Clip:
    """A recording, or a part of a file that counts as one.

    name: its path within the folder.  labels: one for each target, or none.  group: or "".
    """

    path: Path
    name: str
    labels: tuple[str, ...] = ()
    group: str = ""
    part: Part = WHOLE

    def open(self, given: FileFormat, schema: Schema | None = None) -> Recording:
        """Raises DataError."""
        if span := self.part.span:
            # With an end, a capture is read once for all its parts.
            whole = open_recording(self.path, given, schema, (0, 2**62))
            return span.cut(whole, schema.rate_hz if schema else 0.0)
        return open_recording(self.path, given, schema, self.part.rows, self.part.column)


@attrs.frozen(kw_only=True, eq=False)
class Collection:
    """The recordings of a file or folder.

    target, group: the fields with labels and groups, if there are any.
    fields: of each file.  example: those of the first.  columns: those that are from tables.
    given, hints: see `Selected`.
    """

    path: Path
    clips: Sequence[Clip]
    target: tuple[str, ...]
    group: tuple[str, ...]
    fields: Sequence[Fields]
    example: Fields
    columns: Sequence[str]
    given: FileFormat
    hints: tuple[str, ...]

    @property
    def noun(self) -> str:
        return noun_of(self.clips[0].path)

    def shown(self, fields: Sequence[str]) -> str:
        """Such as "folder1 (as in 'healthy')"."""
        named = {x: text for x, text in self.example.items() if x not in self.columns}
        return " and ".join(
            x + (f" (as in {named[x][:20]!r})" if x in named else "") for x in fields
        )

    @property
    def choice(self) -> str:
        """The hint that lists the fields for --target."""
        fields = [x for x in self.example.items() if x[0] != "name0" or "name2" in self.example]
        fields = [(x, "all" if x == "name0" and len(text) > 20 else text) for x, text in fields]
        shown = first_names([f"{name} ({text[:20]})" for name, text in fields], 16)
        return f"--target can name {shown}"


def find_recordings(
    path: Path, given: FileFormat, schema: Schema | None = None, target: Sequence[str] = ()
) -> Collection:
    """The recordings, without those of `testing_part`. Raises DataError.

    target: the fields that the user has chosen, if there is no schema yet.
    """
    selected = divided(select(path, given, schema))
    files = selected.files
    fields = selected.fields
    columns = selected.columns
    known = [*dict.fromkeys(name for each in fields for name in each)]
    own = dict(given.columns)
    wanted = [own.get(name, name) for name in (schema.target if schema else target)]
    chosen = tuple(filter(None, (find_name(name, known) for name in wanted)))
    group = tuple(name for name in known if find_name(own.get(GROUP, ""), [name]))
    found = Collection(
        path=path,
        clips=(),
        target=chosen,
        group=group,
        fields=fields,
        example={**fields[0]},
        columns=columns,
        given=selected.given,
        hints=selected.hints,
    )
    inner = ""
    if not chosen and len(wanted) < 2 and not any(selected.spans):
        classes = (*schema.classes, *dict(given.labels)) if schema and schema.classes else ()
        inner = label_column(files, selected.given, "".join(wanted), classes)
    for name in filter(None, (own.get(GROUP), *(wanted if schema is None and not inner else ()))):
        if not find_name(name, known):
            other = "" if is_media(files[0]) or name not in wanted else ", or a column of the files"
            lack = f"the {noun_of(files[0])} have no {name!r}"
            raise DataError(f"{path}: {lack}; {found.choice}{other}")
    if inner:
        chosen = (inner,)
    elif schema is not None and schema.classes and not {*chosen} & {*columns}:
        chosen = _with_classes(path, fields, schema, given, chosen)
    if len(chosen) < len(wanted) or not chosen:
        chosen = _usual_target(path, fields, columns, selected.names) if len(wanted) < 2 else ()
    if GROUP not in own:
        group = _usual_group(fields, columns, chosen)
        # The parts of a file share its room, so they are held back together.
        has_parts = 1 < len(set(files)) < len(files)
        if not group:
            group = ("name0",) if has_parts and "name0" not in chosen else ()
    meant = dict(given.labels)
    clips = []
    for clip, each in clips_of(selected, inner):
        texts = (clip.part.label,) if inner else (each.get(x, "") for x in chosen)
        labels = tuple(meant.get(text, text) for text in texts)
        origin = "/".join(each.get(part, "") for part in group)
        clips.append(attrs.evolve(clip, labels=labels * all(labels), group=origin))
    return attrs.evolve(found, clips=clips, target=chosen, group=group)


def clips_of(selected: Selected, column: str = "") -> Iterator[tuple[Clip, Fields]]:
    """Each recording without a label, and its fields.  column: see `parts_of`."""
    entries = zip(selected.files, selected.names, selected.fields, selected.spans, strict=True)
    for file, name, fields, spans in entries:
        parts = [Part(span=x) for x in spans] or parts_of(file, selected.given, column)
        for number, part in enumerate(parts, 1):
            numbered = f"{name}#{number}" if len(parts) > 1 else name
            yield Clip(file, numbered, part=part), fields


def _folders(fields: Sequence[Fields]) -> list[str]:
    """The levels of folders in which the recordings differ, from the outside."""
    levels = sorted({name for each in fields for name in each if re.fullmatch(r"folder\d", name)})
    return [name for name in levels if len({each.get(name) for each in fields} - {None}) > 1]


def _usual_target(
    path: Path, fields: Sequence[Fields], columns: Sequence[str], names: Sequence[str]
) -> tuple[str, ...]:
    for column in filter(None, (find_name(name, columns) for name in (*LABEL_COLUMNS, ONE_HOT))):
        if all(each.get(ONE_HOT) != column for each in fields):  # a class can be called "fault"
            return (column,)
    others = [name for name in columns if not find_name(name, GROUP_COLUMNS)]
    is_named = len(others) == 1 and (path / "labels.csv").is_file()
    if not is_named and (levels := _folders(fields)):
        # Classes come again below each person. Sessions below a class have names of their own.
        for outer, inner in reversed([*pairwise(levels)]):
            pairs = {(each.get(outer), each[inner]) for each in fields if inner in each}
            counts = Counter(name for _, name in pairs).values()
            if 2 * sum(count > 1 for count in counts) > len(counts) and all(
                inner in x for x in fields
            ):
                return (inner,)
        return (levels[0],)
    if len(others) == 1:
        return (others[0],)
    has_dots = all(Path(name).name.count(".") > 1 for name in names)
    labels = {each["name1"] for each in fields}
    return ("name1",) if has_dots and not columns and 2 * len(labels) <= len(names) else ()


def _usual_group(
    fields: Sequence[Fields], columns: Sequence[str], target: tuple[str, ...]
) -> tuple[str, ...]:
    for name in GROUP_COLUMNS:
        column = find_name(name, columns) or find_name(f"{name} id", columns)
        if column and column not in target:
            return (column,)
    return tuple(name for name in _folders(fields) if name not in target)


def _with_classes(
    path: Path, fields: Sequence[Fields], schema: Schema, given: FileFormat, chosen: tuple[str, ...]
) -> tuple[str, ...]:
    """The field of the path that has the schema's classes, wherever they are in this folder."""
    meant = dict(given.labels)
    classes = {*map(label_key, schema.classes)}
    for each in fields:
        each["folder0"] = normalize("NFC", (path if path.is_dir() else path.parent).resolve().name)
    names = (*chosen, *(f"folder{number}" for number in range(9, -1, -1)), "name1", "name0")
    counts = {
        name: sum(
            count
            for text, count in Counter(each[name] for each in fields if name in each).items()
            if label_key(meant.get(text, text)) in classes
        )
        for name in names
    }
    # The files of a class are often numbered, and so are classes.
    for name in {"name1", "name0"} - {*chosen} if any(map(str.isdigit, classes)) else ():
        del counts[name]
    best = max(counts, key=counts.__getitem__)
    return (best,) if counts[best] else chosen
