"""Proposes the schema for a folder of pictures."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from gossipfl.common.listing import count_of, escaped, first_names
from gossipfl.data.format import FileFormat
from gossipfl.data.pictures.decoding import load_pillow
from gossipfl.data.pictures.weights import WEIGHTS_SHA256
from gossipfl.data.recordings.clips import Collection, find_recordings
from gossipfl.data.recordings.folder import VALIDATION, picture_part
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.recordings import FolderProposal, aim_of, describe_aim
from gossipfl.data.transforms.picture_inputs import Kind, PictureInputs

# Chosen by cross-validation; see docs/measurements/tasks.md.
SIDES: Final[dict[Kind, int]] = {"pretrained": 224, "patches": 128, "pixels": 32}
PICTURES_ADVISED: Final = 5


def propose_pictures(
    path: Path,
    target: Sequence[str],
    choices: Choices,
    given: FileFormat,
    kind: Kind,
    side: int = 0,
    *,
    needs_target: bool = True,
) -> FolderProposal:
    """It decodes no picture. Raises ConfigError and DataError.

    side: 0 for the usual one of the kind. For the others, see `propose_recordings`.
    """
    load_pillow()
    found = find_recordings(path, given, target=target)
    aim = aim_of(found, choices, is_chosen=bool(target)) if needs_target else {"target": "none"}
    weights = "" if kind == "pixels" else WEIGHTS_SHA256
    pictures = PictureInputs(kind=kind, side=side or SIDES[kind], weights=weights)
    dimensions = () if pictures.is_pretrained else pictures.shape
    schema = Schema(columns=pictures.inputs, dimensions=dimensions, pictures=pictures, **aim)
    return FolderProposal(schema, found, (_describe(found, schema),), (*_hints(found, schema),))


def _describe(found: Collection, schema: Schema) -> str:
    source = re.sub(r"^(folder\d) \(", r"folder names (\1, ", found.shown(found.target))
    aim = describe_aim(found, schema, source, has_groups=bool(schema.classes))
    return escaped(count_of(len(found.clips), "picture") + aim)


def _hints(found: Collection, schema: Schema) -> Iterator[str]:
    counts = Counter(clip.labels[0] for clip in found.clips if clip.labels and schema.classes)
    if few := [repr(label) for label, count in counts.items() if count < PICTURES_ADVISED]:
        yield f"fewer than {PICTURES_ADVISED} pictures of {first_names(few, 5)}; add some"
    for part in sorted({clip.name.partition("/")[0] for clip in found.clips}):
        if picture_part(part) in VALIDATION:
            yield f"{part}/ is trained on too, so it is no test of the model"
